//! One server of a simulation: a real store and a real member, on a disk, a clock and a runtime of its own.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bulla_consensus::{Lane, Member, MemberChange, NodeId, Settings, SubmitError, Transport, Workers};
use bulla_ledger::RecordId;
use bulla_storage::{
    Answer, Batch, Identity, Incarnation, Ledger, StorageError, Store, StoreOptions, identity, incarnation, replace,
};
use tokio::runtime::{Builder, Runtime};
use tokio::time::{Instant, sleep_until};

use super::TICK;
use super::bugs::Planted;
use super::operators::Stepped;
use super::readers::{Read, Reading};
use super::settings::settings;
use crate::chance::Chance;
use crate::disk::contents::Contents;
use crate::disk::{Lie, MemoryDisk, Trouble, store_options};

/// A server, whether its process runs or not.
pub struct Server {
    pub identity: Identity,
    pub disk: MemoryDisk,
    settings: Settings,
    options: StoreOptions,
    /// What its disks lie about.
    lie: Option<Lie>,
    clock_us: Arc<AtomicU64>,
    /// How far its clock is ahead of the true time, microseconds; may be negative.
    pub ahead_us: i64,
    /// By how much that grows with each tick.
    pub drift_us: i64,
    /// The longest time that its disk takes for a piece of work, milliseconds.
    pub disk_ms_max: Arc<AtomicU64>,
    process: Option<Process>,
    /// Ticks that it has slept through.
    asleep: u64,
    /// Until which tick it sleeps.
    pub wakes: u64,
}

/// The process of a server. Its runtime has a clock that stands still while it has nothing to do, and nothing of it runs
/// but when it is told to.
struct Process {
    runtime: Runtime,
    at: Instant,
    store: Arc<Store>,
    member: Arc<OnceLock<Result<Member, String>>>,
    /// Once it was told to end in order: whether it has.
    ends: Option<Arc<AtomicBool>>,
}

/// Where the answer to a submitted batch is found, once there is one.
pub type Submitted = Arc<Mutex<Option<Result<Vec<Answer>, SubmitError>>>>;

impl Server {
    /// One of so many servers, which has its keys and has not run yet. A thrifty one lingers and piggybacks, its log
    /// grows in steps, and its tables stay open under a load.
    pub fn found(identity: Identity, servers: u64, is_thrifty: bool, bug: Option<Planted>, mut chance: Chance) -> Self {
        let disk = MemoryDisk::new(Contents::default());
        identity::create(disk.path(HOME), &identity).expect("a new identity on a disk that works");
        let (clock_us, disk_ms_max) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(1)));
        let (read_clock, read_ms_max) = (clock_us.clone(), disk_ms_max.clone());
        let chance_of_disk = Mutex::new(Chance::new(chance.below(usize::MAX) as u64));
        let disk_time = move || {
            let ms_max = read_ms_max.load(Ordering::Relaxed);
            let ms = chance_of_disk.lock().expect(NO_PANIC).below(ms_max as usize + 1);
            Duration::from_millis(ms as u64)
        };
        let (clock, workers) = (
            Arc::new(move || read_clock.load(Ordering::Relaxed)),
            Workers::Simulated { disk_time: Arc::new(disk_time), bug: bug.and_then(|bug| bug.code) },
        );
        let (linger_ms_max, log_growth_bytes) =
            if is_thrifty { (10, store_options().log_growth_bytes) } else { (0, 0) };
        let table_age_ms_enough = if is_thrifty { 500 } else { 0 };
        let settings =
            Settings { linger_ms_max, table_age_ms_enough, ..settings(identity.node_id, servers, clock, workers) };
        let lie = bug.and_then(|bug| bug.disk);
        Self {
            identity,
            disk,
            settings,
            options: StoreOptions { log_growth_bytes, ..store_options() },
            lie,
            clock_us,
            ahead_us: 0,
            drift_us: 0,
            disk_ms_max,
            process: None,
            asleep: 0,
            wakes: 0,
        }
    }

    pub fn node_id(&self) -> NodeId {
        self.identity.node_id
    }

    pub fn runs(&self) -> bool {
        self.process.is_some()
    }

    /// Starts the process.
    ///
    /// # Errors
    /// When the directory cannot be opened.
    pub fn start(&mut self, transport: Arc<dyn Transport>) -> Result<(), StorageError> {
        assert!(self.process.is_none(), "it runs");
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build().expect("a runtime");
        let now_us = self.clock_us.load(Ordering::Relaxed);
        self.disk.set_lie(self.lie);
        let store = Store::open_or_rebuild(self.disk.path(HOME), &self.identity, self.options.clone(), now_us)?;
        let store = Arc::new(store);
        let member = Arc::new(OnceLock::new());
        let (opened, settings, its_store) = (member.clone(), self.settings.clone(), store.clone());
        runtime.spawn(async move {
            let member = Member::open(settings, its_store, transport).await;
            let _only_once = opened.set(member.map_err(|error| error.to_string()));
        });
        let at = runtime.block_on(async { Instant::now() });
        self.process = Some(Process { runtime, at, store, member, ends: None });
        Ok(())
    }

    /// Lets one tick pass.
    pub fn tick(&mut self, tick: u64, true_us: u64) {
        self.ahead_us += self.drift_us;
        self.clock_us.store(true_us.saturating_add_signed(self.ahead_us), Ordering::Relaxed);
        let Some(process) = &mut self.process else { return };
        if tick < self.wakes {
            self.asleep += 1;
            return;
        }
        let slept = TICK * std::mem::take(&mut self.asleep) as u32;
        process.at += slept + TICK;
        process.runtime.block_on(async {
            if !slept.is_zero() {
                // Every timer is late, and finds out at once.
                tokio::time::advance(slept).await;
            }
            sleep_until(process.at).await;
        });
        self.disk.forget_done();
    }

    /// Ends the process at once, as `kill -9` does: what it wrote is in the memory of the machine.
    pub fn kill(&mut self) {
        // Nothing that is done while the process is taken apart may reach the disk.
        self.disk.set_trouble(Some(Trouble::PowerCut(0)));
        drop(self.process.take());
        self.disk = MemoryDisk::new(self.disk.contents());
        (self.asleep, self.wakes) = (0, 0);
    }

    /// Takes the power from the machine.
    pub fn cut_power(&mut self, chance: &mut Chance) {
        self.kill();
        self.disk = MemoryDisk::new(self.disk.contents().after_power_cut(chance));
    }

    /// Tells the process to end. In order, it is given the time to do and store all that it does then; else it is taken for
    /// ended as soon as it begins to.
    pub fn stop(&mut self, in_order: bool) {
        let Some(Process { runtime, store, member, ends, .. }) = &mut self.process else { return };
        let Some(Ok(member)) = member.get().cloned() else { return };
        let (store, ended) = (store.clone(), Arc::new(AtomicBool::new(false)));
        *ends = in_order.then(|| ended.clone());
        runtime.spawn(async move {
            member.shutdown().await;
            // As a node does. What cannot be stored is in the log.
            let _in_the_log = store.ledger().store_rest();
            ended.store(true, Ordering::Relaxed);
        });
    }

    /// The newest start of a server that its disk knows of.
    pub fn start_of(&self, node_id: NodeId) -> Option<Incarnation> {
        incarnation::read(self.disk.path(HOME)).ok()?.remove(&node_id)
    }

    /// Puts an empty disk in the place of the old one.
    pub fn lose_disk(&mut self, identity: Identity) {
        self.disk = MemoryDisk::new(Contents::default());
        self.identity = identity;
        identity::create(self.disk.path(HOME), &self.identity).expect("a new identity on a disk that works");
    }

    /// Says that the directory is to take the place of a lost one, if it may.
    pub fn take_place(&self) {
        let now_us = self.clock_us.load(Ordering::Relaxed);
        match replace(self.disk.path(HOME), now_us) {
            Ok(()) | Err(StorageError::NotLost { .. }) => {}
            Err(error) => panic!("an empty directory is refused: {error}"),
        }
    }

    /// The ledger of the process, if one runs.
    pub fn ledger(&self) -> Option<&Ledger> {
        self.process.as_ref().map(|process| process.store.ledger())
    }

    /// The store of the process, if one runs.
    pub fn store(&self) -> Option<&Arc<Store>> {
        self.process.as_ref().map(|process| &process.store)
    }

    /// The member, once it was opened; why it could not be, if it could not.
    pub fn member(&self) -> Option<&Result<Member, String>> {
        self.process.as_ref().and_then(|process| process.member.get())
    }

    /// Whether it has ended, by itself or because it was told to.
    pub fn has_ended(&self) -> bool {
        if let Some(ended) = self.process.as_ref().and_then(|process| process.ends.as_ref()) {
            return ended.load(Ordering::Relaxed);
        }
        self.member().is_some_and(|member| member.as_ref().map_or(true, Member::has_stopped))
    }

    /// Whether somebody has to start it again.
    pub fn waits_for_a_person(&self) -> bool {
        let Some(Ok(member)) = self.member() else { return false };
        member.quarantine().is_some_and(|told| told.waits_for.starts_with("a person"))
    }

    /// Hands it a request of a peer, if it is there.
    pub fn answer(
        &self,
        from: NodeId,
        lane: Lane,
        request: bytes::Bytes,
        leave: impl FnOnce(bytes::Bytes) + Send + 'static,
    ) {
        if let (Some(process), Some(Ok(member))) = (&self.process, self.member()) {
            let answer = member.peer_handler().handle(from, lane, request);
            process.runtime.spawn(async move { leave(answer.await) });
        }
    }

    /// Asks it for the next step of a change of servers.
    pub fn change_member(&self, change: MemberChange) -> Option<Stepped> {
        let (process, member) = (self.process.as_ref()?, self.member()?.as_ref().ok()?.clone());
        let stepped = Stepped::default();
        let answered = stepped.clone();
        process.runtime.spawn(async move {
            let step = member.change_member(change).await;
            *answered.lock().expect(NO_PANIC) = Some(step);
        });
        Some(stepped)
    }

    /// Has it record a batch.
    pub fn submit(&self, batch: Batch) -> Option<Submitted> {
        let (process, member) = (self.process.as_ref()?, self.member()?.as_ref().ok()?.clone());
        let submitted = Submitted::default();
        let answered = submitted.clone();
        process.runtime.spawn(async move {
            let answers = member.submit(batch).await;
            *answered.lock().expect(NO_PANIC) = Some(answers);
        });
        Some(submitted)
    }

    /// Asks it for a record as its HTTP API does: it denies none before it has all that its leader has.
    pub fn read(&self, record_id: RecordId) -> Option<Reading> {
        let (process, member) = (self.process.as_ref()?, self.member()?.as_ref().ok()?.clone());
        let (reading, store) = (Reading::default(), process.store.clone());
        let answered = reading.clone();
        process.runtime.spawn(async move {
            let read = || match store.ledger().record(record_id) {
                Ok(Some(_)) => Read::Found,
                Ok(None) => Read::Denied,
                Err(_) => Read::NotReady,
            };
            let answer = match read() {
                Read::Denied if member.catch_up(Duration::from_secs(1)).await => read(),
                Read::Denied => Read::NotReady,
                known => known,
            };
            *answered.lock().expect(NO_PANIC) = Some(answer);
        });
        Some(reading)
    }
}

/// Where the data directory lies on its disk.
pub const HOME: &str = "/data";
const NO_PANIC: &str = "one thread, and it does not panic here";
