//! From a batch to what the ledger decided, whichever server leads.
//!
//! Every caller has one of these futures, which is as large as the largest that it may wait for: what is rare is boxed.

use std::sync::Arc;
use std::time::Duration;

use bulla_storage::{Answer, EncodedBatch};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use crate::consensus::Consensus;
use crate::submit_error::SubmitError;
use crate::transport::NodeId;
use crate::waiting::{Submission, Undecided, are_short, bytes_of};

/// How long to wait before a submission that found no leader is tried again.
const NO_LEADER: Duration = Duration::from_millis(50);

/// How long an answer waits until the record is seen here. A server that is far behind must not hold up who only records.
const SHOWN_WITHIN: Duration = Duration::from_secs(1);

impl Consensus {
    /// Records a batch, wherever the leader is; resolves once the ledger has decided on each of its requests, and this
    /// member shows what was recorded.
    ///
    /// # Errors
    /// See [`SubmitError`]. All may be tried again with the same record ids.
    pub async fn submit(&self, batch: impl Into<EncodedBatch>) -> Result<Vec<Answer>, SubmitError> {
        let batch = batch.into();
        self.check_size(&batch)?;
        let (began, limit) = (Instant::now(), Duration::from_millis(self.engine.settings.submit_ms_max));
        let decided = timeout_at(began + limit, self.submit_until_decided(Arc::new([batch]))).await;
        let (answers, leader) =
            decided.unwrap_or_else(|_late| Err(SubmitError::Unavailable { leader: self.engine.leader() }))?;
        // A leader has its answers from applying.
        if leader != Some(self.engine.settings.node_id) {
            // Only half of the limit: whoever waits no longer than all of it is to get the answer, which is known.
            Box::pin(self.engine.until_shown(&answers, (began + limit / 2).min(Instant::now() + SHOWN_WITHIN))).await;
        }
        Ok(answers)
    }

    /// The answers, and who gave them.
    async fn submit_until_decided(
        &self,
        batch: Arc<[EncodedBatch]>,
    ) -> Result<(Vec<Answer>, Option<NodeId>), SubmitError> {
        let mut is_tried = false;
        loop {
            if *self.engine.stop.borrow() {
                return Err(SubmitError::Stopped);
            }
            let leader = self.engine.leader();
            let decided = match leader {
                Some(leader) if leader == self.engine.settings.node_id => self.submit_here(batch.clone()).await,
                Some(_leader) if are_short(&batch) => self.queue_up(&self.forwarding_short, batch.clone()).await,
                Some(_leader) => self.queue_up(&self.forwarding_long, batch.clone()).await,
                None => Ok(None),
            };
            match decided {
                Ok(Some(mut answers)) => {
                    return Ok((answers.pop().expect("one batch has one list of answers"), leader));
                }
                Ok(None) => sleep(NO_LEADER).await,
                // That it is refused now does not say what became of it before.
                Err(SubmitError::Overloaded | SubmitError::DiskFull | SubmitError::MemoryFull { .. }) if is_tried => {
                    return Err(SubmitError::Unavailable { leader });
                }
                Err(error) => return Err(error),
            }
            is_tried |= leader.is_some();
        }
    }

    /// Proposes batches as the leader; `None` when this node is not, or is no longer, the leader.
    pub(crate) async fn submit_here(
        &self,
        mut batches: Arc<[EncodedBatch]>,
    ) -> Result<Option<Vec<Vec<Answer>>>, SubmitError> {
        if !self.engine.most_have_room() {
            return Err(SubmitError::DiskFull);
        }
        if !self.engine.has_room() {
            // Another server is about to lead.
            return Ok(None);
        }
        if batches.iter().any(|batch| !batch.payloads().is_empty()) {
            batches = batches.iter().map(|batch| self.engine.without_erased(batch.clone())).collect();
        }
        self.queue_up(&self.proposing, batches).await
    }

    /// Has batches wait in a queue until it is known what became of them; `None` when they are to be tried again. They
    /// find room together, or not at all.
    async fn queue_up(
        &self,
        queue: &mpsc::UnboundedSender<Submission>,
        batches: Arc<[EncodedBatch]>,
    ) -> Result<Option<Vec<Vec<Answer>>>, SubmitError> {
        let (bytes, is_short) = (batches.iter().map(bytes_of).sum(), are_short(&batches));
        let (waits, bytes_max) = (self.queue_bytes(), self.engine.settings.queue_bytes_max);
        // The last sixteenth is for short ones. An empty queue takes whatever fits in it.
        if !is_short && waits > 0 && waits + bytes > bytes_max - bytes_max / 16 {
            return Err(SubmitError::Overloaded);
        }
        let room = self.room.clone().try_acquire_many_owned(bytes as u32).map_err(|_| SubmitError::Overloaded)?;
        if self.engine.store.ledger().state_count() >= self.engine.settings.states_max {
            Box::pin(self.refuse_new_states(&batches, is_short)).await?;
        }
        let (answer, answered) = oneshot::channel();
        queue.send(Submission { batches, bytes, is_short, answer, _room: room }).map_err(|_| SubmitError::Stopped)?;
        match answered.await {
            Ok(Ok(answers)) => Ok(Some(answers)),
            Ok(Err(Undecided::TryAgain)) => Ok(None),
            Ok(Err(Undecided::Overloaded)) => Err(SubmitError::Overloaded),
            Ok(Err(Undecided::DiskFull)) => Err(SubmitError::DiskFull),
            Ok(Err(Undecided::MemoryFull { states_max })) => Err(SubmitError::MemoryFull { states_max }),
            Err(_stopped) => Err(SubmitError::Stopped),
        }
    }

    /// Bytes of the requests that wait here, whoever is to record them.
    pub fn queue_bytes(&self) -> usize {
        self.engine.settings.queue_bytes_max.min(Semaphore::MAX_PERMITS) - self.room.available_permits()
    }

    /// All servers have the same states in memory, so they would run out of it together, and again at every start. The leader
    /// looks because a follower may be behind; a follower, because what the leader refuses has to be passed on again one by one.
    async fn refuse_new_states(&self, batches: &Arc<[EncodedBatch]>, is_short: bool) -> Result<(), SubmitError> {
        let states_max = self.engine.settings.states_max;
        let (store, batches) = (self.engine.store.clone(), batches.clone());
        let alone = self.engine.looking_for_states[usize::from(is_short)].clone().lock_owned().await;
        let may_add = self.engine.settings.workers.run(move || {
            let _alone = alone;
            // What cannot be read here, applying cannot read either, and knows what to do about it.
            batches.iter().any(|batch| store.ledger().may_add_states(batch).unwrap_or(false))
        });
        match may_add.await {
            Ok(false) => Ok(()),
            Ok(true) => Err(SubmitError::MemoryFull { states_max }),
            Err(_ended) => Err(SubmitError::Stopped),
        }
    }

    fn check_size(&self, batch: &EncodedBatch) -> Result<(), SubmitError> {
        let (records, records_max) = (batch.count(), self.engine.settings.batch_records_max);
        if records > records_max {
            return Err(SubmitError::TooManyRecords { records, records_max });
        }
        let (bytes, bytes_max) = (bytes_of(batch), self.engine.settings.batch_bytes_max);
        if bytes > bytes_max { Err(SubmitError::TooManyBytes { bytes, bytes_max }) } else { Ok(()) }
    }
}
