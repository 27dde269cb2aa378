//! What waits for an entry: short submissions do not wait behind long ones, and neither kind can starve the other.

use std::collections::VecDeque;
use std::sync::Arc;

use bulla_storage::{Answer, EncodedBatch};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// Batches that wait together: those of one caller here, or all that another server passed on at once.
pub(crate) struct Submission {
    pub(crate) batches: Arc<[EncodedBatch]>,
    pub(crate) bytes: usize,
    pub(crate) is_short: bool,
    pub(crate) answer: oneshot::Sender<Decision>,
    /// Its place in the queue, given back when it is answered.
    pub(crate) _room: OwnedSemaphorePermit,
}

/// What became of some batches: a list of answers for each.
pub(crate) type Decision = Result<Vec<Vec<Answer>>, Undecided>;

/// Why nothing was decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Undecided {
    /// Not proposed, or nobody knows what became of it: to be tried again, with the same record ids.
    TryAgain,
    /// Too much waits at the leader.
    Overloaded,
    /// The leader's disk has no room.
    DiskFull,
    /// It would add a state, and the leader has as many as it may.
    MemoryFull { states_max: u64 },
}

/// Whether each of these batches is short, however many callers' they are.
pub(crate) fn are_short(batches: &[EncodedBatch]) -> bool {
    batches.iter().all(|batch| bytes_of(batch) <= SHORT_BYTES)
}

/// A hundred plain requests, or one with a payload of some pages.
const SHORT_BYTES: usize = 16 << 10;

/// The most requests that go into one entry.
const ENTRY_RECORDS_MAX: usize = 16_384;

/// Submissions in the order in which they came, each kind by itself.
#[derive(Default)]
pub(crate) struct Waiting {
    short: VecDeque<Submission>,
    long: VecDeque<Submission>,
    /// Of all of them.
    bytes: usize,
    /// Whether the last entry began with a short one.
    were_short_first: bool,
}

impl Waiting {
    pub(crate) fn push(&mut self, submission: Submission) {
        self.bytes += submission.bytes;
        match submission.is_short {
            true => self.short.push_back(submission),
            false => self.long.push_back(submission),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.short.is_empty() && self.long.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.short.len() + self.long.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn all(&mut self) -> Vec<Submission> {
        self.bytes = 0;
        self.short.drain(..).chain(self.long.drain(..)).collect()
    }

    /// Takes as many as fit in one entry, and at least one. The kinds take turns in being first.
    pub(crate) fn gather(&mut self, bytes_max: usize) -> Vec<Submission> {
        self.were_short_first = !self.short.is_empty() && (!self.were_short_first || self.long.is_empty());
        let kinds = match self.were_short_first {
            true => [&mut self.short, &mut self.long],
            false => [&mut self.long, &mut self.short],
        };
        let (mut gathered, mut bytes, mut records) = (Vec::new(), 0, 0);
        for kind in kinds {
            while let Some(next) = kind.front() {
                let its_records: usize = next.batches.iter().map(|batch| batch.count()).sum();
                let fits = bytes + next.bytes <= bytes_max && records + its_records <= ENTRY_RECORDS_MAX;
                if !fits && !gathered.is_empty() {
                    break;
                }
                (bytes, records) = (bytes + next.bytes, records + its_records);
                gathered.extend(kind.pop_front());
            }
        }
        self.bytes -= bytes;
        gathered
    }
}

/// Tells each submission what became of it.
///
/// # Panics
/// When there are not as many lists of answers as batches.
pub(crate) fn answer_each(submissions: Vec<Submission>, decision: Decision) {
    if let Ok(answers) = &decision {
        let batches: usize = submissions.iter().map(|submission| submission.batches.len()).sum();
        assert_eq!(answers.len(), batches, "each batch has its answers");
    }
    let mut decision = decision.map(Vec::into_iter);
    for submission in submissions {
        let its = decision.as_mut().map(|answers| answers.take(submission.batches.len()).collect());
        // Whoever asked may have gone away; what was recorded stays recorded.
        let _gone = submission.answer.send(its.map_err(|why| *why));
    }
}

/// What a batch counts against the limits, in bytes: its requests and its payloads. Frames and salts are not counted, so
/// that a full batch of plain requests is exactly as long as it looks to its client.
pub(crate) fn bytes_of(batch: &EncodedBatch) -> usize {
    batch.requests().len() + payload_bytes(batch)
}

pub(crate) fn payload_bytes(batch: &EncodedBatch) -> usize {
    batch.payloads().values().map(|payload| payload.bytes.len()).sum()
}

#[cfg(test)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    const ENTRY: usize = 8 * SHORT_BYTES;

    fn push(waiting: &mut Waiting, each: &[usize]) {
        for bytes in each.iter().copied() {
            let _room = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
            let (is_short, answer) = (bytes <= SHORT_BYTES, oneshot::channel().0);
            waiting.push(Submission { batches: Arc::new([]), bytes, is_short, answer, _room });
        }
    }

    fn next(waiting: &mut Waiting) -> Vec<usize> {
        waiting.gather(ENTRY).iter().map(|submission| submission.bytes).collect()
    }

    #[test]
    fn a_short_submission_overtakes_long_ones_and_each_kind_keeps_its_order() {
        let mut waiting = Waiting::default();
        push(&mut waiting, &[ENTRY, ENTRY - 1, ENTRY + 1, 300, 200]);
        let entries = [(); 4].map(|()| next(&mut waiting));
        assert_eq!(entries, [vec![300, 200], vec![ENTRY], vec![ENTRY - 1], vec![ENTRY + 1]]);
        assert!(waiting.is_empty());
    }

    #[test]
    fn both_kinds_share_an_entry_where_they_fit() {
        let mut waiting = Waiting::default();
        push(&mut waiting, &[ENTRY / 2, 128, ENTRY / 2]);
        assert_eq!(next(&mut waiting), [128, ENTRY / 2]);
        push(&mut waiting, &[ENTRY, 128]);
        assert_eq!(next(&mut waiting), [ENTRY / 2, 128]);
    }

    #[test]
    fn short_submissions_without_end_leave_every_second_entry_to_long_ones() {
        let mut waiting = Waiting::default();
        push(&mut waiting, &[ENTRY; 3]);
        for _ in 0..3 {
            push(&mut waiting, &[SHORT_BYTES; 20]);
            assert_eq!(next(&mut waiting), [SHORT_BYTES; 8]);
            assert_eq!(next(&mut waiting), [ENTRY]);
        }
    }
}
