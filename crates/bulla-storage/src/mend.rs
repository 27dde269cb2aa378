//! Mending: puts right what a scrub found, with nothing that was not verified first.

use std::sync::Arc;

use bulla_ledger::{Asset, PartyId, Position};
use bulla_sealing::{Checkpoint, Frontier, Hash};
use redb::Database;
use sha2::{Digest, Sha256};

use crate::block_file::BlockFile;
use crate::chain::Chain;
use crate::changes::Changes;
use crate::directory::make_dir;
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::finding::{Fix, RowFix, RowKey};
use crate::guard::SignedTree;
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, put_durable};
use crate::rows::{Rows, Snapshot};
use crate::scrub_block::{after, header_of};
use crate::seal::checkpoint_of;
use crate::seal_rows::read_seal;
use crate::side_data::SideData;
use crate::states::stored_header;
use crate::store::Store;
use crate::stored::{Stored, decode_record};
use crate::tables::Of;

impl Ledger {
    /// Puts the block file that a peer sent, and that is staged, in the place of a stored one. Its leaves must lead to
    /// the root that all servers signed, or, where the block is not sealed yet, that this node computed; and it must be
    /// the very file that the manifest names, unless that row is not what was sealed, or the file of this node is the
    /// same as the peer's. The damaged file is kept in `damaged/`, as evidence; its rows are rewritten where they differ.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when the staged file is not the right one: nothing has changed then, and it is gone.
    pub fn replace_block(&self, height: u64) -> Result<(), StorageError> {
        let database = self.writer();
        let staged = self.directory.incoming_block(height);
        let replaced = self.verify_staged(&staged, height).and_then(|good| {
            let path = self.directory.block(height);
            self.keep_damaged(&path, height)?;
            staged.rename(&path)?;
            self.directory.blocks().sync_dir()?;
            self.blocks.close_all();
            let snapshot = self.snapshot();
            match ManifestRow::read(&*snapshot, height) {
                Ok(Some(row)) if row == good => Ok(()),
                _ => {
                    let put = |(of, key, value)| RowFix(Fix::Put(of, key, value));
                    self.rewrite_held(&database, &good.rows(height).into_iter().map(put).collect::<Vec<_>>())
                }
            }
        });
        staged.remove()?;
        replaced
    }

    /// What the manifest is to say of the staged file, if it is the block of this height.
    fn verify_staged(&self, staged: &DiskPath, height: u64) -> Result<ManifestRow, StorageError> {
        let bad = |reason: &str| StorageError::BadBlock { height, reason: reason.to_owned() };
        let (block, sum) = match BlockFile::open(staged).and_then(|file| file.read_all()) {
            Err(StorageError::Corrupt { detail, .. }) => return Err(bad(&detail)),
            read => read?,
        };
        let header = header_of(&block, height, &self.charter()).map_err(|reason| bad(&reason))?;
        let snapshot = self.snapshot();
        let stored = Stored { rows: &*snapshot, blocks: &self.blocks };
        let row = ManifestRow::read(&*snapshot, height).ok().flatten();
        let sealed = self.sealed_root(&snapshot, height, header.leaf_index + 1);
        let root = sealed.or(row.map(|row| row.root)).ok_or_else(|| bad("nothing here says what its root is"))?;
        let leads = |log: Frontier| after(&log, &block).root() == root;
        let by_rows = stored.frontier(block.first_leaf).is_ok_and(leads);
        if !by_rows && !self.log_of_files(height)?.is_some_and(leads) {
            return Err(bad("its leaves do not lead to the root that was signed or stored here"));
        }
        let row = row.filter(|row| (row.root, row.end_leaf) == (root, header.leaf_index + 1));
        let sum = sum.or_as_named(&block, row.map(|row| row.file));
        match row {
            Some(row) if row.file != sum && !self.is_wrong(height, &row.file, &sum, root) => {
                Err(bad("its leaves are the right ones, but it is not the file that was stored here"))
            }
            _ => Ok(ManifestRow::of(&header, root, sum)),
        }
    }

    /// The root that all servers signed for the tree of this size.
    pub(crate) fn sealed_root(&self, snapshot: &Snapshot, height: u64, size: u64) -> Option<Hash> {
        let in_memory = self.state().seals.notes.get(&height).cloned();
        let note = in_memory.or_else(|| read_seal(snapshot, height).ok().flatten())?;
        let sealed = self.charter().policy_for(&note).verify(&note).ok()?;
        (sealed.checkpoint.size == size).then_some(sealed.checkpoint.root)
    }

    /// The log before a block, from the hashes in the files alone: rows of kept roots may be wrong as well.
    fn log_of_files(&self, height: u64) -> Result<Option<Frontier>, StorageError> {
        let mut log = Frontier::new();
        for below in 0..height {
            let file =
                BlockFile::open(&self.directory.block(below)).ok().filter(|file| file.first_leaf() == log.size());
            let Some(file) = file else { return Ok(None) };
            log.extend(&file.hashes(file.first_leaf(), file.end_leaf())?);
        }
        Ok(Some(log))
    }

    /// Whether the manifest names the wrong file: this node has the one that the peer has, or has the one that is named
    /// and that one has another tree.
    fn is_wrong(&self, height: u64, named: &FileSum, theirs: &FileSum, root: Hash) -> bool {
        let Ok((block, ours)) = BlockFile::open(&self.directory.block(height)).and_then(|file| file.read_all()) else {
            return false;
        };
        let leads =
            || self.log_of_files(height).is_ok_and(|log| log.is_some_and(|log| after(&log, &block).root() == root));
        ours == *theirs || ours.or_as_named(&block, Some(*named)) == *named && !leads()
    }

    /// The name says what is in it, so the same damage is kept once. There is an end to how many are kept.
    fn keep_damaged(&self, path: &DiskPath, height: u64) -> Result<(), StorageError> {
        let Ok(bytes) = path.read() else { return Ok(()) };
        let kept = self.directory.damaged();
        make_dir(&kept)?;
        let digest: String = Sha256::digest(&bytes).iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        let name = kept.join(format!("{height:010}.{digest}.block"));
        if name.exists() || kept.list()?.len() >= DAMAGED_MAX {
            return Ok(());
        }
        path.link(&name)?;
        kept.sync_dir()
    }

    /// Puts rows right of which a finding says how they should be.
    ///
    /// # Errors
    /// When the database cannot be written.
    pub fn rewrite(&self, fixes: &[RowFix]) -> Result<(), StorageError> {
        self.rewrite_held(&self.writer(), fixes)
    }

    /// The caller holds the writer.
    fn rewrite_held(&self, database: &Database, fixes: &[RowFix]) -> Result<(), StorageError> {
        let (durable, snapshot) = (self.durable(), self.snapshot());
        Changes::commit(database, &self.path(), |changes| {
            for RowFix(fix) in fixes {
                match fix {
                    // It was erased while a peer was asked for it.
                    Fix::Put(Of::Payloads, key, _) if changes.get(Of::Erased, key)?.is_some() => {}
                    Fix::Put(of, key, value) => changes.put(*of, key, value)?,
                    Fix::Remove(of, key) => changes.remove(*of, key)?,
                    Fix::Again(of, key) => {
                        if let Some(value) = snapshot.get(*of, key)? {
                            changes.put(*of, key, &value)?;
                        }
                    }
                    Fix::Holding(key) => {
                        // A run whose holdings are not made leaves out whoever had an asset in between, and would never remove this row.
                        snapshot.unwritten.make_holdings();
                        changes.change(Of::Holdings, &[(key, is_holding(&*snapshot, key)?.then_some(&[]))])?;
                    }
                    Fix::Ends => {
                        let Some(height) = durable.height else { continue };
                        let stored = Stored { rows: &*changes, blocks: &self.blocks };
                        let header = stored_header(&stored, height)?;
                        let chain = Chain::after(&header, stored.frontier(header.leaf_index + 1)?);
                        let row = ManifestRow::read(&*changes, height)?;
                        if row.is_none_or(|row| row.root != chain.log.root()) {
                            return Err(StorageError::corrupt(
                                "the end of the blocks",
                                "the rows of its tree do not fit",
                            ));
                        }
                        put_durable(changes, &chain, &snapshot.unwritten, durable.replay_from.as_deref())?;
                    }
                }
            }
            Ok(())
        })?;
        self.blocks.close_all();
        self.take_snapshot(database).map(drop)
    }

    /// Puts rows right with what a peer's [`Ledger::side_data`] of a block says: its seal, which must verify, and
    /// payloads, to which their records must commit.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when some of it is not there or not right: nothing has changed then.
    pub fn mend_from_side(&self, height: u64, rows: &[RowKey], side_data: &[u8]) -> Result<(), StorageError> {
        let bad = |reason: &str| StorageError::BadBlock { height, reason: reason.to_owned() };
        let side = SideData::decode(side_data).ok_or_else(|| bad("its side data does not decode"))?;
        let snapshot = self.snapshot();
        let row = ManifestRow::read(&*snapshot, height)?.ok_or_else(|| bad("it is not stored here"))?;
        let mut fixes = Vec::new();
        for RowKey { of, key } in rows {
            let value = match of {
                Of::Seals => self.seal_of(&side, &checkpoint_of(&self.charter(), &row)),
                _ => self.payload_of(&side, key)?,
            };
            let value = value.ok_or_else(|| bad("its side data does not have what is damaged here"))?;
            fixes.push(RowFix(Fix::Put(*of, key.clone(), value)));
        }
        self.rewrite(&fixes)
    }

    /// Counts the signatures that a peer's [`Ledger::side_data`] of a stored block has, or its seal. Whether the block is
    /// sealed here now.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when it does not decode. What does not verify does not count.
    pub fn count_signatures(&self, height: u64, side_data: &[u8]) -> Result<bool, StorageError> {
        let bad = |reason: &str| StorageError::BadBlock { height, reason: reason.to_owned() };
        let side = SideData::decode(side_data).ok_or_else(|| bad("its side data does not decode"))?;
        let row = ManifestRow::read(&*self.snapshot(), height)?.ok_or_else(|| bad("it is not stored here"))?;
        let ours = checkpoint_of(&self.charter(), &row);
        let sealing = side.seal.and_then(|note| self.charter().attestations_in(&note, &ours)).unwrap_or_default();
        for attestation in side.attestations.iter().chain(&sealing) {
            self.attest(height, attestation)?;
        }
        Ok(self.sealed_height() >= Some(height))
    }

    fn seal_of(&self, side: &SideData, ours: &Checkpoint) -> Option<Vec<u8>> {
        let note = side.seal.as_ref()?;
        self.charter().is_seal_of(note, ours).then(|| note.to_string().into_bytes())
    }

    fn payload_of(&self, side: &SideData, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let of_key = |(leaf_index, _): &&(u64, _)| leaf_index.to_be_bytes() == key;
        let Some((leaf_index, payload)) = side.payloads.iter().find(of_key) else { return Ok(None) };
        let Some(leaf) = self.leaf(*leaf_index)? else { return Ok(None) };
        let commit = decode_record(*leaf_index, &leaf)?.transfer.payload_commit;
        Ok((commit == Some(payload.commit())).then(|| [&payload.salt, payload.bytes.as_slice()].concat()))
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.state().snapshot)
    }
}

impl Store {
    /// Makes the guard's line of a block say again what this node signed: its signature is in the seal.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when there is no seal of what is stored: then nobody knows what was signed.
    pub fn mend_guard(&self, height: u64) -> Result<(), StorageError> {
        let snapshot = self.ledger.snapshot();
        let sealed = ManifestRow::read(&*snapshot, height)?.and_then(|row| {
            let root = self.ledger.sealed_root(&snapshot, height, row.end_leaf)?;
            Some(SignedTree { height, size: row.end_leaf, root })
        });
        let unsealed = || StorageError::BadBlock { height, reason: "no seal shows what this node signed".to_owned() };
        self.guard.rewrite(sealed.ok_or_else(unsealed)?)
    }
}

/// Whether a party has to do with an asset, as the rows of assets and positions say: the key is that of the holding.
pub(crate) fn is_holding(rows: &impl Rows, key: &[u8]) -> Result<bool, StorageError> {
    let Some((party_id, asset_id)) = key.split_at_checked(16).filter(|(_, asset_id)| asset_id.len() == 16) else {
        return Ok(false);
    };
    let corrupt = |of, key: &[u8]| rows.corrupt_row(of, key, "it does not decode");
    let Some(asset) = rows.get(Of::Assets, asset_id)? else { return Ok(false) };
    let asset = Asset::decode(&asset).map_err(|_| corrupt(Of::Assets, asset_id))?;
    let position_key = [asset_id, party_id].concat();
    match (asset.quantity_asset, rows.get(Of::Positions, &position_key)?) {
        (true, Some(position)) => {
            let position = Position::decode(&position).map_err(|_| corrupt(Of::Positions, &position_key))?;
            Ok(position.has_units())
        }
        (true, None) => Ok(false),
        (false, _) => Ok(asset.is_with(PartyId::from_bytes(party_id.try_into().expect("16 bytes")))),
    }
}

/// Damaged files kept as evidence.
const DAMAGED_MAX: usize = 16;
