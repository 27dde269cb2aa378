//! The facts that a replayed log's records are held against, in memory.

use std::collections::HashMap;
use std::convert::Infallible;
use std::mem::{replace, take};

use bulla_ledger::{
    Asset, AssetId, Class, ClassId, Effects, Keyed, NO_LEAF, Party, PartyId, Position, Prior, Record, RecordId, Row,
    Source, State, Subject,
};
use bulla_sealing::{Hash, StateMap, state_changes, state_keys, state_values};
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

    /// Tells the map of the states that have changed since this was last called. Nobody else tells it anything.
    pub(crate) fn tell(&mut self, map: &mut StateMap) {
        let (of_position, mut new) = (|position: &Position| Some(State::Position(*position)), Vec::new());
        let changed = self.assets.take_changed(State::of_asset).chain(self.positions.take_changed(of_position));
        self.assets.take_new(State::of_asset, map, &mut new);
        self.positions.take_new(of_position, map, &mut new);
        map.replace_numbered(changed, &new);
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
    /// The numbers of their keys there, by the numbers of the rows. Those that came since the map last heard of any are missing.
    keys: Vec<u32>,
    /// The numbers of the others that have changed since then, each once; and for each number whether it is among them.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
}

impl<T: Row> Stated<T> {
    #[inline]
    fn put(&mut self, row: T) {
        let Some(number) = self.rows.number(row.key()) else {
            self.rows.put(row);
            return;
        };
        self.rows.put_at(number, row);
        if self.is_changed.get_mut(number as usize).is_some_and(|is_changed| !replace(is_changed, true)) {
            self.changed.push(number);
        }
    }

    /// Of the rows that the map knows, those that have changed: the numbers of their keys, and their values.
    fn take_changed<F: Fn(&T) -> Option<State>>(&mut self, state: F) -> impl Iterator<Item = (u32, Hash)> + use<T, F> {
        let mut changed = take(&mut self.changed);
        // So that memory is read from one end to the other.
        changed.sort();
        let state =
            |number: u32| state(&self.rows.rows()[number as usize]).expect("a row without a state stays as it is");
        let values = state_values(changed.iter().map(|number| state(*number).bytes()));
        for number in &mut changed {
            self.is_changed[*number as usize] = false;
            *number = self.keys[*number as usize];
        }
        changed.into_iter().zip(values)
    }

    /// Puts keys and values of the other rows behind those that are `new` to the map. Some rows have no state.
    fn take_new(&mut self, state: impl Fn(&T) -> Option<State>, map: &StateMap, new: &mut Vec<(Hash, Hash)>) {
        let states = self.rows.rows()[self.keys.len()..].iter().map(&state);
        let mut next = map.size() + new.len() as u32;
        for state in states.clone() {
            self.keys.push(next);
            next += u32::from(state.is_some());
        }
        self.is_changed.resize(self.keys.len(), false);
        let keys = state_keys(states.clone().flatten().map(|state| state.name()));
        new.extend(state_changes(&keys, states.flatten().map(|state| state.bytes())));
    }
}

impl<T> Default for Stated<T> {
    fn default() -> Self {
        Self { rows: Keyed::default(), keys: Vec::new(), changed: Vec::new(), is_changed: Vec::new() }
    }
}
