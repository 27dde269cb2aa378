//! The state map: every key with its newest value under one root (a compact sparse Merkle map).

use std::hint::black_box;
use std::iter;

use crate::hash::Hash;
use crate::map_before::{Before, Past};
use crate::map_plan::{Leaves, Plan, Planned, Subtree, only};
use crate::map_proof::{MapLeaf, MapProof, bit, map_nodes};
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
/// let mut changes = [(desk, state_value(b"held by Anna")), (lamp, state_value(b"held by Bert"))];
/// changes.sort();
/// map.update(&changes);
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
    /// In the order in which their keys came.
    pub(crate) leaves: Vec<Kept>,
    /// Buckets of leaves whose keys begin with the same bits: the number of the leaf that came last, or [`NOBODY`].
    pub(crate) buckets: Vec<u32>,
    /// All subtrees of a depth, by the bits that their keys begin with; those of the last one are the buckets.
    ///
    /// In one piece of memory for each depth, without a pointer between them: an update waits for memory, and here it
    /// knows before all hashing where all of it is.
    pub(crate) subtrees: Vec<Vec<Subtree>>,
}

/// A leaf, and the one that came before it in its bucket.
#[derive(Clone, Debug)]
pub(crate) struct Kept {
    pub(crate) leaf: MapLeaf,
    pub(crate) earlier: u32,
}

impl Default for StateMap {
    fn default() -> StateMap {
        StateMap::new()
    }
}

/// The 32-byte value that stands in the map for a state: `SHA-256(04 || state)`.
pub fn state_value(state: &[u8]) -> Hash {
    hash_prefixed(VALUE_PREFIX, state)
}

/// The 32-byte keys under which states of these names stand in the map: `SHA-256(name)` each.
pub fn state_keys<N: AsRef<[u8]>>(names: impl IntoIterator<Item = N>) -> Vec<Hash> {
    hash_each([], names.into_iter())
}

/// What a [`StateMap`] is updated with: keys and values in the order of the keys, from the keys of states and the states
/// themselves.
///
/// ```
/// use bulla_sealing::{StateMap, state_changes, state_keys, state_value};
/// let keys = state_keys(["desk", "lamp"]);
/// let changes = state_changes(&keys, ["held by Anna", "held by Bert"]);
/// let mut map = StateMap::new();
/// map.update(&changes);
/// assert_eq!(map.get(&keys[0]), Some(state_value(b"held by Anna")));
/// ```
///
/// # Panics
/// When there are not as many states as keys.
pub fn state_changes<S: AsRef<[u8]>>(keys: &[Hash], states: impl IntoIterator<Item = S>) -> Vec<(Hash, Hash)> {
    let values = hash_each([VALUE_PREFIX], states.into_iter());
    assert_eq!(keys.len(), values.len(), "each state has a key");
    // Keys that begin alike are rare. So their first bytes are sorted, and then there is next to nothing left to do.
    assert!(u32::try_from(keys.len()).is_ok(), "fewer than 2^32 keys");
    let mut order: Vec<u64> =
        keys.iter().zip(0..).map(|(key, place)| (first_bits(key, 32) as u64) << 32 | place).collect();
    order.sort_unstable();
    let places = order.into_iter().map(|first_and_place| first_and_place as u32 as usize);
    let mut changes: Vec<(Hash, Hash)> = places.map(|place| (keys[place], values[place])).collect();
    let alike = changes.chunk_by_mut(|(one, _), (other, _)| first_bits(one, 32) == first_bits(other, 32));
    alike.for_each(<[_]>::sort_unstable);
    changes
}

impl StateMap {
    /// The map without keys. Its root is [`Hash::ZERO`].
    pub fn new() -> StateMap {
        StateMap { leaves: Vec::new(), buckets: vec![NOBODY], subtrees: vec![vec![Subtree::EMPTY]] }
    }

    /// Root of the map.
    pub fn root(&self) -> Hash {
        self.subtrees[0][0].hash
    }

    /// Sets the values of many keys at once. Every node above them is hashed once, however many of them it is above.
    ///
    /// The map has no more than some billions of keys. Whenever their number has doubled, all leaves are sorted into
    /// smaller buckets: then an update takes longer, some 60 ms for each million of keys.
    ///
    /// # Panics
    /// When the keys do not strictly ascend.
    pub fn update(&mut self, changes: &[(Hash, Hash)]) -> Before {
        self.make_room(changes.len());
        let mut before = Before::new(self.depth(), self.leaves.len(), changes.len());
        self.change(changes, Some(&mut before));
        before.in_order()
    }

    /// As [`StateMap::update`], for who will never read the map as it was before.
    ///
    /// # Panics
    /// When the keys do not strictly ascend.
    pub fn replace(&mut self, changes: &[(Hash, Hash)]) {
        self.make_room(changes.len());
        self.change(changes, None);
    }

    /// The memory that it has taken, bytes.
    pub fn memory_bytes(&self) -> usize {
        let subtrees: usize = self.subtrees.iter().map(|depth| size_of_val(&depth[..])).sum();
        subtrees + self.leaves.capacity() * size_of::<Kept>() + size_of_val(&self.buckets[..])
    }

    /// The value of a key.
    pub fn get(&self, key: &Hash) -> Option<Hash> {
        let bucket = self.bucket(first_bits(key, self.depth()));
        bucket.map(|(_, leaf)| leaf).find(|leaf| leaf.key == *key).map(|leaf| leaf.value)
    }

    /// Shows what the map says of a key: its value, or that it has none.
    pub fn prove(&self, key: &Hash) -> MapProof {
        self.prove_before(&[], key)
    }

    /// As [`StateMap::prove`], and as the map was before some updates: all since then, the earliest first.
    pub fn prove_before(&self, updates: &[&Before], key: &Hash) -> MapProof {
        Past { map: self, updates }.prove(key)
    }

    /// How many first bits of their keys the leaves of a bucket have in common.
    pub(crate) fn depth(&self) -> usize {
        self.subtrees.len() - 1
    }

    /// The leaves of a bucket with their numbers, the last one first.
    pub(crate) fn bucket(&self, bucket: usize) -> impl Iterator<Item = (u32, &MapLeaf)> {
        let mut next = self.buckets[bucket];
        iter::from_fn(move || {
            let (number, kept) = (next, self.leaves.get(next as usize)?);
            next = kept.earlier;
            Some((number, &kept.leaf))
        })
    }

    fn make_room(&mut self, changes: usize) {
        while 4 * self.leaves.len().max(changes) > 5 * self.buckets.len() {
            self.deepen();
        }
    }

    fn change(&mut self, changes: &[(Hash, Hash)], mut before: Option<&mut Before>) {
        assert!(changes.windows(2).all(|pair| pair[0].0 < pair[1].0), "the keys strictly ascend");
        // What a part of the changes needs fits into the cache next to a processor's core.
        let apart = (changes.len() / TOGETHER).checked_ilog2().map_or(0, |depth| depth as usize).min(self.depth());
        let mut parts = Vec::new();
        for part in changes.chunk_by(|(one, _), (other, _)| first_bits(one, apart) == first_bits(other, apart)) {
            let buckets = self.set(part, before.as_deref_mut());
            self.hash_buckets(&buckets, before.as_deref_mut());
            self.hash_above(buckets, self.depth(), apart, before.as_deref_mut());
            parts.push(first_bits(&part[0].0, apart));
        }
        self.hash_above(parts, apart, 0, before);
    }

    /// Sets values, and returns the buckets that they are in, in their order.
    fn set(&mut self, changes: &[(Hash, Hash)], mut before: Option<&mut Before>) -> Vec<usize> {
        let mut buckets: Vec<usize> = changes.iter().map(|(key, _)| first_bits(key, self.depth())).collect();
        self.fetch(&buckets);
        for ((key, value), bucket) in changes.iter().zip(&buckets) {
            let found = self.bucket(*bucket).find(|(_, leaf)| leaf.key == *key).map(|(number, _)| number);
            match found {
                Some(number) => {
                    let replaced = std::mem::replace(&mut self.leaves[number as usize].leaf.value, *value);
                    if let Some(before) = &mut before {
                        before.had_value(number, replaced);
                    }
                }
                None => {
                    let number = u32::try_from(self.leaves.len()).expect("fewer than 2^32 keys");
                    let earlier = std::mem::replace(&mut self.buckets[*bucket], number);
                    self.leaves.push(Kept { leaf: MapLeaf { key: *key, value: *value }, earlier });
                }
            }
        }
        dedup(&mut buckets);
        buckets
    }

    /// Reads what hashing these buckets again will need. Hashes wait for each other; reads that wait for nothing take a
    /// tenth of the time.
    fn fetch(&self, buckets: &[usize]) {
        let mut read = 0;
        for depth in (self.depth().saturating_sub(FETCHED_DEPTHS) + 1..=self.depth()).rev() {
            let pairs = buckets.iter().map(|bucket| bucket >> (self.depth() - depth) & !1);
            let subtrees = &self.subtrees[depth];
            read ^= pairs.fold(0, |read, pair| read ^ subtrees[pair].hash.0[0] ^ subtrees[pair + 1].hash.0[31]);
        }
        // The last leaf of each, then the one before it, and so on: where a bucket ends, no processor foresees.
        let mut numbers: Vec<u32> = buckets.iter().map(|bucket| self.buckets[*bucket]).collect();
        while !numbers.is_empty() {
            retain(&mut numbers, |number| number != NOBODY);
            for number in &mut numbers {
                let Kept { leaf, earlier } = &self.leaves[*number as usize];
                read ^= leaf.key.0[0] ^ leaf.value.0[31];
                *number = *earlier;
            }
        }
        black_box(read);
    }

    /// Hashes buckets again.
    fn hash_buckets(&mut self, buckets: &[usize], mut before: Option<&mut Before>) {
        let (mut plan, mut leaves) = (Plan::new(buckets.len()), Vec::new());
        let planned = buckets.iter().map(|bucket| {
            leaves.clear();
            self.bucket(*bucket).for_each(|(_, leaf)| leaves.push(leaf));
            plan_leaves(&mut plan, &mut leaves, self.depth())
        });
        let planned: Vec<Planned> = planned.collect();
        let (done, depth) = (plan.carry_out(), self.depth());
        for (bucket, planned) in buckets.iter().zip(planned) {
            let replaced = std::mem::replace(&mut self.subtrees[depth][*bucket], done.subtree(planned));
            if let Some(before) = &mut before {
                before.had_subtree(depth, *bucket, replaced);
            }
        }
    }

    /// Hashes again what is above these subtrees of depth `from`, up to depth `to`. They are in their order.
    fn hash_above(&mut self, mut places: Vec<usize>, from: usize, to: usize, mut before: Option<&mut Before>) {
        for depth in (to..from).rev() {
            places.iter_mut().for_each(|place| *place /= 2);
            dedup(&mut places);
            let (above, below) = self.subtrees.split_at_mut(depth + 1);
            let halves = |place: usize| [&below[0][2 * place], &below[0][2 * place + 1]];
            let forks = places.iter().map(|place| halves(*place)).filter(|halves| only(*halves).is_none());
            let mut nodes = map_nodes(forks.map(|halves| halves.map(|half| &half.hash))).into_iter();
            for place in &places {
                let subtree = only(halves(*place)).copied().unwrap_or_else(|| Subtree {
                    hash: nodes.next().expect("each fork was hashed"),
                    leaves: Leaves::More,
                });
                let replaced = std::mem::replace(&mut above[depth][*place], subtree);
                if let Some(before) = &mut before {
                    before.had_subtree(depth, *place, replaced);
                }
            }
        }
    }

    /// Sorts all leaves into twice as many buckets.
    fn deepen(&mut self) {
        let depth = self.depth() + 1;
        self.buckets = vec![NOBODY; 1 << depth];
        for (number, Kept { leaf, earlier }) in (0..).zip(&mut self.leaves) {
            *earlier = std::mem::replace(&mut self.buckets[first_bits(&leaf.key, depth)], number);
        }
        self.subtrees.push(vec![Subtree::EMPTY; 1 << depth]);
        for buckets in (0..1 << depth).collect::<Vec<_>>().chunks(TOGETHER) {
            self.hash_buckets(buckets, None);
        }
    }
}

/// The subtree at `depth` that has these leaves.
#[inline(always)]
fn plan_leaves<'a>(plan: &mut Plan<'a>, leaves: &mut [&'a MapLeaf], depth: usize) -> Planned {
    match leaves {
        [] => Planned::EMPTY,
        [leaf] => plan.leaf(leaf),
        _ => plan_fork(plan, leaves, depth),
    }
}

/// The same for several leaves.
fn plan_fork<'a>(plan: &mut Plan<'a>, leaves: &mut [&'a MapLeaf], depth: usize) -> Planned {
    // Without a branch: nothing is harder to foresee than a bit of a hash.
    let mut on_the_left = 0;
    for at in 0..leaves.len() {
        leaves.swap(on_the_left, at);
        on_the_left += usize::from(!bit(&leaves[on_the_left].key, depth));
    }
    let (left, right) = leaves.split_at_mut(on_the_left);
    let (left, right) = (plan_leaves(plan, left, depth + 1), plan_leaves(plan, right, depth + 1));
    plan.above(left, right)
}

/// As [`Vec::retain`], without a branch that depends on what is kept.
fn retain<T: Copy>(all: &mut Vec<T>, mut is_kept: impl FnMut(T) -> bool) {
    let mut kept = 0;
    for at in 0..all.len() {
        all[kept] = all[at];
        kept += usize::from(is_kept(all[at]));
    }
    all.truncate(kept);
}

/// As [`Vec::dedup`], likewise.
fn dedup(places: &mut Vec<usize>) {
    let mut last = usize::MAX;
    retain(places, |place| std::mem::replace(&mut last, place) != place);
}

/// The number that a key begins with.
#[inline]
pub(crate) fn first_bits(key: &Hash, bits: usize) -> usize {
    let first = u64::from_be_bytes(*key.0.first_chunk().expect("8 of 32 bytes"));
    first.checked_shr(64 - bits as u32).unwrap_or(0) as usize
}

const VALUE_PREFIX: u8 = 0x04;

/// Stands for no leaf.
const NOBODY: u32 = u32::MAX;

/// Changes whose subtrees are hashed together.
const TOGETHER: usize = 512;

/// Depths that are too large for the cache of a processor's core, with a million leaves.
const FETCHED_DEPTHS: usize = 5;
