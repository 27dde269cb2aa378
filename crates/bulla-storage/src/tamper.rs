//! Tampering, for drills: what somebody with every right on a server could write into its stopped data directory.
//!
//! Each function changes one thing and then puts right every checksum, hash and row on that server which would give the
//! change away. What is left to notice it is what no single server can put right: the signatures of the others, the
//! rules, and what the others have. `bulla drill tamper` shows that this is enough.

use std::path::{Path, PathBuf};

use bulla_ledger::{Asset, AssetId, PartyId, Record, RecordId, Transfer};
use bulla_sealing::{Frontier, Hash, HashSource, Header, subtree_root, table_id};

use crate::block_file::{Block, BlockFile};
use crate::changes::Changes;
use crate::database::OpenDatabase;
use crate::directory::Directory;
use crate::disk::Lock;
use crate::error::StorageError;
use crate::guard::{Guard, SignedTree};
use crate::identity;
use crate::leaves::Leaves;
use crate::manifest::{ManifestRow, block_of_leaf};
use crate::proven::KEPT_LEVELS;
use crate::rows::{Rows, Snapshot};
use crate::seal_rows::read_sealed_height;
use crate::store::{open, segments};
use crate::stored::{Blocks, PriorRow, Stored, subtree_key};
use crate::tables::Of;

/// What was changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tampered {
    /// The file that holds it.
    pub file: PathBuf,
    /// What it was and what it is now, in words.
    pub what: String,
}

/// Changes who a stored record says received the asset. What follows from that is made to fit: the leaf's hash, the
/// block's header and its roots, the checksums of the file, the rows that name it, and what this server signed.
///
/// # Errors
/// [`StorageError::Unknown`] when no stored block has the record, [`StorageError::InUse`] when the server runs.
pub fn change_record(dir: &Path, record_id: RecordId, to: PartyId) -> Result<Tampered, StorageError> {
    let stopped = Stopped::open(dir)?;
    let (height, leaf_index) = stopped.place_of(record_id)?;
    stopped.lay(height, &[stopped.block(height)?], |record| {
        if record.transfer.record_id == record_id {
            record.transfer.to = to;
        }
    })?;
    let file = stopped.directory.block(height).to_path_buf();
    Ok(Tampered { file, what: format!("leaf {leaf_index} of block {height} names another receiver") })
}

/// Changes who has an asset, in the row that says what is so now, and in the list of what each party has.
///
/// # Errors
/// [`StorageError::Unknown`] when there is no such asset, [`StorageError::InUse`] when the server runs.
pub fn change_holder(dir: &Path, asset_id: AssetId, to: PartyId) -> Result<Tampered, StorageError> {
    let stopped = Stopped::open(dir)?;
    let key = asset_id.as_bytes();
    let row = stopped.rows.get(Of::Assets, key)?.ok_or_else(|| StorageError::unknown(format!("asset {asset_id}")))?;
    let before = Asset::decode(&row).map_err(|error| StorageError::corrupt("an asset", error.to_string()))?;
    stopped.change(|changes, _| {
        for party_id in [before.owner, before.holder] {
            changes.remove(Of::Holdings, &[*party_id.as_bytes(), *key].concat())?;
        }
        changes.put(Of::Holdings, &[*to.as_bytes(), *key].concat(), &[])?;
        changes.put(Of::Assets, key, &Asset { owner: to, holder: to, ..before }.encode())
    })?;
    let what = format!("the row of asset {asset_id} names another owner and holder");
    Ok(Tampered { file: stopped.directory.ledger().to_path_buf(), what })
}

/// Makes the row by which a record is found lead to another record.
///
/// # Errors
/// [`StorageError::Unknown`] when no stored block has one of them, [`StorageError::InUse`] when the server runs.
pub fn change_lookup(dir: &Path, record_id: RecordId, other: RecordId) -> Result<Tampered, StorageError> {
    let stopped = Stopped::open(dir)?;
    let (_, leaf_index) = stopped.place_of(record_id)?;
    let (_, other_leaf) = stopped.place_of(other)?;
    stopped.change(|changes, _| changes.put(Of::Recorded, record_id.as_bytes(), &other_leaf.to_be_bytes()))?;
    let what = format!("the row of record {record_id} leads to leaf {other_leaf}, not {leaf_index}");
    Ok(Tampered { file: stopped.directory.ledger().to_path_buf(), what })
}

/// Changes who a request in the Raft log says receives the asset: one that is agreed on, but not in a block yet, and
/// will be applied from this log when the server starts. It is to be alone in its entry: of several, only the first need be whole.
///
/// # Errors
/// [`StorageError::Unknown`] when no entry holds such a request, [`StorageError::InUse`] when the server runs.
pub fn change_log_entry(dir: &Path, record_id: RecordId, to: PartyId) -> Result<Tampered, StorageError> {
    let directory = Directory::new(dir);
    let _lock = directory.lock()?;
    let stamp = identity::load(directory.root())?.stamp();
    let changed = segments(&directory, stamp).rewrite_entry(|entry| {
        let request = entry.windows(Transfer::LEN).position(|bytes| {
            bytes.starts_with(record_id.as_bytes()) && Transfer::decode(bytes).is_ok_and(|request| request.to != to)
        })?;
        let bytes = &mut entry[request..request + Transfer::LEN];
        let request = Transfer::decode(bytes).expect("just decoded");
        bytes.copy_from_slice(&Transfer { to, ..request }.encode());
        Some(())
    })?;
    match changed {
        Some((file, index)) => {
            let what = format!("entry {index} of the Raft log names another receiver");
            Ok(Tampered { file: file.to_path_buf(), what })
        }
        None => Err(StorageError::unknown(format!("record {record_id} in {}", directory.raft_log().display()))),
    }
}

/// Lets the records of two blocks change places. Each says where it is now, and headers have the roots that follow from
/// that. Files, the rows that name them and what this server signed say the same.
///
/// # Errors
/// [`StorageError::Unknown`] when one of them is not stored, [`StorageError::InUse`] when the server runs.
pub fn swap_blocks(dir: &Path, one: u64, other: u64) -> Result<Tampered, StorageError> {
    let stopped = Stopped::open(dir)?;
    let heights = one.min(other)..=one.max(other);
    let mut blocks = heights.map(|height| stopped.block(height)).collect::<Result<Vec<_>, _>>()?;
    let last = blocks.len() - 1;
    blocks.swap(0, last);
    stopped.lay(one.min(other), &blocks, |_| {})?;
    Ok(Tampered {
        file: stopped.directory.blocks().to_path_buf(),
        what: format!("blocks {one} and {other} have changed places"),
    })
}

/// Removes the seals of the newest blocks, from one on, as if they had never been.
///
/// # Errors
/// [`StorageError::Unknown`] when that one is not sealed, [`StorageError::InUse`] when the server runs.
pub fn forget_seals(dir: &Path, from: u64) -> Result<Tampered, StorageError> {
    let stopped = Stopped::open(dir)?;
    let newest = read_sealed_height(&stopped.rows)?.filter(|newest| from <= *newest);
    let newest = newest.ok_or_else(|| StorageError::unknown(format!("seal of block {from}")))?;
    stopped
        .change(|changes, _| (from..=newest).try_for_each(|height| changes.remove(Of::Seals, &height.to_be_bytes())))?;
    let what = format!("the seals of blocks {from} to {newest} are gone");
    Ok(Tampered { file: stopped.directory.ledger().to_path_buf(), what })
}

/// The databases and blocks of a server that does not run.
struct Stopped {
    directory: Directory,
    database: OpenDatabase,
    rows: Snapshot,
    blocks: Blocks,
    // Last, so that the directory is free only when the database is closed.
    _lock: Lock,
}

impl Stopped {
    fn open(dir: &Path) -> Result<Self, StorageError> {
        let directory = Directory::new(dir);
        let lock = directory.lock()?;
        let identity = crate::identity::load(dir)?;
        let database = open(&directory.ledger(), CACHE_BYTES)?;
        let blocks = Blocks::new(directory.clone(), identity.genesis.ledger_id, OPEN_BLOCKS_MAX);
        let rows = Snapshot::take(&*database, &directory.ledger())?.redone(&blocks)?;
        Ok(Self { directory, database, rows, blocks, _lock: lock })
    }

    fn stored(&self) -> Stored<'_, Snapshot> {
        Stored { rows: &self.rows, blocks: &self.blocks }
    }

    /// The block and the leaf of a stored record.
    fn place_of(&self, record_id: RecordId) -> Result<(u64, u64), StorageError> {
        let unknown = || StorageError::unknown(format!("record {record_id} in a stored block"));
        let Some(PriorRow::Leaf(leaf_index)) = self.stored().prior_row(record_id)? else {
            return Err(unknown());
        };
        Ok((block_of_leaf(&self.rows, leaf_index)?.ok_or_else(unknown)?, leaf_index))
    }

    fn row(&self, height: u64) -> Result<ManifestRow, StorageError> {
        ManifestRow::read(&self.rows, height)?.ok_or_else(|| StorageError::unknown(format!("block {height}")))
    }

    fn block(&self, height: u64) -> Result<Block, StorageError> {
        self.row(height)?;
        Ok(BlockFile::open(&self.directory.block(height))?.read_all()?.0)
    }

    fn header(&self, height: u64) -> Result<Header, StorageError> {
        let block = self.block(height)?;
        let leaf = block.leaves.iter().last().expect("a block ends with its header");
        Header::decode(leaf).map_err(|error| StorageError::corrupt("a header", error.to_string()))
    }

    /// Writes blocks from a height on, one behind the other, with their records as `edit` leaves them. The blocks after
    /// them stay: every server has signed the trees that those continue, so they would not fit whatever is done to them.
    fn lay(&self, first: u64, blocks: &[Block], edit: impl Fn(&mut Record)) -> Result<(), StorageError> {
        let mut log = self.stored().frontier(self.row(first)?.first_leaf)?;
        let mut prev_header = match first.checked_sub(1) {
            Some(before) => self.row(before)?.header_hash,
            None => Hash::ZERO,
        };
        let mut laid = Vec::new();
        for (height, block) in (first..).zip(blocks) {
            let (header, leaves) = relinked(block, &self.header(height)?, prev_header, &log, &edit);
            log.extend(&leaves.hashes);
            prev_header = header.leaf_hash();
            let block = Block { height, first_leaf: header.first_leaf, leaves, ..block.clone() };
            let file = block.parts().write(&self.directory.block(height))?;
            let row = ManifestRow::of(&header, log.root(), file);
            laid.push((block, header, row));
        }
        self.change(|changes, blocks| {
            for (block, ..) in &laid {
                for (of, key, _) in self.row(block.height)?.rows(block.height) {
                    changes.remove(of, &key)?;
                }
            }
            for (block, _, row) in &laid {
                row.put(changes, block.height)?;
                for record in block.leaves.iter().filter_map(|leaf| Record::decode(leaf).ok()) {
                    let record_id = record.transfer.record_id;
                    changes.put(Of::Recorded, record_id.as_bytes(), &record.leaf_index.to_be_bytes())?;
                }
            }
            laid.iter().try_for_each(|(_, header, _)| put_subtrees(changes, blocks, header))
        })?;
        let guard = Guard::open(self.directory.guard())?;
        laid.iter().try_for_each(|(block, _, row)| {
            guard.rewrite(SignedTree { height: block.height, size: row.end_leaf, root: row.root })
        })
    }

    fn change(
        &self,
        change: impl FnOnce(&mut Changes<'_>, &Blocks) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        self.blocks.close_all();
        Changes::commit(&self.database, &self.directory.ledger(), |changes| change(changes, &self.blocks))
    }
}

/// The records of a block behind another log, and what becomes of the header that is there.
fn relinked(
    block: &Block,
    there: &Header,
    prev_header: Hash,
    log: &Frontier,
    edit: impl Fn(&mut Record),
) -> (Header, Leaves) {
    let (mut log, mut leaves) = (log.clone(), Leaves::default());
    let (first_leaf, record_count) = (log.size(), block.leaves.len() - 1);
    for (leaf_index, leaf) in (first_leaf..).zip(block.leaves.iter().take(record_count as usize)) {
        match Record::decode(leaf) {
            Ok(mut record) => {
                edit(&mut record);
                leaves.push(&Record { leaf_index, ..record }.encode());
            }
            // The configuration.
            Err(_) => leaves.push(leaf),
        }
    }
    log.extend(&leaves.hashes);
    let header = Header {
        table_id: table_id(there.ledger_id, there.height, &prev_header),
        leaf_index: log.size(),
        first_leaf,
        record_count,
        records_root: subtree_root(&leaves.hashes),
        log_root: log.root(),
        prev_header,
        ..there.clone()
    };
    leaves.push(&header.encode());
    (header, leaves)
}

const CACHE_BYTES: usize = 16 << 20;
const OPEN_BLOCKS_MAX: usize = 4;

/// Keeps the roots of the subtrees that this block completed, lowest level first: each is made of those below it.
fn put_subtrees(changes: &mut Changes<'_>, blocks: &Blocks, header: &Header) -> Result<(), StorageError> {
    for level in KEPT_LEVELS {
        for index in header.first_leaf >> level..(header.leaf_index + 1) >> level {
            let root = Stored { rows: changes, blocks }.subtree(level, index)?;
            changes.put(Of::Subtrees, &subtree_key(level, index), &root.0)?;
        }
    }
    Ok(())
}
