//! Who leads, who is heard, and how far each member has come.

use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;

use crate::consensus::Consensus;
use crate::message::{Reply, Request};
use crate::status::{ClusterStatus, MemberProgress, MemberStatus, Role, UNSEALED_TOLD_MAX, reaches_majority};
use crate::transport::NodeId;

impl Consensus {
    /// Waits until a leader is known, at most `limit`.
    pub async fn wait_leader(&self, limit: Duration) -> Option<NodeId> {
        let wait = self.engine.raft.wait(Some(limit));
        let metrics = wait.metrics(|metrics| metrics.current_leader.is_some(), "a leader is known").await;
        metrics.ok().and_then(|metrics| metrics.current_leader)
    }

    /// The cluster as this node sees it; asks the leader about the other members.
    pub async fn status(&self) -> ClusterStatus {
        let (leader, term) = {
            let metrics = self.engine.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.current_leader, metrics.current_term)
        };
        let progress = self.progress_by(leader).await;
        let leader = leader.filter(|_| self.is_heard(progress.as_deref()));
        let voters = self.engine.voters();
        let votes = |node_id: NodeId| voters.iter().any(|(voter, _)| *voter == node_id);
        let ledger = self.engine.store.ledger();
        let members = self.members().into_iter().map(|(node_id, name)| {
            let role = match votes(node_id) {
                true if leader == Some(node_id) => Role::Leader,
                true => Role::Follower,
                false => Role::Learner,
            };
            let progress = progress.as_ref().and_then(|all| all.iter().find(|one| one.node_id == node_id).cloned());
            MemberStatus::new(ledger, (node_id, name), role, progress)
        });
        let (unsealed_tables, unsealed) = ledger.unsealed(UNSEALED_TOLD_MAX);
        ClusterStatus {
            node_id: self.engine.settings.node_id,
            leader,
            term,
            members: members.collect(),
            recorded_size: ledger.size(),
            sealed_height: ledger.sealed_height(),
            unsealed_tables,
            unsealed,
            quarantine: None,
        }
    }

    /// The server that leads. Raft knows one until it knows another: only one that answers, and is heard by a majority, leads.
    pub(crate) async fn leader(&self) -> Option<NodeId> {
        let leader = self.engine.leader();
        let progress = self.progress_by(leader).await;
        leader.filter(|_| self.is_heard(progress.as_deref()))
    }

    /// Whether a majority hears the leader, by what it knows of the members.
    fn is_heard(&self, progress: Option<&[MemberProgress]>) -> bool {
        let voters = self.engine.voters();
        let votes = |one: &&MemberProgress| voters.iter().any(|(voter, _)| *voter == one.node_id);
        progress.is_some_and(|all| reaches_majority(&all.iter().filter(votes).cloned().collect::<Vec<_>>()))
    }

    /// What the leader knows of the members; `None` when it does not lead, or does not answer.
    pub(crate) async fn progress_by(&self, leader: Option<NodeId>) -> Option<Vec<MemberProgress>> {
        match leader? {
            leader if leader == self.engine.settings.node_id => self.members_progress(),
            leader => match self.engine.ask_leader(leader, &Request::Members).await {
                Ok((Reply::Members(members), _)) => Some(members),
                _ => None,
            },
        }
    }

    /// Whether a leader counts this node among the members.
    pub(crate) async fn is_counted(&self) -> bool {
        let progress = self.progress_by(self.engine.leader()).await;
        progress.is_some_and(|all| all.iter().any(|one| one.node_id == self.engine.settings.node_id))
    }

    /// The servers that belong to the ledger, and those that only follow so far.
    fn members(&self) -> Vec<(NodeId, String)> {
        let voters = self.engine.voters();
        let metrics = self.engine.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let is_one = |server: &&(NodeId, String)| voters.contains(server) || membership.get_node(&server.0).is_some();
        self.engine.settings.servers.iter().filter(is_one).cloned().collect()
    }

    /// What this node, as the leader, knows of the members; `None` when it is not the leader.
    pub(crate) fn members_progress(&self) -> Option<Vec<MemberProgress>> {
        let members = self.members();
        let metrics = self.engine.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (replication, heartbeat) = (metrics.replication.as_ref()?, metrics.heartbeat.as_ref()?);
        let last = metrics.last_log_index.map_or(0, |index| index + 1);
        let members = members.iter().map(|(node_id, _)| {
            let me = *node_id == self.engine.settings.node_id;
            let matched = match replication.get(node_id) {
                Some(log_id) => log_id.map(|log_id| log_id.index),
                None if me => metrics.last_log_index,
                None => None,
            };
            let heard = heartbeat.get(node_id).cloned().flatten();
            let heard_ms = if me { Some(0) } else { heard.map(|at| at.elapsed().as_millis() as u64) };
            MemberProgress {
                node_id: *node_id,
                matched_index: matched,
                lag_entries: last - matched.map_or(0, |index| index + 1).min(last),
                heard_ms,
                reachable: heard_ms.is_some_and(|ms| ms <= self.engine.settings.election_ms_max),
            }
        });
        Some(members.collect())
    }
}
