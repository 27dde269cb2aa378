//! The record ids that some records have spent. Most come in order, and those need no hash table.
//!
//! ```text
//!  as they came   3  5  8  4  9  6  12
//!  rising         3  5  8     9     12      each above all before it: appended, and found by halving
//!  late                    4     6          found by their hashes
//! ```

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bulla_ledger::{RecordId, Row};

use crate::changed_rows::Keyed;

/// What became of record ids, each of which is here once.
#[derive(Debug, Default)]
pub(crate) struct Priors {
    rising: Vec<Spent>,
    late: Keyed<Spent>,
    /// Where among the rising ones the last search ended. The ids of a batch that was overtaken all fall into one gap, so the
    /// next one is tried there first.
    last_place: AtomicUsize,
}

/// A record id that was used.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spent {
    pub(crate) record_id: RecordId,
    pub(crate) at: PriorAt,
}

/// Where a table keeps what became of a record id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PriorAt {
    /// Recorded at this leaf index.
    Leaf(u64),
    /// Refused; its place among the table's refusals.
    Refused(usize),
}

/// How many there are of both kinds.
#[derive(Clone, Copy)]
pub(crate) struct PriorCounts {
    rising: usize,
    late: usize,
}

impl Priors {
    #[inline(always)]
    pub(crate) fn get(&self, record_id: RecordId) -> Option<&PriorAt> {
        if self.is_above_all(record_id) {
            return None;
        }
        self.among_rising(record_id).or_else(|| self.late.get(record_id)).map(|spent| &spent.at)
    }

    /// # Panics
    /// When the id is here already.
    #[inline(always)]
    pub(crate) fn put(&mut self, record_id: RecordId, at: PriorAt) {
        if self.is_above_all(record_id) {
            return self.rising.push(Spent { record_id, at });
        }
        let is_new = self.among_rising(record_id).is_none() && self.late.put(Spent { record_id, at }).is_none();
        assert!(is_new, "a record id is used once");
    }

    /// As [`Keyed::fetch`].
    pub(crate) fn fetch(&self, record_ids: impl Iterator<Item = RecordId>) {
        self.late.fetch(record_ids.filter(|record_id| !self.is_above_all(*record_id)));
    }

    /// The rising ones, then the late ones as they came.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Spent> {
        self.rising.iter().chain(self.late.rows())
    }

    pub(crate) fn len(&self) -> usize {
        self.rising.len() + self.late.rows().len()
    }

    pub(crate) fn counts(&self) -> PriorCounts {
        PriorCounts { rising: self.rising.len(), late: self.late.rows().len() }
    }

    /// Makes room for so many more. Those that were late last time may not be.
    pub(crate) fn reserve(&mut self, PriorCounts { rising, late }: PriorCounts) {
        self.rising.reserve(rising + late);
        self.late.reserve(late);
    }

    /// Goes back to when there were so many.
    pub(crate) fn truncate(&mut self, PriorCounts { rising, late }: PriorCounts) {
        self.rising.truncate(rising);
        self.late.truncate(late);
    }

    #[inline(always)]
    fn is_above_all(&self, record_id: RecordId) -> bool {
        self.rising.last().is_none_or(|highest| highest.record_id < record_id)
    }

    fn among_rising(&self, record_id: RecordId) -> Option<&Spent> {
        let is_below = |spent: &Spent| spent.record_id < record_id;
        let mut place = self.last_place.load(Relaxed).min(self.rising.len());
        let (before, behind) = self.rising.split_at(place);
        if !before.last().is_none_or(is_below) || behind.first().is_some_and(is_below) {
            place = self.rising.partition_point(is_below);
            self.last_place.store(place, Relaxed);
        }
        self.rising.get(place).filter(|spent| spent.record_id == record_id)
    }
}

impl PriorCounts {
    /// So many that come in order.
    pub(crate) fn rising(rising: usize) -> Self {
        Self { rising, late: 0 }
    }
}

impl Row for Spent {
    type Key = RecordId;

    fn key(&self) -> RecordId {
        self.record_id
    }
}

#[cfg(test)]
mod tests {
    use itertools::Itertools;

    use super::*;

    fn id(number: u8) -> RecordId {
        RecordId::from_bytes([number; 16])
    }

    fn spend(priors: &mut Priors, numbers: &[u8]) {
        numbers.iter().for_each(|number| priors.put(id(*number), PriorAt::Leaf((*number).into())));
    }

    fn check(priors: &Priors, spent: &[u8]) {
        assert!(priors.iter().map(Row::key).sorted().eq(spent.iter().copied().map(id).sorted()));
        for number in (0..12).chain((0..12).rev()) {
            let at = spent.contains(&number).then_some(PriorAt::Leaf(number.into()));
            assert_eq!(priors.get(id(number)).copied(), at, "{number} among {spent:?}");
        }
    }

    #[test]
    fn exactly_the_spent_ids_are_found_in_whatever_order_they_came_and_were_taken_back() {
        for (order, kept) in [1, 3, 4, 6, 8, 10].into_iter().permutations(6).cartesian_product(0..6) {
            let mut priors = Priors::default();
            spend(&mut priors, &order[..kept]);
            let before = priors.counts();
            spend(&mut priors, &order[kept..]);
            check(&priors, &order);
            // The last search ends among those that go.
            assert_eq!(priors.get(id(9)), None);
            priors.truncate(before);
            check(&priors, &order[..kept]);
        }
    }

    #[test]
    fn no_id_is_spent_twice_be_it_the_highest_a_rising_or_a_late_one() {
        for again in [5, 1, 3] {
            assert!(std::panic::catch_unwind(|| spend(&mut Priors::default(), &[1, 5, 3, again])).is_err());
        }
    }
}
