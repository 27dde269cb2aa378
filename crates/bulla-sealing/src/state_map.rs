//! The state map: every key with its newest value under one root (a compact sparse Merkle map).

use crate::hash::Hash;
use crate::map_before::Before;
use crate::map_proof::bit;
use crate::map_update::Update;
use crate::paged::{Paged, memory_bytes};
use crate::short_sha::{hash_each, hash_prefixed};

/// A map from 32-byte keys to 32-byte values, with a root that is a function of its content alone.
///
/// ```text
/// keys 00…  010…  011…  1…              ●                 node  = SHA-256(03 || left || right)
///                                   ┌───┴───┐             leaf  = SHA-256(02 || key || value)
///   a subtree with one leaf         ●       1…            empty = 32 zero bytes
///   IS that leaf, so leaves     ┌───┴───┐
///   stand no deeper than        00…     ●
///   they must                       ┌───┴───┐
///                                 010…     011…
/// ```
///
/// Keys are expected to be hashes, else the map grows slow. Nothing is ever removed. An update returns what it takes to
/// read the map as it was before.
///
/// ```
/// use bulla_sealing::{StateMap, leaf_hash, state_value};
/// let mut map = StateMap::new();
/// let (desk, lamp, chair) = (leaf_hash(b"desk"), leaf_hash(b"lamp"), leaf_hash(b"chair"));
/// map.update(&[(desk, state_value(b"held by Anna")), (lamp, state_value(b"held by Bert"))]);
///
/// let proof = map.prove(&desk);
/// assert_eq!(proof.verify(&map.root(), &desk), Ok(Some(state_value(b"held by Anna"))));
/// assert_eq!(map.prove(&chair).verify(&map.root(), &chair), Ok(None));
///
/// let root = map.root();
/// let before = map.update(&[(desk, state_value(b"held by Carl"))]);
/// let proof = map.prove_before(&[&before], &desk);
/// assert_eq!(proof.verify(&root, &desk), Ok(Some(state_value(b"held by Anna"))));
/// ```
#[derive(Clone, Debug)]
pub struct StateMap {
    /// Key and value, numbered in the order in which their keys were set; and where each stands.
    pub(crate) leaves: Paged<Pair>,
    pub(crate) leaf_places: Vec<Place>,
    /// The hashes of the two halves of each inner node: slots 2n and 2n + 1 of fork n. Fork 0 only holds the root.
    pub(crate) forks: Paged<Pair>,
    /// How they hang together. Apart from the hashes, so that the way to a key reads little memory.
    pub(crate) joints: Vec<Joint>,
}

/// The 32-byte value that stands in the map for a state: `SHA-256(04 || state)`.
pub fn state_value(state: &[u8]) -> Hash {
    hash_prefixed(VALUE_PREFIX, state)
}

/// The [`state_value`] of each of these states, in their order.
pub fn state_values<S: AsRef<[u8]>>(states: impl IntoIterator<Item = S>) -> Vec<Hash> {
    hash_each([VALUE_PREFIX], states.into_iter())
}

/// The 32-byte keys under which states of these names stand in the map: `SHA-256(name)` each.
pub fn state_keys<N: AsRef<[u8]>>(names: impl IntoIterator<Item = N>) -> Vec<Hash> {
    hash_each([], names.into_iter())
}

/// What a [`StateMap`] is updated with: keys and values, from the keys of states and the states themselves.
///
/// # Panics
/// When there are not as many states as keys.
pub fn state_changes<S: AsRef<[u8]>>(keys: &[Hash], states: impl IntoIterator<Item = S>) -> Vec<(Hash, Hash)> {
    let values = state_values(states);
    assert_eq!(keys.len(), values.len(), "each state has a key");
    keys.iter().copied().zip(values).collect()
}

impl StateMap {
    /// The map without keys. Its root is [`Hash::ZERO`].
    pub fn new() -> StateMap {
        let mut map =
            StateMap { leaves: Paged::default(), leaf_places: Vec::new(), forks: Paged::default(), joints: Vec::new() };
        map.new_fork(ROOT);
        map
    }

    /// The map of these keys and values, in any order; of one key the last value counts. Neighbours in the map are neighbours in
    /// memory, and are hashed while the processor still has them.
    ///
    /// # Panics
    /// As [`StateMap::update`].
    pub fn of(content: &[(Hash, Hash)]) -> StateMap {
        let mut map = StateMap::new();
        Update::new(&mut map, None).set_by_regions(content);
        map
    }

    /// Root of the map.
    pub fn root(&self) -> Hash {
        *self.hash(ROOT)
    }

    /// How many keys it has.
    pub fn size(&self) -> u32 {
        self.leaves.len() as u32
    }

    /// Sets the values of many keys at once, in any order; of one key the last value counts. Every node above them is hashed
    /// once, however many of them it is above.
    ///
    /// # Panics
    /// When the map would have more than some 1.4 billion keys.
    pub fn update(&mut self, changes: &[(Hash, Hash)]) -> Before {
        let mut before = Before::default();
        Update::new(self, Some(&mut before)).set_by_regions(changes);
        before
    }

    /// As [`StateMap::update`], for who will never read the map as it was before.
    pub fn replace(&mut self, changes: &[(Hash, Hash)]) {
        self.replace_numbered([], changes);
    }

    /// As [`StateMap::replace`], and first the values of keys that need not be looked for: keys are numbered from 0, in the order
    /// in which they came. That is so of a map to which neither [`StateMap::of`] nor [`StateMap::update`] has added any,
    /// for those take them in another order.
    ///
    /// # Panics
    /// When no key has such a number.
    pub fn replace_numbered(&mut self, numbered: impl IntoIterator<Item = (u32, Hash)>, changes: &[(Hash, Hash)]) {
        let mut update = Update::new(self, None);
        numbered.into_iter().for_each(|(number, value)| update.set_leaf(number, value));
        update.set_keys(changes);
        update.finish();
    }

    /// The memory that it has taken, bytes: room to grow in is counted.
    pub fn memory_bytes(&self) -> usize {
        let StateMap { leaves, leaf_places, forks, joints } = self;
        leaves.memory_bytes() + memory_bytes(leaf_places) + forks.memory_bytes() + memory_bytes(joints)
    }

    /// The value of a key.
    pub fn get(&self, key: &Hash) -> Option<Hash> {
        let mut place = Place { slot: ROOT, depth: 0 };
        while self.link(place.slot).is_fork() {
            place = place.below(self.link(place.slot), key);
        }
        let [found, value] = self.leaf(self.link(place.slot).leaf()?);
        (found == key).then_some(*value)
    }

    pub(crate) fn leaf(&self, number: u32) -> &[Hash; 2] {
        &self.leaves[number].0
    }

    pub(crate) fn link(&self, slot: u32) -> Link {
        self.joints[slot as usize / 2].links[slot as usize % 2]
    }

    pub(crate) fn link_mut(&mut self, slot: u32) -> &mut Link {
        &mut self.joints[slot as usize / 2].links[slot as usize % 2]
    }

    pub(crate) fn fork(&self, number: u32) -> &[Hash; 2] {
        &self.forks[number].0
    }

    pub(crate) fn hash(&self, slot: u32) -> &Hash {
        &self.fork(slot / 2)[slot as usize % 2]
    }

    /// A fork with nothing below it, which is to stand in this slot.
    pub(crate) fn new_fork(&mut self, slot: u32) -> Link {
        let link = Link(i32::try_from(self.forks.len()).expect("fewer than 2^31 forks"));
        self.forks.push(Pair([Hash::ZERO; 2]));
        // To grow by as much again would leave too much unused.
        if self.joints.len() == self.joints.capacity() {
            self.joints.reserve_exact(self.joints.len() / 4 + 1);
        }
        self.joints.push(Joint { links: [Link(0); 2], slot, marks: [false; 2] });
        link
    }
}

impl Default for StateMap {
    fn default() -> StateMap {
        StateMap::new()
    }
}

/// What is hashed together, in one line of a processor's cache.
#[derive(Clone, Copy, Debug)]
#[repr(align(64))]
pub(crate) struct Pair(pub(crate) [Hash; 2]);

/// What stands in the two slots of a fork, and where it stands itself. Who has come down through it has the way back at hand.
#[derive(Clone, Copy, Debug)]
#[repr(align(16))]
pub(crate) struct Joint {
    pub(crate) links: [Link; 2],
    pub(crate) slot: u32,
    /// For an update to use, one for each slot.
    pub(crate) marks: [bool; 2],
}

/// What stands in a slot: 0 for nothing, the number of a fork, or that of a leaf with all bits turned round.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Link(i32);

impl Link {
    pub(crate) fn to_leaf(number: usize) -> Link {
        Link(!i32::try_from(number).expect("there are more forks"))
    }

    pub(crate) fn leaf(self) -> Option<u32> {
        u32::try_from(!self.0).ok()
    }

    pub(crate) fn is_fork(self) -> bool {
        self.0 > 0
    }

    /// The slot that is on the way to a key, if this is a fork at `depth`.
    pub(crate) fn slot_towards(self, key: &Hash, depth: usize) -> u32 {
        (self.0.cast_unsigned() << 1) + u32::from(bit(key, depth))
    }
}

/// A slot, and how many bits of a key lead to it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub(crate) slot: u32,
    pub(crate) depth: u32,
}

impl Place {
    /// One step further on the way to a key, through the fork that stands here.
    pub(crate) fn below(self, fork: Link, key: &Hash) -> Place {
        Place { slot: fork.slot_towards(key, self.depth as usize), depth: self.depth + 1 }
    }
}

/// The slot of the root.
pub(crate) const ROOT: u32 = 0;
const VALUE_PREFIX: u8 = 0x04;
