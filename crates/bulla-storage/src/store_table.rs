//! Closing and storing: the open table gets its header, then becomes a block file and rows.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bulla_ledger::{NO_LEAF, RecordId};
use bulla_sealing::{Checkpoint, Hash, Header};

use crate::block_parts::BlockParts;
use crate::chain::Charter;
use crate::changes::Changes;
use crate::erasure::put_erased;
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, put_durable};
use crate::priors::{PriorAt, Spent};
use crate::refused::Refused;
use crate::run::Run;
use crate::scrub::forget_pages;
use crate::seal_rows::put_seal_changes;
use crate::states::changed;
use crate::stored::{PriorRow, Stored, subtree_key};
use crate::table::{ClosedTable, Closing, RecordTable};
use crate::tables::Of;

impl Ledger {
    /// Closes the open table if `height` is its height, and opens the next one.
    pub fn close(&self, height: u64, closing: Closing) -> Option<Arc<ClosedTable>> {
        // Hashing the states takes a while. Nobody changes the open table meanwhile, and readers go on.
        let mut states = self.states_mut();
        let mut recent = self.recent();
        let changes = {
            let state = self.state();
            if state.open.height != height {
                return None;
            }
            recent.close(&state.open.rows);
            changed(&state.open.rows)
        };
        let kept = self.states_kept().clone();
        let state_root = states.close(height, &changes, &kept);
        self.state_count.store(states.now.size(), Ordering::Relaxed);
        let mut state = self.state_mut();
        let state = &mut *state;
        let Closing { closed_us, raft_term, raft_index, replay_from } = closing;
        let charter = self.charter();
        let header = state.chain.close(&charter, &mut state.open, state_root, closed_us, raft_term, raft_index);
        let lowest_kept = kept.into_iter().min().unwrap_or(u64::MAX);
        states.forget_below(state.provable_height().map(|provable| provable.min(lowest_kept)));
        let mut next = state.chain.open_table(&charter);
        next.reserve_like(&state.open);
        let chain = state.chain.clone();
        state.chain.absorb(&mut next);
        let checkpoint = chain.checkpoint(&charter);
        let seal_changes = state.seals.close(&header, &checkpoint);
        let table = std::mem::replace(&mut state.open, next);
        let closed = Arc::new(ClosedTable { table, header, checkpoint, chain, replay_from, seal_changes });
        state.unstored.push_back(Arc::clone(&closed));
        Some(closed)
    }

    /// Writes the block files of closed tables, then makes blocks, rows, payloads, seals and `replay_from` durable in one
    /// transaction; of rows of who has what only some, for the blocks make them again. Blocks its thread meanwhile.
    ///
    /// Tables are stored in the order in which they were closed. Those that `reset_open` or `adopt` dropped are left out:
    /// returns the heights of the others.
    ///
    /// # Errors
    /// All are fatal.
    ///
    /// # Panics
    /// When a table closed before these is not stored yet.
    pub fn store(&self, closed: &[Arc<ClosedTable>]) -> Result<Vec<u64>, StorageError> {
        let database = self.writer();
        let unstored = self.closed_tables();
        let waits = |table: &&Arc<ClosedTable>| unstored.iter().any(|unstored| Arc::ptr_eq(unstored, table));
        let closed: Vec<&ClosedTable> = closed.iter().filter(waits).map(|table| &**table).collect();
        let Some(last) = closed.last() else { return Ok(Vec::new()) };
        let in_order = closed.iter().zip(&unstored).all(|(table, unstored)| std::ptr::eq(*table, &**unstored));
        assert!(in_order, "table {} is stored before an earlier one", last.height());

        let charter = self.charter();
        let mut files = Vec::new();
        for table in &closed {
            files.push(parts(&charter, &table.table).write(&self.directory.block(table.height()))?);
        }
        let mut unwritten = self.state().snapshot.unwritten.clone();
        Changes::commit(&database, &self.path(), |changes| {
            for (table, file) in closed.iter().zip(files) {
                put_block(changes, &table.table, &table.header, table.checkpoint.root, file)?;
                put_seal_changes(changes, &table.seal_changes)?;
            }
            unwritten.write_some(changes, closed.iter().map(|table| table.table.leaves.len()).sum())?;
            closed.iter().for_each(|table| unwritten.add(Run::of(&table.table)));
            put_durable(changes, &last.chain, &unwritten, Some(&last.replay_from))
        })?;
        let snapshot = self.newest_rows(&database, unwritten)?;
        let mut state = self.state_mut();
        state.snapshot = snapshot;
        state.durable.height = Some(last.height());
        state.durable.replay_from = Some(last.replay_from.clone());
        closed.iter().for_each(|table| state.seals.stored(&table.seal_changes));
        state.unstored.drain(..closed.len());
        drop(state);
        let heights: Vec<u64> = closed.iter().map(|table| table.height()).collect();
        if heights.iter().any(|height| charter.first_leaf_of(*height).is_some()) {
            self.keep_configurations()?;
        }
        Ok(heights)
    }

    /// The tree that ends with block `height`, recomputed from the bytes of its stored file and the kept hashes of
    /// the blocks before it.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when it is not what apply computed, [`StorageError::Unknown`] when it is not stored.
    pub fn checkpoint_from_disk(&self, height: u64) -> Result<Checkpoint, StorageError> {
        self.blocks.watched(height, self.read_tree(height))
    }

    /// Has the operating system forget the pages of a stored block, if it is a long one. Those come faster than any memory holds
    /// them, and so the next one is written to the same pages: see decision 70. Whoever reads it asks the disk.
    pub fn forget_pages_if_long(&self, height: u64) {
        if self.blocks.file(height).is_ok_and(|file| file.bytes() >= LONG_BLOCK_BYTES) {
            forget_pages(&self.directory.block(height));
        }
    }

    fn read_tree(&self, height: u64) -> Result<Checkpoint, StorageError> {
        let snapshot = Arc::clone(&self.state().snapshot);
        let row =
            ManifestRow::read(&*snapshot, height)?.ok_or_else(|| StorageError::unknown(format!("block {height}")))?;
        let path = self.directory.block(height);
        let corrupt = |detail: &str| StorageError::corrupt(path.display().to_string(), detail);
        let file = self.blocks.file(height)?;
        let hashes = file.hash_leaves()?;
        let (header_hash, records) = hashes.split_last().ok_or_else(|| corrupt("it has no leaves"))?;
        let header_leaf = file.leaf(file.end_leaf() - 1, *header_hash)?;
        let header =
            Header::decode(&header_leaf).map_err(|error| corrupt(&format!("its header does not decode: {error}")))?;
        let mut log = Stored { rows: &*snapshot, blocks: &self.blocks }.frontier(row.first_leaf)?;
        let records = bulla_sealing::Run::new(row.first_leaf, records);
        log.append(&records);
        let agrees = header.records_root == records.root()
            && header.log_root == log.root()
            && header.height == height
            && header.first_leaf == row.first_leaf
            && *header_hash == row.header_hash;
        log.push(*header_hash);
        match agrees && log.root() == row.root && log.size() == row.end_leaf {
            true => Ok(Checkpoint { origin: self.charter().config.origin.clone(), size: log.size(), root: log.root() }),
            false => Err(corrupt("it is not the block that was computed when its records were applied")),
        }
    }
}

pub(crate) fn parts<'a>(charter: &Charter, table: &'a RecordTable) -> BlockParts<'a> {
    BlockParts {
        ledger_id: charter.config.ledger_id,
        height: table.height,
        first_leaf: table.first_leaf,
        leaves: &table.leaves,
        refused: &table.refused,
    }
}

/// What `ledger.redb` says about a block itself, except seals and what [`Run`] has.
pub(crate) fn put_block(
    changes: &mut Changes<'_>,
    table: &RecordTable,
    header: &Header,
    root: Hash,
    file: FileSum,
) -> Result<(), StorageError> {
    ManifestRow::of(header, root, file).put(changes, table.height)?;
    put_priors(changes, table)?;
    for (leaf_index, payload) in &table.payloads {
        changes.put(Of::Payloads, &leaf_index.to_be_bytes(), &[&payload.salt, payload.bytes.as_slice()].concat())?;
    }
    put_erased(changes, table)?;
    for (opened, closed) in &table.rows.incidents {
        changes.put(Of::Incidents, &opened.to_be_bytes(), &closed.unwrap_or(NO_LEAF).to_be_bytes())?;
    }
    for party in table.rows.parties.least(usize::MAX, |_| true) {
        changes.put(Of::Parties, party.party_id.as_bytes(), &party.encode())?;
    }
    for class in table.rows.classes.least(usize::MAX, |_| true) {
        changes.put(Of::Classes, class.class_id.as_bytes(), &class.encode())?;
    }
    table
        .subtrees
        .iter()
        .try_for_each(|(level, number, root)| changes.put(Of::Subtrees, &subtree_key(*level, *number), &root.0))
}

fn put_priors(changes: &mut Changes<'_>, table: &RecordTable) -> Result<(), StorageError> {
    let (mut recorded, mut refused) = (Vec::with_capacity(table.rows.priors.len()), Vec::new());
    for (record_id, row) in prior_rows(table) {
        match row {
            PriorRow::Leaf(leaf_index) => recorded.push((*record_id.as_bytes(), leaf_index.to_be_bytes())),
            PriorRow::Refused(..) => refused.push((*record_id.as_bytes(), row.value().1)),
        }
    }
    // Ids in order of time came in long stretches that are sorted already, which this finds.
    recorded.sort_by_key(|(record_id, _)| u128::from_be_bytes(*record_id));
    refused.sort_unstable();
    changes.put_all(Of::Recorded, &recorded)?;
    changes.put_all(Of::Refused, &refused)
}

/// What became of the record ids that were new in a table.
pub(crate) fn prior_rows(table: &RecordTable) -> impl Iterator<Item = (RecordId, PriorRow)> {
    table.rows.priors.iter().map(|Spent { record_id, at }| {
        let row = match at {
            PriorAt::Leaf(leaf_index) => PriorRow::Leaf(*leaf_index),
            PriorAt::Refused(place) => PriorRow::Refused(table.height, Refused::clone(&table.refused[*place])),
        };
        (*record_id, row)
    })
}

/// Some 20,000 records: more than a table has while sealing keeps up, unless its batches are long (decision 53).
pub(crate) const LONG_BLOCK_BYTES: u64 = 4 << 20;
