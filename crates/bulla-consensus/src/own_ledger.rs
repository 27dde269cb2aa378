//! What a server acknowledges, it shows: an answer that the leader gave waits for this server's own ledger.

use std::time::Duration;

use bulla_storage::Answer;
use openraft::RaftMetrics;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::ReadPolicy;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::engine::Engine;
use crate::message::{Reply, Request};
use crate::planted::Bug;
use crate::transport::NodeId;
use crate::types::TypeConfig;

impl Engine {
    /// Waits until the ledger here has what `answers` say was recorded, at most until `deadline`. A follower has it with one
    /// of the next messages, and whoever was answered may read it here at once.
    pub(crate) async fn until_shown(&self, answers: &[Answer], deadline: Instant) {
        let leaves = answers.iter().filter_map(|answer| match answer {
            Answer::Recorded { leaf_index, .. } => Some(leaf_index + 1),
            Answer::Rejected { .. } => None,
        });
        let leaves = leaves.max().unwrap_or(0);
        let is_shown = || self.store.ledger().size() >= leaves;
        if is_shown() {
            return;
        }
        // Records come one by one, or with whole blocks, which only the progress tells.
        let (mut events, mut progress) = (self.events.subscribe(), self.progress.subscribe());
        let shown = async {
            while !is_shown() {
                tokio::select! {
                    _recorded = events.recv() => {}
                    _adopted = progress.changed() => {}
                    () = self.stopped() => return,
                }
            }
        };
        // It is recorded all the same.
        let _in_time = timeout_at(deadline, shown).await;
    }

    /// Waits until this node has applied what the leader's log has now; `None` when nobody leads whom a majority hears, or it
    /// takes longer than `limit`.
    pub(crate) async fn catch_up(&self, limit: Duration) -> Option<()> {
        timeout(limit, self.wait_for_all()).await.ok()?
    }

    async fn wait_for_all(&self) -> Option<()> {
        loop {
            // What only that leader has may never be applied.
            if let Some(leader) = self.leader()
                && let Some(entries) = self.log_length_at(leader).await
                && let Some(applied) = self.unless_another_leads(leader, self.applied(entries)).await
            {
                return applied;
            }
            // Whoever leads next is elected in a moment.
            sleep(Duration::from_millis(self.settings.heartbeat_ms)).await;
        }
    }

    async fn applied(&self, entries: u64) -> Option<()> {
        let is_there =
            |metrics: &RaftMetrics<TypeConfig>| metrics.last_applied.map_or(0, |log_id| log_id.index + 1) >= entries;
        let wait = self.raft.wait(None);
        wait.metrics(is_there, "all that the leader has is applied").await.ok().map(drop)
    }

    /// How many entries the log has that this node leads; `None` unless a majority says, once this was asked, that it does.
    ///
    /// Raft goes on naming a leader that was cut off, to itself and to those on its side, while the others have elected
    /// another one and record more.
    pub(crate) async fn led_log_length(&self) -> Option<u64> {
        if self.settings.workers.have(Bug::DeniesUnasked) {
            return Some(0);
        }
        let last = self.raft.metrics().borrow_watched().last_log_index;
        let confirmed = self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.ok()?;
        Some(last.max(Some(confirmed.read_log_id().index())).map_or(0, |index| index + 1))
    }

    async fn log_length_at(&self, leader: NodeId) -> Option<u64> {
        if leader == self.settings.node_id {
            return self.led_log_length().await;
        }
        match self.ask_leader(leader, &Request::LogLength).await {
            Ok((Reply::LogLength(entries), _)) => Some(entries),
            _ => None,
        }
    }
}
