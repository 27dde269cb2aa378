//! A member for as long as its process runs: it takes part, and rebuilds its ledger when that is not to be believed.
//!
//! ```text
//!            ┌─ let in by the others ─▶ takes part: Raft, proposer, sealer ┐
//!   open ─▶ │                                                             │ ─▶ stopped
//!            └── ▲ ─────────────────────────────────────────── quarantine ┘
//!                │ verified, guard settled                        │ leadership handed over, Raft shut down
//!                └──────────── rebuilds: answers nobody ◀─────────┘
//! ```

use std::io;
use std::sync::{Arc, Mutex, RwLock, Weak};
use std::time::Duration;

use bulla_ledger::RecordId;
use bulla_storage::{Answer, Belonging, EncodedBatch, Quarantine, QuarantineReason, Store};
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::{broadcast, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::admission::Doorkeeper;
use crate::consensus::{Channels, Consensus};
use crate::erasure::ErasureStatus;
use crate::event::Event;
use crate::fence::{Arrived, Fence, REFUSED};
use crate::hand_over::HandOverError;
use crate::hearsay::{self, Hearsay};
use crate::incident::IncidentReport;
use crate::introduction::Introduction;
use crate::membership::{MemberChange, MemberStep, MembershipError, voters};
use crate::message::Reply;
use crate::pace::LogLoad;
use crate::rebuild::Rebuild;
use crate::scrub_status::ScrubStatus;
use crate::settings::Settings;
use crate::state_machine::Progress;
use crate::status::{ClusterStatus, MemberStatus, QuarantineStatus, Role, UNSEALED_TOLD_MAX};
use crate::submit_error::SubmitError;
use crate::transport::{Lane, NodeId, PeerHandler, Transport};
use crate::wire;

/// How often a ledger is rebuilt in a row. What goes wrong more often is not put right by doing it again.
const REBUILDS_MAX: u32 = 5;

/// A server that took part for longer than this is well again.
const TROUBLE: Duration = Duration::from_secs(86_400);

/// How often a server looks whether a leader counts on it, in elections at their longest.
const COUNTED_AFTER_ELECTIONS: u64 = 2;

/// One member of the replicated ledger. Clones share it.
#[derive(Clone)]
pub struct Member(Arc<Inner>);

struct Inner {
    settings: Settings,
    store: Arc<Store>,
    /// The way to the other servers.
    fence: Arc<Fence>,
    channels: Channels,
    /// While it takes part.
    run: RwLock<Option<Consensus>>,
    /// While it does not.
    quarantine: watch::Sender<Option<QuarantineStatus>>,
    /// The number of the configuration that it knew when the others said that it does not belong to the ledger any more.
    removed_after: RwLock<Option<u64>>,
    stop: watch::Sender<bool>,
    ended: watch::Sender<bool>,
    /// Taken by whoever waits for its end.
    supervisor: Mutex<Option<JoinHandle<()>>>,
}

impl Member {
    /// Starts the member whose data is in `store`. It takes part once a majority of the servers has let it in, and one that
    /// is quarantined rebuilds its ledger first; this does not wait for that.
    ///
    /// # Errors
    /// When the log cannot be read, or openraft refuses the settings.
    pub fn open(
        settings: Settings,
        store: Arc<Store>,
        transport: Arc<dyn Transport>,
    ) -> BoxFuture<'static, io::Result<Member>> {
        // Boxed here, or every program that waits for it would compile all of Raft once more.
        Box::pin(Member::start_new(settings, store, transport))
    }

    async fn start_new(settings: Settings, store: Arc<Store>, transport: Arc<dyn Transport>) -> io::Result<Member> {
        let fence = Arc::new(Fence::open(&settings, &store, transport)?);
        let member = Member(Arc::new(Inner {
            settings,
            store,
            fence,
            channels: Channels::default(),
            run: RwLock::default(),
            quarantine: watch::Sender::default(),
            removed_after: RwLock::default(),
            stop: watch::Sender::new(false),
            ended: watch::Sender::new(false),
            supervisor: Mutex::default(),
        }));
        if member.0.store.quarantine().is_none() {
            member.start().await?;
        }
        member.0.tell_of_quarantine();
        let supervisor = tokio::spawn(supervise(member.clone()));
        *member.0.supervisor.lock().expect(NO_PANIC) = Some(supervisor);
        Ok(member)
    }

    /// Starts Raft. A ledger that turns out not to be believed meanwhile is no failure: it is quarantined.
    async fn start(&self) -> io::Result<()> {
        let Inner { settings, store, fence, channels, .. } = &*self.0;
        let started = Consensus::start_with(settings.clone(), store.clone(), fence.clone(), channels.clone()).await;
        match started {
            Ok(run) => *self.0.run.write().expect(NO_PANIC) = Some(run),
            Err(error) if store.quarantine().is_some() => {
                tracing::error!(%error, "the ledger turned out to be damaged when its log was replayed");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Has the others let this member in, and has it take part until one of them knows another one as this server. Then it
    /// is quarantined; this never returns.
    async fn take_part(&self, run: &Consensus) -> std::convert::Infallible {
        let Inner { settings, store, fence, quarantine: told, .. } = &*self.0;
        let what = match (Introduction { settings, store, fence, told }).enter().await {
            Err(refusal) => refusal.to_string(),
            Ok(()) => match run.take_part().await {
                Ok(()) => {
                    tokio::select! {
                        () = fence.outdated() => {}
                        never = self.hear_of_removal(run) => match never {},
                    }
                    "the other servers know a later start of this server, or another data directory".to_owned()
                }
                Err(error) => {
                    tracing::error!(%error, "this server cannot take part");
                    run.engine.stop.send_replace(true);
                    return std::future::pending().await;
                }
            },
        };
        run.engine.quarantine(QuarantineReason::Outdated { what });
        std::future::pending().await
    }

    /// Asks the others whether this member was removed, while no leader counts it among the servers: whoever was down then is
    /// told by nobody.
    async fn hear_of_removal(&self, run: &Consensus) -> std::convert::Infallible {
        let Inner { settings, store, fence, removed_after, .. } = &*self.0;
        let hearsay = Hearsay { settings, store, fence };
        loop {
            sleep(Duration::from_millis(COUNTED_AFTER_ELECTIONS * settings.election_ms_max)).await;
            let known = store.ledger().configuration().config_seq;
            if run.is_counted().await {
                *removed_after.write().expect(NO_PANIC) = None;
            } else if hearsay.is_removed().await && removed_after.write().expect(NO_PANIC).replace(known).is_none() {
                tracing::warn!("this server was removed from the ledger: add it with `bulla cluster add`, or stop it");
            }
        }
    }

    /// Rebuilds the ledger; returns whether the member may take part again. Until then it waits, if need be until it is
    /// told to stop, or its disk fails.
    async fn rebuild(&self, rebuilds: u32) -> bool {
        let inner = &*self.0;
        inner.channels.progress.send_replace(Progress::default());
        let mut stop = inner.stop.subscribe();
        let rebuild = Rebuild {
            settings: &inner.settings,
            store: inner.store.clone(),
            fence: &inner.fence,
            told: &inner.quarantine,
        };
        let rebuilt = async {
            if rebuilds > REBUILDS_MAX {
                rebuild.tell(format!("a person: it was rebuilt {REBUILDS_MAX} times and was damaged again"));
                return std::future::pending().await;
            }
            match rebuild.run().await {
                Ok(is_rebuilt) => is_rebuilt,
                Err(gave_up) => {
                    tracing::error!(why = %gave_up, "this server cannot be rebuilt; it stays quarantined");
                    rebuild.tell(format!("a person, and then a restart: {gave_up}"));
                    std::future::pending().await
                }
            }
        };
        tokio::select! {
            _told_to = stop.wait_for(|stop| *stop) => false,
            rebuilt = rebuilt => rebuilt,
        }
    }

    pub(crate) fn run(&self) -> Option<Consensus> {
        self.0.run.read().expect(NO_PANIC).clone()
    }

    /// What the transport hands arriving requests to. It does not keep the member: whoever forgets to take it off a network
    /// would keep the data directory from everybody else.
    pub fn peer_handler(&self) -> Arc<dyn PeerHandler> {
        Arc::new(Door(Arc::downgrade(&self.0)))
    }

    /// Records a batch, wherever the leader is; resolves once the ledger has decided on each of its requests.
    ///
    /// # Errors
    /// See [`SubmitError`]. All may be tried again with the same record ids.
    pub async fn submit(&self, batch: impl Into<EncodedBatch>) -> Result<Vec<Answer>, SubmitError> {
        match self.run().filter(|_| self.0.store.quarantine().is_none()) {
            // One that was taken out of agreement meanwhile has stopped, and this member has not.
            Some(run) => run.submit(batch).await.map_err(|error| match (error, self.quarantine()) {
                (SubmitError::Stopped, Some(_)) => SubmitError::Quarantined,
                (error, _) => error,
            }),
            None if *self.0.ended.borrow() => Err(SubmitError::Stopped),
            None => Err(SubmitError::Quarantined),
        }
    }

    /// Bytes of the requests that wait on this node to be recorded.
    pub fn queue_bytes(&self) -> usize {
        self.run().map_or(0, |run| run.queue_bytes())
    }

    /// How this member's log keeps up.
    pub fn log_load(&self) -> LogLoad {
        self.run().map(|run| run.engine.log_load()).unwrap_or_default()
    }

    /// Calls to other servers that wait to be sent, or for their answer.
    pub fn peer_calls(&self) -> usize {
        self.0.fence.calls_under_way()
    }

    /// Whether this member takes no part because its data directory is a copy.
    pub fn is_copy(&self) -> bool {
        self.0.fence.is_copy()
    }

    /// How many processes this member has refused because another one answered as the same server.
    pub fn doubles_refused(&self) -> u64 {
        self.0.fence.doubles_refused()
    }

    /// Waits until the table of `height` is sealed, at most `limit`; whether it is.
    pub async fn wait_sealed(&self, height: u64, limit: Duration) -> bool {
        self.unless_stopped(Progress::wait_sealed(&self.0.channels.progress, height, limit)).await
    }

    /// Waits until a leader is known, at most `limit`; none is to a member that is quarantined.
    pub async fn wait_leader(&self, limit: Duration) -> Option<NodeId> {
        let run = self.run()?;
        self.unless_stopped(run.wait_leader(limit)).await
    }

    /// What is waited for, or nothing as soon as this node stops: it comes no more.
    async fn unless_stopped<T: Default>(&self, waited_for: impl Future<Output = T>) -> T {
        tokio::select! {
            biased; // What is there already counts, also afterwards.
            came = waited_for => came,
            () = self.stopped() => T::default(),
        }
    }

    /// Waits until this member has applied all that the leader's log has now, at most `limit`; whether it has. What is unknown
    /// to it then was not recorded before this was called.
    pub async fn catch_up(&self, limit: Duration) -> bool {
        match self.run().filter(|_| self.0.store.quarantine().is_none()) {
            Some(run) => Box::pin(run.engine.catch_up(limit)).await.is_some(),
            None => false,
        }
    }

    /// What this member is to the ledger: by its own log, or by what the others have said since.
    pub fn belonging(&self) -> Belonging {
        let removed_after = *self.0.removed_after.read().expect(NO_PANIC);
        match self.0.store.ledger().belonging(&self.0.store.identity().node_name) {
            Belonging::Signs { config_seq } if removed_after == Some(config_seq) => Belonging::Removed,
            by_its_log => by_its_log,
        }
    }

    /// The cluster as this node sees it; asks the leader about the other members.
    pub async fn status(&self) -> ClusterStatus {
        match (self.run(), self.quarantine()) {
            (Some(run), None) => {
                let mut status = run.status().await;
                let is_removed = self.0.removed_after.read().expect(NO_PANIC).is_some();
                // Once a leader tells of it, it was added again.
                let gone = |member: &MemberStatus| member.node_id == status.node_id && member.progress.is_none();
                status.members.retain(|member| !(is_removed && gone(member)));
                run.ask_how_they_are(&mut status.members).await;
                status
            }
            (_, quarantine) => self.status_alone(quarantine),
        }
    }

    /// The server that leads; `None` while this one reaches none that a majority hears, and while it is quarantined.
    pub async fn leader(&self) -> Option<NodeId> {
        self.run().filter(|_| self.0.store.quarantine().is_none())?.leader().await
    }

    /// What a member can say that talks to nobody.
    fn status_alone(&self, quarantine: Option<QuarantineStatus>) -> ClusterStatus {
        let Inner { settings, store, .. } = &*self.0;
        let ledger = store.ledger();
        let member = |server| MemberStatus::new(ledger, server, Role::Follower, None);
        let (unsealed_tables, unsealed) = ledger.unsealed(UNSEALED_TOLD_MAX);
        ClusterStatus {
            node_id: settings.node_id,
            leader: None,
            term: 0,
            members: voters(settings, store).into_iter().map(member).collect(),
            recorded_size: ledger.size(),
            sealed_height: ledger.sealed_height(),
            unsealed_tables,
            unsealed,
            quarantine,
        }
    }

    /// Has the server `to` lead from now on; returns once it does.
    ///
    /// # Errors
    /// See [`HandOverError`]. Recording goes on in any case.
    pub async fn transfer_leader(&self, to: NodeId) -> Result<(), HandOverError> {
        match self.run().filter(|_| self.0.store.quarantine().is_none()) {
            Some(run) => run.transfer_leader(to).await,
            None => Err(HandOverError::NoLeader),
        }
    }

    /// Does the next step of adding or removing a server, wherever the leader is. Call it until it is done.
    ///
    /// # Errors
    /// See [`MembershipError`]. Recording goes on in any case.
    pub async fn change_member(&self, change: MemberChange) -> Result<MemberStep, MembershipError> {
        match self.run().filter(|_| self.0.store.quarantine().is_none()) {
            Some(run) => run.change_member(change).await,
            None => Err(MembershipError::NoLeader),
        }
    }

    /// Why this member takes no part, and what it waits for; `None` when it takes part.
    pub fn quarantine(&self) -> Option<QuarantineStatus> {
        self.0.tell_of_quarantine();
        self.0.quarantine.borrow().clone()
    }

    /// Has an incident recorded, by whoever leads and as soon as somebody does. Does not wait for that. What a
    /// quarantined member reports is lost: its peers report for it.
    pub fn report_incident(&self, report: IncidentReport) {
        if let Some(run) = self.run() {
            run.report_incident(report);
        }
    }

    /// Has the end of an incident recorded that was recorded, or reported by this node, before; likewise.
    pub fn close_incident(&self, opened: RecordId, what: impl Into<String>) {
        if let Some(run) = self.run() {
            run.close_incident(opened, what);
        }
    }

    /// How far the scrubber has come, and what it found.
    pub fn scrub_status(&self) -> ScrubStatus {
        self.0.channels.scrubbing.status.borrow().clone()
    }

    /// Asks for a pass of the scrubber that begins after this, also when the scrubber is off. Returns how many passes are
    /// completed once it is.
    pub fn scrub_now(&self) -> u64 {
        self.0.channels.scrubbing.ask()
    }

    /// Waits until so many passes are completed, at most `limit`; whether they are.
    pub async fn wait_scrubbed(&self, passes: u64, limit: Duration) -> bool {
        self.unless_stopped(self.0.channels.scrubbing.wait(passes, limit)).await
    }

    /// What was erased and still stands in the files of this node; `None` when nothing does.
    pub fn erasure_status(&self) -> Option<ErasureStatus> {
        self.0.channels.erasing.borrow().clone()
    }

    /// What happens from now on.
    pub fn watch(&self) -> broadcast::Receiver<Event> {
        self.0.channels.events.subscribe()
    }

    /// Whether this node has stopped, by itself after a failure or because it was told to.
    pub fn has_stopped(&self) -> bool {
        *self.0.ended.borrow() || *self.0.stop.borrow()
    }

    /// Resolves when this node stops, by itself after a failure or because it is told to.
    pub async fn stopped(&self) {
        let (mut ended, mut stop) = (self.0.ended.subscribe(), self.0.stop.subscribe());
        tokio::select! {
            _ended = ended.wait_for(|ended| *ended) => {}
            _told_to = stop.wait_for(|stop| *stop) => {}
        }
    }

    /// Tells the member to stop, and does not wait for it.
    pub fn stop(&self) {
        self.0.stop.send_replace(true);
    }

    /// Stops the member, and returns once nothing of it writes to the data directory any more.
    /// Everything acknowledged is durable already.
    pub async fn shutdown(&self) {
        self.stop();
        let mut ended = self.0.ended.subscribe();
        let supervisor = self.0.supervisor.lock().expect(NO_PANIC).take();
        if let Some(supervisor) = supervisor
            && let Err(error) = supervisor.await
        {
            tracing::error!(%error, "the supervisor panicked");
        }
        // Somebody else may wait for the supervisor. The sender lives in `self`, so this ends only then.
        let _ended = ended.wait_for(|ended| *ended).await;
    }
}

impl Inner {
    /// Keeps what is told of the quarantine in step with the mark in the directory.
    fn tell_of_quarantine(&self) {
        let mark = self.store.quarantine();
        let reason = |mark: &Quarantine| self.store.without_path(&mark.reason.to_string());
        let changed = self.quarantine.send_if_modified(|told| match (&mark, &told) {
            (Some(mark), None) => {
                let waits_for = "its part in agreement to end".to_owned();
                *told = Some(QuarantineStatus { reason: reason(mark), since_us: mark.since_us, waits_for });
                true
            }
            (None, Some(_)) => std::mem::take(told).is_some(),
            _ => false,
        });
        if changed {
            let event = match mark {
                Some(mark) => Event::Quarantined { reason: reason(&mark) },
                None => Event::Readmitted,
            };
            let _nobody_watches = self.channels.events.send(event);
        }
    }
}

/// Goes from taking part to rebuilding and back, until the member is told to stop, or fails.
async fn supervise(member: Member) {
    let inner = &*member.0;
    let _told_in_any_case = Ends(&inner.ended);
    let mut rebuilds = 0;
    loop {
        if let Some(run) = member.run() {
            let started = Instant::now();
            let mut stop = inner.stop.subscribe();
            tokio::select! {
                () = run.stopped() => {}
                _told_to = stop.wait_for(|stop| *stop) => {}
                never = member.take_part(&run) => match never {},
            }
            inner.tell_of_quarantine();
            run.shutdown().await;
            *inner.run.write().expect(NO_PANIC) = None;
            if started.elapsed() > TROUBLE {
                rebuilds = 0;
            }
        }
        inner.tell_of_quarantine();
        if *inner.stop.borrow() || inner.store.quarantine().is_none() {
            break;
        }
        rebuilds += 1;
        if !member.rebuild(rebuilds).await {
            break;
        }
        inner.tell_of_quarantine();
        if let Err(error) = member.start().await {
            tracing::error!(%error, "the rebuilt server cannot be started");
            break;
        }
    }
}

/// Says that a member has ended, also when its supervisor panics.
struct Ends<'a>(&'a watch::Sender<bool>);

impl Drop for Ends<'_> {
    fn drop(&mut self) {
        self.0.send_replace(true);
    }
}

/// Where requests arrive, for as long as there is somebody to answer them.
struct Door(Weak<Inner>);

impl PeerHandler for Door {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        let member = self.0.upgrade().map(Member);
        Box::pin(async move {
            match member {
                Some(member) => member.answer(from, lane, request).await,
                None => wire::encode(&Reply::Failed("this server has stopped".to_owned())),
            }
        })
    }
}

impl Member {
    async fn answer(&self, from: NodeId, lane: Lane, message: Bytes) -> Bytes {
        let Inner { settings, store, fence, .. } = &*self.0;
        let run = self.run().filter(|_| store.quarantine().is_none());
        let failed = |why: &str| wire::encode(&Reply::Failed(why.to_owned()));
        match fence.arrive(from, message).await {
            Arrived::Request(request) => match run.filter(|_| fence.is_let_in()) {
                Some(run) => run.handle(from, lane, request).await,
                None => failed("this server is quarantined, starting, or stopping"),
            },
            Arrived::WhoIsThere => Bytes::copy_from_slice(&fence.mine().encode()),
            Arrived::Configurations => hearsay::tell(store.ledger()),
            Arrived::Knocks { claimed, purpose } => {
                let (settings, store, fence) = (settings.clone(), store.clone(), fence.clone());
                let doorkeeper = Doorkeeper { settings, store, fence, run };
                wire::encode(&doorkeeper.answer(from, claimed, purpose).await)
            }
            Arrived::Refused => Bytes::from_static(REFUSED),
            Arrived::Failed(why) => failed(why),
        }
    }
}

const NO_PANIC: &str = "no panic while a member changes between taking part and rebuilding";
