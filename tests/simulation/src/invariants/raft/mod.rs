//! Raft's own promises (Ongaro and Ousterhout, 2014, figure 3), as openraft's own simulation counts them: twelve.
//!
//! | promise | held in |
//! |---|---|
//! | one leader a term | `one_leader.rs`, beside this folder |
//! | log matching | `logs.rs` |
//! | committed on a quorum, committed for ever, leader completeness, state machine safety | `commits.rs` |
//! | state ordering; term, vote, committed, applied and the ledger never go back | `progress.rs` |
//!
//! The ledger's promises tell that something was lost. These tell it at the step that made that possible, and also in the runs
//! in which it was not lost after all.

mod commits;
mod logs;
mod progress;

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_consensus::inside::{self, EntryId, RaftState};
use bytes::Bytes;

use super::Looked;
use crate::server::Server;

#[derive(Default)]
pub struct Raft {
    logs: logs::Logs,
    commits: commits::Commits,
    progress: progress::Progress,
    /// What each server said last. In most ticks it says the same again.
    said: BTreeMap<NodeId, (RaftState, u64)>,
}

impl Raft {
    pub fn look(&mut self, servers: &[Server]) -> Looked {
        for server in servers {
            if let Some(store) = server.store() {
                let state = store.raft_log().state();
                let range = state.first.zip(state.last).map_or(0..0, |(first, last)| first..last + 1);
                self.logs.read(server.node_id(), range, |range| inside::entries(store, range))?;
            }
        }
        let mut steps = 0;
        for server in servers {
            let (node_id, member) = (server.node_id(), server.member().and_then(|member| member.as_ref().ok()));
            let Some(((member, ledger), state)) = member.zip(server.ledger()).zip(member.and_then(inside::state))
            else {
                self.started(node_id);
                continue;
            };
            let now = (state, ledger.size());
            if self.said.insert(node_id, now) != Some(now) {
                self.progress.step(node_id, state, now.1)?;
                self.commits.step(node_id, &state, &self.logs, || inside::voters(member))?;
                steps += 1;
            }
        }
        Ok(steps)
    }

    /// Those that came into a log since this was asked last.
    pub fn new_entries(&mut self) -> Vec<(EntryId, Bytes)> {
        std::mem::take(&mut self.logs.new)
    }

    /// What was only in the memory of a server is gone.
    pub fn started(&mut self, node_id: NodeId) {
        self.said.remove(&node_id);
        self.progress.started(node_id);
    }

    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.logs.lost_its_disk(node_id);
        self.progress.lost_its_disk(node_id);
    }
}
