//! The load: callers that send one batch after the other, or at their times, and note how long each took.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bulla_client::{BatchRequest, Client, CompactAnswer, ItemAnswer, Quantity, Stage, TransferRequest};
use bulla_ledger::{Rejection, Transfer};
use bulla_node::{Answer, Batch, Item, Node};
use clap::ValueEnum;
use tokio::time::sleep_until;

use super::sample::Sample;
use super::work::{Fate, Share};
use crate::cli::{Failure, chain};

/// How transfers travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// 128 bytes for each.
    Compact,
    /// JSON.
    Json,
}

/// Where callers have transfers recorded.
#[derive(Clone)]
pub(crate) enum Door {
    /// At servers, over HTTP.
    Http(Format),
    /// At a server that is part of this program.
    Embedded(Node),
}

/// What every caller does.
pub(crate) struct Load {
    pub(crate) door: Door,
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
    pub(crate) async fn call(
        &self,
        client: &Client,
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
            let height = match &self.door {
                Door::Http(format) => submit(client, *format, &transfers, &fates).await?,
                Door::Embedded(node) => submit_here(node, transfers, &fates).await?,
            };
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

/// As [`submit`], within this program.
async fn submit_here(node: &Node, transfers: Vec<Transfer>, fates: &[Fate]) -> Result<u64, Failure> {
    let items = transfers.into_iter().map(|transfer| Item { transfer, payload: None }).collect();
    let answers = node.submit_batch(Batch { atomic: false, items }).await;
    let answers = answers.map_err(|error| Failure::could_not(chain(&error)))?;
    let told = answers.iter().map(|answer| match answer {
        Answer::Recorded { height, repeated, .. } => Ok((*height, *repeated)),
        Answer::Rejected { rejection } => Err(rejection.name()),
    });
    last_height(told, fates)
}

/// Sends transfers to servers, where each must meet its fate; says in which table the last one stands.
pub(crate) async fn submit(
    client: &Client,
    format: Format,
    transfers: &[Transfer],
    fates: &[Fate],
) -> Result<u64, Failure> {
    match format {
        Format::Compact => {
            let told = client.submit_compact(transfers, false).await?.into_iter().map(|answer| match answer {
                CompactAnswer::Recorded { height, repeated, .. } => Ok((height, repeated)),
                CompactAnswer::Rejected { code } => {
                    Err(Rejection::from_code(code).map_or("for an unknown reason", |reason| reason.name()))
                }
            });
            last_height(told, fates)
        }
        Format::Json => {
            let transfers = transfers.iter().map(request).collect();
            let answers = client.submit_batch(BatchRequest { atomic: false, transfers }, Stage::Recorded).await?;
            let told = answers.results.iter().map(|answer| match answer {
                ItemAnswer::Recorded(recorded) => Ok((recorded.height, recorded.repeated)),
                ItemAnswer::Problem(problem) => Err(problem.detail.as_str()),
            });
            last_height(told, fates)
        }
    }
}

/// Holds fates against what was told of each transfer: its height and whether it was there before, or why it is not.
fn last_height<'a>(told: impl Iterator<Item = Result<(u64, bool), &'a str>>, fates: &[Fate]) -> Result<u64, Failure> {
    told.zip(fates).try_fold(0, |last, (told, fate)| match (told, fate) {
        // A new one was there before if the client had to ask again.
        (Ok((height, _)), Fate::Recorded) | (Ok((height, true)), Fate::Repeated) => Ok(height.max(last)),
        (Err(_), Fate::Rejected) => Ok(last),
        (Ok(_), Fate::Repeated) => Err(Failure::no("a transfer was recorded a second time")),
        (Ok(_), Fate::Rejected) => Err(Failure::no("a transfer was recorded that the rules forbid")),
        (Err(why), _) => Err(Failure::no(format!("a transfer that follows from those before it was refused: {why}"))),
    })
}

fn request(transfer: &Transfer) -> TransferRequest {
    TransferRequest {
        record_id: Some(transfer.record_id.0),
        asset: Some(transfer.asset_id.0.into()),
        from: Some(transfer.from.0.into()),
        to: Some(transfer.to.0.into()),
        quantity: transfer.quantity_asset.then(|| Quantity::from_units(transfer.quantity, 0)),
        ..TransferRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_are_no_figures_when_a_transfer_meets_another_fate_than_its_own() {
        let check = |told| {
            [Fate::Recorded, Fate::Repeated, Fate::Rejected].map(|fate| last_height([told].into_iter(), &[fate]).ok())
        };
        assert_eq!(check(Ok((7, false))), [Some(7), None, None]);
        assert_eq!(check(Ok((7, true))), [Some(7), Some(7), None]);
        assert_eq!(check(Err("no")), [None, None, Some(0)]);
    }

    #[test]
    fn a_request_is_due_at_its_time_however_late_the_answer_before_it_was() {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let dues = |mut pace: Pace| [9_000, 9_001, 9_002].map(|ms| pace.answered(at(ms)));
        assert_eq!(dues(Pace::of(began, 1, 2, Some(4.0))), [250, 750, 1_250].map(at));
        assert_eq!(dues(Pace::of(began, 1, 2, None)), [0, 9_000, 9_001].map(at));
    }
}
