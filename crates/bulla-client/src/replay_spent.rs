//! The record ids that a replayed log has used.

use bulla_ledger::{Keyed, RecordId};
use foldhash::fast::RandomState;

/// A set of ids. Clients are advised to make them in order of time, and one that is above all before it is new without a
/// look at any of them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Spent {
    /// Those that were above all before them.
    rising: Vec<RecordId>,
    others: Keyed<RecordId, RandomState>,
}

impl Spent {
    /// Adds an id; whether it is new.
    #[inline]
    pub(crate) fn add(&mut self, record_id: RecordId) -> bool {
        if self.rising.last() < Some(&record_id) {
            self.rising.push(record_id);
            return true;
        }
        self.rising.binary_search(&record_id).is_err() && self.others.put(record_id).is_none()
    }

    pub(crate) fn has(&self, record_id: RecordId) -> bool {
        self.rising.binary_search(&record_id).is_ok() || self.others.get(record_id).is_some()
    }

    /// As [`Keyed::fetch`].
    pub(crate) fn fetch(&self, record_ids: impl Iterator<Item = RecordId>) {
        self.others.fetch(record_ids);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_new_once_in_whichever_order_ids_come() {
        let (mut spent, ids) = (Spent::default(), [3, 3, 7, 5, 5, 3, 7, 1, 9, 5, 1, 8, 9]);
        for (place, id) in ids.into_iter().enumerate() {
            let (record_id, is_new) = (RecordId::from_bytes([id; 16]), !ids[..place].contains(&id));
            assert_eq!((spent.has(record_id), spent.add(record_id)), (!is_new, is_new), "at {place}");
        }
    }
}
