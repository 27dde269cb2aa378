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

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bulla_client::Client;
use futures::future::join_all;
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
    /// How long to send, and how many transfers at most.
    pub(crate) time: Duration,
    pub(crate) transfers: u64,
    /// Transfers a second, all callers together; `None`: as many as are answered.
    pub(crate) rate: Option<u64>,
    /// Callers who ask meanwhile who has what.
    pub(crate) readers: u64,
    pub(crate) question: Question,
    /// So many of the callers send one transfer at a time, as many as are answered.
    pub(crate) singles: u64,
}

/// How it went.
pub(crate) struct Measured {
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
    let Wanted { extent, door, batch, time, transfers, rate, readers, question, singles } = wanted;
    let mut clients: Vec<Client> = (0..extent.callers + readers).map(|_| client()).collect::<Result<_, _>>()?;
    furnish(extent, &clients).await?;
    let before = look().await?;

    let in_bulk = extent.callers - singles;
    let every = rate.map(|rate| Duration::from_secs_f64((batch * in_bulk) as f64 / rate as f64));
    let began = Instant::now();
    let load = Arc::new(Load { door, left: AtomicU64::new(transfers), began, ends: began + time });
    let bar = progress_bar(100, "%").with_message("measuring");
    let show = |done: u64| {
        let of_time = began.elapsed().as_secs_f64() / time.as_secs_f64();
        bar.set_position((100.0 * of_time.max(done as f64 / transfers as f64)) as u64);
    };
    let of_readers = clients.split_off(extent.callers as usize);
    let (mut shares, mut of_singles) = (Vec::new(), Vec::new());
    let (last, watched) = watch::channel(None);
    let watcher = client()?;
    let callers = async {
        // Each a task of its own, as callers are in a program: in one, they would wait for each other.
        let mut callers = JoinSet::new();
        for (caller, client) in (0..).zip(clients) {
            // Those who send at their times take turns.
            let turn = every.map_or(Duration::ZERO, |every| every * caller / in_bulk as u32);
            let is_single = u64::from(caller) >= in_bulk;
            let pace = if is_single {
                Pace { batch: 1, every: None, turn: Duration::ZERO }
            } else {
                Pace { batch, every, turn }
            };
            let (load, mut share) = (Arc::clone(&load), extent.share(caller.into()));
            callers.spawn(async move { (load.call(&client, &mut share, pace).await, share, is_single) });
        }
        let mut answered = Vec::new();
        while !callers.is_empty() {
            show(transfers - load.left.load(Ordering::Relaxed));
            if let Ok(Some(ended)) = timeout(SHOWN_EVERY, callers.join_next()).await {
                let (of_caller, share, is_single) = ended.expect("no caller panics");
                let of_caller = of_caller?;
                of_singles.extend(of_caller.iter().filter(|_| is_single).map(|one| (one.due, one.recorded)));
                answered.extend(of_caller);
                shares.push(share);
            }
        }
        last.send_replace(answered.iter().map(|one| one.height).max());
        bar.finish_and_clear();
        Ok::<_, Failure>(answered)
    };
    let mut readers = JoinSet::new();
    for (reader, client) in (extent.callers..).zip(of_readers) {
        readers.spawn(readers::ask(client, extent, question, Chance::new(reader), watched.clone()));
    }
    let readers = async {
        let mut read = Vec::new();
        while let Some(ended) = readers.join_next().await {
            read.append(&mut ended.expect("no reader panics")?);
        }
        Ok(read)
    };
    let sealed = sealing::watch(&watcher, watched.clone());
    let (answered, read, sealed) = tokio::try_join!(callers, readers, sealed)?;
    let after = look().await?;
    let measured = Measured::of(&answered, [&read, &of_singles], &sealed, began);
    check::positions(extent, &shares, &watcher).await?;
    Ok((measured, [before, after]))
}

/// Makes everything known that moves, and everybody who holds it.
async fn furnish(extent: Extent, clients: &[Client]) -> Result<(), Failure> {
    let furniture: Vec<_> = extent.furniture().collect();
    let bar = progress_bar(furniture.len() as u64, "records").with_message("furnishing");
    let mut height = 0;
    // Whatever a record needs stands before it, so they go one after the other.
    for chunk in furniture.chunks(FURNISH) {
        height = load::submit(&clients[0], Format::Compact, chunk, &[Fate::Recorded; FURNISH]).await?;
        bar.inc(chunk.len() as u64);
    }
    bar.finish_and_clear();
    // Only what is sealed has proofs, and sealing it is no part of what is measured.
    sealing::watch(&clients[0], watch::channel(Some(height)).1).await?;
    // Connections are made before time is taken.
    join_all(clients.iter().map(Client::live)).await.into_iter().collect::<Result<(), _>>()?;
    Ok(())
}

impl Measured {
    fn of(answered: &[Answered], beside: [&[(Instant, Instant)]; 2], seen: &Sealed, began: Instant) -> Measured {
        let (mut recorded, mut sealed) = (Course::new(began), Course::new(began));
        let mut unsealed = Latencies::new();
        for one in answered {
            recorded.add(one.transfers, one.due, one.recorded);
            let (_, at) = seen.range(one.height..).next().expect("it was waited for until the last was sealed");
            sealed.add(one.transfers, one.due, *at);
            unsealed.add(at.saturating_duration_since(one.recorded), one.transfers);
        }
        let [read, singles] = beside.map(|times| {
            let mut course = Course::new(began);
            times.iter().for_each(|(asked, answered)| course.add(1, *asked, *answered));
            (!times.is_empty()).then_some(course)
        });
        Measured { recorded, sealed, unsealed, read, singles }
    }

    pub(crate) fn transfers(&self) -> u64 {
        self.recorded.transfers()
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
