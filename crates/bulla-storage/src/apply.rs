//! Applying requests: facts in, outcome out, the open table grows.

use std::cell::RefCell;

use bulla_ledger::{Judge, Outcome, Payload, Place, Prior, Rejection, Source, Transfer};
use uuid::Uuid;

use crate::answer::Answer;
use crate::changed_rows::TOGETHER;
use crate::encoded_batch::EncodedBatch;
use crate::error::StorageError;
use crate::layers::{Base, Below, Over};
use crate::ledger::{Ledger, State};
use crate::manifest::{ManifestRow, block_of_leaf};
use crate::recent::Known;
use crate::stored::{Blocks, Stored, decode_record};
use crate::table::RecordTable;

impl Ledger {
    /// Applies batches in order, as of `time_us` (POSIX microseconds, raised to the latest time seen if it is below).
    ///
    /// # Errors
    /// The state is then as before the call.
    pub fn apply_requests(&self, time_us: u64, batches: &[EncodedBatch]) -> Result<Vec<Vec<Answer>>, StorageError> {
        let _no_table_closes = self.states();
        let mut recent = self.recent();
        let mut state = self.state_mut();
        let state = &mut *state;
        let State { snapshot, unstored, open, chain, .. } = state;
        let time_us = time_us.max(chain.last_time_us);
        let before = open.mark();
        let stored = Stored { rows: &**snapshot, blocks: &self.blocks };
        let below = Below { unstored, stored };
        let known = Known { recent: RefCell::new(&mut recent), below };
        let mut ahead = Ahead { batches, place: 0, read: Vec::new(), taken: 0 };
        let mut apply = Apply { open, known: &known, time_us };
        let done = batches.iter().map(|batch| apply.batch(batch, &mut ahead)).collect();
        match state.answers(&self.blocks, time_us, done) {
            Ok(answers) => {
                state.open.forget_undo();
                state.open.leaves.hash();
                state.chain.absorb(&mut state.open);
                state.chain.last_time_us = time_us;
                self.applied_us.store(time_us, std::sync::atomic::Ordering::Relaxed);
                Ok(answers)
            }
            Err(error) => {
                state.open.roll_back(&before);
                Err(error)
            }
        }
    }
}

/// What became of one request: an outcome without its effects, which are in the open table by then.
#[derive(Clone, Copy)]
enum Done {
    Recorded { leaf_index: u64 },
    Repeated { leaf_index: u64 },
    Rejected(Rejection),
}

impl Done {
    fn of(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Accepted(effects) => Self::Recorded { leaf_index: effects.record.leaf_index },
            Outcome::AlreadyAccepted { leaf_index } => Self::Repeated { leaf_index: *leaf_index },
            Outcome::Rejected(rejection) | Outcome::AlreadyRejected(rejection) => Self::Rejected(*rejection),
        }
    }
}

/// The requests of all batches, of which the next few are read.
struct Ahead<'a> {
    batches: &'a [EncodedBatch],
    /// So many of the first of those are read.
    place: usize,
    read: Vec<Transfer>,
    taken: usize,
}

impl Ahead<'_> {
    fn read_more(&mut self) {
        self.read.clear();
        self.taken = 0;
        while let [batch, later @ ..] = self.batches {
            let end = batch.count().min(self.place + TOGETHER - self.read.len());
            self.read.extend(batch.transfers_at(self.place..end));
            if end < batch.count() {
                self.place = end;
                return;
            }
            (self.batches, self.place) = (later, 0);
        }
    }
}

/// The open table and what it is judged against.
struct Apply<'a> {
    open: &'a mut RecordTable,
    known: &'a Known<'a, Below<'a>>,
    time_us: u64,
}

impl Apply<'_> {
    fn batch(&mut self, batch: &EncodedBatch, ahead: &mut Ahead<'_>) -> Result<Vec<Done>, StorageError> {
        let (before, mut judge) = (self.open.mark(), Judge::default());
        let mut done = Vec::with_capacity(batch.count());
        for place in 0..batch.count() {
            let request = (self.next(ahead), batch.payloads.get(&place));
            let outcome = self.judge(request, &mut judge)?;
            if batch.atomic && matches!(outcome, Outcome::Rejected(_) | Outcome::AlreadyRejected(_)) {
                self.open.roll_back(&before);
                (place + 1..batch.count()).for_each(|_| _ = self.next(ahead));
                return self.refuse_batch(batch, place, outcome);
            }
            self.take(request, outcome)?;
            done.push(Done::of(outcome));
        }
        Ok(done)
    }

    /// The next request. Every so often some are read and their rows fetched, and the leaves of the last ones hashed while
    /// the processor still has them.
    #[inline(always)]
    fn next<'t>(&mut self, ahead: &'t mut Ahead<'_>) -> &'t Transfer {
        if ahead.taken == ahead.read.len() {
            self.open.leaves.hash();
            ahead.read_more();
            self.open.rows.fetch(ahead.read.iter());
            self.known.fetch(ahead.read.iter());
        }
        ahead.taken += 1;
        &ahead.read[ahead.taken - 1]
    }

    /// The request that failed gets its reason; the others happened before, or do not happen.
    fn refuse_batch(
        &mut self,
        batch: &EncodedBatch,
        failed: usize,
        reason: &Outcome,
    ) -> Result<Vec<Done>, StorageError> {
        let mut done = Vec::with_capacity(batch.count());
        for (place, transfer) in batch.transfers().enumerate() {
            done.push(match place == failed {
                true => Done::of(reason),
                false => match self.judge((&transfer, batch.payloads.get(&place)), &mut Judge::default())? {
                    repeated @ Outcome::AlreadyAccepted { .. } => Done::of(repeated),
                    _ => Done::Rejected(Rejection::BatchRejected),
                },
            });
        }
        self.take((&batch.transfer(failed), batch.payloads.get(&failed)), reason)?;
        Ok(done)
    }

    fn judge<'j>(&self, (transfer, payload): Request<'_>, judge: &'j mut Judge) -> Result<&'j Outcome, StorageError> {
        let over = Over { table: self.open, base: self.known };
        let place = Place { leaf_index: self.open.next_leaf(), time_us: self.time_us };
        judge.judge(transfer, payload, &over, place)
    }

    fn take(&mut self, (transfer, payload): Request<'_>, outcome: &Outcome) -> Result<(), StorageError> {
        match outcome {
            Outcome::Accepted(effects) => self.open.record(effects, payload),
            Outcome::Rejected(rejection) if rejection.is_final() => {
                self.open.refuse(transfer, *rejection, self.time_us)
            }
            // What was erased may have just come again, into the log.
            Outcome::AlreadyAccepted { .. } if payload.is_some() => {
                let prior = Over { table: &*self.open, base: self.known }.prior(transfer.record_id)?;
                self.open.shred |= matches!(prior, Some(Prior::Accepted { erased: true, .. }));
            }
            Outcome::Rejected(_) | Outcome::AlreadyAccepted { .. } | Outcome::AlreadyRejected(_) => {}
        }
        Ok(())
    }
}

type Request<'a> = (&'a Transfer, Option<&'a Payload>);

impl State {
    /// Says where everything is. What was recorded now is in the open table.
    fn answers(
        &self,
        blocks: &Blocks,
        time_us: u64,
        done: Result<Vec<Vec<Done>>, StorageError>,
    ) -> Result<Vec<Vec<Answer>>, StorageError> {
        let RecordTable { height, table_id, .. } = self.open;
        let of_batch = |batch: Vec<Done>| {
            let mut answers = Vec::with_capacity(batch.len());
            for done in batch {
                match done {
                    Done::Recorded { leaf_index } => {
                        answers.push(Answer::Recorded { leaf_index, height, table_id, time_us, repeated: false })
                    }
                    Done::Repeated { leaf_index } => answers.push(self.answer_again(blocks, leaf_index)?),
                    Done::Rejected(rejection) => answers.push(Answer::Rejected { rejection }),
                }
            }
            Ok(answers)
        };
        done?.into_iter().map(of_batch).collect()
    }

    fn answer_again(&self, blocks: &Blocks, leaf_index: u64) -> Result<Answer, StorageError> {
        let lost = || StorageError::corrupt(format!("leaf {leaf_index}"), "it was recorded, but no block holds it");
        let (height, table_id) = self.table_of(leaf_index)?.ok_or_else(lost)?;
        let leaf = self.leaf(blocks, leaf_index)?.ok_or_else(lost)?;
        let time_us = decode_record(leaf_index, &leaf)?.time_us;
        Ok(Answer::Recorded { leaf_index, height, table_id, time_us, repeated: true })
    }

    /// Height and id of the table that holds a leaf.
    pub(crate) fn table_of(&self, leaf_index: u64) -> Result<Option<(u64, Uuid)>, StorageError> {
        if let Some(table) = self.tables().find(|table| table.leaf(leaf_index).is_some()) {
            return Ok(Some((table.height, table.table_id)));
        }
        let Some(height) = block_of_leaf(&*self.snapshot, leaf_index)? else {
            return Ok(None);
        };
        Ok(ManifestRow::read(&*self.snapshot, height)?.map(|row| (height, row.table_id)))
    }

    /// The bytes of a leaf.
    pub(crate) fn leaf(&self, blocks: &Blocks, leaf_index: u64) -> Result<Option<Vec<u8>>, StorageError> {
        match self.tables().find_map(|table| table.leaf(leaf_index)) {
            Some(leaf) => Ok(Some(leaf.to_vec())),
            None => self.stored(blocks).leaf(leaf_index),
        }
    }
}
