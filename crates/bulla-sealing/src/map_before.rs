//! The state map as it was: what updates replaced, and proofs from that.

use std::sync::OnceLock;

use crate::hash::Hash;
use crate::map_proof::{MapLeaf, MapProof};
use crate::paged::Paged;
use crate::state_map::{Link, ROOT, StateMap};

/// What an update of a [`StateMap`] replaced: with it, the map can be read as it was before.
///
/// It takes some 250 bytes for each key that the update set.
#[derive(Clone, Debug, Default)]
pub struct Before {
    /// By their slots.
    pub(crate) links: Replaced<Link>,
    pub(crate) hashes: Replaced<Hash>,
    /// By the numbers of their leaves.
    pub(crate) values: Replaced<Hash>,
}

impl Before {
    /// How many subtrees it remembers, which is what merging it takes. Keys that are new replace subtrees too.
    pub fn subtrees(&self) -> usize {
        self.hashes.entries.len()
    }

    /// This update and the one after it, as if they had been one.
    #[must_use]
    pub fn and_then(self, next: Before) -> Before {
        Before {
            links: self.links.and_then(next.links),
            hashes: self.hashes.and_then(next.hashes),
            values: self.values.and_then(next.values),
        }
    }
}

impl StateMap {
    /// Shows what the map says of a key: its value, or that it has none.
    pub fn prove(&self, key: &Hash) -> MapProof {
        self.prove_before(&[], key)
    }

    /// As [`StateMap::prove`], and as the map was before some updates: all since then, the earliest first.
    pub fn prove_before(&self, updates: &[&Before], key: &Hash) -> MapProof {
        let link = |slot| updates.iter().find_map(|update| update.links.get(slot)).unwrap_or(self.link(slot));
        let hash = |slot| updates.iter().find_map(|update| update.hashes.get(slot)).unwrap_or(*self.hash(slot));
        let (mut siblings, mut there) = (Vec::new(), link(ROOT));
        while there.is_fork() {
            let slot = there.slot_towards(key, siblings.len());
            siblings.push(hash(slot ^ 1));
            there = link(slot);
        }
        let terminal = there.leaf().map(|number| {
            let [key, value] = *self.leaf(number);
            MapLeaf { key, value: updates.iter().find_map(|update| update.values.get(number)).unwrap_or(value) }
        });
        MapProof { siblings, terminal }
    }
}

/// What stood under some numbers, in the order in which it was replaced: of one number, the first counts.
#[derive(Clone, Debug)]
pub(crate) struct Replaced<T> {
    entries: Paged<(u32, T)>,
    /// Numbers in their order, with the places of their entries. Of most updates nobody ever asks anything, so this is made
    /// for the first who does.
    order: OnceLock<Vec<(u32, u32)>>,
}

impl<T: Copy> Replaced<T> {
    #[inline]
    pub(crate) fn note(&mut self, number: u32, replaced: T) {
        self.entries.push((number, replaced));
    }

    fn get(&self, number: u32) -> Option<T> {
        let order = self.order();
        let found = order.binary_search_by_key(&number, |(number, _)| *number).ok()?;
        Some(self.entries[order[found].1].1)
    }

    fn and_then(mut self, next: Self) -> Self {
        self.order.take();
        next.entries.iter().for_each(|entry| self.entries.push(*entry));
        let mut merged = Self::default();
        self.order().iter().for_each(|(_, place)| merged.entries.push(self.entries[*place]));
        merged
    }

    fn order(&self) -> &[(u32, u32)] {
        self.order.get_or_init(|| {
            let mut order: Vec<(u32, u32)> = self.entries.iter().map(|(number, _)| *number).zip(0..).collect();
            order.sort_by_key(|(number, _)| *number);
            order.dedup_by_key(|(number, _)| *number);
            order
        })
    }
}

impl<T> Default for Replaced<T> {
    fn default() -> Self {
        Self { entries: Paged::default(), order: OnceLock::new() }
    }
}
