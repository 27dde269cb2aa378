//! What the tasks of one node share: Raft, the store, the way to the peers, and when to stop.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bulla_ledger::RecordId;
use bulla_storage::{EncodedBatch, QuarantineReason, Store};
use bytes::Bytes;
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use tokio::sync::{broadcast, mpsc, watch};

use crate::erasure::ErasureStatus;
use crate::event::Event;
use crate::heard::{Heard, Word};
use crate::incident::Notice;
use crate::log_store::LogTail;
use crate::membership::WantedServers;
use crate::message::{self, Reply, Request};
use crate::pace::LogLoad;
use crate::piggyback::Piggyback;
use crate::quarantine::QuarantineDoor;
use crate::replay::ReplayFrom;
use crate::scrubber::Scrubbing;
use crate::settings::Settings;
use crate::state_machine::{Progress, StateMachine};
use crate::transport::{Lane, NodeId, Transport};
use crate::types::{Command, TypeConfig};
use crate::wire;

/// How long a small request to a peer may take before it is asked elsewhere or again.
pub(crate) const SMALL_REQUEST: Duration = Duration::from_secs(5);

pub(crate) struct Engine {
    pub(crate) raft: Raft<TypeConfig, StateMachine>,
    pub(crate) store: Arc<Store>,
    pub(crate) log_tail: LogTail,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) settings: Settings,
    /// What the others say of themselves.
    pub(crate) heard: Arc<Heard>,
    /// Which followers can wait to hear what is committed.
    pub(crate) piggyback: Arc<Piggyback>,
    pub(crate) progress: watch::Sender<Progress>,
    pub(crate) events: broadcast::Sender<Event>,
    pub(crate) stop: watch::Sender<bool>,
    /// The leader as far as this node knows.
    pub(crate) leaders: watch::Sender<Option<NodeId>>,
    /// What is to be recorded about servers' copies.
    pub(crate) notices: mpsc::Sender<Notice>,
    /// Held while blocks are pulled and adopted: a leader that asks again must not write into what is being fetched, and
    /// adopting clears away whatever is there.
    pub(crate) pulling: Arc<tokio::sync::Mutex<()>>,
    /// Held while requests are looked through for new states: that takes one thread for long ones and one for short ones, however many wait.
    pub(crate) looking_for_states: [Arc<tokio::sync::Mutex<()>>; 2],
    /// The side data that each peer is fetching, with its height. It would change between two pieces.
    pub(crate) sides_sent: Mutex<BTreeMap<NodeId, (u64, Bytes)>>,
    /// How this node is taken out of agreement when its ledger is not to be believed.
    pub(crate) quarantine: QuarantineDoor,
    /// Incidents that this node has reported or closed since it started: once is enough.
    pub(crate) told: Mutex<BTreeSet<RecordId>>,
    /// What the scrubber shows, and by what it is asked.
    pub(crate) scrubbing: Scrubbing,
    /// What this node has still to destroy.
    pub(crate) erasing: watch::Sender<Option<ErasureStatus>>,
    /// The height of a table that is to be closed though nothing is in it.
    pub(crate) wanted_block: AtomicU64,
    /// Who is to sign from the next table on, if somebody asked for others.
    pub(crate) wanted_servers: Mutex<Option<WantedServers>>,
    /// Whether this server's disk has room for new records; what is recorded must still find room as a block.
    pub(crate) disk_has_room: AtomicBool,
    /// The last entry that was refused because a newer release wrote it; `u64::MAX` before there is one.
    pub(crate) newer_index: AtomicU64,
}

/// Why a peer did not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error("not the leader")]
    NotLeader { leader: Option<NodeId> },
    /// It says that it could not, or that it does not understand.
    #[error("{0}")]
    Failed(String),
    /// It did not say anything that is understood here.
    #[error("{0}")]
    Unanswered(String),
}

impl Engine {
    /// Resolves when the node stops.
    pub(crate) async fn stopped(&self) {
        self.quarantine.stopped().await;
    }

    /// Takes this node out of agreement: its ledger is not to be believed, and is rebuilt from the peers. Durable when
    /// this returns; leadership is handed over and Raft shut down soon after. May be called again and from any thread.
    pub(crate) fn quarantine(&self, reason: QuarantineReason) {
        self.quarantine.enter(reason);
    }

    /// The batch without the payloads that nothing compares any more, because those of the records that it repeats were erased,
    /// or the requests refused for good: what is not to be kept need not come into the log once more.
    pub(crate) fn without_erased(&self, mut batch: EncodedBatch) -> EncodedBatch {
        if let Err(error) = self.store.ledger().drop_erased(&mut batch) {
            tracing::warn!(%error, "whether a payload was erased is not known");
        }
        batch
    }

    /// Looks whether the disk has room for new records, and says so when that has changed.
    pub(crate) fn look_at_the_disk(&self) {
        let has_room = self.store.has_room().unwrap_or_else(|error| {
            tracing::warn!(%error, "the free space of the disk is not known");
            true
        });
        if self.disk_has_room.swap(has_room, Ordering::Relaxed) != has_room {
            match has_room {
                true => tracing::info!("this server's disk has room for new records again"),
                false => {
                    tracing::error!(
                        free_bytes = self.store.free_bytes().ok(),
                        free_inodes = self.store.free_inodes().ok().flatten(),
                        "less of this server's disk is free than `disk_reserve_bytes`, or it is running out of inodes; make room on it"
                    )
                }
            }
        }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.disk_has_room.load(Ordering::Relaxed)
    }

    /// Whether records find room at a majority of the servers, those that are silent not counted once another has none. The
    /// others would write on until their disks are full, and stop: then nobody could record anything, or read what is there.
    pub(crate) fn most_have_room(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_joint_config().iter().all(|voters| {
            let has_room = |node_id: &NodeId| match *node_id == self.settings.node_id {
                true => Some(self.has_room()),
                false => self.heard.lately(*node_id).map(|word| word.has_room),
            };
            let (mut with, mut without) = (0, 0);
            for has_room in voters.iter().filter_map(has_room) {
                *(if has_room { &mut with } else { &mut without }) += 1;
            }
            without == 0 || 2 * with > voters.len()
        })
    }

    /// What this server says of itself.
    pub(crate) fn word(&self) -> Word {
        Word {
            time_us: (self.settings.clock)(),
            has_room: self.has_room(),
            is_slow: self.log_tail.slow_writes() > 0,
            reads_deltas: true,
        }
    }

    /// Has a block made that covers the entry `held` of the log, if none does. A server that is rebuilt waits for one, and
    /// where nobody records anything none would come. Whether one does already.
    pub(crate) fn see_to_a_block_after(&self, held: Option<u64>) -> io::Result<bool> {
        let covered = ReplayFrom::of_store(&self.store)?.last_applied.map(|log_id| log_id.index);
        if covered < held && self.progress.borrow().unstored() == 0 {
            self.wanted_block.store(self.store.ledger().open_table().height, Ordering::Relaxed);
        }
        Ok(covered >= held)
    }

    /// What waits between the log and the block files.
    pub(crate) fn log_load(&self) -> LogLoad {
        let applied = self.raft.metrics().borrow_watched().last_applied.map_or(0, |log_id| log_id.index);
        LogLoad {
            unwritten_bytes: self.log_tail.unwritten_bytes(),
            slow_writes: self.log_tail.slow_writes(),
            unapplied_entries: self.log_tail.end().last_index.unwrap_or(0).saturating_sub(applied),
            unstored_tables: self.progress.borrow().unstored(),
            unrecorded_incidents: self.notices.max_capacity() - self.notices.capacity(),
        }
    }

    /// The leader as far as this node knows.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.raft.server_metrics().borrow_watched().current_leader
    }

    /// Has the leader, which may be this node, write this node's attestation to the log.
    pub(crate) async fn propose_attestation(&self, command: Command) -> Result<(), AskError> {
        match self.leader() {
            None => Err(AskError::NotLeader { leader: None }),
            Some(leader) if leader == self.settings.node_id => self.write(command).await,
            Some(leader) => match self.ask_leader(leader, &Request::Propose { command: command.0.to_vec() }).await? {
                (Reply::Done, _) => Ok(()),
                (other, _) => Err(AskError::Failed(format!("unexpected answer {other:?}"))),
            },
        }
    }

    /// Writes one command to the log as its leader.
    pub(crate) async fn write(&self, command: Command) -> Result<(), AskError> {
        match self.raft.client_write(command).await {
            Ok(_response) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                Err(AskError::NotLeader { leader: to.leader_id })
            }
            Err(error) => Err(AskError::Failed(error.to_string())),
        }
    }

    /// One small request to a peer on the control lane.
    pub(crate) async fn ask(&self, peer: NodeId, request: &Request) -> Result<(Reply, Bytes), AskError> {
        self.ask_on(Lane::Control, peer, request, SMALL_REQUEST).await
    }

    /// The same to the leader.
    pub(crate) async fn ask_leader(&self, leader: NodeId, request: &Request) -> Result<(Reply, Bytes), AskError> {
        let answered = self.unless_another_leads(leader, self.ask(leader, request)).await;
        answered.unwrap_or_else(|| Err(AskError::NotLeader { leader: self.leader() }))
    }

    /// What comes of it, unless another server than `leader` leads before: one that sleeps or is cut off answers nobody.
    pub(crate) async fn unless_another_leads<T>(&self, leader: NodeId, answer: impl Future<Output = T>) -> Option<T> {
        let mut leaders = self.leaders.subscribe();
        tokio::select! {
            answered = answer => Some(answered),
            _another = leaders.wait_for(|known| known.is_some_and(|known| known != leader)) => None,
        }
    }

    /// One request to a peer.
    pub(crate) async fn ask_on(
        &self,
        lane: Lane,
        peer: NodeId,
        request: &Request,
        ttl: Duration,
    ) -> Result<(Reply, Bytes), AskError> {
        ask_peer(&*self.transport, lane, peer, request, ttl).await
    }
}

/// One request to a peer, whether this node takes part or not.
pub(crate) async fn ask_peer(
    transport: &dyn Transport,
    lane: Lane,
    peer: NodeId,
    request: &Request,
    ttl: Duration,
) -> Result<(Reply, Bytes), AskError> {
    let answer = transport.call(peer, lane, wire::encode(request), ttl).await;
    let answer = answer.map_err(|error| AskError::Unanswered(error.to_string()))?;
    match message::read_reply(&answer).map_err(|error| AskError::Unanswered(error.to_string()))? {
        (Reply::NotLeader { leader }, _) => Err(AskError::NotLeader { leader }),
        (Reply::Failed(why), _) => Err(AskError::Failed(why)),
        answered => Ok(answered),
    }
}
