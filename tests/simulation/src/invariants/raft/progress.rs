//! Nothing in a server goes back: its vote for as long as it has its disk, all else for as long as it runs.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_consensus::inside::{EntryId, RaftState};

#[derive(Default)]
pub struct Progress {
    /// The term of each server, and whom it voted for.
    votes: BTreeMap<NodeId, (u64, NodeId)>,
    /// What it had committed and applied, and the leaves of its ledger.
    reached: BTreeMap<NodeId, [Option<u64>; 3]>,
}

impl Progress {
    /// Looks at what a server says now, whose ledger has so many leaves.
    pub fn step(&mut self, node_id: NodeId, state: RaftState, leaves: u64) -> Result<(), String> {
        let broken = |promise: &str| Err(format!("{promise}: node {node_id} has {leaves} leaves and {state:?}"));
        let index = |id: Option<EntryId>| id.map(|id| id.index);
        let (applied, committed) = (index(state.applied), index(state.committed));
        if ![state.purged, state.snapshot, applied, committed, state.last].is_sorted() {
            return broken("state ordering");
        }
        match self.votes.insert(node_id, (state.term, state.voted_for)) {
            Some((term, _)) if state.term < term => return broken("terms grow"),
            // Whoever voted for one that lost follows the one that won.
            Some((term, voted_for)) if state.term == term && state.voted_for != voted_for && !state.has_won => {
                return broken("one vote a term");
            }
            _ => {}
        }
        // It would follow a leader of before, and put that one's entries behind later ones.
        if state.applied.is_some_and(|applied| applied.term > state.term) {
            return broken("state ordering");
        }
        let now = [committed, applied, Some(leaves)];
        let before = self.reached.insert(node_id, now).unwrap_or_default();
        match (0..3).find(|which| now[*which] < before[*which]) {
            Some(which) => broken(["committed grows", "applied grows", "the ledger grows"][which]),
            None => Ok(()),
        }
    }

    pub fn started(&mut self, node_id: NodeId) {
        self.reached.remove(&node_id);
    }

    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.votes.remove(&node_id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_promise_is_told_when_it_is_broken() {
        let id = |index| Some(EntryId { index, term: 1 });
        let well = RaftState {
            term: 2,
            voted_for: 3,
            applied: id(5),
            committed: id(7),
            last: Some(9),
            ..RaftState::default()
        };
        let broken = |state, leaves| {
            let mut progress = Progress::default();
            progress.step(1, well, 20).unwrap();
            Some(progress.step(1, state, leaves).err()?.split_once(':')?.0.to_owned())
        };
        assert_eq!(broken(RaftState { voted_for: 2, has_won: true, last: Some(7), ..well }, 20), None);
        assert_eq!(broken(RaftState { snapshot: Some(6), ..well }, 20).unwrap(), "state ordering");
        let ahead = Some(EntryId { index: 5, term: 3 });
        assert_eq!(broken(RaftState { applied: ahead, ..well }, 20).unwrap(), "state ordering");
        assert_eq!(broken(RaftState { term: 1, ..well }, 20).unwrap(), "terms grow");
        assert_eq!(broken(RaftState { voted_for: 2, ..well }, 20).unwrap(), "one vote a term");
        assert_eq!(broken(RaftState { committed: id(6), ..well }, 20).unwrap(), "committed grows");
        assert_eq!(broken(RaftState { applied: id(4), ..well }, 20).unwrap(), "applied grows");
        assert_eq!(broken(well, 19).unwrap(), "the ledger grows");
    }
}
