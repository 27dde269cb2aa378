//! The facts that a replayed log's records are held against, in memory.

use std::collections::HashMap;
use std::convert::Infallible;
use std::mem::{replace, take};

use bulla_ledger::{
    Asset, AssetId, Class, ClassId, Effects, Keyed, NO_LEAF, Party, PartyId, Position, Prior, Record, RecordId, Row,
    Source, State, Subject,
};
use bulla_sealing::{Hash, state_changes, state_keys};
use foldhash::fast::RandomState;

use crate::replay_spent::Spent;

/// Everything that the records so far led to.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rows {
    pub(crate) spent: Spent,
    /// The records that another one can be about: those with a payload, and incidents.
    subjects: HashMap<RecordId, Subject>,
    assets: Stated<Asset>,
    positions: Stated<Position>,
    parties: Keyed<Party, RandomState>,
    classes: Keyed<Class, RandomState>,
}

impl Rows {
    /// Has the processor fetch the rows that these records are about, all at once: the rules would wait for each.
    pub(crate) fn fetch(&self, records: &[Record]) {
        let transfers = records.iter().map(|record| &record.transfer);
        self.spent.fetch(transfers.clone().map(|transfer| transfer.record_id));
        self.assets.rows.fetch(transfers.clone().map(|transfer| transfer.asset_id));
        self.positions.rows.fetch_positions(transfers.clone());
        self.parties.fetch(transfers.filter(|transfer| !transfer.quantity_asset).map(|transfer| transfer.to));
    }

    /// Makes a record's effects so.
    #[inline]
    pub(crate) fn apply(&mut self, effects: &Effects) {
        let record = &effects.record;
        let subject = Subject::of(record);
        if subject.has_payload || subject.opens_incident {
            self.subjects.insert(record.transfer.record_id, subject);
        }
        if let Some(subject) = record.transfer.subject().and_then(|subject| self.subjects.get_mut(&subject)) {
            subject.erased |= record.erases().is_some();
            subject.closed |= record.closes_incident().is_some();
        }
        if let Some(asset) = effects.asset {
            self.assets.put(asset);
        }
        for position in effects.positions.iter().flatten() {
            self.positions.put(*position);
        }
        if let Some(party) = effects.party {
            self.parties.put(party);
        }
        if let Some(class) = effects.class {
            self.classes.put(class);
        }
    }

    /// Keys and values of the states that have changed since this was last called, in the order of the keys.
    pub(crate) fn changed_states(&mut self) -> Vec<(Hash, Hash)> {
        let mut keys = Vec::new();
        let unique = self.assets.take_changed(State::of_asset, &mut keys);
        let positions = self.positions.take_changed(|position| Some(State::Position(*position)), &mut keys);
        state_changes(&keys, unique.chain(positions).map(|state| state.bytes()))
    }
}

impl Source for Rows {
    type Error = Infallible;

    #[inline]
    fn prior(&self, _: RecordId) -> Result<Option<Prior>, Infallible> {
        // Only ids that were never used are asked about.
        Ok(None)
    }

    #[inline(always)]
    fn asset(&self, asset_id: AssetId) -> Result<Option<Asset>, Infallible> {
        Ok(self.assets.rows.get(asset_id).copied())
    }

    #[inline(always)]
    fn position(&self, asset_id: AssetId, party_id: PartyId) -> Result<Option<Position>, Infallible> {
        Ok(self.positions.rows.get((asset_id, party_id)).copied())
    }

    #[inline]
    fn party(&self, party_id: PartyId) -> Result<Option<Party>, Infallible> {
        Ok(self.parties.get(party_id).copied())
    }

    fn class(&self, class_id: ClassId) -> Result<Option<Class>, Infallible> {
        Ok(self.classes.get(class_id).copied())
    }

    fn subject(&self, record_id: RecordId) -> Result<Option<Subject>, Infallible> {
        let without_payload =
            Subject { leaf_index: NO_LEAF, has_payload: false, erased: false, opens_incident: false, closed: false };
        let other = || self.spent.has(record_id).then_some(without_payload);
        Ok(self.subjects.get(&record_id).copied().or_else(other))
    }
}

/// Rows that have their states in the state map.
#[derive(Debug, Clone)]
struct Stated<T> {
    rows: Keyed<T, RandomState>,
    /// Where their states stand there, by the numbers of the rows. Those that came since the map last heard of any are missing.
    keys: Vec<Hash>,
    /// The numbers of those that have changed since then, each once; and for each number whether it is among them.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
}

impl<T: Row> Stated<T> {
    #[inline]
    fn put(&mut self, row: T) {
        let number = self.rows.number(row.key()).unwrap_or_else(|| {
            self.rows.put(row);
            self.is_changed.push(false);
            self.is_changed.len() as u32 - 1
        });
        self.rows.put_at(number, row);
        if !replace(&mut self.is_changed[number as usize], true) {
            self.changed.push(number);
        }
    }

    /// The states that have changed; their keys go behind `keys`. Some rows have no state.
    fn take_changed<F: Fn(&T) -> Option<State>>(
        &mut self,
        state: F,
        keys: &mut Vec<Hash>,
    ) -> impl Iterator<Item = State> + use<'_, T, F> {
        let rows = self.rows.rows();
        let new = rows[self.keys.len()..].iter().map(&state);
        let mut new_keys = state_keys(new.clone().flatten().map(|state| state.name())).into_iter();
        self.keys.extend(new.map(|state| state.and_then(|_| new_keys.next()).unwrap_or(Hash::ZERO)));

        let mut changed = take(&mut self.changed);
        // So that memory is read from one end to the other.
        changed.sort_unstable();
        changed.iter().for_each(|number| self.is_changed[*number as usize] = false);
        keys.reserve(changed.len());
        keys.extend(changed.iter().map(|number| self.keys[*number as usize]).filter(|key| *key != Hash::ZERO));
        changed.into_iter().filter_map(move |number| state(&rows[number as usize]))
    }
}

impl<T> Default for Stated<T> {
    fn default() -> Self {
        Self { rows: Keyed::default(), keys: Vec::new(), changed: Vec::new(), is_changed: Vec::new() }
    }
}
