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
use std::ops::{Bound, Range};
use std::sync::Arc;

use bulla_ledger::{Asset, PartyId, Position};

use crate::changed_rows::ChangedRows;
use crate::changes::Changes;
use crate::error::StorageError;
use crate::rows::ALL;
use crate::sorted::{Sorted, Value, laid_over};
use crate::table::RecordTable;
use crate::tables::Of;

/// What is so of some rows, where redb may say what was so before. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Unwritten {
    /// Oldest first. Nothing before the first one is missing in redb.
    runs: Vec<Arc<Run>>,
    /// So many rows of the first one are written.
    written: usize,
}

/// Rows as the tables of some blocks in a row left them.
#[derive(Debug)]
pub(crate) struct Run {
    first_height: u64,
    assets: Sorted<16, [u8; Asset::LEN]>,
    positions: Sorted<32, [u8; Position::LEN]>,
    /// Whether there is such a row.
    holdings: Sorted<32, bool>,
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
    pub(crate) fn between<'a>(
        &'a self,
        of: Of,
        range: (Bound<&'a [u8]>, Bound<&'a [u8]>),
    ) -> Box<dyn Iterator<Item = (&'a [u8], Value<'a>)> + 'a> {
        let runs = self.runs.iter().map(|run| run.between(of, range));
        runs.fold(Box::new(empty()), |older, newer| Box::new(laid_over(older, newer)))
    }

    /// Takes in what the next blocks changed.
    pub(crate) fn add(&mut self, run: Run) {
        self.runs.push(Arc::new(run));
        // Neighbours of like size become one: there are few to look in, and a row is copied a few times only. The first one
        // stays as it is, for it is being written.
        while let [_, .., older, newer] = &self.runs[..]
            && older.len() < 2 * newer.len()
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

    /// Writes all of them, each once, when there are so many.
    pub(crate) fn write_when(&mut self, rows: usize, changes: &mut Changes<'_>) -> Result<(), StorageError> {
        if self.runs.iter().map(|run| run.len()).sum::<usize>() < rows {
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

impl Run {
    /// What a table changed.
    pub(crate) fn of(table: &RecordTable) -> Self {
        // Whoever got an asset and gave it away within the table has no row, and gets none.
        let mut parties = Vec::with_capacity(2 * table.was_with.len());
        for (asset, [owner, holder]) in table.rows.assets.rows().iter().zip(&table.was_with) {
            let all = [*owner, *holder, asset.owner, asset.holder];
            let each_once = (0..all.len()).filter(|at| !all[*at].is_nil() && !all[..*at].contains(&all[*at]));
            parties.extend(each_once.map(|at| (all[at], asset)));
        }
        Self::new(table.height, &table.rows, parties.into_iter())
    }

    /// Rows as they are since the block of `first_height`, and who has had to do with which unique asset since.
    pub(crate) fn new<'a>(
        first_height: u64,
        changed: &ChangedRows,
        parties: impl Iterator<Item = (PartyId, &'a Asset)>,
    ) -> Self {
        let (assets, positions) = (changed.assets.rows(), changed.positions.rows());
        let unique = parties.map(|(party_id, asset)| (party_id, asset.asset_id, asset.is_with(party_id)));
        // Who keeps a unique asset that is no more is in its row alone.
        let retired = assets.iter().filter(|asset| asset.retired);
        let retired = retired.flat_map(|row| [row.owner, row.holder].map(|party_id| (party_id, row.asset_id, false)));
        let units = positions.iter().filter(|row| !row.party_id.is_nil());
        let units = units.map(|row| (row.party_id, row.asset_id, row.has_units()));
        let holdings: Vec<_> = unique.chain(retired).chain(units).collect();
        Self {
            first_height,
            assets: Sorted::new(assets, |row| *row.asset_id.as_bytes(), Asset::encode),
            positions: Sorted::new(
                positions,
                |row| joined(row.asset_id.as_bytes(), row.party_id.as_bytes()),
                Position::encode,
            ),
            holdings: Sorted::new(
                &holdings,
                |(party_id, asset_id, _)| joined(party_id.as_bytes(), asset_id.as_bytes()),
                |(.., holds)| *holds,
            ),
        }
    }

    fn len(&self) -> usize {
        self.assets.len() + self.positions.len() + self.holdings.len()
    }

    fn get(&self, of: Of, key: &[u8]) -> Option<Value<'_>> {
        match of {
            Of::Assets => self.assets.get(key),
            Of::Positions => self.positions.get(key),
            Of::Holdings => self.holdings.get(key),
            _ => None,
        }
    }

    fn between<'a>(
        &'a self,
        of: Of,
        range: (Bound<&'a [u8]>, Bound<&'a [u8]>),
    ) -> Box<dyn Iterator<Item = (&'a [u8], Value<'a>)> + 'a> {
        match of {
            Of::Assets => Box::new(self.assets.between(range)),
            Of::Positions => Box::new(self.positions.between(range)),
            Of::Holdings => Box::new(self.holdings.between(range)),
            _ => Box::new(empty()),
        }
    }

    /// These rows, and over them newer ones.
    fn and(&self, newer: &Self) -> Self {
        Self {
            first_height: self.first_height,
            assets: self.assets.and(&newer.assets),
            positions: self.positions.and(&newer.positions),
            holdings: self.holdings.and(&newer.holdings),
        }
    }

    /// Writes some of the rows: assets, then positions, then holdings, each in the order of the keys.
    fn write(&self, changes: &mut Changes<'_>, places: Range<usize>) -> Result<(), StorageError> {
        let behind = |rows: usize| places.start.saturating_sub(rows)..places.end.saturating_sub(rows);
        changes.change(Of::Assets, &self.assets.at(behind(0)).collect::<Vec<_>>())?;
        changes.change(Of::Positions, &self.positions.at(behind(self.assets.len())).collect::<Vec<_>>())?;
        let holdings = self.holdings.at(behind(self.assets.len() + self.positions.len()));
        changes.change(Of::Holdings, &holdings.collect::<Vec<_>>())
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

fn joined(first: &[u8; 16], second: &[u8; 16]) -> [u8; 32] {
    let mut key = [0; 32];
    key[..16].copy_from_slice(first);
    key[16..].copy_from_slice(second);
    key
}

/// Within so many records a small run is written, and the largest: some 360 MiB, of which a crash takes two at most.
const RECORDS_MIN: u64 = 1 << 19;
const RECORDS_MAX: u64 = 1 << 21;

/// Within so many blocks it is written, however few records these have: a start after a crash reads them.
const BLOCKS: u64 = 256;

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bulla_ledger::AssetId;
    use redb::Builder;
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::changes::WithUnwritten;
    use crate::rows::Rows;

    #[test]
    fn a_larger_run_is_given_more_blocks_and_none_more_than_a_start_may_read() {
        let blocks = |rows: u64, records| rows.div_ceil(share(rows, records));
        assert_eq!([20_000, 1 << 19, 1 << 20, 1 << 21, 1 << 23].map(|rows| blocks(rows, 1 << 16)), [8, 8, 16, 32, 32]);
        assert_eq!([1, 1 << 23].map(|rows| blocks(rows, 1)), [1, BLOCKS]);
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
                unwritten.add(Run::new(height.into(), &changed, empty()));
                unwritten.write_when(10, changes)?;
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
