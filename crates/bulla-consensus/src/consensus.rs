//! One member of the replicated ledger: how it starts and how it stops.

use std::collections::BTreeMap;
use std::io;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use bulla_storage::Store;
use futures::future::join_all;
use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::impls::EmptyNode;
use tokio::sync::{Semaphore, broadcast, mpsc, watch};

use crate::deviation;
use crate::engine::Engine;
use crate::erasure::ErasureStatus;
use crate::event::Event;
use crate::forwarder::forward;
use crate::heard::Heard;
use crate::incident::{NOTICES_MAX, record_notices};
use crate::log_store::LogStore;
use crate::lost_seals::find_lost_seals;
use crate::membership::{keep_voters, voters};
use crate::network::Network;
use crate::pace::give_way_when_slow;
use crate::piggyback::Piggyback;
use crate::proposer::Proposer;
use crate::purge::keep_log_short;
use crate::quarantine::QuarantineDoor;
use crate::refused::forget_refused;
use crate::roll_call::{report_leaders, report_lost_majority, report_silence};
use crate::scrubber::{self, Scrubbing};
use crate::sealer::Storing;
use crate::settings::Settings;
use crate::state_machine::{Progress, StateMachine};
use crate::tasks::Tasks;
use crate::transport::Transport;
use crate::waiting::Submission;
use crate::workers::Worker;
use crate::{erasure, sealer};

/// Events that a watcher may be behind before it misses some.
const EVENTS_KEPT: usize = 1_024;

/// One member of the replicated ledger. Clones share it.
#[derive(Clone)]
pub struct Consensus(Arc<Running>);

impl Deref for Consensus {
    type Target = Running;

    fn deref(&self) -> &Running {
        &self.0
    }
}

/// What a member consists of, from its start until it stops.
pub struct Running {
    pub(crate) engine: Arc<Engine>,
    /// Where submissions wait to be proposed, and where to be passed on to the leader: short ones by themselves, so that
    /// they neither wait for long ones here nor are taken for one there.
    pub(crate) proposing: mpsc::UnboundedSender<Submission>,
    pub(crate) forwarding_short: mpsc::UnboundedSender<Submission>,
    pub(crate) forwarding_long: mpsc::UnboundedSender<Submission>,
    pub(crate) room: Arc<Semaphore>,
    /// Who writes to the data directory; taken by whoever waits for their end.
    writers: Mutex<Vec<Worker>>,
    /// Everything else that runs until the node stops; taken likewise.
    pub(crate) tasks: Mutex<Tasks>,
}

/// What outlives one run: who waits for a table or watches events goes on doing so while a member is rebuilt.
#[derive(Clone)]
pub(crate) struct Channels {
    pub(crate) progress: watch::Sender<Progress>,
    pub(crate) events: broadcast::Sender<Event>,
    pub(crate) scrubbing: Scrubbing,
    pub(crate) erasing: watch::Sender<Option<ErasureStatus>>,
}

impl Default for Channels {
    fn default() -> Channels {
        Channels {
            progress: watch::Sender::new(Progress::default()),
            events: broadcast::Sender::new(EVENTS_KEPT),
            scrubbing: Scrubbing::default(),
            erasing: watch::Sender::default(),
        }
    }
}

impl Consensus {
    /// Starts the member whose data is in `store`, and has it take part.
    #[cfg(test)]
    pub(crate) async fn start(
        settings: Settings,
        store: Arc<Store>,
        transport: Arc<dyn Transport>,
    ) -> io::Result<Consensus> {
        let consensus = Consensus::start_with(settings, store, transport, Channels::default()).await?;
        consensus.take_part().await?;
        Ok(consensus)
    }

    /// Starts the member whose data is in `store`. It stands for no election yet.
    ///
    /// # Errors
    /// When the log cannot be read, or openraft refuses the settings. Nothing writes to the data directory then.
    pub(crate) async fn start_with(
        settings: Settings,
        store: Arc<Store>,
        transport: Arc<dyn Transport>,
        channels: Channels,
    ) -> io::Result<Consensus> {
        let stored_before = store.ledger().durable().height;
        let config = Arc::new(settings.raft_config().validate().map_err(io::Error::other)?);
        let (Channels { progress, events, scrubbing, erasing }, stop) = (channels, watch::Sender::new(false));
        let quarantine = QuarantineDoor::new(store.clone(), settings.clock.clone(), stop.clone());
        let (log, log_writer) =
            LogStore::open(store.clone(), settings.append_bytes_max, quarantine.clone(), &settings.workers)?;
        let (flushed, log_tail) = (log.flushed(), log.tail());
        if settings.servers.len() == 1 && voters(&settings, &store).len() == 1 {
            log.commit_all();
        }
        let workers = settings.workers.clone();
        let (machine, closed) = StateMachine::open(
            store.clone(),
            log.clone(),
            progress.clone(),
            events.clone(),
            quarantine.clone(),
            workers.clone(),
        )?;
        let heard = Arc::new(Heard::new(settings.node_id, settings.clock.clone()));
        let piggyback = Arc::new(Piggyback::new(settings.linger_max()));
        let network = Network {
            me: settings.node_id,
            transport: transport.clone(),
            heard: heard.clone(),
            piggyback: piggyback.clone(),
        };
        // Before Raft: what it replays from the log may close more tables than fit in memory.
        let storing = Storing {
            store: store.clone(),
            workers: workers.clone(),
            progress: progress.clone(),
            events: events.clone(),
            stop: stop.clone(),
        };
        let blocks_writer = workers.start("bulla-blocks", storing.store_all(closed, flushed, quarantine.clone()))?;
        let raft = match Raft::new(settings.node_id, config, network, log, machine).await {
            Ok(raft) => raft,
            Err(error) => {
                stop.send_replace(true);
                join_all([log_writer.ended(), blocks_writer.ended()]).await;
                return Err(io::Error::other(error));
            }
        };
        let (notices, noticed) = mpsc::channel(NOTICES_MAX);
        let engine = Arc::new(Engine {
            raft,
            store,
            log_tail,
            transport,
            settings,
            heard,
            piggyback,
            progress,
            events,
            stop,
            leaders: watch::Sender::new(None),
            notices,
            pulling: Default::default(),
            looking_for_states: Default::default(),
            sides_sent: Default::default(),
            quarantine,
            told: Default::default(),
            scrubbing,
            erasing,
            wanted_block: u64::MAX.into(),
            wanted_servers: Default::default(),
            disk_has_room: true.into(),
            newer_index: u64::MAX.into(),
        });

        let (proposing, to_propose) = mpsc::unbounded_channel();
        let (forwarding_short, short) = mpsc::unbounded_channel();
        let (forwarding_long, long) = mpsc::unbounded_channel();
        let mut tasks = Tasks::default();
        tasks.spawn(&engine, "stop_raft", stop_raft(engine.clone()));
        tasks.spawn(&engine, "leave", leave(engine.clone()));
        tasks.spawn(&engine, "watch_roots", deviation::watch_roots(engine.clone()));
        tasks.spawn(&engine, "attest_tables", sealer::attest_tables(engine.clone()));
        tasks.spawn(&engine, "keep_log_short", keep_log_short(engine.clone()));
        tasks.spawn(&engine, "find_lost_seals", find_lost_seals(engine.clone(), stored_before));
        tasks.spawn(&engine, "scrub", scrubber::scrub(engine.clone()));
        tasks.spawn(&engine, "report_leaders", report_leaders(engine.clone()));
        tasks.spawn(&engine, "keep_voters", keep_voters(engine.clone()));
        tasks.spawn(&engine, "destroy_erased", erasure::destroy_erased(engine.clone()));
        tasks.spawn(&engine, "forget_refused", forget_refused(engine.clone()));
        tasks.spawn(&engine, "give_way_when_slow", give_way_when_slow(engine.clone()));
        tasks.spawn(&engine, "propose", Proposer::new(engine.clone()).run(to_propose));
        tasks.spawn(&engine, "forward_short", forward(engine.clone(), short));
        tasks.spawn(&engine, "forward_long", forward(engine.clone(), long));
        let room = Arc::new(Semaphore::new(engine.settings.queue_bytes_max.min(Semaphore::MAX_PERMITS)));
        let (writers, tasks) = (Mutex::new(vec![log_writer, blocks_writer]), Mutex::new(tasks));
        let running = Running { engine, proposing, forwarding_short, forwarding_long, room, writers, tasks };
        let consensus = Consensus(Arc::new(running));
        let mut tasks = consensus.tasks.lock().expect("tasks are only taken");
        tasks.spawn(&consensus.engine, "record_notices", record_notices(consensus.clone(), noticed));
        tasks.spawn(&consensus.engine, "report_silence", report_silence(consensus.clone()));
        tasks.spawn(&consensus.engine, "report_lost_majority", report_lost_majority(consensus.clone()));
        drop(tasks);
        Ok(consensus)
    }

    /// Lets the member stand for election from now on, and founds the cluster if nobody has.
    ///
    /// # Errors
    /// When Raft has failed.
    pub(crate) async fn take_part(&self) -> io::Result<()> {
        self.found_the_cluster().await?;
        self.engine.raft.runtime_config().elect(true);
        Ok(())
    }

    /// Writes the first membership when the log is empty. All members write the same, whoever is first.
    async fn found_the_cluster(&self) -> io::Result<()> {
        let raft = &self.engine.raft;
        if raft.is_initialized().await.map_err(io::Error::other)? {
            return Ok(());
        }
        let voters: BTreeMap<_, _> = self.engine.voters().iter().map(|(node_id, _)| (*node_id, EmptyNode {})).collect();
        if !voters.contains_key(&self.engine.settings.node_id) {
            tracing::info!("this server does not belong to the ledger yet; add it with `bulla cluster add`");
            return Ok(());
        }
        match raft.initialize(voters).await {
            // A peer was quicker: its entries came in meanwhile.
            Err(error) if error.api_error().is_some() => Ok(()),
            outcome => outcome.map_err(io::Error::other),
        }
    }

    /// Whether this node has stopped, by itself after a failure or because it was told to.
    pub fn has_stopped(&self) -> bool {
        *self.engine.stop.borrow() || self.engine.raft.metrics().borrow_watched().running_state.is_err()
    }

    /// Resolves when this node stops, by itself after a failure or because it is told to.
    pub async fn stopped(&self) {
        // These end when Raft does, and do not change with every entry.
        let mut metrics = self.engine.raft.server_metrics();
        while !self.has_stopped() {
            tokio::select! {
                () = self.engine.stopped() => return,
                changed = metrics.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Stops the member, and returns once nothing of it writes to the data directory any more. If it leads, another
    /// server does so first. Everything acknowledged is durable already.
    pub async fn shutdown(&self) {
        if !self.has_stopped() {
            self.engine.hand_over_leadership().await;
        }
        self.engine.stop.send_replace(true);
        let tasks = std::mem::take(&mut *self.tasks.lock().expect("tasks are only taken"));
        tasks.ended().await;
        let writers = std::mem::take(&mut *self.writers.lock().expect("writers are only taken"));
        join_all(writers.into_iter().map(Worker::ended)).await;
        // Blocks on their way here must not reach into what comes next: a rebuild, or whoever opens the directory then.
        let _nobody_pulls = self.engine.pulling.lock().await;
    }
}

/// A node that stops for whatever reason takes no part in agreement any more.
async fn stop_raft(engine: Arc<Engine>) {
    engine.stopped().await;
    if let Err(error) = engine.raft.shutdown().await {
        tracing::warn!(%error, "raft did not stop in order");
    }
}

/// Hands over to another server if this one leads, then stops.
async fn leave(engine: Arc<Engine>) {
    tokio::select! {
        () = engine.stopped() => return,
        () = engine.quarantine.entered() => {}
    }
    engine.hand_over_leadership().await;
    engine.stop.send_replace(true);
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::time::Duration;

    use bulla_ledger::{PartyId, RecordId, Transfer};
    use bulla_storage::{Batch, Item, StoreOptions};
    use tempfile::TempDir;

    use super::*;
    use crate::blocks_suite::settings;
    use crate::log_store_suite::new_identity;
    use crate::transport::NoPeers;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_server_alone_shows_all_that_it_acknowledged_as_soon_as_it_is_started_again() {
        let (directory, copy) = (TempDir::new().unwrap(), TempDir::new().unwrap());
        let identity = new_identity(&directory);
        let start = async |directory: &TempDir| {
            let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
            let mut settings = settings(1, 1);
            settings.table_age_ms_max = 600_000;
            Consensus::start_with(settings, store, Arc::new(NoPeers), Channels::default()).await.unwrap()
        };
        let node = start(&directory).await;
        node.take_part().await.unwrap();
        let id = uuid::Uuid::from_u128(7);
        let transfer = Transfer::enroll(RecordId(id), PartyId(id));
        node.submit(Batch { atomic: false, items: vec![Item { transfer, payload: None }] }).await.unwrap();
        let size = node.engine.store.ledger().size();
        // As the disk of a server that was killed has it.
        copy_all(directory.path(), copy.path());
        node.shutdown().await;
        drop(node);

        for directory in [copy, directory] {
            // It has no part in an election, and so no leader tells it what is committed.
            let again = start(&directory).await;
            assert_eq!(again.engine.store.ledger().size(), size);
            again.shutdown().await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_log_that_lost_its_end_while_its_server_was_stopped_is_refused() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let open = || Store::open(directory.path(), &identity, StoreOptions::default());
        let node = Consensus::start(settings(1, 1), Arc::new(open().unwrap()), Arc::new(NoPeers)).await.unwrap();
        assert_eq!(node.wait_leader(Duration::from_secs(60)).await, Some(1));
        node.shutdown().await;
        drop(node);

        let log = fs::File::options().write(true).open(directory.path().join("raft/0000000001.segment")).unwrap();
        log.set_len(log.metadata().unwrap().len() - 64).unwrap();
        let refusal = open().expect_err("an entry or a vote may be gone").to_string();
        assert!(refusal.contains("its end is missing"), "{refusal}");
    }

    fn copy_all(from: &Path, to: &Path) {
        for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
            let copy = to.join(entry.file_name());
            if entry.file_type().unwrap().is_dir() {
                fs::create_dir_all(&copy).unwrap();
                copy_all(&entry.path(), &copy);
            } else {
                fs::copy(entry.path(), copy).unwrap();
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_directory_is_free_as_soon_as_its_node_is_shut_down() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        for _ in 0..5 {
            let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
            let mut settings = settings(1, 1);
            settings.table_age_ms_max = 1;
            let node = Consensus::start(settings, store, Arc::new(NoPeers)).await.unwrap();
            assert_eq!(node.wait_leader(Duration::from_secs(60)).await, Some(1));
            node.shutdown().await;
            assert_eq!(
                (Arc::strong_count(&node.0), Arc::strong_count(&node.engine)),
                (1, 1),
                "nobody else uses it any more"
            );
        }
    }
}
