//! Rows in memory that are found by their keys, many at once.

use std::hash::{BuildHasher, Hash};
use std::hint::black_box;
use std::mem::replace;

use crate::{Asset, AssetId, Class, ClassId, Party, PartyId, Position, RecordId, Transfer};

/// Something that has its own key in it.
pub trait Row: Copy {
    /// What it is found by.
    type Key: Copy + Ord + Hash;

    /// Its key.
    fn key(&self) -> Self::Key;
}

/// Fewer than 2^31 rows, numbered in the order in which their keys came.
///
/// ```text
/// slots    ·  7  ·  ·  2  5  ·  ·       a hash says where to look, and from there up to the next free slot
///             │        │  └───────┐     (linear probing: Knuth, TAOCP 6.4, algorithms L and R)
/// rows     0  1  2  3  4  5  6  7 8     each has its key
/// ```
///
/// A key that is not there is known for it without a look at any row, and one that is takes two places of memory. Those
/// can be fetched for many keys together: a map of the standard library has the processor wait for one after another.
///
/// Clients choose ids, so `S` must hash in a way that they cannot know. No answer depends on it.
#[derive(Debug, Clone)]
pub struct Keyed<T, S> {
    rows: Vec<T>,
    /// A power of two, half of them free at least.
    slots: Vec<Slot>,
    hasher: S,
}

/// The first half of a key's hash, of which the first bits say where the slot should be; and the number of the row.
#[derive(Debug, Clone, Copy)]
struct Slot {
    hash: u32,
    number: u32,
}

impl<T: Row, S: BuildHasher> Keyed<T, S> {
    /// All rows, by their numbers.
    pub fn rows(&self) -> &[T] {
        &self.rows
    }

    /// The row with this key.
    #[inline(always)]
    pub fn get(&self, key: T::Key) -> Option<&T> {
        self.number(key).map(|number| &self.rows[number as usize])
    }

    /// The number of the row with this key.
    #[inline(always)]
    pub fn number(&self, key: T::Key) -> Option<u32> {
        if self.rows.is_empty() {
            return None;
        }
        self.find(self.hash(key), key).ok().map(|place| self.slots[place].number)
    }

    /// Has the processor fetch what finding these keys will read. None of these reads waits for another, so a hundred take
    /// as long as ten did.
    pub fn fetch(&self, keys: impl Iterator<Item = T::Key>) {
        if size_of_val(self.rows()) < CACHED_BYTES {
            return;
        }
        let mut found = Vec::with_capacity(keys.size_hint().1.unwrap_or_default());
        keys.for_each(|key| found.push(self.hash(key)));
        black_box(found.iter().fold(0, |read, hash| read ^ self.slots[self.home(*hash)].hash));
        found.retain_mut(|hash| self.probe(*hash, |_| true).map(|place| *hash = self.slots[place].number).is_ok());
        for number in found {
            black_box(self.rows[number as usize]);
        }
    }

    /// The rows with the least keys of those that are wanted, in order, at most `limit`. Looks at every row.
    pub fn least(&self, limit: usize, wanted: impl Fn(&T) -> bool) -> Vec<T> {
        let mut found: Vec<&T> = self.rows.iter().filter(|row| wanted(row)).collect();
        if found.len() > limit {
            found.select_nth_unstable_by_key(limit, |row| row.key());
            found.truncate(limit);
        }
        found.sort_unstable_by_key(|row| row.key());
        found.into_iter().copied().collect()
    }

    /// Puts a row in the place of the one with its key, or else behind all. Returns the one that was there.
    #[inline(always)]
    pub fn put(&mut self, row: T) -> Option<T> {
        let hash = self.hash(row.key());
        match self.find(hash, row.key()) {
            Ok(place) => Some(replace(&mut self.rows[self.slots[place].number as usize], row)),
            Err(free) => {
                self.slots[free] = Slot { hash, number: self.rows.len() as u32 };
                self.rows.push(row);
                if 2 * self.rows.len() > self.slots.len() {
                    self.reserve(0);
                }
                None
            }
        }
    }

    /// Puts a row in the place of the one with this number, whatever key that had, and returns that.
    ///
    /// # Panics
    /// When there is no such number, or a row with another number has the key.
    #[inline]
    pub fn put_at(&mut self, number: u32, row: T) -> T {
        let key_before = self.rows[number as usize].key();
        if key_before != row.key() {
            self.free(key_before);
            let hash = self.hash(row.key());
            let free = self.find(hash, row.key()).expect_err("one row has a key");
            self.slots[free] = Slot { hash, number };
        }
        replace(&mut self.rows[number as usize], row)
    }

    /// Keeps the first `len` rows.
    pub fn truncate(&mut self, len: usize) {
        (len..self.rows.len()).for_each(|number| self.free(self.rows[number].key()));
        self.rows.truncate(len);
    }

    /// Makes room for so many more rows.
    ///
    /// # Panics
    /// When they would be more than there can be.
    pub fn reserve(&mut self, more: usize) {
        self.rows.reserve(more);
        let slots = (2 * (self.rows.len() + more)).next_power_of_two();
        assert!(u32::try_from(slots - 1).is_ok(), "fewer than 2^31 rows");
        if slots > self.slots.len() {
            for slot in replace(&mut self.slots, vec![FREE; slots]).into_iter().filter(|slot| slot.number != NOBODY) {
                let free = self.probe(slot.hash, |_| false).expect_err("none is taken for it");
                self.slots[free] = slot;
            }
        }
    }

    #[inline(always)]
    fn hash(&self, key: T::Key) -> u32 {
        // Ids that are counted up differ in few bits, and a fast hash alone leaves some of their slots in heaps.
        (self.hasher.hash_one(key).wrapping_mul(GOLDEN_RATIO) >> 32) as u32
    }

    /// The slot of the row with this key, or the free one for it.
    #[inline(always)]
    fn find(&self, hash: u32, key: T::Key) -> Result<usize, usize> {
        self.probe(hash, |number| self.rows[number as usize].key() == key)
    }

    #[inline(always)]
    fn probe(&self, hash: u32, is_it: impl Fn(u32) -> bool) -> Result<usize, usize> {
        let mut place = self.home(hash);
        loop {
            let slot = self.slots[place];
            if slot.number == NOBODY {
                return Err(place);
            }
            if slot.hash == hash && is_it(slot.number) {
                return Ok(place);
            }
            place = (place + 1) & (self.slots.len() - 1);
        }
    }

    #[inline]
    fn home(&self, hash: u32) -> usize {
        ((u64::from(hash) * self.slots.len() as u64) >> 32) as usize
    }

    /// Frees the slot of a key. Those behind it move up, where the gap would end the search for them too early.
    fn free(&mut self, key: T::Key) {
        let last = self.slots.len() - 1;
        let mut gap = self.find(self.hash(key), key).expect("every row has a slot");
        let mut place = (gap + 1) & last;
        while self.slots[place].number != NOBODY {
            let distance = |from: usize| place.wrapping_sub(from) & last;
            if distance(self.home(self.slots[place].hash)) >= distance(gap) {
                self.slots[gap] = self.slots[place];
                gap = place;
            }
            place = (place + 1) & last;
        }
        self.slots[gap] = FREE;
    }
}

impl<S: BuildHasher> Keyed<Position, S> {
    /// [`Keyed::fetch`] for the positions that these requests move units between.
    pub fn fetch_positions<'a>(&self, transfers: impl Iterator<Item = &'a Transfer> + Clone) {
        let of_units = transfers.filter(|transfer| transfer.quantity_asset);
        let from = of_units.clone().map(|transfer| (transfer.asset_id, transfer.from));
        self.fetch(from.chain(of_units.map(|transfer| (transfer.asset_id, transfer.to))));
    }
}

impl<T, S: Default> Default for Keyed<T, S> {
    fn default() -> Self {
        Self { rows: Vec::new(), slots: vec![FREE; 4], hasher: S::default() }
    }
}

impl Row for RecordId {
    type Key = RecordId;

    #[inline]
    fn key(&self) -> RecordId {
        *self
    }
}

impl Row for Asset {
    type Key = AssetId;

    #[inline]
    fn key(&self) -> AssetId {
        self.asset_id
    }
}

impl Row for Position {
    type Key = (AssetId, PartyId);

    #[inline]
    fn key(&self) -> (AssetId, PartyId) {
        (self.asset_id, self.party_id)
    }
}

impl Row for Party {
    type Key = PartyId;

    #[inline]
    fn key(&self) -> PartyId {
        self.party_id
    }
}

impl Row for Class {
    type Key = ClassId;

    #[inline]
    fn key(&self) -> ClassId {
        self.class_id
    }
}

/// Stands for no row.
const NOBODY: u32 = u32::MAX;
const FREE: Slot = Slot { hash: 0, number: NOBODY };
/// Of 2^64.
const GOLDEN_RATIO: u64 = 0x9E37_79B9_7F4A_7C15;
/// So few rows stay next to a processor's core by themselves.
const CACHED_BYTES: usize = 32 << 10;

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasherDefault, DefaultHasher};

    use proptest::prelude::*;

    use super::*;

    fn party(id: u8, leaf_index: u64) -> Party {
        Party { party_id: PartyId::from_bytes([id; 16]), leaf_index }
    }

    proptest! {
        #[test]
        fn rows_are_found_as_in_a_list_whatever_was_put_replaced_and_cut_off(
            steps in prop::collection::vec((0..20_u8, 0..48_u8, 0..48_usize), 0..120),
        ) {
            let (mut keyed, mut list) = (Keyed::<Party, BuildHasherDefault<DefaultHasher>>::default(), Vec::new());
            let place = |list: &[Party], id| list.iter().position(|row| row.key() == party(id, 0).key());
            for ((what, id, number), step) in steps.into_iter().zip(0..) {
                let row = party(id, step);
                match (what, place(&list, id)) {
                    (0, _) => {
                        keyed.truncate(number);
                        list.truncate(number);
                    }
                    (1..12, None) if number < list.len() => {
                        assert_eq!(keyed.put_at(number as u32, row), replace(&mut list[number], row));
                    }
                    (_, Some(place)) => assert_eq!(keyed.put(row), Some(replace(&mut list[place], row))),
                    (_, None) => {
                        assert_eq!(keyed.put(row), None);
                        list.push(row);
                    }
                }
                assert_eq!(keyed.rows(), list);
                for id in 0..48 {
                    assert_eq!(keyed.number(party(id, 0).key()), place(&list, id).map(|place| place as u32));
                }
            }
            list.retain(|row| row.leaf_index % 2 == 1);
            list.sort_by_key(Party::key);
            list.truncate(5);
            assert_eq!(keyed.least(5, |row| row.leaf_index % 2 == 1), list);
        }
    }
}
