//! Leadership, handed to the server that somebody named, or to the one that is best for it.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, RaftMetrics};
use tokio::time::{sleep, timeout};

use crate::consensus::Consensus;
use crate::engine::{AskError, Engine};
use crate::message::{Reply, Request};
use crate::status::{MemberProgress, Role};
use crate::transport::NodeId;
use crate::types::TypeConfig;

/// Why the server that was named does not lead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HandOverError {
    /// There is no such server.
    #[error("this ledger has no server {0}")]
    UnknownServer(NodeId),
    /// There is nobody to take leadership from.
    #[error("the server that was asked reaches no leader with a majority; ask another one, or later")]
    NoLeader,
    /// It is down, cut off or quarantined.
    #[error("{name} does not answer, so it cannot lead")]
    Silent {
        /// The server that was named.
        name: String,
    },
    /// It does not belong to the ledger yet, or no more.
    #[error("{name} does not vote, so it cannot lead; add it with `bulla cluster add` first")]
    NoVoter {
        /// The server that was named.
        name: String,
    },
    /// It would have to catch up first, and nothing could be recorded meanwhile.
    #[error("{name} is {entries} entries behind; try again when it has caught up")]
    Behind {
        /// The server that was named.
        name: String,
        /// How far it is behind.
        entries: u64,
    },
    /// It would refuse to record anything.
    #[error("less of the disk of {name} is free than `disk_reserve_bytes`, so it cannot lead; make room on it")]
    NoRoom {
        /// The server that was named.
        name: String,
    },
    /// It was asked to lead, and does not. Whoever leads now, recording goes on.
    #[error("{name} did not take over in time; `bulla cluster status` says who leads")]
    NotTakenOver {
        /// The server that was named.
        name: String,
    },
}

impl Consensus {
    /// Has the server `to` lead; returns once this one knows that it does.
    pub(crate) async fn transfer_leader(&self, to: NodeId) -> Result<(), HandOverError> {
        let (status, settings) = (self.status().await, &self.engine.settings);
        let successor = status.members.into_iter().find(|member| member.node_id == to);
        let successor = successor.ok_or(HandOverError::UnknownServer(to))?;
        let (leader, name) = (status.leader.ok_or(HandOverError::NoLeader)?, successor.name);
        if leader == to {
            return Ok(());
        }
        if successor.role == Role::Learner {
            return Err(HandOverError::NoVoter { name });
        }
        // The leader may have heard it just before it went down, and would record nothing until somebody else is elected.
        let answered = match to == settings.node_id {
            true if !self.engine.has_room() => return Err(HandOverError::NoRoom { name }),
            true => None,
            false => Some(self.engine.ask(to, &Request::HandOver { to }).await),
        };
        if let Some(Ok((Reply::DiskFull, _))) = answered {
            return Err(HandOverError::NoRoom { name });
        }
        let answers = !matches!(answered, Some(Err(AskError::Failed(_) | AskError::Unanswered(_))));
        let progress = match successor.progress.filter(|progress| progress.reachable) {
            _ if !answers => None,
            None => self.once_heard(to).await,
            heard => heard,
        };
        match progress {
            None => return Err(HandOverError::Silent { name }),
            Some(progress) if progress.lag_entries > settings.lag_entries_max => {
                return Err(HandOverError::Behind { name, entries: progress.lag_entries });
            }
            Some(_) => {}
        }
        if leader == settings.node_id {
            self.engine.hand_over_to(to).await;
        } else if let Err(error) = self.engine.ask(leader, &Request::HandOver { to }).await {
            // Somebody else may lead by now. What counts is who does in the end.
            tracing::debug!(leader, %error, "the leader did not hand over");
        }
        let limit = Duration::from_millis(2 * settings.election_ms_max);
        let leads = |metrics: &RaftMetrics<TypeConfig>| metrics.current_leader == Some(to);
        let led = self.engine.raft.wait(Some(limit)).metrics(leads, "the server that was named leads").await;
        led.map(drop).map_err(|_late| HandOverError::NotTakenOver { name })
    }

    /// What the leader knows of a server that answers this one, once it has heard it too, within an election time: one of the
    /// two may have begun just now.
    async fn once_heard(&self, node_id: NodeId) -> Option<MemberProgress> {
        let settings = &self.engine.settings;
        let heard = async {
            loop {
                sleep(Duration::from_millis(settings.heartbeat_ms)).await;
                let all = self.progress_by(self.engine.leader()).await.unwrap_or_default();
                if let Some(heard) = all.into_iter().find(|one| one.node_id == node_id && one.reachable) {
                    return heard;
                }
            }
        };
        timeout(Duration::from_millis(settings.election_ms_max), heard).await.ok()
    }
}

/// A peer that let so many heartbeats pass is not asked to lead, nor waited for.
const HEARTBEATS_MISSED: u64 = 3;

/// A server that could lead next. Of two, the greater is the better one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Successor {
    /// It has all but a little of the log, and room on its disk.
    is_ready: bool,
    /// So it is, and its disk was not slow lately.
    pub(crate) is_fit: bool,
    matched_index: Option<u64>,
    pub(crate) node_id: NodeId,
}

impl Engine {
    /// Has the best of the others lead instead of this node, if this node leads. Waits at most an election time for it. False
    /// when there is nobody to lead.
    pub(crate) async fn hand_over_leadership(&self) -> bool {
        let Some(successor) = self.successor() else { return false };
        self.hand_over_to(successor.node_id).await;
        true
    }

    /// The best of the voters that were heard lately, if this node leads.
    pub(crate) fn successor(&self) -> Option<Successor> {
        let voters = self.raft_voters();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let near = metrics.last_log_index.map(|last| last.saturating_sub(self.settings.lag_entries_max));
        let others = self.answering(&metrics).filter(|(node_id, _)| voters.iter().all(|set| set.contains(node_id)));
        let successors = others.map(|(node_id, matched_index)| {
            let ready = self.heard.lately(node_id).filter(|word| word.has_room && matched_index >= near);
            let is_fit = ready.is_some_and(|word| !word.is_slow);
            Successor { is_ready: ready.is_some(), is_fit, matched_index, node_id }
        });
        successors.max().filter(|_| metrics.current_leader == Some(self.settings.node_id))
    }

    /// The others that have answered this leader lately, each with the last entry that it is known to have.
    pub(crate) fn answering(&self, metrics: &RaftMetrics<TypeConfig>) -> impl Iterator<Item = (NodeId, Option<u64>)> {
        let lately = Duration::from_millis(HEARTBEATS_MISSED * self.settings.heartbeat_ms);
        let answering = metrics.replication.iter().flatten().filter(move |(node_id, _)| {
            let heard = metrics.heartbeat.as_ref().and_then(|heard| heard.get(node_id).cloned().flatten());
            **node_id != self.settings.node_id && heard.is_some_and(|at| at.elapsed() <= lately)
        });
        answering.map(|(node_id, matched)| (*node_id, matched.map(|log_id| log_id.index)))
    }

    /// Has the server `successor` lead instead of this one, which leads; waits at most an election time for it. If it does
    /// not take over, the others elect somebody. Nothing happens when it is this one, or has no vote: Raft would not tell it,
    /// and record nothing until somebody else leads.
    pub(crate) async fn hand_over_to(&self, successor: NodeId) {
        let me = self.settings.node_id;
        if successor == me || !self.votes(successor) {
            return;
        }
        tracing::info!(successor, "hands over to another server");
        if self.raft.trigger().transfer_leader(successor).await.is_ok() {
            let limit = Duration::from_millis(self.settings.election_ms_max);
            let others_lead = |metrics: &RaftMetrics<TypeConfig>| metrics.current_leader != Some(me);
            let _in_time = self.raft.wait(Some(limit)).metrics(others_lead, "another server leads").await;
        }
    }
}
