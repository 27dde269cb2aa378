//! The rows that some records changed, and the way back from them.

use std::collections::BTreeMap;

use bulla_ledger::{Asset, Class, Party, Position, Record, Row, State, Transfer, UniqueState};

use crate::priors::{PriorCounts, Priors};

/// Rows in the order in which they came, which is the same on all servers.
pub(crate) type Keyed<T> = bulla_ledger::Keyed<T, foldhash::fast::RandomState>;

/// Rows as the last record of a table left them.
#[derive(Debug, Default)]
pub(crate) struct ChangedRows {
    pub(crate) assets: Keyed<Asset>,
    pub(crate) positions: Keyed<Position>,
    pub(crate) parties: Keyed<Party>,
    pub(crate) classes: Keyed<Class>,
    pub(crate) priors: Priors,
    /// Records whose payloads were erased -> the notices that say so.
    pub(crate) erased: BTreeMap<u64, u64>,
    /// Records that opened incidents -> the ones that closed them.
    pub(crate) incidents: BTreeMap<u64, Option<u64>>,
}

/// How many rows there are of each kind.
#[derive(Clone, Copy)]
pub(crate) struct Counts {
    assets: usize,
    positions: usize,
    parties: usize,
    classes: usize,
    priors: PriorCounts,
}

impl ChangedRows {
    /// Has the processor fetch the rows that these requests are about, all at once: the rules would wait for each.
    pub(crate) fn fetch<'a>(&self, transfers: impl Iterator<Item = &'a Transfer> + Clone) {
        self.priors.fetch(transfers.clone().map(|transfer| transfer.record_id));
        self.assets.fetch(transfers.clone().map(|transfer| transfer.asset_id));
        self.positions.fetch_positions(transfers);
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts {
            assets: self.assets.rows().len(),
            positions: self.positions.rows().len(),
            parties: self.parties.rows().len(),
            classes: self.classes.rows().len(),
            priors: self.priors.counts(),
        }
    }

    /// Makes room for those of which there are many.
    pub(crate) fn reserve(&mut self, counts: Counts) {
        self.assets.reserve(counts.assets);
        self.positions.reserve(counts.positions);
        self.priors.reserve(counts.priors);
    }

    /// Goes back to when there were so many rows, given the records since, newest first. A record tells what was so before it,
    /// so nothing is kept for this while all goes well. Erasures and incidents are left as they are.
    pub(crate) fn roll_back(&mut self, counts: Counts, records: impl Iterator<Item = Record>) {
        self.assets.truncate(counts.assets);
        self.positions.truncate(counts.positions);
        self.parties.truncate(counts.parties);
        self.classes.truncate(counts.classes);
        self.priors.truncate(counts.priors);
        for record in records {
            let asset = record.transfer.asset().and_then(|asset_id| self.assets.get(asset_id));
            let positions = record.transfer.positions_touched().into_iter().flatten();
            let positions =
                positions.filter_map(|party_id| self.positions.get((record.transfer.asset_id, party_id)).copied());
            let states: Vec<State> = positions.map(State::Position).chain(asset.and_then(State::of_asset)).collect();
            for state in states {
                self.put_back(state.before(&record).ok().flatten().expect("the record changed a row that was there"));
            }
        }
    }

    fn put_back(&mut self, state: State) {
        match state {
            State::Position(position) => drop(self.positions.put(position)),
            State::Unique(UniqueState { asset_id, holder, owner, retired, seq, last_leaf }) => {
                let asset = *self.assets.get(asset_id).expect("the state is of this row");
                self.assets.put(Asset { holder, owner, retired, seq, last_leaf, ..asset });
            }
        }
    }

    /// Takes in newer rows.
    pub(crate) fn absorb(&mut self, newer: Self) {
        fn absorb<T: Row>(rows: &mut Keyed<T>, newer: &Keyed<T>) {
            for row in newer.rows() {
                rows.put(*row);
            }
        }
        absorb(&mut self.assets, &newer.assets);
        absorb(&mut self.positions, &newer.positions);
        absorb(&mut self.parties, &newer.parties);
        absorb(&mut self.classes, &newer.classes);
        newer.priors.iter().for_each(|spent| self.priors.put(spent.record_id, spent.at));
        self.erased.extend(newer.erased);
        self.incidents.extend(newer.incidents);
    }
}

/// Requests whose rows are fetched together.
pub(crate) const TOGETHER: usize = 64;
