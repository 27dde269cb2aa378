//! Rebuilding a quarantined member's ledger from its peers, before Raft starts.
//!
//! ```text
//!  ask peers: last stored block? ─▶ one that ends after whatever we acknowledged ─▶ fetch what is not good here
//!        ▲ none yet: wait                  ▲ not enough have signed: wait                       │
//!        └─────────────────────────────────┴──────────────────────── adopt ◀── verify ◀─────────┘
//!                    take part again ◀── mark removed ◀── log purged up to there ◀── guard settled
//! ```
//! The entries of our own log may be what was tampered with, so none of them is applied. None that this node ever
//! acknowledged is lost by that: it waits for a snapshot that covers them all, as a follower that installs one does. Where
//! log and votes are lost themselves, the others say how far they can have gone.

use std::sync::Arc;
use std::time::Duration;

use bulla_storage::{GuardError, LogOp, Quarantine, QuarantineReason, ReplayPoint, StorageError, Store};
use tokio::sync::watch;

use crate::engine::{SMALL_REQUEST, ask_peer};
use crate::fence::Fence;
use crate::hearsay::Hearsay;
use crate::introduction::Introduction;
use crate::log_store::LogEnd;
use crate::membership::voters;
use crate::message::{Cause, Reply, Request};
use crate::replay::ReplayFrom;
use crate::settings::Settings;
use crate::status::{QuarantineStatus, tell};
use crate::transport::{Lane, NodeId};
use crate::types::Vote;
use crate::wire::{self, WireLogId, WireVote};

/// How often something that does not verify is tried again before a person must look.
const ATTEMPTS_MAX: u32 = 5;

/// How long to wait for peers that are not as far as is needed yet, or for room.
pub(crate) const AGAIN: Duration = Duration::from_millis(500);

/// One member that rebuilds.
pub(crate) struct Rebuild<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) store: Arc<Store>,
    pub(crate) fence: &'a Arc<Fence>,
    pub(crate) told: &'a watch::Sender<Option<QuarantineStatus>>,
}

/// Why an attempt did not succeed.
pub(crate) enum NotYet {
    /// Time will help.
    Wait(String),
    /// Something is wrong.
    Wrong(String),
    /// The disk failed, or is full. What it failed takes nothing more until it is opened anew.
    Disk(StorageError),
}

/// A peer's last stored block.
struct Manifest {
    peer: NodeId,
    upto_height: u64,
    replay: ReplayPoint,
}

impl Rebuild<'_> {
    /// Rebuilds the ledger, however long its peers take; whether it may take part then. It may not when the disk was in the
    /// way: a restart goes on from there.
    ///
    /// # Errors
    /// Why a person must look, for people.
    pub(crate) async fn run(&self) -> Result<bool, String> {
        match self.until_rebuilt().await {
            Ok(()) => Ok(true),
            Err(NotYet::Disk(error)) => {
                tracing::error!(%error, "the ledger cannot be rebuilt on this disk; this server stops");
                Ok(false)
            }
            Err(NotYet::Wait(why) | NotYet::Wrong(why)) => Err(why),
        }
    }

    async fn until_rebuilt(&self) -> Result<(), NotYet> {
        self.tell("the damaged ledger to be set aside".into());
        self.blocking(|store| store.begin_rebuild()).await.map_err(wrong)?;
        let mut held = self.introduced().await?;
        let (mut attempts, mut doubted) = (0, None);
        loop {
            if !self.fence.is_let_in() {
                // One that belongs to the ledger since then did not know this server.
                held = self.introduced().await?;
            }
            let (peer, outcome) = match self.manifest(held, doubted).await {
                Ok(manifest) => (Some(manifest.peer), self.attempt(held, manifest).await),
                Err(not_yet) => (None, Err(not_yet)),
            };
            match outcome {
                Ok(()) => return Ok(()),
                Err(NotYet::Wait(what)) => {
                    // Nobody else can help: the one left out is asked again, and may have something else by now.
                    doubted = None;
                    self.tell(what);
                }
                Err(NotYet::Wrong(why)) => {
                    // If there is another one, it is asked next.
                    doubted = peer.filter(|_| doubted.is_none());
                    attempts += 1;
                    tracing::error!(attempts, why, "the ledger could not be rebuilt");
                    if attempts == ATTEMPTS_MAX {
                        return Err(NotYet::Wrong(why));
                    }
                    self.tell(format!("another attempt, number {}: {why}", attempts + 1));
                }
                Err(disk @ NotYet::Disk(_)) => return Err(disk),
            }
            tokio::time::sleep(AGAIN).await;
            self.hear().await.map_err(wrong)?;
        }
    }

    /// Learns who the others are, and has them know this server. Whatever it acknowledged is at or below the entry that this
    /// returns, and it acknowledges nothing meanwhile.
    async fn introduced(&self) -> Result<Option<u64>, NotYet> {
        let hearsay = Hearsay { settings: self.settings, store: &self.store, fence: self.fence };
        while let Err(waits_for) = hearsay.learn().await.map_err(wrong)? {
            self.tell(waits_for);
            tokio::time::sleep(AGAIN).await;
        }
        self.held().await
    }

    /// The last entry that this node can have acknowledged. Its own log says so, unless this directory has forgotten
    /// something; then the others do, and it votes in none of the terms that they had reached.
    async fn held(&self) -> Result<Option<u64>, NotYet> {
        let others = Introduction { settings: self.settings, store: &self.store, fence: self.fence, told: self.told };
        if !self.mark().reason.has_forgotten()
            && let Err(refusal) = others.enter().await
        {
            let (reason, now_us) = (QuarantineReason::Outdated { what: refusal.to_string() }, (self.settings.clock)());
            self.blocking(move |store| store.enter_quarantine(reason, now_us)).await.map_err(wrong)?;
        }
        let mine = LogEnd::durable(self.store.raft_log()).map_err(|error| NotYet::Wrong(error.to_string()))?;
        let reason = self.mark().reason;
        if !reason.has_forgotten() {
            return Ok(mine.last_index);
        }
        let theirs = others.take_place(reason == QuarantineReason::Replaced).await.map_err(NotYet::Wrong)?;
        self.rise_to(theirs.term).await?;
        Ok(mine.furthest(theirs).last_index)
    }

    /// Votes for itself in a term, unless it has come that far: it follows whoever leads in it, and votes for nobody else there.
    async fn rise_to(&self, term: u64) -> Result<(), NotYet> {
        let mine = LogEnd::durable(self.store.raft_log()).map_err(|error| NotYet::Wrong(error.to_string()))?;
        if mine.term >= term {
            return Ok(());
        }
        let vote = wire::encode(&WireVote::from(&Vote::new(term, self.settings.node_id)));
        self.blocking(move |store| store.raft_log().commit(&[LogOp::Vote(vote.to_vec())])).await.map_err(wrong)
    }

    fn mark(&self) -> Quarantine {
        self.store.quarantine().expect("only what is marked is rebuilt")
    }

    /// Says what is waited for.
    pub(crate) fn tell(&self, waits_for: String) {
        tell(self.told, waits_for);
    }

    async fn attempt(&self, held: Option<u64>, mut manifest: Manifest) -> Result<(), NotYet> {
        let upto = manifest.upto_height;
        let begun = self.blocking(move |store| store.ledger().begin_adopting(upto)).await.map_err(wrong)?;
        if let Some(mut adoption) = begun {
            adoption = self.fetch_and_fold(manifest.peer, adoption).await?;
            while adoption.lacks_notice() {
                // Whoever erased the payload meanwhile has the block by now that says so.
                manifest = match self.newer(held, &manifest).await {
                    Ok(newer) => newer,
                    Err(not_yet) => {
                        self.blocking(move |store| store.ledger().give_up(adoption)).await.map_err(wrong)?;
                        return Err(not_yet);
                    }
                };
                adoption.go_on(manifest.upto_height);
                adoption = self.fetch_and_fold(manifest.peer, adoption).await?;
            }
            self.tell("its rebuilt ledger to be on its disk".into());
            let finish = move |store: &Store| store.ledger().finish_adopting(adoption, &manifest.replay);
            self.blocking(finish).await.map_err(wrong)?;
        }
        self.settle(held).await
    }

    /// Learns who belongs to the ledger by now, if the others say so: blocks are folded in under that.
    async fn hear(&self) -> Result<(), StorageError> {
        let hearsay = Hearsay { settings: self.settings, store: &self.store, fence: self.fence };
        // Who it waits for does not matter once it is let in.
        hearsay.learn().await.map(drop)
    }

    /// Blocks that came since, and can be folded in after those before them.
    async fn newer(&self, held: Option<u64>, than: &Manifest) -> Result<Manifest, NotYet> {
        let servers = self.store.ledger().configuration();
        self.hear().await.map_err(wrong)?;
        if self.store.ledger().configuration() != servers {
            return Err(NotYet::Wait("another attempt: the ledger has other servers by now".into()));
        }
        match self.manifest(held, None).await? {
            newer if newer.upto_height > than.upto_height => Ok(newer),
            _ => Err(NotYet::Wrong("a payload is missing, and no block says that it was erased".into())),
        }
    }

    /// What the most advanced peer has, leaving one out, if that covers every entry that this node holds.
    async fn manifest(&self, held: Option<u64>, doubted: Option<NodeId>) -> Result<Manifest, NotYet> {
        let Quarantine { reason, since_us, .. } = self.mark();
        // It will stand in the ledger, for everybody and for ever.
        let what = self.store.without_path(&reason.to_string());
        let request = Request::Rebuild { since_us, cause: Cause::from(&reason), what, held };
        let mut answered = false;
        let mut best = None;
        for peer in self.peers().filter(|peer| Some(*peer) != doubted) {
            let reply = ask_peer(&**self.fence, Lane::Blocks, peer, &request, SMALL_REQUEST).await;
            let Ok((Reply::Manifest { upto_height, replay_from }, _)) = reply else {
                tracing::debug!(peer, ?reply, "a server does not help to rebuild");
                continue;
            };
            answered = true;
            let covers =
                ReplayFrom::point(&replay_from).ok().flatten().filter(|replay| Some(replay.raft_index) >= held);
            let is_best = |replay: &ReplayPoint| {
                best.as_ref().is_none_or(|best: &Manifest| replay.raft_index > best.replay.raft_index)
            };
            if let Some(replay) = covers.filter(is_best) {
                best = Some(Manifest { peer, upto_height, replay });
            }
        }
        match (best, answered) {
            (Some(manifest), _) => Ok(manifest),
            (None, true) => Err(NotYet::Wait(format!(
                "a block of the others that covers entry {} of its log",
                held.unwrap_or_default()
            ))),
            (None, false) => Err(NotYet::Wait("another server that answers".into())),
        }
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = NodeId> {
        let me = self.settings.node_id;
        voters(self.settings, &self.store).into_iter().map(|(node_id, _)| node_id).filter(move |node_id| *node_id != me)
    }

    /// Makes guard and log fit the rebuilt ledger, then ends the quarantine. In this order: a crash goes on from here.
    async fn settle(&self, held: Option<u64>) -> Result<(), NotYet> {
        self.blocking(|store| match store.settle_guard() {
            Err(GuardError::Storage(error)) => Err(error),
            Err(error @ GuardError::TooFew { .. }) => Ok(Err(NotYet::Wait(format!("more signatures: {error}")))),
            Err(error) => Ok(Err(NotYet::Wrong(error.to_string()))),
            Ok(()) => Ok(Ok(())),
        })
        .await
        .map_err(wrong)??;
        let replay = ReplayFrom::of_store(&self.store).map_err(|error| NotYet::Wrong(error.to_string()))?;
        // The header of the adopted block has been held against it; what a peer says without a new block has not.
        let covers = replay.last_applied.filter(|log_id| Some(log_id.index) >= held);
        let last = covers.ok_or_else(|| NotYet::Wrong("a server has less than it said".into()))?;
        // Else it would follow a leader of before, and put that one's entries behind later ones.
        self.rise_to(*last.leader_id).await?;
        let log_id = wire::encode(&WireLogId::from(&last));
        self.blocking(move |store| {
            let purge = LogOp::PurgeTo { index: last.index, log_id: log_id.to_vec() };
            store.raft_log().commit(&[purge, LogOp::Committed(log_id.to_vec())])?;
            // A damaged entry may be why this server was rebuilt, and none may be left that its next start would read.
            store.raft_log().write_again()?;
            store.leave_quarantine()
        })
        .await
        .map_err(wrong)
    }

    /// Works on the store without holding up those who wait for the network.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, StorageError> {
        let store = self.store.clone();
        // What is made of the store goes before it, also when nobody waits any more: else it would outlive the lock.
        let done = self.settings.workers.run(move || (work(&store), store)).await;
        done.expect("nothing cancels it, and it does not panic").0
    }
}

pub(crate) fn wrong(error: StorageError) -> NotYet {
    match error {
        StorageError::DiskFull { .. } | StorageError::Io { .. } | StorageError::Database { .. } => NotYet::Disk(error),
        error => NotYet::Wrong(error.to_string()),
    }
}
