//! A measurement: load on servers, how it went, and nothing told that was not checked.
//!
//! ```text
//!  furniture ──▶ callers, each with things of its own ──▶ all sealed ──▶ everything is where it must be ──▶ figures
//!                  └── due, recorded ──┬── seen sealed ──┘
//!                                      ▼
//!                                  latencies
//! ```

mod check;
mod choice;
mod comeback;
mod cost;
mod course;
mod latencies;
mod load;
mod machine;
mod page;
mod readers;
mod sealing;
mod taken;
mod work;

use std::iter::repeat_n;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bulla_client::Client;
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cli::{Failure, progress_bar};
pub(crate) use check::{blocks as check_blocks, sealed as check_sealed};
use choice::Chance;
pub(crate) use choice::Choice;
pub(crate) use comeback::Comeback;
pub(crate) use cost::{Account, Cost};
use course::Course;
use latencies::Latencies;
use load::{Answered, Load, Pace};
pub(crate) use load::{Door, Format};
pub(crate) use machine::Limits;
pub(crate) use page::page;
pub(crate) use readers::Question;
use sealing::Sealed;
use work::Fate;
pub(crate) use work::{Extent, Goods, Ids};

/// What is measured.
pub(crate) struct Wanted {
    pub(crate) extent: Extent,
    pub(crate) door: Door,
    /// Transfers in a request.
    pub(crate) batch: u64,
    /// Requests that a caller has in flight. The extent counts each as a caller, for each moves things of its own.
    pub(crate) depth: u64,
    /// How long to send, and how many transfers at most.
    pub(crate) time: Duration,
    pub(crate) transfers: u64,
    /// Transfers a second, all callers together; `None`: as many as are answered.
    pub(crate) rate: Option<u64>,
    /// Callers who ask meanwhile who has what.
    pub(crate) readers: Beside,
    pub(crate) question: Question,
    /// Those of the callers who send one transfer at a time.
    pub(crate) singles: Beside,
}

/// Callers beside the load.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Beside {
    pub(crate) callers: u64,
    /// Requests a second, all of them together; `None`: as many as are answered.
    pub(crate) rate: Option<u64>,
}

impl Beside {
    fn pace(self, began: Instant, turn: u64) -> Pace {
        Pace::of(began, turn, self.callers, self.rate.map(|rate| rate as f64))
    }
}

/// How it went.
pub(crate) struct Measured {
    transfers: u64,
    recorded: Course,
    sealed: Course,
    /// How long after its answer each transfer was seen sealed.
    unsealed: Latencies,
    /// Questions, if any were asked.
    read: Option<Course>,
    /// Of what was recorded, that of the callers who sent one at a time beside the others, if any did.
    singles: Option<Course>,
}

/// Measures with as many clients as there are callers and readers, and one more that watches. What `look` sees is told of
/// two moments: when everything is there that moves, and when all is sealed and nothing checked yet.
///
/// # Errors
/// When a transfer is refused, a server cannot be asked, or anything is in the end where it should not be: then there are
/// no figures.
pub(crate) async fn measure<T>(
    wanted: Wanted,
    client: impl Fn() -> Result<Client, Failure>,
    look: impl AsyncFn() -> Result<T, Failure>,
) -> Result<(Measured, [T; 2]), Failure> {
    let Wanted { extent, door, batch, depth, time, transfers, rate, readers, question, singles } = wanted;
    let in_bulk = extent.callers - singles.callers;
    let clients = |count| (0..count).map(|_| client()).collect::<Result<Vec<Client>, _>>();
    let [of_bulk, of_singles, of_readers] = [in_bulk / depth, singles.callers, readers.callers].map(clients);
    let (of_bulk, of_singles, of_readers, watcher) = (of_bulk?, of_singles?, of_readers?, client()?);
    furnish(extent, &of_bulk[0]).await?;
    // Connections are made before time is taken.
    let in_flight = of_bulk.iter().flat_map(|client| repeat_n(client, depth as usize));
    try_join_all(in_flight.chain(&of_singles).chain(&of_readers).map(Client::live)).await?;
    let before = look().await?;

    let began = Instant::now();
    let load = Arc::new(Load { door, left: AtomicU64::new(transfers), ends: began + time });
    let bar = progress_bar(100, "%").with_message("measuring");
    let show = |done: u64| {
        let of_time = began.elapsed().as_secs_f64() / time.as_secs_f64();
        bar.set_position((100.0 * of_time.max(done as f64 / transfers as f64)) as u64);
    };
    // Each a task of its own, as callers are in a program: in one, they would wait for each other.
    let mut callers = JoinSet::new();
    let mut start = |client: Client, batch, paces: Vec<(u64, Pace)>, is_single| {
        let load = Arc::clone(&load);
        callers.spawn(async move {
            let call = async |(share, pace)| {
                let mut share = extent.share(share);
                Ok::<_, Failure>((load.call(&client, &mut share, batch, pace).await?, share))
            };
            (try_join_all(paces.into_iter().map(call)).await, is_single)
        });
    };
    for (first, client) in (0..).step_by(depth as usize).zip(of_bulk) {
        let pace = |turn| (turn, Pace::of(began, turn, in_bulk, rate.map(|rate| rate as f64 / batch as f64)));
        start(client, batch, (first..first + depth).map(pace).collect(), false);
    }
    for (turn, client) in (0..).zip(of_singles) {
        start(client, 1, vec![(in_bulk + turn, singles.pace(began, turn))], true);
    }
    let (mut shares, mut of_singles) = (Vec::new(), Vec::new());
    let (last, watched) = watch::channel(None);
    let callers = async {
        let mut answered = Vec::new();
        while !callers.is_empty() {
            show(transfers - load.left.load(Ordering::Relaxed));
            if let Ok(Some(ended)) = timeout(SHOWN_EVERY, callers.join_next()).await {
                let (of_caller, is_single) = ended.expect("no caller panics");
                for (of_share, share) in of_caller? {
                    if is_single { &mut of_singles } else { &mut answered }.extend(of_share);
                    shares.push(share);
                }
            }
        }
        last.send_replace(answered.iter().chain(&of_singles).map(|one| one.height).max());
        bar.finish_and_clear();
        Ok::<_, Failure>(answered)
    };
    let mut asking = JoinSet::new();
    for (turn, client) in (0..).zip(of_readers) {
        let (chance, pace) = (Chance::new(extent.callers + turn), readers.pace(began, turn));
        asking.spawn(readers::ask(client, extent, question, chance, pace, watched.clone()));
    }
    let readers = async {
        let mut read = Vec::new();
        while let Some(ended) = asking.join_next().await {
            read.append(&mut ended.expect("no reader panics")?);
        }
        Ok(read)
    };
    let sealed = sealing::watch(&watcher, watched.clone());
    let (answered, read, sealed) = tokio::try_join!(callers, readers, sealed)?;
    let after = look().await?;
    let measured = Measured::of(&answered, &of_singles, &read, &sealed, began);
    check::positions(extent, &shares, &watcher).await?;
    Ok((measured, [before, after]))
}

/// Makes everything known that moves, and everybody who holds it.
async fn furnish(extent: Extent, client: &Client) -> Result<(), Failure> {
    let furniture: Vec<_> = extent.furniture().collect();
    let bar = progress_bar(furniture.len() as u64, "records").with_message("furnishing");
    let mut height = 0;
    // Whatever a record needs stands before it, so they go one after the other.
    for chunk in furniture.chunks(FURNISH) {
        height = load::submit(client, Format::Compact, chunk, &[Fate::Recorded; FURNISH]).await?;
        bar.inc(chunk.len() as u64);
    }
    bar.finish_and_clear();
    // Only what is sealed has proofs, and sealing it is no part of what is measured.
    sealing::watch(client, watch::channel(Some(height)).1).await.map(drop)
}

impl Measured {
    fn of(
        in_bulk: &[Answered],
        singles: &[Answered],
        read: &[(Instant, Instant)],
        seen: &Sealed,
        began: Instant,
    ) -> Measured {
        let (mut recorded, mut sealed) = (Course::new(began), Course::new(began));
        let mut unsealed = Latencies::new();
        // Singles that were late are answered when the load is over, and that time is none of the load's.
        let end = in_bulk.iter().map(|one| one.recorded).max();
        for one in in_bulk.iter().chain(singles).filter(|one| end.is_none_or(|end| one.recorded <= end)) {
            recorded.add(one.transfers, one.due, one.recorded);
            let (_, at) = seen.range(one.height..).next().expect("it was waited for until the last was sealed");
            sealed.add(one.transfers, one.due, *at);
            unsealed.add(at.saturating_duration_since(one.recorded), one.transfers);
        }
        let transfers = in_bulk.iter().chain(singles).map(|one| one.transfers).sum();
        let singles = Vec::from_iter(singles.iter().map(|one| (one.due, one.recorded)));
        let [read, singles] = [read, &singles].map(|times| {
            let mut course = Course::new(began);
            times.iter().for_each(|(asked, answered)| course.add(1, *asked, *answered));
            (!times.is_empty()).then_some(course)
        });
        Measured { transfers, recorded, sealed, unsealed, read, singles }
    }

    pub(crate) fn transfers(&self) -> u64 {
        self.transfers
    }

    /// Questions that were answered, if any were asked.
    fn reads(&self) -> Option<u64> {
        self.read.as_ref().map(Course::transfers)
    }

    /// Transfers a second that were recorded.
    pub(crate) fn recorded_per_s(&self) -> f64 {
        self.recorded.rate()
    }

    /// Transfers a second that were sealed.
    pub(crate) fn sealed_per_s(&self) -> f64 {
        self.sealed.rate()
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "transfers": self.transfers(),
            "recorded_per_s": self.recorded.rate().round(),
            "sealed_per_s": self.sealed.rate().round(),
            "recorded_ms": self.recorded.latencies.to_json(),
            "sealed_ms": self.sealed.latencies.to_json(),
            "sealed_after_recorded_ms": self.unsealed.to_json(),
            "recorded_each_second": self.recorded.each_second,
            "sealed_each_second": self.sealed.each_second,
            "singles_per_s": self.singles.as_ref().map(|singles| singles.rate().round()),
            "singles_ms": self.singles.as_ref().map(|singles| singles.latencies.to_json()),
            "read_per_s": self.read.as_ref().map(|read| read.rate().round()),
            "read_ms": self.read.as_ref().map(|read| read.latencies.to_json()),
        })
    }

    /// As people read it.
    pub(crate) fn words(&self) -> String {
        let words = |course: &Course| format!("{:>9.0}/s   {}", course.rate(), course.latencies.words());
        let read = self.read.as_ref().map_or(String::new(), |read| format!("read      {}\n", words(read)));
        let singles = self.singles.as_ref().map_or(String::new(), |singles| format!("singles   {}\n", words(singles)));
        format!(
            "{} transfers, each of them where it must be\nrecorded  {}\nsealed    {}\nbetween the two         {}\n{singles}{read}",
            self.transfers(),
            words(&self.recorded),
            words(&self.sealed),
            self.unsealed.words()
        )
    }
}

/// Records that go in one request before anything is measured.
const FURNISH: usize = 4_000;
/// How often the bar moves.
const SHOWN_EVERY: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_that_is_answered_after_the_load_is_late_and_takes_nothing_from_the_rate() {
        let began = Instant::now();
        let at = |s| began + Duration::from_secs(s);
        let answered = |s, transfers| Answered { due: began, recorded: at(s), height: 1, transfers };
        let singles = [answered(1, 1), answered(9, 1)];
        let measured = Measured::of(&[answered(2, 99)], &singles, &[], &Sealed::from([(1, at(10))]), began);
        assert_eq!((measured.transfers(), measured.recorded_per_s()), (101, 50.0));
        assert_eq!(measured.singles.unwrap().transfers(), 2);
    }
}
