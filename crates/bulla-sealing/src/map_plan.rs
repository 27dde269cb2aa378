//! A plan of hashing: what is to be hashed from what, so that what does not wait for another is hashed at once.

use crate::hash::Hash;
use crate::map_proof::{MapLeaf, map_leaves, map_nodes};

/// A subtree of the state map, as whatever stands above it sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subtree {
    pub(crate) hash: Hash,
    pub(crate) leaves: Leaves,
}

/// How many leaves a subtree has, as far as it matters to the hash of what it is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leaves {
    None,
    One,
    More,
}

/// One of two neighbours, if there is but one leaf in them: then what is above them is that leaf.
pub(crate) fn only<T: AsRef<Leaves>>(halves: [&T; 2]) -> Option<&T> {
    match halves.map(|half| half.as_ref()) {
        [Leaves::None, Leaves::None | Leaves::One] => Some(halves[1]),
        [Leaves::One, Leaves::None] => Some(halves[0]),
        _ => None,
    }
}

impl AsRef<Leaves> for Subtree {
    fn as_ref(&self) -> &Leaves {
        &self.leaves
    }
}

impl AsRef<Leaves> for Planned {
    fn as_ref(&self) -> &Leaves {
        &self.leaves
    }
}

/// Subtrees that are to be hashed, in as many rounds as they stand above each other.
///
/// ```text
/// round 2        ●            ○  known: nothing in it has changed
///             ┌──┴──┐
/// round 1     ●     ●         In one round none waits for another, so the processor hashes many in the time of one.
///           ┌─┴─┐ ┌─┴─┐
///           ○   ○ ○   ○
/// ```
pub(crate) struct Plan<'a> {
    /// What is known, and room for what will be.
    hashes: Vec<Hash>,
    /// Each with the place of its hash.
    leaves: (Vec<&'a MapLeaf>, Vec<u32>),
    rounds: Vec<Vec<Fork>>,
}

/// A subtree that is known, or will be after so many rounds.
#[derive(Clone, Copy)]
pub(crate) struct Planned {
    place: u32,
    rounds: u32,
    leaves: Leaves,
}

struct Fork {
    left: u32,
    right: u32,
    node: u32,
}

impl<'a> Plan<'a> {
    /// A plan for so many changes.
    pub(crate) fn new(changes: usize) -> Plan<'a> {
        let mut hashes = Vec::with_capacity(8 * changes);
        hashes.push(Hash::ZERO);
        let leaves = (Vec::with_capacity(2 * changes), Vec::with_capacity(2 * changes));
        Plan { hashes, leaves, rounds: Vec::new() }
    }

    /// A leaf, which is not hashed yet.
    #[inline]
    pub(crate) fn leaf(&mut self, leaf: &'a MapLeaf) -> Planned {
        let place = self.room_for(Hash::ZERO);
        self.leaves.0.push(leaf);
        self.leaves.1.push(place);
        Planned { place, rounds: 0, leaves: Leaves::One }
    }

    /// The one above two others. If there is but one leaf in them, it is that leaf.
    #[inline]
    pub(crate) fn above(&mut self, left: Planned, right: Planned) -> Planned {
        if let Some(only) = only([&left, &right]) {
            return *only;
        }
        let round = left.rounds.max(right.rounds);
        if round as usize == self.rounds.len() {
            self.rounds.push(Vec::with_capacity(self.leaves.0.len()));
        }
        let node = self.room_for(Hash::ZERO);
        self.rounds[round as usize].push(Fork { left: left.place, right: right.place, node });
        Planned { place: node, rounds: round + 1, leaves: Leaves::More }
    }

    /// Hashes all that was planned.
    pub(crate) fn carry_out(self) -> Done {
        let Plan { mut hashes, leaves: (leaves, places), rounds } = self;
        for (place, leaf) in places.into_iter().zip(map_leaves(&leaves)) {
            hashes[place as usize] = leaf;
        }
        for round in rounds {
            let nodes = map_nodes(round.iter().map(|fork| [&hashes[fork.left as usize], &hashes[fork.right as usize]]));
            for (fork, node) in round.into_iter().zip(nodes) {
                hashes[fork.node as usize] = node;
            }
        }
        Done(hashes)
    }

    fn room_for(&mut self, hash: Hash) -> u32 {
        self.hashes.push(hash);
        self.hashes.len() as u32 - 1
    }
}

/// A plan that was carried out.
pub(crate) struct Done(Vec<Hash>);

impl Done {
    pub(crate) fn subtree(&self, planned: Planned) -> Subtree {
        Subtree { hash: self.0[planned.place as usize], leaves: planned.leaves }
    }
}

impl Subtree {
    pub(crate) const EMPTY: Subtree = Subtree { hash: Hash::ZERO, leaves: Leaves::None };
}

impl Planned {
    pub(crate) const EMPTY: Planned = Planned { place: 0, rounds: 0, leaves: Leaves::None };
}
