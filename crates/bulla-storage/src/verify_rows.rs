//! Rows in a verification: each is what the blocks make of it, none is missing, and there is no other.

use bulla_ledger::{NO_LEAF, Record};
use bulla_sealing::Attestation;

use crate::block_file::Block;
use crate::chain::Charter;
use crate::error::StorageError;
use crate::layers::Memory;
use crate::manifest::ManifestRow;
use crate::priors::PriorAt;
use crate::row_check::KeptRoots;
use crate::rows::{Rows, Snapshot};
use crate::seal::checkpoint_of;
use crate::seal_rows::read_seal;
use crate::store_table::prior_rows;
use crate::stored::{Blocks, Stored, subtree_key};
use crate::table::RecordTable;
use crate::tables::Of;

/// The rows as of one moment, held against the blocks as these come.
pub(crate) struct RowAudit<'a> {
    rows: &'a Snapshot,
    blocks: &'a Blocks,
    /// All rows that the blocks so far make.
    pub(crate) memory: Memory,
    roots: KeptRoots,
    /// Rows seen in tables that are not kept in memory.
    subtrees: u64,
    payloads: u64,
    pub(crate) sealed_blocks: u64,
}

impl<'a> RowAudit<'a> {
    pub(crate) fn new(rows: &'a Snapshot, blocks: &'a Blocks) -> Self {
        let (memory, roots) = (Memory::default(), KeptRoots::default());
        Self { rows, blocks, memory, roots, subtrees: 0, payloads: 0, sealed_blocks: 0 }
    }

    /// The rows that lead to a block, and those that follow from it alone. Takes in what its table changed.
    pub(crate) fn block(
        &mut self,
        block: &Block,
        table: RecordTable,
        manifest: &ManifestRow,
    ) -> Result<(), StorageError> {
        for (of, key, value) in manifest.rows(block.height) {
            self.expect(of, &key, &value)?;
        }
        for (level, number, root) in self.roots.push_all(&block.leaves.hashes) {
            self.expect(Of::Subtrees, &subtree_key(level, number), &root.0)?;
            self.subtrees += 1;
        }
        for (record_id, row) in prior_rows(&table) {
            let (of, value) = row.value();
            self.expect(of, record_id.as_bytes(), &value)?;
        }
        self.memory.absorb(table);
        let records = block.leaves.iter().filter_map(|leaf| Record::decode(leaf).ok());
        records.filter(|record| record.transfer.payload_commit.is_some()).try_for_each(|record| self.payload(&record))
    }

    /// The payload of a record that commits to one. Without it: it was erased, or never sent.
    fn payload(&mut self, record: &Record) -> Result<(), StorageError> {
        let leaf_index = record.leaf_index;
        let wrong = |detail: String| Err(StorageError::corrupt(format!("the payload of leaf {leaf_index}"), detail));
        let Some(row) = self.rows.get(Of::Payloads, &leaf_index.to_be_bytes())? else { return Ok(()) };
        self.payloads += 1;
        let stored = Stored { rows: self.rows, blocks: self.blocks };
        if let Some(notice) = stored.erased_by(leaf_index)? {
            return match row.iter().all(|byte| *byte == 0) {
                true => Ok(()),
                false => wrong(format!("it is there although leaf {notice} says it was erased")),
            };
        }
        match stored.payload(leaf_index)?.map(|payload| payload.commit()) == record.transfer.payload_commit {
            true => Ok(()),
            false => wrong("it is not the one that the record commits to".into()),
        }
    }

    /// The seal of a block, if it has one: valid, and none is missing below it.
    pub(crate) fn seal(&mut self, height: u64, charter: &Charter, manifest: &ManifestRow) -> Result<(), StorageError> {
        let Some(note) = read_seal(self.rows, height)? else { return Ok(()) };
        let wrong = |height: u64, detail| Err(StorageError::corrupt(format!("the seal of block {height}"), detail));
        if self.sealed_blocks < height {
            return wrong(self.sealed_blocks, "it is missing, and a later block has one");
        }
        self.sealed_blocks += 1;
        match charter.is_seal_of(&note, &checkpoint_of(charter, manifest)) {
            true => Ok(()),
            false => wrong(height, "it does not verify"),
        }
    }

    /// After the last block: what the blocks make together, and that nothing else is there.
    pub(crate) fn finish(&self, blocks: u64) -> Result<(), StorageError> {
        let rows = &self.memory.rows;
        let assets = rows.assets.rows().iter().map(|row| (row.asset_id.as_bytes().to_vec(), row.encode().to_vec()));
        self.table(Of::Assets, assets)?;
        let position_key = |asset: &[u8; 16], party: &[u8; 16]| [*asset, *party].concat();
        let positions = rows.positions.rows().iter();
        let positions = positions
            .map(|row| (position_key(row.asset_id.as_bytes(), row.party_id.as_bytes()), row.encode().to_vec()));
        self.table(Of::Positions, positions)?;
        let parties = rows.parties.rows().iter().map(|row| (row.party_id.as_bytes().to_vec(), row.encode().to_vec()));
        self.table(Of::Parties, parties)?;
        let classes = rows.classes.rows().iter().map(|row| (row.class_id.as_bytes().to_vec(), row.encode().to_vec()));
        self.table(Of::Classes, classes)?;
        let leaf = |leaf_index: &u64| leaf_index.to_be_bytes().to_vec();
        self.table(Of::Erased, rows.erased.iter().map(|(target, notice)| (leaf(target), leaf(notice))))?;
        let incidents = rows.incidents.iter().map(|(opened, closed)| (leaf(opened), leaf(&closed.unwrap_or(NO_LEAF))));
        self.table(Of::Incidents, incidents)?;
        let refused = rows.priors.iter().filter(|spent| matches!(spent.at, PriorAt::Refused(_))).count() as u64;
        let holdings = self.holdings()?;
        let counts = [
            (Of::Manifest, blocks),
            (Of::BlockOfLeaf, blocks),
            (Of::BlockOfTable, blocks),
            (Of::Subtrees, self.subtrees),
            (Of::Recorded, rows.priors.len() as u64 - refused),
            (Of::Refused, refused),
            (Of::Holdings, holdings),
            (Of::Payloads, self.payloads),
            (Of::Seals, self.sealed_blocks),
        ];
        counts.into_iter().try_for_each(|(of, expected)| self.count(of, expected))?;
        self.rows.each(Of::Meta, |_, _| Ok(()))?;
        self.rows.each(Of::Attestations, |key, row| match Attestation::decode(row) {
            Ok(_) => Ok(()),
            Err(error) => Err(self.rows.corrupt_row(Of::Attestations, key, &error.to_string())),
        })
    }

    /// Who has to do with which asset; how many such rows there must be.
    fn holdings(&self) -> Result<u64, StorageError> {
        let rows = &self.memory.rows;
        let kept = rows.assets.rows().iter().filter(|asset| !asset.quantity_asset && !asset.retired);
        let unique = kept.flat_map(|asset| {
            let holder = (asset.holder != asset.owner).then_some(asset.holder);
            [Some(asset.owner), holder].into_iter().flatten().map(|party_id| (party_id, asset.asset_id))
        });
        let positions = rows.positions.rows().iter().filter(|one| one.has_units());
        let mut count = 0;
        for (party_id, asset_id) in unique.chain(positions.map(|one| (one.party_id, one.asset_id))) {
            self.expect(Of::Holdings, &[*party_id.as_bytes(), *asset_id.as_bytes()].concat(), &[])?;
            count += 1;
        }
        Ok(count)
    }

    fn table(&self, of: Of, expected: impl ExactSizeIterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<(), StorageError> {
        self.count(of, expected.len() as u64)?;
        expected.into_iter().try_for_each(|(key, value)| self.expect(of, &key, &value))
    }

    fn expect(&self, of: Of, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        match self.rows.get(of, key)?.as_deref() == Some(value) {
            true => Ok(()),
            false => Err(self.rows.corrupt_row(of, key, "it is not what the blocks make of it")),
        }
    }

    fn count(&self, of: Of, expected: u64) -> Result<(), StorageError> {
        let found = self.rows.len(of)?;
        if found == expected {
            return Ok(());
        }
        let what = format!("table {} in {}", of.name(), self.rows.path().display());
        Err(StorageError::corrupt(what, format!("it has {found} rows, and the blocks make {expected}")))
    }
}
