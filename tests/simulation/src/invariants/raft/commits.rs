//! What is committed was durable on a majority, stays, is in the log of every later leader, and is all that is applied.

use std::collections::{BTreeMap, BTreeSet};

use bulla_consensus::NodeId;
use bulla_consensus::inside::{EntryId, RaftState};

use super::logs::Logs;

#[derive(Default)]
pub struct Commits {
    /// The term of each committed entry.
    terms: BTreeMap<u64, u64>,
    /// The last entry that was first seen committed in each term.
    in_term: BTreeMap<u64, EntryId>,
}

impl Commits {
    /// Looks at what a server says now. `voters` are the sets of them that it may have counted.
    pub fn step(
        &mut self,
        node_id: NodeId,
        state: &RaftState,
        logs: &Logs,
        voters: impl FnOnce() -> Vec<BTreeSet<NodeId>>,
    ) -> Result<(), String> {
        if let Some(id) = state.committed {
            if self.terms.last_key_value().is_none_or(|(last, _)| *last < id.index) {
                // A leader may write an entry, commit it, store its block and purge it, all within one tick.
                let had = |one: &&NodeId| logs.had(**one, id) || (**one == node_id && state.purged >= Some(id.index));
                let most_had = |set: &BTreeSet<NodeId>| 2 * set.iter().filter(had).count() > set.len();
                if !voters().iter().any(most_had) {
                    return Err(format!(
                        "on a quorum: node {node_id} takes {id:?} for committed, and most disks lack it"
                    ));
                }
                self.in_term.insert(state.term, id);
            }
            self.commit(node_id, id, logs)?;
        }
        if let Some(id) = state.applied.filter(|id| self.terms.get(&id.index).is_some_and(|term| *term != id.term)) {
            return Err(format!(
                "state machine safety: node {node_id} has applied {id:?}, and another is committed there"
            ));
        }
        let before = self.in_term.range(..state.term).map(|(_, id)| *id).max().filter(|_| state.leads);
        match before.filter(|id| state.snapshot < Some(id.index) && !logs.has(node_id, *id)) {
            Some(id) => Err(format!("leader completeness: node {node_id} leads in term {} without {id:?}", state.term)),
            None => Ok(()),
        }
    }

    /// An entry is committed, and with it all before it.
    fn commit(&mut self, node_id: NodeId, last: EntryId, logs: &Logs) -> Result<(), String> {
        for id in std::iter::successors(Some(last), |id| logs.before(*id)) {
            match self.terms.insert(id.index, id.term) {
                None => {}
                Some(term) if term == id.term => break,
                Some(term) => {
                    return Err(format!(
                        "committed for ever: node {node_id} has {id:?} in the place of one of term {term}"
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which promise node 3 breaks by saying this, after nodes 1 and 2 committed entry 1 in term 1. It has other entries.
    fn broken(state: RaftState) -> Option<String> {
        let (mut logs, mut commits) = (Logs::default(), Commits::default());
        for (node_id, terms) in [(1, &[1, 1][..]), (2, &[1, 1]), (3, &[1, 2, 2])] {
            logs.see(node_id, terms, "").unwrap();
        }
        let voters = || vec![BTreeSet::from([1, 2, 3])];
        commits.step(1, &RaftState { term: 1, committed: id(1, 1), ..RaftState::default() }, &logs, voters).unwrap();
        Some(commits.step(3, &state, &logs, voters).err()?.split_once(':')?.0.to_owned())
    }

    fn id(index: u64, term: u64) -> Option<EntryId> {
        Some(EntryId { index, term })
    }

    #[test]
    fn each_promise_is_told_when_it_is_broken() {
        let well = RaftState { term: 2, committed: id(0, 1), applied: id(0, 1), ..RaftState::default() };
        assert_eq!(broken(well), None);
        assert_eq!(broken(RaftState { leads: true, snapshot: Some(1), ..well }), None);
        assert_eq!(broken(RaftState { committed: id(2, 2), ..well }).unwrap(), "on a quorum");
        assert_eq!(broken(RaftState { committed: id(1, 2), ..well }).unwrap(), "committed for ever");
        assert_eq!(broken(RaftState { applied: id(1, 2), ..well }).unwrap(), "state machine safety");
        assert_eq!(broken(RaftState { leads: true, ..well }).unwrap(), "leader completeness");
    }
}
