//! A follower that lacks blocks pulls them from the leader, before it switches to them.

use std::sync::Arc;

use bulla_storage::{Ledger, ReplayPoint, StagedBlock, StorageError};
use openraft::LogIdOptionExt;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse};
use tokio::sync::OwnedMutexGuard;

use crate::engine::{AskError, Engine};
use crate::fetch::Fetcher;
use crate::message::Part;
use crate::replay::ReplayFrom;
use crate::transport::NodeId;
use crate::types::{LogId, Snapshot, SnapshotManifest, TypeConfig, Vote};
use crate::wire;

#[derive(Debug, thiserror::Error)]
pub(crate) enum PullError {
    #[error("block {height} could not be fetched: {source}")]
    Fetch { height: u64, source: AskError },
    #[error("another server leads by now, and sends blocks itself")]
    AnotherLeads,
    #[error("less of this server's disk is free than `disk_reserve_bytes`; it takes blocks again once there is room")]
    NoRoom,
    #[error("this server stops")]
    Stopped,
    #[error("the snapshot cannot be adopted: {0}")]
    Malformed(String),
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Engine {
    /// Takes a leader's snapshot, unless this node's log reaches it already. The caller holds `pulling`.
    pub(crate) async fn install(
        &self,
        leader: NodeId,
        vote: Vote,
        snapshot: Snapshot,
        alone: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<SnapshotResponse<TypeConfig>, PullError> {
        // openraft leaves a snapshot out only if it knows that its last entry is committed, and a new leader that has heard no
        // answer has not told it so. It would go back to the snapshot from later entries of the same leader.
        let leader_commit = snapshot.meta.last_log_id;
        let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit };
        self.raft.append_entries(heartbeat).await.map(drop).map_err(stopped)?;
        let is_needed = self.raft.with_raft_state(move |state| state.local_committed() < leader_commit.as_ref());
        if is_needed.await.map_err(stopped)? {
            if let Some(last_covered) = leader_commit {
                self.drop_overruled(vote, last_covered).await?;
            }
            self.pull_good_blocks(leader, &snapshot.snapshot, alone).await?;
        }
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        // Raft may have heard of another leader, or been sent the entries meanwhile, and have none of it.
        self.end_rehearsal().await?;
        installed.map_err(stopped)
    }

    /// Cuts the log off at the first entry that a snapshot shows never to be committed: one of a later term before its end, or another
    /// one at its end. openraft overlooks the first, and takes such a log, though it is shorter, for one that goes further. For the
    /// second it would also drop entries that this server has rightly acknowledged.
    async fn drop_overruled(&self, vote: Vote, last_covered: LogId) -> Result<(), PullError> {
        let is_overruled = move |log_id: &LogId| match log_id.index == last_covered.index {
            true => *log_id != last_covered,
            false => *log_id > last_covered,
        };
        let first = self.raft.with_raft_state(move |state| {
            let uncommitted = state.local_committed().next_index()..=last_covered.index;
            uncommitted.map_while(|index| state.log_ids.get(index)).find(is_overruled)
        });
        let Some(LogId { index, .. }) = first.await.map_err(stopped)? else { return Ok(()) };
        // Raft cuts where a leader names another entry than it has, and no leader has term 0.
        let prev_log_id = Some(wire::log_id(0, index));
        let conflict = AppendEntriesRequest { vote, prev_log_id, entries: vec![], leader_commit: None };
        self.raft.append_entries(conflict).await.map(drop).map_err(stopped)
    }

    /// Stages what this node lacks of a snapshot, and makes sure that it can be adopted: Raft, once it is told of one, has
    /// no way back. What the leader sends that does not verify is fetched from another. The caller holds `pulling`, and so
    /// does what goes on when nobody waits for it any more.
    pub(crate) async fn pull_good_blocks(
        &self,
        leader: NodeId,
        manifest: &SnapshotManifest,
        alone: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<(), PullError> {
        let replay =
            ReplayFrom::point(&manifest.replay_from).map_err(|error| PullError::Malformed(error.to_string()))?;
        let replay = replay.ok_or_else(|| PullError::Malformed("it names no entry of the log".into()))?;
        // Somebody may have hung up before: what came then is staged again, and need not come again.
        self.end_rehearsal().await?;
        let mut outcome = self.pull_and_rehearse(leader, leader, manifest, &replay, alone).await;
        let others = self.settings.servers.iter().map(|(node_id, _)| *node_id);
        let mut was_bad = false;
        for other in others.filter(|node_id| *node_id != leader && *node_id != self.settings.node_id) {
            match &outcome {
                Err(PullError::Storage(error @ StorageError::BadBlock { .. })) => {
                    tracing::error!(leader, %error, "a server sent a bad block; another one is asked");
                    was_bad = true;
                }
                // It is down. The leader would send the same again.
                Err(PullError::Fetch { .. }) if was_bad => {}
                _ => break,
            }
            outcome = self.pull_and_rehearse(leader, other, manifest, &replay, alone).await;
        }
        if let Err(PullError::Storage(error @ StorageError::NewerRelease { .. })) = &outcome {
            tracing::error!(%error, "this server cannot go on with the others");
        }
        if let Err(PullError::Storage(error @ StorageError::Database { .. })) = &outcome {
            // A database that the disk failed takes nothing more until it is opened anew.
            tracing::error!(%error, "no blocks can be taken over; this node stops");
            self.stop.send_replace(true);
        }
        outcome
    }

    /// Takes back what was rehearsed and not adopted.
    async fn end_rehearsal(&self) -> Result<(), PullError> {
        let end = |ledger: &Ledger| {
            ledger.end_rehearsal();
            Ok(())
        };
        self.with_ledger(end).await
    }

    async fn pull_and_rehearse(
        &self,
        leader: NodeId,
        from: NodeId,
        manifest: &SnapshotManifest,
        replay: &ReplayPoint,
        alone: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<(), PullError> {
        // The leader's word counts here: it could as well have had other servers written into the log.
        self.store.ledger().stage_configurations(&manifest.configurations)?;
        let upto_height = manifest.upto_height;
        // The next leader has blocks of its own to send, and has to wait for `pulling`.
        tokio::select! {
            biased;
            () = self.stopped() => return Err(PullError::Stopped),
            pulled = self.unless_another_leads(leader, self.pull_blocks(from, upto_height, alone)) => {
                pulled.ok_or(PullError::AnotherLeads)??;
            }
        }
        let (store, replay, alone) = (self.store.clone(), replay.clone(), Arc::clone(alone));
        let (stop, leaders) = (self.stop.clone(), self.leaders.clone());
        let rehearse = move || {
            let _alone = alone;
            // Raft refuses what a leader of before has sent.
            let gives_way = || *stop.borrow() || leaders.borrow().is_some_and(|known| known != leader);
            let is_to_end = || gives_way() || !store.has_room().unwrap_or(true);
            store.ledger().rehearse_adopting(upto_height, &replay, is_to_end)
        };
        let rehearsed =
            self.settings.workers.run(rehearse).await.map_err(|stopped| PullError::Malformed(stopped.to_string()))?;
        if let Err(error @ (StorageError::DiskFull { .. } | StorageError::Io { .. })) = &rehearsed {
            // The database takes nothing more until it is opened anew.
            tracing::error!(%error, "fetched blocks cannot be stored; this node stops");
            self.stop.send_replace(true);
        }
        Ok(rehearsed?)
    }

    /// Stages what this node lacks of the ledger up to `upto_height`. Blocks that were staged stay when a
    /// later one fails, so that the next attempt goes on from there. The caller holds `pulling`.
    async fn pull_blocks(
        &self,
        from: NodeId,
        upto_height: u64,
        alone: &Arc<OwnedMutexGuard<()>>,
    ) -> Result<(), PullError> {
        let ledger = self.store.ledger();
        let lacking = ledger.lacking(upto_height)?;
        let blocks = lacking.blocks.clone().count();
        if blocks > 0 {
            tracing::info!(blocks, upto_height, from, "fetches blocks");
        }
        let fetcher = |part| Fetcher::new(&*self.transport, part, upto_height);
        let (blocks, sides) = (fetcher(Part::Block), fetcher(Part::Side));
        for height in lacking.blocks {
            if !ledger.is_staged(height) {
                self.expect_room()?;
                let block = blocks.fetch(from, height).await?;
                let alone = Arc::clone(alone);
                self.with_ledger(move |ledger| {
                    let _alone = alone;
                    receive(ledger, height, &block)?.finish()
                })
                .await?;
                tracing::debug!(height, upto_height, from, "fetched a block");
            }
        }
        for height in lacking.sides {
            self.expect_room()?;
            let side = sides.fetch(from, height).await?;
            let alone = Arc::clone(alone);
            self.with_ledger(move |ledger| {
                let _alone = alone;
                ledger.stage_side(height, &side)
            })
            .await?;
        }
        Ok(())
    }

    /// What is kept free is for votes, and for what is in the log: a server that only lacks blocks goes on voting.
    fn expect_room(&self) -> Result<(), PullError> {
        match self.store.has_room()? {
            true => Ok(()),
            false => Err(PullError::NoRoom),
        }
    }
}

/// Raft fails only when it has ended, and has logged why.
fn stopped<E>(_: E) -> PullError {
    PullError::Stopped
}

/// Writes a peer's block to a file of its own, which is staged once it is finished.
pub(crate) fn receive(ledger: &Ledger, height: u64, block: &[u8]) -> Result<StagedBlock, StorageError> {
    let mut file = ledger.stage(height)?;
    file.write(0, block)?;
    Ok(file)
}
