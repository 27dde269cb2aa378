//! A measurement: load on servers, how it went, and nothing told that was not checked.
//!
//! ```text
//!  furniture ──▶ callers, each with things of its own ──▶ all sealed ──▶ everything is where it must be ──▶ figures
//!                  └── due, recorded ──┬── seen sealed ──┘
//!                                      ▼
//!                                  latencies
//! ```

mod account;
mod bare;
mod callers;
mod check;
mod choice;
mod comeback;
mod cost;
mod course;
mod door;
mod latencies;
mod load;
mod machine;
mod measured;
mod page;
mod readers;
mod report;
mod sample;
mod sealing;
mod work;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use bulla_client::Client;
use futures::future::try_join_all;
use tokio::sync::watch;

use crate::cli::{Failure, progress_bar};
use account::Account;
pub(crate) use check::{files as check_files, sealed as check_sealed};
pub(crate) use choice::Choice;
pub(crate) use comeback::Comeback;
use cost::Cost;
use door::Line;
pub(crate) use door::{Door, Format};
use load::{Load, Pace};
pub(crate) use machine::Limits;
use measured::Measured;
pub(crate) use readers::Question;
use readers::Reader;
pub(crate) use report::Report;
use sample::Sample;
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

impl Wanted {
    fn load(&self, began: Instant) -> Load {
        let sample = (self.question == Question::Receipt).then(Sample::default);
        Load { left: AtomicU64::new(self.transfers), began, ends: began + self.time, sample }
    }

    /// From when one request of the load is due to when the next one is; zero without a rate.
    fn step(&self) -> Duration {
        self.rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(self.batch as f64 / rate as f64))
    }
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

/// Measures with a new `client` for each caller and reader, and one more that watches. The `servers` are clients of one server
/// each, the first of the one that the others ask: those tell what they took, and must have the same blocks.
///
/// # Errors
/// When a transfer is refused, a server cannot be asked, or anything is in the end where it should not be: then there are
/// no figures.
pub(crate) async fn measure(
    wanted: Wanted,
    client: impl Fn() -> Result<Client, Failure>,
    servers: &[Client],
) -> Result<Report, Failure> {
    let Wanted { extent, depth, readers, singles, .. } = wanted;
    let clients = |count| (0..count).map(|_| client()).collect::<Result<Vec<Client>, _>>();
    let [in_bulk, singles, readers] =
        [(extent.callers - singles.callers) / depth, singles.callers, readers.callers].map(clients);
    let (in_bulk, singles, readers, watcher) = (in_bulk?, singles?, readers?, client()?);
    let first_height = watcher.cluster().await?.sealed_height.map_or(0, |sealed| sealed + 1);
    furnish(extent, Arc::new(client()?)).await?;
    // Connections are made before time is taken.
    let in_bulk = try_join_all(in_bulk.into_iter().map(|client| wanted.door.lines(client, depth))).await?;
    let singles = try_join_all(singles.into_iter().map(|client| wanted.door.lines(client, 1))).await?;
    let readers = try_join_all(readers.into_iter().map(|client| Reader::connect(client, &wanted))).await?;
    let first_leaf = watcher.cluster().await?.recorded_size;
    let before = Account::of(servers).await;

    let load = Arc::new(wanted.load(Instant::now()));
    let (last, watched) = watch::channel(None);
    let callers = async {
        let done = callers::call(in_bulk, singles, &wanted, &load).await?;
        last.send_replace(Some(done.last_height()));
        Ok(done)
    };
    let readers = readers::ask(readers, &wanted, &load, &watched);
    let sealed =
        sealing::watch(&watcher, watched.clone(), |height| load.sample.iter().for_each(|it| it.sealed(height)));
    let (done, read, sealed) = tokio::try_join!(callers, readers, sealed)?;
    let after = Account::of(servers).await;
    let leaves = first_leaf..watcher.cluster().await?.recorded_size;

    check::positions(extent, &done.shares, &watcher).await?;
    let blocks = check::alike(first_height..=done.last_height(), servers).await?;
    let measured = Measured::of(&done.in_bulk, &done.singles, &read, &sealed, load.began, wanted.step());
    blocks.hold(extent.furniture().count() as u64 + measured.transfers())?;
    let embedded = matches!(wanted.door, Door::Embedded(_));
    let cost = before.and_then(|before| Cost::of([before, after?], embedded, &measured, blocks));
    Ok(Report { measured, cost, leaves })
}

/// Makes everything known that moves, and everybody who holds it.
async fn furnish(extent: Extent, client: Arc<Client>) -> Result<(), Failure> {
    let (mut furniture, mut height) = (extent.furniture().peekable(), 0);
    let bar = progress_bar(extent.furniture().count() as u64, "records").with_message("furnishing");
    let mut line = Line::Client(Format::Compact, client.clone());
    // Whatever a record needs stands before it, so they go one after the other.
    while furniture.peek().is_some() {
        let chunk: Vec<_> = furniture.by_ref().take(FURNISH).collect();
        height = line.submit(&chunk, &[Fate::Recorded; FURNISH][..chunk.len()]).await?;
        bar.inc(chunk.len() as u64);
    }
    bar.finish_and_clear();
    // Only what is sealed has proofs, and sealing it is no part of what is measured.
    sealing::wait(&client, height).await
}

/// Records that go in one request before anything is measured.
const FURNISH: usize = 4_000;
