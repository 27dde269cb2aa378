//! The load: callers that send one batch after the other, or at their times, and note how long each took.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::time::sleep_until;

use super::door::Line;
use super::sample::Sample;
use super::work::{Fate, Share};
use crate::cli::Failure;

/// What every caller does.
pub(crate) struct Load {
    /// Transfers that no caller has taken yet.
    pub(crate) left: AtomicU64,
    pub(crate) began: Instant,
    pub(crate) ends: Instant,
    /// Kept only where somebody asks for receipts.
    pub(super) sample: Option<Sample>,
}

/// When the requests of one caller are due.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) due: Instant,
    /// Time between two requests; `None`: the next one goes when the last one was answered.
    every: Option<Duration>,
}

impl Pace {
    /// That of the caller with this `turn` among so many, who together have `rate` requests due a second, or as many as are answered.
    pub(crate) fn of(began: Instant, turn: u64, callers: u64, rate: Option<f64>) -> Pace {
        let time = |requests: u64| rate.map(|rate| Duration::from_secs_f64(requests as f64 / rate));
        Pace { due: began + time(turn).unwrap_or_default(), every: time(callers) }
    }

    /// Waits until the next request is due, and up to a millisecond longer: timers are no finer.
    pub(crate) async fn wait(&self) {
        if self.every.is_some() {
            sleep_until(self.due.into()).await;
        }
    }

    /// A request has its answer `now`; says when it was due.
    pub(crate) fn answered(&mut self, now: Instant) -> Instant {
        let next = self.every.map_or(now, |every| self.due + every);
        std::mem::replace(&mut self.due, next)
    }
}

/// One request that was answered.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Answered {
    /// When it was due. A caller that is held up by an answer is late with the next request, and that counts: whoever it
    /// stands for would have waited too (coordinated omission).
    pub(crate) due: Instant,
    pub(crate) recorded: Instant,
    /// The height of the last table that has some of it.
    pub(crate) height: u64,
    /// Those that were new, and recorded.
    pub(crate) transfers: u64,
}

impl Load {
    /// Sends what the share has, `batch` transfers a request, until the time is over or no transfers are left.
    ///
    /// # Errors
    /// When a transfer has another fate than it should, or no server answers.
    pub(super) async fn call(
        &self,
        mut line: Line,
        share: &mut Share,
        batch: u64,
        mut pace: Pace,
    ) -> Result<Vec<Answered>, Failure> {
        let mut answered = Vec::new();
        while pace.due < self.ends {
            pace.wait().await;
            let count = self.take(batch);
            if count == 0 {
                break;
            }
            let (transfers, fates) = share.request(count as usize);
            let new = fates.iter().position(|fate| *fate == Fate::Recorded).map(|place| transfers[place].record_id);
            let height = line.submit(&transfers, &fates).await?;
            let recorded = Instant::now();
            let due = pace.answered(recorded);
            if let Some((sample, record_id)) = self.sample.as_ref().zip(new) {
                sample.recorded(record_id, height);
            }
            let transfers = fates.iter().filter(|fate| **fate == Fate::Recorded).count() as u64;
            answered.extend((transfers > 0).then_some(Answered { due, recorded, height, transfers }));
        }
        Ok(answered)
    }

    /// How many transfers the next request has.
    fn take(&self, batch: u64) -> u64 {
        let take = |left: u64| Some(left.saturating_sub(batch));
        let left = self.left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, take).expect("there is always a rest");
        left.min(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_due_at_its_time_however_late_the_answer_before_it_was() {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let dues = |mut pace: Pace| [9_000, 9_001, 9_002].map(|ms| pace.answered(at(ms)));
        assert_eq!(dues(Pace::of(began, 1, 2, Some(4.0))), [250, 750, 1_250].map(at));
        assert_eq!(dues(Pace::of(began, 1, 2, None)), [0, 9_000, 9_001].map(at));
    }
}
