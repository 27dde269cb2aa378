//! Rows that redb is given later. Those of assets, positions and holdings change again and again, each in another page, and a
//! page costs the same whether one of its rows is new or all are.
//!
//! ```text
//!  stored tables ─▶ run ─┐
//!  stored tables ─▶ run ─┴─▶ run ─┐          a piece with every commit
//!  ...                            └─▶ the oldest run ─────────────────▶ redb
//! ```
//! Runs are sorted and never change, as in a log-structured merge tree (O'Neil et al., 1996): whoever has some goes on reading
//! them. What a crash takes of them is made again from the blocks: `redo.rs`.

use std::iter::{empty, once, repeat};
use std::sync::Arc;

use crate::changes::Changes;
use crate::error::StorageError;
use crate::rows::ALL;
use crate::run::{InOrder, Run, Value};
use crate::sorted::{Between, laid_over};
use crate::tables::Of;

/// What is so of some rows, where redb may say what was so before. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Unwritten {
    /// Oldest first. Nothing before the first one is missing in redb.
    runs: Vec<Arc<Run>>,
    /// So many rows of the first one are written.
    written: usize,
}

impl Unwritten {
    /// These rows alone.
    pub(crate) fn only(run: Run) -> Self {
        Self { runs: vec![Arc::new(run)], written: 0 }
    }

    /// The first block whose changes redb may lack.
    pub(crate) fn first_height(&self) -> Option<u64> {
        self.runs.first().map(|run| run.first_height)
    }

    /// What is so of a row; `None` if redb knows.
    pub(crate) fn get(&self, of: Of, key: &[u8]) -> Option<Value<'_>> {
        self.runs.iter().rev().find_map(|run| run.get(of, key))
    }

    pub(crate) fn has_any(&self, of: Of) -> bool {
        self.between(of, ALL).next().is_some()
    }

    /// The rows between two keys, in order.
    pub(crate) fn between(&self, of: Of, range: Between<'_>) -> InOrder<'_> {
        let runs = self.runs.iter().map(|run| run.between(of, range));
        runs.fold(Box::new(empty()), |older, newer| Box::new(laid_over(older, newer)))
    }

    /// Makes the rows of holdings that nobody has asked for yet, which may take a while.
    pub(crate) fn make_holdings(&self) {
        self.runs.iter().for_each(|run| _ = run.holdings());
    }

    /// Whether reading them takes no such while.
    pub(crate) fn has_made_holdings(&self) -> bool {
        self.runs.iter().all(|run| run.has_made_holdings())
    }

    /// Takes in what the next blocks changed.
    pub(crate) fn add(&mut self, run: Run) {
        self.runs.push(Arc::new(run));
        // Neighbours of like size become one: there are few to look in, and a row is copied a few times only. The first one
        // stays as it is, for it is being written.
        while let [_, .., older, newer] = &self.runs[..]
            && older.keys() < 2 * newer.keys()
        {
            let both = Arc::new(older.and(newer));
            self.runs.truncate(self.runs.len() - 2);
            self.runs.push(both);
        }
    }

    /// Writes the next rows of the oldest run, as many as it takes to keep up with so many new records.
    pub(crate) fn write_some(&mut self, changes: &mut Changes<'_>, records: u64) -> Result<(), StorageError> {
        let Some(oldest) = self.runs.first().cloned() else { return Ok(()) };
        let end = oldest.len().min(self.written + share(oldest.len() as u64, records) as usize);
        oldest.write(changes, self.written..end)?;
        self.written = end;
        if end == oldest.len() {
            let since = merged(self.runs.drain(1..));
            *self = Self { runs: since.into_iter().collect(), written: 0 };
        }
        Ok(())
    }

    /// Writes all of them, each once, when so many of assets and positions are kept, or those of many blocks.
    pub(crate) fn write_when(&mut self, rows: usize, changes: &mut Changes<'_>) -> Result<(), StorageError> {
        let all = |count: fn(&Run) -> usize| self.runs.iter().map(|run| count(run)).sum::<usize>();
        if all(Run::kept) < rows && all(Run::tables) < BLOCKS as usize {
            return Ok(());
        }
        let all = merged(std::mem::take(self).runs.into_iter());
        all.map_or(Ok(()), |all| all.write(changes, 0..all.len()))
    }

    /// Writes all that is left.
    pub(crate) fn write_all(&self, changes: &mut Changes<'_>) -> Result<(), StorageError> {
        let begins = once(self.written).chain(repeat(0));
        self.runs.iter().zip(begins).try_for_each(|(run, begin)| run.write(changes, begin..run.len()))
    }
}

/// How many of the rows of a run are written with a block of so many records.
///
/// A large run changes nearly every page of its tables, however long it has gathered. So it is given more time, in which the next
/// one gathers more for each page: as many records as it has rows.
fn share(rows: u64, records: u64) -> u64 {
    (rows * records).div_ceil(rows.clamp(RECORDS_MIN, RECORDS_MAX)).max(rows / BLOCKS + 1)
}

/// All of these runs as one, the oldest first.
fn merged(runs: impl DoubleEndedIterator<Item = Arc<Run>>) -> Option<Arc<Run>> {
    runs.rev().reduce(|newer, older| Arc::new(older.and(&newer)))
}

/// Within so many records a small run is written, and the largest: some 450 MiB, of which a crash takes two at most.
const RECORDS_MIN: u64 = 1 << 19;
const RECORDS_MAX: u64 = 1 << 21;

/// Within so many blocks it is written, however few records these have: a start after a crash reads them.
const BLOCKS: u64 = 256;

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bulla_ledger::{AssetId, PartyId, Position};
    use redb::Builder;
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::changed_rows::ChangedRows;
    use crate::changes::WithUnwritten;
    use crate::rows::Rows;
    use crate::run::joined;

    #[test]
    fn a_larger_run_is_given_more_blocks_and_none_more_than_a_start_may_read() {
        let blocks = |rows: u64, records| rows.div_ceil(share(rows, records));
        assert_eq!([20_000, 1 << 19, 1 << 20, 1 << 21, 1 << 23].map(|rows| blocks(rows, 1 << 16)), [8, 8, 16, 32, 32]);
        assert_eq!([1, 1 << 23].map(|rows| blocks(rows, 1)), [1, BLOCKS]);
    }

    #[test]
    fn what_many_blocks_changed_is_written_however_little_it_is() {
        let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
        let first_unwritten = Changes::commit(&database, Path::new("nowhere"), |changes| {
            let mut unwritten = Unwritten::default();
            for height in 0..=BLOCKS {
                unwritten.add(Run::redone(height, &ChangedRows::default(), empty()));
                unwritten.write_when(usize::MAX, changes)?;
            }
            Ok(unwritten.first_height())
        });
        assert_eq!(first_unwritten.unwrap(), Some(BLOCKS));
    }

    #[test]
    fn a_row_is_read_as_it_was_last_whether_it_is_written_or_not() {
        let position = |party: u8, available| {
            let (asset_id, party_id) = (AssetId::from_bytes([1; 16]), PartyId::from_bytes([party; 16]));
            Position { asset_id, party_id, available, seq: 0, last_leaf: 0 }
        };
        let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
        let written = Changes::commit(&database, Path::new("nowhere"), |changes| {
            let (mut unwritten, mut written) = (Unwritten::default(), Vec::new());
            for height in 1..=7_u8 {
                // One party has more with every block, and another one comes with each.
                let mut changed = ChangedRows::default();
                for row in [position(255, height.into()), position(height, 9)] {
                    changed.positions.put(row);
                }
                unwritten.add(Run::redone(height.into(), &changed, empty()));
                unwritten.write_when(5, changes)?;
                written.push(!unwritten.has_any(Of::Positions));
                let rows = WithUnwritten { changes, unwritten: &unwritten };
                for row in (1..=height).map(|party| position(party, 9)).chain([position(255, height.into())]) {
                    let key = joined(row.asset_id.as_bytes(), row.party_id.as_bytes());
                    assert_eq!(rows.get(Of::Positions, &key)?, Some(row.encode().to_vec()));
                }
            }
            Ok(written)
        });
        assert_eq!(written.unwrap(), [false, false, true, false, false, true, false]);
    }
}
