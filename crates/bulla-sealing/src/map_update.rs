//! An update of the state map: leaves are set, and then what is above them is hashed, a depth at a time.

use std::hint::select_unpredictable;
use std::mem::{replace, take};

use crate::hash::Hash;
use crate::map_before::Before;
use crate::map_proof::{MAP_DEPTH_MAX, map_leaves, map_nodes};
use crate::short_sha::fetch;
use crate::state_map::{Link, Pair, Place, ROOT, StateMap};

/// A map whose hashes do not follow from its leaves yet.
///
/// Each step is done for many keys before the next one, and seldom branches on a key: a processor waits for many places of
/// memory as long as for one, and foresees no bit of a hash.
pub(crate) struct Update<'a> {
    map: &'a mut StateMap,
    before: Option<&'a mut Before>,
    /// Leaves that have another value or another slot.
    leaves: Vec<u32>,
    /// For each depth the forks that have a new hash there.
    forks: Vec<Vec<u32>>,
}

impl<'a> Update<'a> {
    pub(crate) fn new(map: &'a mut StateMap, before: Option<&'a mut Before>) -> Update<'a> {
        Update { map, before, leaves: Vec::new(), forks: vec![Vec::new(); MAP_DEPTH_MAX + 1] }
    }

    /// Sets keys and finishes. Those that begin alike are hashed up to where they meet others, while the processor still has
    /// what it fetched on the way down to them.
    pub(crate) fn set_by_regions(mut self, changes: &[(Hash, Hash)]) {
        let bits = (changes.len() / REGION).checked_ilog2().unwrap_or(0).min(u16::BITS);
        let mut regions = vec![Vec::new(); 1 << bits];
        for change @ (Hash([first, second, ..]), _) in changes {
            regions[usize::from(u16::from_be_bytes([*first, *second])) >> (u16::BITS - bits)].push(change);
        }
        for region in regions {
            self.set_keys(&Vec::from_iter(region.into_iter().copied()));
            self.hash_below(bits as usize + FEW_FORKS_DEPTH);
        }
        self.finish();
    }

    pub(crate) fn set_keys(&mut self, changes: &[(Hash, Hash)]) {
        for changes in changes.chunks(TOGETHER) {
            for ((key, value), place) in changes.iter().zip(self.places(changes)) {
                let number = self.leaf_for(key, place);
                self.set_leaf(number, *value);
            }
        }
    }

    #[inline]
    pub(crate) fn set_leaf(&mut self, number: u32, value: Hash) {
        let [_, kept] = &mut self.map.leaves[number].0;
        if let Some(before) = &mut self.before {
            before.values.note(number, *kept);
        }
        *kept = value;
        self.leaves.push(number);
    }

    /// Hashes every leaf that was set and every fork above those, once.
    pub(crate) fn finish(mut self) {
        self.hash_below(0);
    }

    /// Hashes every leaf that was set, and the forks above those that stand at this depth or deeper.
    fn hash_below(&mut self, depth: usize) {
        let places = Vec::from_iter(self.leaves.iter().map(|number| self.map.leaf_places[*number as usize]));
        let (mut leaves, mut slots) = (take(&mut self.leaves), Vec::from_iter(places.iter().map(|place| place.slot)));
        places.iter().for_each(|place| self.forks[place.depth as usize].push(place.slot / 2));
        self.once_each(&mut leaves, &mut slots);
        self.hash(&leaves, &slots, StateMap::leaf, map_leaves);
        for depth in (depth..MAP_DEPTH_MAX).rev() {
            let mut numbers = take(&mut self.forks[depth + 1]);
            if numbers.is_empty() {
                continue;
            }
            let mut slots = Vec::from_iter(numbers.iter().map(|number| self.map.joints[*number as usize].slot));
            self.once_each(&mut numbers, &mut slots);
            self.hash(&numbers, &slots, StateMap::fork, map_nodes);
            self.forks[depth].extend(slots.iter().map(|slot| slot / 2));
        }
    }

    /// Leaves out the leaves or forks, and their slots, that came before. No mark is set, before and afterwards.
    fn once_each(&mut self, numbers: &mut Vec<u32>, slots: &mut Vec<u32>) {
        let mut mark =
            |slot: u32, is_set| replace(&mut self.map.joints[slot as usize / 2].marks[slot as usize % 2], is_set);
        let mut kept = 0;
        for at in 0..numbers.len() {
            (numbers[kept], slots[kept]) = (numbers[at], slots[at]);
            kept += usize::from(!mark(slots[at], true));
        }
        numbers.truncate(kept);
        slots.truncate(kept);
        slots.iter().for_each(|slot| _ = mark(*slot, false));
    }

    /// Where the ways to these keys end. The leaves there are fetched from memory.
    fn places(&self, changes: &[(Hash, Hash)]) -> Vec<Place> {
        let mut places = vec![Place { slot: ROOT, depth: 0 }; changes.len()];
        for depth in 0..MAP_DEPTH_MAX {
            let mut on_their_way = 0;
            for (place, (key, _)) in places.iter_mut().zip(changes) {
                let link = self.map.link(place.slot);
                place.slot = select_unpredictable(link.is_fork(), link.slot_towards(key, depth), place.slot);
                place.depth += u32::from(link.is_fork());
                fetch(&self.map.joints[place.slot as usize / 2]);
                on_their_way += usize::from(link.is_fork());
            }
            // The last few go on alone.
            if on_their_way <= changes.len() / 16 {
                break;
            }
        }
        for number in places.iter().filter_map(|place| self.map.link(place.slot).leaf()) {
            fetch(self.map.leaf(number));
            fetch(&self.map.leaf_places[number as usize]);
        }
        places
    }

    /// The number of a key's leaf, which is made if there is none. `place` is on the way to it.
    fn leaf_for(&mut self, key: &Hash, mut place: Place) -> u32 {
        loop {
            let link = self.map.link(place.slot);
            match link.leaf() {
                Some(number) if self.map.leaf(number)[0] == *key => return number,
                Some(other) => self.move_down(other, place),
                None if link.is_fork() => place = place.below(link, key),
                None => {
                    let link = Link::to_leaf(self.map.leaves.len());
                    self.map.leaves.push(Pair([*key, Hash::ZERO]));
                    self.map.leaf_places.push(place);
                    self.relink(place.slot, link);
                }
            }
        }
    }

    /// Puts a fork in the place of a leaf, and the leaf below it.
    fn move_down(&mut self, number: u32, place: Place) {
        let fork = self.map.new_fork(place.slot);
        let below = place.below(fork, &self.map.leaf(number)[0]);
        *self.map.link_mut(below.slot) = self.relink(place.slot, fork);
        self.map.leaf_places[number as usize] = below;
        self.leaves.push(number);
    }

    fn relink(&mut self, slot: u32, link: Link) -> Link {
        let replaced = replace(self.map.link_mut(slot), link);
        if let Some(before) = &mut self.before {
            before.links.note(slot, replaced);
        }
        replaced
    }

    /// Hashes the leaves or forks with these numbers into their slots. While some are hashed, the next ones come from memory.
    fn hash(
        &mut self,
        numbers: &[u32],
        slots: &[u32],
        pair: impl Fn(&StateMap, u32) -> &[Hash; 2],
        hashes: impl Fn(&[&[Hash; 2]]) -> Vec<Hash>,
    ) {
        let mut next = numbers.chunks(HASHED_TOGETHER).skip(1);
        for (numbers, slots) in numbers.chunks(HASHED_TOGETHER).zip(slots.chunks(HASHED_TOGETHER)) {
            let pairs: Vec<&[Hash; 2]> = numbers.iter().map(|number| pair(self.map, *number)).collect();
            slots.iter().for_each(|slot| fetch(self.map.hash(*slot)));
            next.next().unwrap_or_default().iter().for_each(|number| fetch(pair(self.map, *number)));
            for (slot, hash) in slots.iter().zip(hashes(&pairs)) {
                let replaced = replace(&mut self.map.forks[slot / 2].0[*slot as usize % 2], hash);
                if let Some(before) = &mut self.before {
                    before.hashes.note(*slot, replaced);
                }
            }
        }
    }
}

/// A region has so many keys, or up to twice as many. What each needs takes a kilobyte.
const REGION: usize = 256;
/// At so many depths a region has too few forks to be hashed together. Those wait for all others.
const FEW_FORKS_DEPTH: usize = 5;
/// What so many keys need stays next to a processor's core from one step to the next.
const TOGETHER: usize = 256;
/// As many as a processor hashes at once; it fetches some twenty places of memory at a time.
const HASHED_TOGETHER: usize = 16;
