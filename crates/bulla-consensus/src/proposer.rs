//! Group commit: what waits is gathered into one entry, and tables are closed in time.
//!
//! One task decides the order of everything that this node proposes. So it knows, while entries are
//! under way, how many records the open table will have, and puts its Close exactly where the table
//! is full.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bulla_ledger::Record;
use bulla_storage::EncodedBatch;
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResponse;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use crate::command;
use crate::engine::Engine;
use crate::linger::{LONG_ENTRY_BYTES, Linger};
use crate::membership::WantedServers;
use crate::response::Response;
use crate::state_machine::Progress;
use crate::types::{Command, TypeConfig};
use crate::waiting::{Decision, Submission, Undecided, Waiting, answer_each, payload_bytes};

/// How many closed tables may wait to be stored before no more records are taken.
pub(crate) const UNSTORED_TABLES_MAX: u64 = 4;

/// A disk that stores no table for so long hangs. Some are stored together, so a slow one may take seconds.
const DISK_HANGS: Duration = Duration::from_secs(10);

/// While a long entry waits for a disk, processors have nothing to do: so many may be under way in the place of a short one.
const LONG_FOR_ONE: u32 = 3;

/// Requests that are repeated or refused again add nothing to a table, and stay in the log until a block covers them. After so
/// many bytes of them, counted as in a table, it is closed, also if it is empty.
const IN_VAIN_BYTES_MAX: u64 = 64 << 20;

/// A load has ended when nothing has come for this part of the age of a table.
const PAUSES_IN_AN_AGE: u32 = 10;

pub(crate) struct Proposer {
    engine: Arc<Engine>,
    in_flight: Arc<Semaphore>,
    linger: Linger,
    /// Held by everything that is proposed and not answered yet.
    ticket: Arc<()>,
    /// The open table as it will be once everything under way is applied.
    expected: ExpectedTable,
    /// What was proposed here since the last Close from here, whatever became of it.
    proposed_bytes: u64,
    /// When requests or a Close were last proposed here.
    last_proposed: Instant,
    /// Whether the table that was last closed here had enough records.
    follows_a_load: bool,
    /// Set when something was not applied as it was counted on.
    surprised: Arc<AtomicBool>,
}

#[derive(Debug, Clone, Copy)]
struct ExpectedTable {
    height: u64,
    leaves: u64,
    bytes: u64,
    /// When its first leaf came; `None` while it has none.
    since: Option<Since>,
}

#[derive(Debug, Clone, Copy)]
struct Since {
    /// POSIX microseconds, on the clock of whoever led then.
    time_us: u64,
    /// When this proposer heard of it: that leader's clock may have been far ahead.
    heard: Instant,
}

impl Proposer {
    pub(crate) fn new(engine: Arc<Engine>) -> Proposer {
        let in_flight = Arc::new(Semaphore::new(engine.settings.in_flight_entries_max * LONG_FOR_ONE as usize));
        let expected = ExpectedTable::of(&engine);
        let (ticket, surprised) = (Arc::new(()), Arc::default());
        let linger = Linger::new(engine.settings.linger_max());
        Proposer {
            engine,
            in_flight,
            linger,
            ticket,
            expected,
            proposed_bytes: 0,
            last_proposed: Instant::now(),
            follows_a_load: false,
            surprised,
        }
    }

    /// Proposes what comes through `queue`, until the node stops.
    pub(crate) async fn run(mut self, mut queue: mpsc::UnboundedReceiver<Submission>) {
        let age_max = Duration::from_millis(self.engine.settings.table_age_ms_max);
        let mut tick = tokio::time::interval((age_max / 8).clamp(Duration::from_millis(5), Duration::from_millis(100)));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut waiting = Waiting::default();
        loop {
            let old = self.expected.since.map(|since| since.heard + age_max).filter(|old| *old > Instant::now());
            tokio::select! {
                biased;
                () = self.engine.stopped() => return,
                () = sleep_until(old.unwrap_or_else(Instant::now)), if old.is_some() => self.close_when_due().await,
                _ = tick.tick() => {
                    self.look_at_the_disk().await;
                    self.close_when_due().await;
                }
                submission = queue.recv() => match submission {
                    Some(submission) => waiting.push(submission),
                    None => return,
                },
            }
            while !waiting.is_empty() {
                let Some(slot) = self.slot(waiting.bytes()).await else {
                    answer_each(waiting.all(), Err(Undecided::TryAgain));
                    break;
                };
                self.linger.fill(&mut waiting, &mut queue).await;
                self.propose(waiting.gather(self.engine.settings.entry_bytes_max), slot).await;
                // Under load the tick above may not come for long.
                self.look_at_the_disk().await;
                self.close_when_due().await;
            }
        }
    }

    /// Waits until one more entry of so many bytes may be under way, and until the disk keeps up with closed tables. `None`
    /// when another server is to be asked, or this one stops.
    async fn slot(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        tokio::select! {
            () = self.engine.stopped() => return None,
            keeps_up = self.engine.unless_another_leads(self.engine.settings.node_id, self.disk_keeps_up()) => {
                if keeps_up != Some(true) {
                    return None;
                }
            }
        }
        let share = if bytes >= LONG_ENTRY_BYTES { 1 } else { LONG_FOR_ONE };
        tokio::select! {
            () = self.engine.stopped() => None,
            slot = self.in_flight.clone().acquire_many_owned(share) => slot.ok(),
        }
    }

    /// Has another server lead if this one's disk has no room, and there is one to lead.
    async fn look_at_the_disk(&self) {
        self.engine.look_at_the_disk();
        if !self.engine.has_room() && self.engine.raft.is_leader() && self.engine.most_have_room() {
            self.engine.hand_over_leadership().await;
        }
    }

    /// Waits until few enough closed tables are not stored. If the disk hangs, another server is to lead: the others have all
    /// of the log, and would wait with this one, as Raft itself hears from it. False if so.
    async fn disk_keeps_up(&self) -> bool {
        let mut progress = self.engine.progress.subscribe();
        let keeps_up = |progress: &Progress| progress.unstored() <= UNSTORED_TABLES_MAX;
        loop {
            let stored_height = progress.borrow().stored_height;
            let goes_on = progress.wait_for(|now| keeps_up(now) || now.stored_height > stored_height);
            if timeout(DISK_HANGS, goes_on).await.is_err() && self.engine.hand_over_leadership().await {
                tracing::error!("this server's disk has stored nothing for long, so another server leads");
                return false;
            }
            if keeps_up(&progress.borrow()) {
                return true;
            }
        }
    }

    async fn propose(&mut self, submissions: Vec<Submission>, slot: OwnedSemaphorePermit) {
        if !self.engine.raft.is_leader() {
            return answer_each(submissions, Err(Undecided::TryAgain));
        }
        self.look_at_the_table();
        let batches = || submissions.iter().flat_map(|submission| submission.batches.iter());
        let leaves: u64 = batches().map(|batch| batch.count() as u64).sum();
        let bytes: u64 = batches().map(|batch| table_bytes_of(batch) as u64).sum();
        let settings = &self.engine.settings;
        let full = self.expected.leaves + leaves > settings.table_records_max
            || self.expected.bytes + bytes > settings.table_bytes_max;
        if full && self.expected.leaves > 0 {
            self.close().await;
        }
        let now_us = self.now_us();
        self.expected.leaves += leaves;
        self.expected.bytes += bytes;
        self.proposed_bytes += bytes;
        self.last_proposed = Instant::now();
        self.expected.since.get_or_insert_with(|| Since::now(now_us));
        let lay_out = if self.engine.all_read_deltas() { command::deltas } else { command::requests };
        let command = lay_out(now_us, batches());
        let under_way = self.linger.went(&submissions);
        let (ticket, surprised) = (self.ticket.clone(), self.surprised.clone());
        let decided = self.send(command).await;
        tokio::spawn(async move {
            let decided = decided.await.ok();
            if !matches!(decided, Some(Ok(_))) {
                surprised.store(true, Ordering::Relaxed);
            }
            drop((under_way, slot, ticket));
            answer_each(submissions, decision(decided));
        });
    }

    async fn close_when_due(&mut self) {
        let wanted = self.engine.wanted_servers.lock().expect("it is only replaced").take();
        if !self.engine.raft.is_leader() {
            return;
        }
        self.look_at_the_table();
        if let Some(wanted) = wanted {
            return self.change_servers(wanted).await;
        }
        let now_us = self.now_us();
        let age_max = Duration::from_millis(self.engine.settings.table_age_ms_max);
        let is_wanted = self.engine.wanted_block.load(Ordering::Relaxed) == self.expected.height;
        let age = self.expected.since.map(|since| since.age(now_us));
        let is_old = age >= Some(age_max);
        // Recording waits while a table closes, so a load that goes on is not held up too often (decision 82).
        let is_ripe = self.has_enough() && age >= Some(Duration::from_millis(self.engine.settings.table_age_ms_enough));
        let in_vain = self.proposed_bytes.saturating_sub(self.expected.bytes);
        let is_ready = (is_ripe || self.ends_a_load(age_max)) && self.is_next_to_be_sealed();
        if is_wanted || is_old || is_ready || in_vain >= IN_VAIN_BYTES_MAX {
            self.close().await;
        }
    }

    /// Whether the table is worth a block.
    fn has_enough(&self) -> bool {
        self.expected.leaves >= self.engine.settings.table_records_enough
    }

    /// Whether the table has the end of a load, and would grow old for nothing. That makes one short block at most for
    /// each long one (decision 73).
    fn ends_a_load(&self, age_max: Duration) -> bool {
        let is_of_a_load = self.has_enough() || (self.follows_a_load && self.expected.leaves > 0);
        is_of_a_load && self.last_proposed.elapsed() >= age_max / PAUSES_IN_AN_AGE
    }

    /// Only then does a table close early. So tables are small, and soon sealed, while the servers have time; the less they
    /// have, the more records share what a block costs (decision 53).
    fn is_next_to_be_sealed(&self) -> bool {
        self.engine.progress.borrow().sealed_height == self.expected.height.checked_sub(1)
    }

    async fn close(&mut self) {
        let now_us = self.now_us();
        let command = command::close(self.expected.height, now_us);
        (self.last_proposed, self.follows_a_load) = (Instant::now(), self.has_enough());
        self.expected = ExpectedTable { height: self.expected.height + 1, leaves: 0, bytes: 0, since: None };
        self.proposed_bytes = 0;
        let (ticket, surprised) = (self.ticket.clone(), self.surprised.clone());
        let decided = self.send(command).await;
        tokio::spawn(async move {
            // If the Close is lost the table stays open, and the next look at it finds that out.
            let closed = decided
                .await
                .is_ok_and(|decided| matches!(decided, Ok(done) if matches!(done.data, Response::Closed(true))));
            if !closed {
                surprised.store(true, Ordering::Relaxed);
            }
            drop(ticket);
        });
    }

    /// Has other servers sign from the next table on: theirs must be the first leaf in it.
    async fn change_servers(&mut self, wanted: WantedServers) {
        if self.expected.leaves > 0 {
            self.close().await;
        }
        let command = command::servers(self.expected.height, &wanted.nodes);
        let now_us = self.now_us();
        (self.expected.leaves, self.expected.since) = (1, Some(Since::now(now_us)));
        let (ticket, surprised) = (self.ticket.clone(), self.surprised.clone());
        let decided = self.send(command).await;
        tokio::spawn(async move {
            let decided = decided.await;
            surprised.store(true, Ordering::Relaxed);
            drop(ticket);
            if let Ok(Ok(ClientWriteResponse { data: Response::Servers(outcome), .. })) = decided {
                let _nobody_waits = wanted.answer.send(outcome);
            }
        });
    }

    fn now_us(&self) -> u64 {
        self.engine.heard.time(&self.engine.raft_voters().into_iter().flatten().collect())
    }

    /// Hands a command to Raft, in order. The receiver fails when Raft has stopped.
    async fn send(&self, command: Command) -> oneshot::Receiver<Decided> {
        let (responder, decided) = ProgressResponder::<TypeConfig, _>::complete_only();
        let _stopped_then_the_receiver_fails = self.engine.raft.client_write_ff(command, Some(responder)).await;
        decided
    }

    /// With nothing under way, the ledger knows best; otherwise what was proposed is counted on. Under load something is
    /// always under way, so a surprise must not have to wait for a pause: a table that is never closed grows for ever.
    fn look_at_the_table(&mut self) {
        if self.surprised.swap(false, Ordering::Relaxed) || Arc::strong_count(&self.ticket) == 1 {
            let before = std::mem::replace(&mut self.expected, ExpectedTable::of(&self.engine));
            if let (Some(since), Some(known)) = (&mut self.expected.since, before.since)
                && self.expected.height == before.height
            {
                since.heard = known.heard;
            }
        }
    }
}

impl ExpectedTable {
    fn of(engine: &Engine) -> ExpectedTable {
        let table = engine.store.ledger().open_table();
        // A table that holds only refusals is closed in time too: it is what makes them durable outside the log.
        let leaves = table.records + table.refused;
        let since = (leaves > 0).then(|| Since::now(table.first_record_us.unwrap_or(table.opened_us)));
        ExpectedTable { height: table.height, leaves, bytes: table.bytes, since }
    }
}

impl Since {
    fn now(time_us: u64) -> Since {
        Since { time_us, heard: Instant::now() }
    }

    /// By the clock or since it was heard of, whichever is longer.
    fn age(&self, now_us: u64) -> Duration {
        Duration::from_micros(now_us.saturating_sub(self.time_us)).max(self.heard.elapsed())
    }
}

type Decided = Result<ClientWriteResponse<TypeConfig>, ClientWriteError<TypeConfig>>;

fn decision(decided: Option<Decided>) -> Decision {
    match decided.map(|decided| decided.map(|response| response.data)) {
        Some(Ok(Response::Recorded(answers))) => Ok(answers),
        Some(Ok(other)) => panic!("requests were answered with {other}"),
        Some(Err(_not_leader_any_more)) => Err(Undecided::TryAgain),
        None => Err(Undecided::TryAgain),
    }
}

/// What a batch will take in a table, in bytes: its leaves with their lengths, and its payloads.
fn table_bytes_of(batch: &EncodedBatch) -> usize {
    batch.count() * (Record::LEN + 2) + payload_bytes(batch)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use bulla_ledger::Transfer;
    use bulla_storage::{Batch, Store, StoreOptions};
    use tempfile::TempDir;

    use super::*;
    use crate::blocks_suite::settings;
    use crate::consensus::Consensus;
    use crate::log_store_suite::new_identity;
    use crate::transport::NoPeers;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_proposer_that_was_wrong_about_the_table_looks_again_although_something_is_under_way() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
        let node = Consensus::start(settings(1, 1), store, Arc::new(NoPeers)).await.unwrap();
        assert_eq!(node.wait_leader(Duration::from_secs(60)).await, Some(1));
        let mut proposer = Proposer::new(node.engine.clone());
        let _always_under_way = proposer.ticket.clone();
        proposer.expected.height = 1_000;
        proposer.close().await;
        tokio::time::timeout(Duration::from_secs(60), async {
            while proposer.expected.height > 1_000 {
                tokio::task::yield_now().await;
                proposer.look_at_the_table();
            }
        })
        .await
        .expect("it looks at the table again");
        node.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_table_grows_old_although_the_clock_was_set_back() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
        let now_us = Arc::new(AtomicU64::new(1_000_000_000));
        let clock = now_us.clone();
        let mut settings = settings(1, 1);
        settings.clock = Arc::new(move || clock.load(Ordering::Relaxed));
        settings.table_age_ms_max = 10;
        let node = Consensus::start(settings, store, Arc::new(NoPeers)).await.unwrap();
        assert!(Progress::wait_sealed(&node.engine.progress, 0, Duration::from_secs(60)).await);

        now_us.fetch_sub(200_000_000, Ordering::Relaxed);
        let id = uuid::Uuid::from_u128(7);
        let enroll = Transfer::enroll(bulla_ledger::RecordId(id), bulla_ledger::PartyId(id));
        let item = bulla_storage::Item { transfer: enroll, payload: None };
        node.submit(Batch { atomic: false, items: vec![item] }).await.unwrap();
        assert!(
            Progress::wait_sealed(&node.engine.progress, 1, Duration::from_secs(60)).await,
            "the table is closed and sealed"
        );
        node.shutdown().await;
    }
}
