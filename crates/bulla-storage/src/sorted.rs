//! Rows in the order of their keys, that never change.

use std::cmp::Ordering;
use std::hint::select_unpredictable;
use std::ops::{Bound, Range};

use itertools::{EitherOrBoth, Itertools};

/// The keys lie apart: looking for one reads nothing else.
#[derive(Debug)]
pub(crate) struct Sorted<const KEY: usize, V> {
    keys: Vec<[u8; KEY]>,
    values: Vec<V>,
}

/// What is in redb, or to be there; `None` for no row.
pub(crate) type Value<'a> = Option<&'a [u8]>;

impl<const KEY: usize, V: AsValue> Sorted<KEY, V> {
    /// All rows of the same key have the same value.
    pub(crate) fn new<T>(rows: &[T], key: impl Fn(&T) -> [u8; KEY], value: impl Fn(&T) -> V) -> Self {
        let keys: Vec<[u8; KEY]> = rows.iter().map(key).collect();
        let mut places = places_in_order(&keys);
        places.dedup_by_key(|place| keys[*place]);
        let values = places.iter().map(|place| value(&rows[*place])).collect();
        Self { keys: places.iter().map(|place| keys[*place]).collect(), values }
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<Value<'_>> {
        let key: &[u8; KEY] = key.try_into().ok()?;
        Some(self.values[self.keys.binary_search_by(|one| order(one, key)).ok()?].value())
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// The rows at those of these places that there are.
    pub(crate) fn at(&self, places: Range<usize>) -> impl Iterator<Item = (&[u8], Value<'_>)> {
        (places.start..places.end.min(self.len())).map(|place| (&self.keys[place][..], self.values[place].value()))
    }

    pub(crate) fn between(
        &self,
        (start, end): (Bound<&[u8]>, Bound<&[u8]>),
    ) -> impl Iterator<Item = (&[u8], Value<'_>)> {
        let below = |key: &[u8; KEY]| match start {
            Bound::Included(start) => &key[..] < start,
            Bound::Excluded(start) => &key[..] <= start,
            Bound::Unbounded => false,
        };
        let within = |key: &[u8; KEY]| match end {
            Bound::Included(end) => &key[..] <= end,
            Bound::Excluded(end) => &key[..] < end,
            Bound::Unbounded => true,
        };
        self.at(self.keys.partition_point(below)..self.keys.partition_point(within))
    }

    /// These rows, and over them newer ones.
    pub(crate) fn and(&self, newer: &Self) -> Self {
        let rows_max = self.len() + newer.len();
        let (mut keys, mut values) = (Vec::with_capacity(rows_max), Vec::with_capacity(rows_max));
        let (mut old, mut new) = (0, 0);
        while old < self.len() && new < newer.len() {
            let order = order(&self.keys[old], &newer.keys[new]);
            let (from, place) = select_unpredictable(order.is_lt(), (self, old), (newer, new));
            keys.push(from.keys[place]);
            values.push(from.values[place]);
            old += usize::from(order.is_le());
            new += usize::from(order.is_ge());
        }
        for (from, place) in [(self, old), (newer, new)] {
            keys.extend_from_slice(&from.keys[place..]);
            values.extend_from_slice(&from.values[place..]);
        }
        Self { keys, values }
    }
}

/// The order of two keys' bytes. Those of one id or two are compared as numbers, which takes no call and no branch.
#[inline]
pub(crate) fn order(one: &[u8], other: &[u8]) -> Ordering {
    let ids = |one: &[u8; 16], other: &[u8; 16]| u128::from_be_bytes(*one).cmp(&u128::from_be_bytes(*other));
    match (one.as_chunks(), other.as_chunks()) {
        (([one], []), ([other], [])) => ids(one, other),
        (([one, one_next], []), ([other, other_next], [])) => ids(one, other).then(ids(one_next, other_next)),
        _ => one.cmp(other),
    }
}

/// The places of keys, that of the least first.
///
/// Numbers are sorted several times as fast as keys. So the first four bytes in which any keys differ are sorted, each with
/// its place behind it, and then the few keys that have those in common.
fn places_in_order<const KEY: usize>(keys: &[[u8; KEY]]) -> Vec<usize> {
    assert!(u32::try_from(keys.len()).is_ok(), "fewer than 2^32 rows change at once");
    let mut differ = [0; KEY];
    for key in keys {
        (0..KEY).for_each(|at| differ[at] |= key[at] ^ keys[0][at]);
    }
    let telling: Vec<usize> = (0..KEY).filter(|at| differ[*at] != 0).take(4).collect();
    let first = |key: &[u8; KEY]| telling.iter().fold(0, |first, at| first << 8 | u64::from(key[*at]));
    let mut numbers: Vec<u64> = keys.iter().zip(0..).map(|(key, place)| first(key) << 32 | place).collect();
    numbers.sort_unstable();
    let place = |number: u64| number as u32 as usize;
    for alike in numbers.chunk_by_mut(|one, other| one >> 32 == other >> 32) {
        alike.sort_unstable_by(|one, other| order(&keys[place(*one)], &keys[place(*other)]));
    }
    numbers.into_iter().map(place).collect()
}

/// Something that is a row, or says that there is none.
pub(crate) trait AsValue: Copy {
    fn value(&self) -> Value<'_>;
}

impl<const LEN: usize> AsValue for [u8; LEN] {
    fn value(&self) -> Value<'_> {
        Some(self)
    }
}

impl AsValue for bool {
    fn value(&self) -> Value<'_> {
        self.then_some(&[])
    }
}

/// Rows in the order of their keys, and over them newer ones.
pub(crate) fn laid_over<K: Ord, V>(
    older: impl Iterator<Item = (K, V)>,
    newer: impl Iterator<Item = (K, V)>,
) -> impl Iterator<Item = (K, V)> {
    let both = older.merge_join_by(newer, |(older, _), (newer, _)| older.cmp(newer));
    both.map(|row| match row {
        EitherOrBoth::Left(row) | EitherOrBoth::Right(row) | EitherOrBoth::Both(_, row) => row,
    })
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;

    use super::*;

    #[test]
    fn newer_rows_lie_over_older_ones_and_each_is_found_between_any_two_keys() {
        let rows = |rows: &[(u8, u8)]| Sorted::new(rows, |(key, _)| [*key], |(_, value)| [*value]);
        let both = rows(&[(5, 0), (1, 0), (3, 0)]).and(&rows(&[(4, 1), (3, 1)]));
        let expected: [(&[u8], Value<'_>); 4] =
            [(&[1], Some(&[0])), (&[3], Some(&[1])), (&[4], Some(&[1])), (&[5], Some(&[0]))];
        assert_eq!(both.at(0..9).collect::<Vec<_>>(), expected);
        assert_eq!((both.get(&[4]), both.get(&[2]), both.get(&[4, 0])), (Some(Some(&[1][..])), None, None));
        let bounds = |key: &'static [u8; 1]| [Bound::Included(&key[..]), Bound::Excluded(&key[..]), Bound::Unbounded];
        for range in bounds(&[3]).into_iter().flat_map(|start| bounds(&[4]).map(|end| (start, end))) {
            let within = expected.iter().filter(|(key, _)| RangeBounds::<[u8]>::contains(&range, *key));
            assert!(both.between(range).eq(within.copied()), "{range:?}");
        }
        assert_eq!(both.between((Bound::Included(&[4]), Bound::Excluded(&[3]))).count(), 0);
    }

    proptest::proptest! {
        #[test]
        fn keys_come_in_the_order_of_their_bytes_in_whichever_they_differ(differ: u32, bits: Vec<u32>) {
            let key = |bits: &u32| std::array::from_fn::<u8, 32, _>(|at| 0x7F + ((bits & differ) >> at & 1) as u8);
            let expected: std::collections::BTreeSet<_> = bits.iter().map(key).collect();
            let (older, newer) = bits.split_at(bits.len() / 3);
            let both = Sorted::new(older, key, |_| true).and(&Sorted::new(newer, key, |_| true));
            assert_eq!(both.keys, Vec::from_iter(expected));
        }
    }
}
