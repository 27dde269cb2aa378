//! openraft's log on bulla-storage: one writer, one queue, and what is in it.
//!
//! All changes of log and vote pass through one first-in-first-out queue to one writer. It takes
//! what waits, up to [`BATCH_BYTES_MAX`], writes it at once, durably, and only then
//! answers. So a vote is never durable before an entry that was appended before it, callbacks come
//! in order, and many small appends share one fsync.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard};

use bincode::{Decode, Encode};
use bulla_storage::{LogOp, RaftLog, Store};
use futures::{Stream, TryStreamExt, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::command;
use crate::pace::Pace;
use crate::planted::Bug;
use crate::quarantine::QuarantineDoor;
use crate::types::{Command, Entry, LogId, Payload, TypeConfig, Vote};
use crate::unwritten::Unwritten;
use crate::wire::{self, WireLogId, WireVote};
use crate::workers::{Worker, Workers};

/// The most that is written to the log at once, in bytes of entries (and at least one operation).
const BATCH_BYTES_MAX: usize = 16 << 20;

/// The Raft log as openraft wants it. Clones share one log.
#[derive(Clone)]
pub(crate) struct LogStore {
    shared: Arc<Shared>,
    writer: mpsc::UnboundedSender<Vec<Task>>,
}

/// How far the log of a server goes, and its votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct LogEnd {
    /// The last term in which it voted, or followed a leader.
    pub(crate) term: u64,
    /// The last entry that the log holds, or held before a stored block covered it.
    pub(crate) last_index: Option<u64>,
}

impl LogEnd {
    /// As the disk has it.
    pub(crate) fn durable(raft_log: &RaftLog) -> io::Result<LogEnd> {
        let state = raft_log.state();
        let vote = state.vote.map(|bytes| wire::decode::<WireVote>("vote", &bytes)).transpose()?.map(Vote::from);
        let purged = state.purged.map(|bytes| wire::decode::<WireLogId>("log id", &bytes)).transpose()?;
        let purged = purged.map(|log_id| LogId::from(log_id).index);
        Ok(LogEnd { term: vote.map_or(0, |vote| vote.leader_id.term), last_index: state.last.max(purged) })
    }

    /// The greater of each.
    pub(crate) fn furthest(self, other: LogEnd) -> LogEnd {
        LogEnd { term: self.term.max(other.term), last_index: self.last_index.max(other.last_index) }
    }
}

/// The last entry that the log holds on the disk.
pub(crate) fn last_logged(raft_log: &RaftLog) -> io::Result<Option<LogId>> {
    let Some(last) = raft_log.state().last else { return Ok(None) };
    let mut entries = raft_log.read(last..last + 1, usize::MAX).map_err(io::Error::other)?;
    let (_, bytes) = entries.pop().ok_or_else(|| io::Error::other("the last log entry is missing"))?;
    Ok(Some(wire::decode_entry(bytes)?.log_id))
}

/// What others than Raft do with the log. Does not keep it open.
pub(crate) struct LogTail {
    shared: Arc<Shared>,
    writer: mpsc::WeakUnboundedSender<Vec<Task>>,
}

impl LogTail {
    /// The end of the log, without waiting for the disk. Whatever a peer was sent, or was asked, is not beyond it.
    pub(crate) fn end(&self) -> LogEnd {
        let tail = self.shared.tail();
        LogEnd {
            term: tail.vote.map_or(0, |vote| vote.leader_id.term),
            last_index: tail.last.map(|log_id| log_id.index),
        }
    }

    pub(crate) fn slow_writes(&self) -> usize {
        self.shared.pace.slow_writes()
    }

    pub(crate) fn unwritten_bytes(&self) -> usize {
        self.shared.tail().unwritten.bytes()
    }

    /// Waits until all that was asked of the log before is on the disk, also what can wait: a purge.
    pub(crate) async fn flush(&self) -> io::Result<()> {
        let purged = self.shared.tail().purged;
        match (purged, self.writer.upgrade()) {
            (Some(purged), Some(writer)) => {
                let log = LogStore { shared: self.shared.clone(), writer };
                log.queue_and_wait(purge_to(purged)).await
            }
            _ => Ok(()),
        }
    }
}

fn purge_to(log_id: LogId) -> LogOp {
    LogOp::PurgeTo { index: log_id.index, log_id: wire::encode(&WireLogId::from(&log_id)).to_vec() }
}

fn writer_stopped<E>(_: E) -> io::Error {
    io::Error::other("the log's writer has stopped after a failed write")
}

fn may_have_payloads(operation: &LogOp) -> bool {
    let LogOp::Append { entry, .. } = operation else { return false };
    match wire::decode_entry(entry.clone()).map(|entry| entry.payload) {
        Ok(Payload::Blank | Payload::Membership(_)) => false,
        Ok(Payload::Normal(command)) => command::may_have_payloads(&command),
        Err(_) => true,
    }
}

struct Shared {
    store: Arc<Store>,
    tail: Mutex<Tail>,
    /// What nobody waits for is worth neither an fsync nor waking the writer: it goes with what comes next.
    patient: Mutex<Vec<Task>>,
    flushed: watch::Sender<Option<u64>>,
    /// The most that one read for a peer brings, in bytes (and at least one entry).
    read_bytes_max: usize,
    quarantine: QuarantineDoor,
    workers: Workers,
    pace: Pace,
}

/// What the log is once everything in the queue is written.
struct Tail {
    unwritten: Unwritten,
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    /// The lowest index that is there, while any is.
    first: u64,
    last: Option<LogId>,
}

/// One operation on its way to the disk, and who waits for it.
struct Task {
    operation: LogOp,
    bytes: usize,
    done: Done,
}

enum Done {
    Nobody,
    Append(IOFlushed<TypeConfig>, u64),
    Caller(oneshot::Sender<io::Result<()>>),
}

impl Task {
    /// Whether losing the operation in a crash costs nothing but time.
    fn can_wait(&self) -> bool {
        matches!(self.done, Done::Nobody) && matches!(self.operation, LogOp::Committed(_) | LogOp::PurgeTo { .. })
    }
}

impl LogStore {
    /// Opens the log and starts its writer, which ends when the last clone is gone.
    ///
    /// One read for a peer brings at most `read_bytes_max`.
    pub(crate) fn open(
        store: Arc<Store>,
        read_bytes_max: usize,
        quarantine: QuarantineDoor,
        workers: &Workers,
    ) -> io::Result<(LogStore, Worker)> {
        let tail = Tail::read(store.raft_log())?;
        let durable_to = tail.last.as_ref().map(|log_id| log_id.index);
        let (tail, flushed) = (Mutex::new(tail), watch::Sender::new(durable_to));
        let shared = Arc::new(Shared {
            store,
            tail,
            patient: Mutex::default(),
            flushed,
            read_bytes_max,
            quarantine,
            workers: workers.clone(),
            pace: Pace::default(),
        });
        let (writer, queue) = mpsc::unbounded_channel();
        let writing = shared.clone();
        let write_all = writing.write_all(queue);
        Ok((LogStore { shared, writer }, workers.start("bulla-log", write_all)?))
    }

    /// Takes all that the log holds for committed. So it is where no other server has a say.
    pub(crate) fn commit_all(&self) {
        let mut tail = self.shared.tail();
        tail.committed = tail.committed.max(tail.last);
    }

    /// The index up to which this node's own log is durable, as it grows.
    pub(crate) fn flushed(&self) -> watch::Receiver<Option<u64>> {
        self.shared.flushed.subscribe()
    }

    /// The same log for others than Raft.
    pub(crate) fn tail(&self) -> LogTail {
        LogTail { shared: self.shared.clone(), writer: self.writer.downgrade() }
    }

    /// The command of a committed entry that is not applied yet, and so not purged.
    pub(crate) fn command(&self, log_id: LogId) -> io::Result<Command> {
        match self.read(log_id.index..=log_id.index, usize::MAX)?.pop() {
            Some(Entry { log_id: found, payload: Payload::Normal(command) }) if found == log_id => Ok(command),
            _ => Err(io::Error::other(format!(
                "log entry {} is missing; restore this node from its peers",
                log_id.index
            ))),
        }
    }

    fn queue(&self, operation: LogOp, bytes: usize, done: Done) -> io::Result<()> {
        let task = Task { operation, bytes, done };
        let (can_wait, mut patient) = (task.can_wait(), self.shared.patient());
        patient.pop_if(|last| matches!((&last.operation, &task.operation), (LogOp::Committed(_), LogOp::Committed(_))));
        patient.push(task);
        if can_wait && !self.writer.is_closed() {
            return Ok(());
        }
        self.writer.send(std::mem::take(&mut patient)).map_err(writer_stopped)
    }

    async fn queue_and_wait(&self, operation: LogOp) -> io::Result<()> {
        let (done, written) = oneshot::channel();
        self.queue(operation, 0, Done::Caller(done))?;
        written.await.map_err(writer_stopped)?
    }

    fn read(&self, range: impl RangeBounds<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let (mut next, end) = self.shared.tail().clamp(range);
        let (mut entries, mut bytes) = (Vec::new(), 0);
        while next < end && bytes < bytes_max {
            let on_disk_to = {
                let tail = self.shared.tail();
                match tail.unwritten.first() {
                    Some(first) if first <= next => {
                        entries.extend(tail.unwritten.read(next, end, bytes_max - bytes));
                        return Ok(entries);
                    }
                    first => first.map_or(end, |first| first.min(end)),
                }
            };
            let stored = self.shared.store.raft_log().read(next..on_disk_to, bytes_max - bytes);
            let stored = stored.map_err(|error| self.shared.quarantine.told(error))?;
            if stored.first().is_none_or(|(index, _)| *index != next) {
                // Raft does not wait for its readers before it cuts the log.
                let tail = self.shared.tail();
                if tail.clamp(next..next + 1) != (next, next + 1) {
                    break;
                }
                if tail.unwritten.first().is_some_and(|first| first <= next) {
                    continue;
                }
                return Err(io::Error::other(format!("log entry {next} is missing; restore this node from its peers")));
            }
            for (index, encoded) in stored {
                next = index + 1;
                bytes += encoded.len();
                entries.push(wire::decode_entry(encoded)?);
            }
            // The next one on the disk would have been too much.
            if next < on_disk_to {
                break;
            }
        }
        Ok(entries)
    }
}

impl Tail {
    fn read(raft_log: &RaftLog) -> io::Result<Tail> {
        let state = raft_log.state();
        let log_id = |bytes: Option<Vec<u8>>| -> io::Result<Option<LogId>> {
            let wire = bytes.map(|bytes| wire::decode::<WireLogId>("log id", &bytes)).transpose()?;
            Ok(wire.map(LogId::from))
        };
        let vote = state.vote.map(|bytes| wire::decode::<WireVote>("vote", &bytes)).transpose()?.map(Vote::from);
        let (committed, purged) = (log_id(state.committed)?, log_id(state.purged)?);
        let first = state.first.or(purged.map(|purged| purged.index + 1)).unwrap_or(0);
        let last = last_logged(raft_log)?.or(purged);
        Ok(Tail { unwritten: Unwritten::default(), vote, committed, purged, first, last })
    }

    /// `range` as a half-open interval of what is there.
    fn clamp(&self, range: impl RangeBounds<u64>) -> (u64, u64) {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        let next = self.last.map_or(0, |last| last.index + 1);
        (start.max(self.first), end.min(next))
    }
}

impl Shared {
    fn tail(&self) -> MutexGuard<'_, Tail> {
        self.tail.lock().expect("nobody panics with the tail of the log in hand")
    }

    fn patient(&self) -> MutexGuard<'_, Vec<Task>> {
        self.patient.lock().expect("tasks are only put in and taken out")
    }

    async fn write_all(self: Arc<Self>, mut queue: mpsc::UnboundedReceiver<Vec<Task>>) {
        let bytes_of = |tasks: &[Task]| tasks.iter().map(|task| task.bytes).sum::<usize>();
        while let Some(mut tasks) = queue.recv().await {
            let mut bytes = bytes_of(&tasks);
            while bytes < BATCH_BYTES_MAX
                && let Ok(more) = queue.try_recv()
            {
                bytes += bytes_of(&more);
                tasks.extend(more);
            }
            let began = Instant::now();
            self.workers.disk_time().await;
            if !self.write(tasks) {
                return;
            }
            self.pace.wrote(began);
        }
        // Started again, the server shows at once what it had applied.
        let patient = std::mem::take(&mut *self.patient());
        if (patient.is_empty() || self.write(patient))
            && let Err(error) = self.store.raft_log().note_end()
        {
            tracing::warn!(%error, "how far the raft log goes was not noted");
        }
    }

    /// Writes all at once and answers those who wait for it; false after a failure, which is
    /// for ever: what a failed fsync has left on the disk is not known to anybody.
    fn write(&self, tasks: Vec<Task>) -> bool {
        let (operations, waiting): (Vec<LogOp>, Vec<Done>) =
            tasks.into_iter().map(|task| (task.operation, task.done)).unzip();
        let commit =
            if operations.iter().any(may_have_payloads) { RaftLog::commit } else { RaftLog::commit_without_payloads };
        let written = commit(self.store.raft_log(), &operations).map_err(|error| {
            tracing::error!(%error, "the raft log cannot be written; this node must be restarted");
            error.to_string()
        });
        for done in waiting {
            let result = written.clone().map_err(io::Error::other);
            match done {
                Done::Nobody => {}
                Done::Caller(caller) => drop(caller.send(result)),
                Done::Append(callback, last) => {
                    if result.is_ok() {
                        self.tail().unwritten.forget_to(last);
                        self.flushed.send_replace(Some(last));
                    }
                    callback.io_completed(result);
                }
            }
        }
        written.is_ok()
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        self.read(range, usize::MAX)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.shared.tail().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        self.read(start..end, self.shared.read_bytes_max)
    }

    /// The entries to apply, with [`Command::DEFERRED`] for their commands. openraft collects this stream, and reads ahead of
    /// the state machine by a count of entries, so the commands themselves would take memory without a bound.
    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = Result<Entry, io::Error>> + Send
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (start, end) = self.shared.tail().clamp(range);
        let log = self.clone();
        let pieces = stream::try_unfold(start, move |next| {
            let piece = log.read(next..end, log.shared.read_bytes_max);
            std::future::ready(piece.map(|entries| {
                let last = entries.last()?.log_id.index;
                Some((entries, last + 1))
            }))
        });
        let deferred = |entry: Entry| match entry.payload {
            Payload::Normal(_) => Ok(Entry { log_id: entry.log_id, payload: Payload::Normal(Command::DEFERRED) }),
            _ => Ok(entry),
        };
        pieces.map_ok(move |entries| stream::iter(entries.into_iter().map(deferred))).try_flatten()
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let tail = self.shared.tail();
        Ok(LogState { last_purged_log_id: tail.purged, last_log_id: tail.last })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.shared.tail().vote = Some(*vote);
        if self.shared.workers.have(Bug::VoteNotWritten) {
            return Ok(());
        }
        self.queue_and_wait(LogOp::Vote(wire::encode(&WireVote::from(vote)).to_vec())).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(committed) = committed else {
            return Ok(());
        };
        self.shared.tail().committed = Some(committed);
        self.queue(LogOp::Committed(wire::encode(&WireLogId::from(&committed)).to_vec()), 0, Done::Nobody)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.tail().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let mut callback = Some(callback);
        let is_early = self.shared.workers.have(Bug::EntriesNotDurable);
        let mut entries = entries.into_iter().peekable();
        while let Some(entry) = entries.next() {
            let index = entry.log_id.index;
            let encoded = wire::encode_entry(&entry);
            let bytes = encoded.len();
            {
                let mut tail = self.shared.tail();
                if tail.last == tail.purged {
                    tail.first = index;
                }
                tail.last = Some(entry.log_id);
                tail.unwritten.push(entry, bytes);
            }
            let done = match entries.peek() {
                Some(_) => Done::Nobody,
                None if is_early => {
                    self.shared.flushed.send_replace(Some(index));
                    Done::Nobody
                }
                None => Done::Append(callback.take().expect("one last entry"), index),
            };
            self.queue(LogOp::Append { index, entry: encoded }, bytes, done)?;
        }
        if let Some(nothing_to_write) = callback {
            nothing_to_write.io_completed(Ok(()));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let from = last_log_id.map_or(0, |last| last.index + 1);
        {
            let mut tail = self.shared.tail();
            tail.unwritten.truncate_from(from);
            tail.last = tail.last.min(last_log_id).max(tail.purged);
        }
        self.queue_and_wait(LogOp::TruncateFrom(from)).await?;
        self.shared.flushed.send_if_modified(|flushed| {
            let shorter = from.checked_sub(1).min(*flushed);
            std::mem::replace(flushed, shorter) != shorter
        });
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let begins_anew = {
            let mut tail = self.shared.tail();
            let begins_anew = tail.last < Some(log_id);
            tail.unwritten.forget_to(log_id.index);
            tail.purged = Some(log_id);
            tail.first = log_id.index + 1;
            tail.last = tail.last.max(Some(log_id));
            begins_anew
        };
        // Adopted blocks took the place of entries that this log never had. That it goes so far is not to be forgotten.
        if begins_anew {
            return self.queue_and_wait(purge_to(log_id)).await;
        }
        self.queue(purge_to(log_id), 0, Done::Nobody)
    }
}
