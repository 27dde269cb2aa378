//! A run: rows of assets, positions and holdings as the tables of some blocks in a row left them, sorted.

use std::iter::empty;
use std::ops::Range;
use std::sync::OnceLock;

use bulla_ledger::{Asset, AssetId, PartyId, Position};

use crate::asset_rows::AssetRows;
use crate::changed_rows::ChangedRows;
use crate::changes::Changes;
use crate::error::StorageError;
use crate::sorted::{Between, Sorted};
use crate::table::RecordTable;
use crate::tables::Of;

/// What it says never changes.
#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) first_height: u64,
    assets: AssetRows,
    positions: Sorted<32, [u8; Position::LEN]>,
    /// Whether there is such a row. They follow from the others, and are made when they are asked for or written. Whoever
    /// got an asset and gave it away until then has no row, and gets none.
    holdings: OnceLock<Sorted<32, bool>>,
}

/// What is in redb, or to be there; `None` for no row.
pub(crate) type Value<'a> = Option<&'a [u8]>;

/// Keys and values, in order.
pub(crate) type InOrder<'a> = Box<dyn Iterator<Item = (&'a [u8], Value<'a>)> + 'a>;

impl Run {
    /// What a table changed.
    pub(crate) fn of(table: &RecordTable) -> Self {
        Self::new(table.height, &table.rows, |place| table.was_with[place])
    }

    /// Rows as they are since the block of `first_height`, where redb may have some of any time since; and who has had to do
    /// with which unique asset.
    pub(crate) fn redone<'a>(
        first_height: u64,
        changed: &'a ChangedRows,
        parties: impl Iterator<Item = (PartyId, &'a Asset)>,
    ) -> Self {
        // No record need name those who have it now: of one that is retired, only its row does.
        let assets = changed.assets.rows();
        let run = Self::new(first_height, changed, |place| [assets[place].owner, assets[place].holder]);
        let parties = parties.map(|(party_id, asset)| (party_id, asset.asset_id, asset.is_with(party_id)));
        Self { holdings: run.sorted_holdings(parties).into(), ..run }
    }

    fn new(first_height: u64, changed: &ChangedRows, was_with: impl Fn(usize) -> [PartyId; 2]) -> Self {
        let positions = changed.positions.rows();
        let keys = Vec::from_iter(positions.iter().map(|row| joined(row.asset_id.as_bytes(), row.party_id.as_bytes())));
        Self {
            first_height,
            assets: AssetRows::new(first_height, changed.assets.rows(), was_with),
            positions: Sorted::new(&keys, |place| positions[place].encode()),
            holdings: OnceLock::new(),
        }
    }

    /// These rows, and over them newer ones.
    pub(crate) fn and(&self, newer: &Self) -> Self {
        let holdings = match self.has_made_holdings() || newer.has_made_holdings() {
            // Whoever has asked for them will again; and redb may have some of them, which must be taken back.
            true => self.holdings().and(newer.holdings(), |_, newer| newer).into(),
            false => OnceLock::new(),
        };
        Self {
            first_height: self.first_height,
            assets: self.assets.and(&newer.assets),
            positions: self.positions.and(&newer.positions, |_, newer| newer),
            holdings,
        }
    }

    /// How many assets and positions it is of.
    pub(crate) fn keys(&self) -> usize {
        self.assets.len() + self.positions.len()
    }

    /// How many rows of them it keeps in memory.
    pub(crate) fn kept(&self) -> usize {
        self.assets.kept() + self.positions.len()
    }

    /// How many tables it is of.
    pub(crate) fn tables(&self) -> usize {
        self.assets.tables()
    }

    /// How many rows there are to write.
    pub(crate) fn len(&self) -> usize {
        self.keys() + self.holdings().len()
    }

    pub(crate) fn get(&self, of: Of, key: &[u8]) -> Option<Value<'_>> {
        match of {
            Of::Assets => self.assets.get(key).map(Some),
            Of::Positions => self.positions.get(key).map(|row| Some(&row[..])),
            Of::Holdings => self.holdings().get(key).map(|holds| holds.then_some(&[][..])),
            _ => None,
        }
    }

    pub(crate) fn between(&self, of: Of, range: Between<'_>) -> InOrder<'_> {
        let places = match of {
            Of::Assets => self.assets.places(range),
            Of::Positions => self.positions.places(range),
            Of::Holdings => self.holdings().places(range),
            _ => 0..0,
        };
        self.at(of, places)
    }

    /// Writes some of the rows: assets, then positions, then holdings, each in the order of the keys.
    pub(crate) fn write(&self, changes: &mut Changes<'_>, places: Range<usize>) -> Result<(), StorageError> {
        for (of, before) in [(Of::Assets, 0), (Of::Positions, self.assets.len()), (Of::Holdings, self.keys())] {
            let places = places.start.saturating_sub(before)..places.end.saturating_sub(before);
            changes.change(of, &Vec::from_iter(self.at(of, places)))?;
        }
        Ok(())
    }

    pub(crate) fn has_made_holdings(&self) -> bool {
        self.holdings.get().is_some()
    }

    /// Of a large run that takes a while, the first time.
    pub(crate) fn holdings(&self) -> &Sorted<32, bool> {
        self.holdings.get_or_init(|| self.sorted_holdings(empty()))
    }

    fn at(&self, of: Of, places: Range<usize>) -> InOrder<'_> {
        match of {
            Of::Assets => Box::new(self.assets.at(places).map(|(key, row)| (key, Some(row)))),
            Of::Positions => Box::new(self.positions.at(places).map(|(key, row)| (key, Some(&row[..])))),
            Of::Holdings => Box::new(self.holdings().at(places).map(|(key, holds)| (key, holds.then_some(&[][..])))),
            _ => Box::new(empty()),
        }
    }

    /// Those that follow from its rows, and more: whether a party has an asset.
    fn sorted_holdings(&self, more: impl Iterator<Item = (PartyId, AssetId, bool)>) -> Sorted<32, bool> {
        let (mut keys, mut values) = (Vec::with_capacity(2 * self.keys()), Vec::with_capacity(2 * self.keys()));
        let mut note = |party_id: PartyId, asset_id: AssetId, holds| {
            if !party_id.is_nil() {
                keys.push(joined(party_id.as_bytes(), asset_id.as_bytes()));
                values.push(holds);
            }
        };
        for (asset, [owner, holder]) in self.assets.each() {
            let all = [owner, holder, asset.owner, asset.holder];
            for at in (0..all.len()).filter(|at| !all[..*at].contains(&all[*at])) {
                note(all[at], asset.asset_id, asset.is_with(all[at]));
            }
        }
        for (_, row) in self.positions.at(0..self.positions.len()) {
            let row = Position::decode(row).expect("it was encoded here");
            note(row.party_id, row.asset_id, row.has_units());
        }
        more.for_each(|(party_id, asset_id, holds)| note(party_id, asset_id, holds));
        Sorted::new(&keys, |place| values[place])
    }
}

pub(crate) fn joined(first: &[u8; 16], second: &[u8; 16]) -> [u8; 32] {
    let mut key = [0; 32];
    key[..16].copy_from_slice(first);
    key[16..].copy_from_slice(second);
    key
}

#[cfg(test)]
mod tests {
    use bulla_ledger::ClassId;

    use super::*;
    use crate::rows::ALL;

    /// One asset goes from the party with the number of this height to the next one.
    fn moved(height: u8) -> Run {
        let [from, to] = [height, height + 1].map(|party| PartyId::from_bytes([party; 16]));
        let mut changed = ChangedRows::default();
        changed.assets.put(Asset {
            asset_id: AssetId::from_bytes([9; 16]),
            class_id: ClassId::from_bytes([8; 16]),
            quantity_asset: false,
            owner: to,
            holder: to,
            retired: false,
            seq: height.into(),
            registered_leaf: 0,
            last_leaf: height.into(),
        });
        Run::new(height.into(), &changed, |_| [from, from])
    }

    fn holders(run: &Run) -> Vec<(u8, bool)> {
        run.between(Of::Holdings, ALL).map(|(key, row)| (key[0], row.is_some())).collect()
    }

    #[test]
    fn whoever_had_an_asset_in_between_has_no_row_to_be_written() {
        let all = moved(1).and(&moved(2).and(&moved(3)));
        assert_eq!(holders(&all), [(1, false), (4, true)]);
        assert_eq!(all.get(Of::Assets, &[9; 16]), moved(3).get(Of::Assets, &[9; 16]));
    }

    #[test]
    fn a_holding_that_somebody_has_seen_is_taken_back() {
        let first = moved(1);
        assert_eq!(holders(&first), [(1, false), (2, true)]);
        assert_eq!(holders(&first.and(&moved(2))), [(1, false), (2, false), (3, true)]);
    }
}
