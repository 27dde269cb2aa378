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

/// From one key to another.
pub(crate) type Between<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

impl<const KEY: usize, V: Copy> Sorted<KEY, V> {
    /// `value` is given the place of a key among these. All of the same key have the same value.
    pub(crate) fn new(keys: &[[u8; KEY]], value: impl Fn(usize) -> V) -> Self {
        let mut rows = in_order(keys);
        rows.dedup_by_key(|(key, _)| *key);
        let values = rows.iter().map(|(_, place)| value(*place as usize)).collect();
        Self { keys: rows.into_iter().map(|(key, _)| key).collect(), values }
    }

    /// The same keys with other values, by their places; and the values that they had.
    pub(crate) fn with_values<W>(self, value: impl Fn(usize) -> W) -> (Sorted<KEY, W>, Vec<V>) {
        (Sorted { values: (0..self.len()).map(value).collect(), keys: self.keys }, self.values)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&V> {
        let key: &[u8; KEY] = key.try_into().ok()?;
        Some(&self.values[self.keys.binary_search_by(|one| order(one, key)).ok()?])
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// The rows at those of these places that there are.
    pub(crate) fn at(&self, places: Range<usize>) -> impl Iterator<Item = (&[u8], &V)> {
        (places.start..places.end.min(self.len())).map(|place| (&self.keys[place][..], &self.values[place]))
    }

    /// The places of the rows between two keys.
    pub(crate) fn places(&self, (start, end): Between<'_>) -> Range<usize> {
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
        self.keys.partition_point(below)..self.keys.partition_point(within)
    }

    /// These rows, and over them newer ones. `both` makes one value of an older and a newer one.
    pub(crate) fn and(&self, newer: &Self, both: impl Fn(V, V) -> V) -> Self {
        let rows_max = self.len() + newer.len();
        let (mut keys, mut values) = (Vec::with_capacity(rows_max), Vec::with_capacity(rows_max));
        let (mut old, mut new) = (0, 0);
        while old < self.len() && new < newer.len() {
            let order = order(&self.keys[old], &newer.keys[new]);
            let (from, place) = select_unpredictable(order.is_lt(), (self, old), (newer, new));
            keys.push(from.keys[place]);
            values.push(if order.is_eq() { both(self.values[old], from.values[place]) } else { from.values[place] });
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

/// Keys with their places, the least first.
///
/// Numbers are sorted several times as fast as keys. So the first four bytes in which any keys differ are sorted, each with
/// its place behind it, and then the few keys that have those in common.
fn in_order<const KEY: usize>(keys: &[[u8; KEY]]) -> Vec<([u8; KEY], u32)> {
    assert!(u32::try_from(keys.len()).is_ok(), "fewer than 2^32 rows change at once");
    let mut differ = [0; KEY];
    for key in keys {
        (0..KEY).for_each(|at| differ[at] |= key[at] ^ keys[0][at]);
    }
    let telling: Vec<usize> = (0..KEY).filter(|at| differ[*at] != 0).take(4).collect();
    let first = |key: &[u8; KEY]| telling.iter().fold(0, |first, at| first << 8 | u64::from(key[*at]));
    let mut numbers: Vec<u64> = keys.iter().zip(0..).map(|(key, place)| first(key) << 32 | place).collect();
    numbers.sort_unstable();
    let mut rows = Vec::from_iter(numbers.iter().map(|number| (keys[*number as u32 as usize], *number as u32)));
    let mut rest = &mut rows[..];
    for alike in numbers.chunk_by(|one, other| one >> 32 == other >> 32) {
        let alike = rest.split_off_mut(..alike.len()).expect("each number has a row");
        alike.sort_unstable_by(|(one, _), (other, _)| order(one, other));
    }
    rows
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
        let rows = |keys: &[[u8; 1]], value: u8| Sorted::new(keys, |_| value);
        let both = rows(&[[5], [1], [3]], 1).and(&rows(&[[4], [3]], 2), |older, newer| 10 * older + newer);
        let expected: [(&[u8], &u8); 4] = [(&[1], &1), (&[3], &12), (&[4], &2), (&[5], &1)];
        assert_eq!(both.at(0..9).collect::<Vec<_>>(), expected);
        assert_eq!((both.get(&[4]), both.get(&[2]), both.get(&[4, 0])), (Some(&2), None, None));
        let bounds = |key: &'static [u8; 1]| [Bound::Included(&key[..]), Bound::Excluded(&key[..]), Bound::Unbounded];
        for range in bounds(&[3]).into_iter().flat_map(|start| bounds(&[4]).map(|end| (start, end))) {
            let within = expected.iter().filter(|(key, _)| RangeBounds::<[u8]>::contains(&range, *key));
            assert!(both.at(both.places(range)).eq(within.copied()), "{range:?}");
        }
        assert_eq!(both.at(both.places((Bound::Included(&[4]), Bound::Excluded(&[3])))).count(), 0);
    }

    proptest::proptest! {
        #[test]
        fn keys_come_in_the_order_of_their_bytes_in_whichever_they_differ(differ: u32, bits: Vec<u32>) {
            let key = |bits: &u32| std::array::from_fn::<u8, 32, _>(|at| 0x7F + ((bits & differ) >> at & 1) as u8);
            let expected: std::collections::BTreeSet<_> = bits.iter().map(key).collect();
            let keys = Vec::from_iter(bits.iter().map(key));
            let (older, newer) = keys.split_at(keys.len() / 3);
            let both = Sorted::new(older, |_| ()).and(&Sorted::new(newer, |_| ()), |(), ()| ());
            assert_eq!(both.keys, Vec::from_iter(expected));
        }
    }
}
