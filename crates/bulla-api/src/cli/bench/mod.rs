//! `bulla bench`: how fast are servers here, with everything that is promised switched on?

mod named;
mod own;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use clap::Args;
use serde_json::{Value, json};

use super::{Exit, Failure, Printer, Servers};
use crate::bench::{Beside, Choice, Door, Extent, Format, Goods, Ids, Limits, Question, Report, Wanted};

/// As many connections as a server takes of one address, unless it is told otherwise.
const IN_FLIGHT_MAX: u64 = 1_024;

/// Measure how many transfers a second are recorded and sealed, and how long each takes
///
/// Servers start in a temporary directory and on ports of this machine only, as in production: each a process, everything
/// durable, signed by all. Afterwards everything must be where it was handed to, in blocks that verify, or there are no
/// figures. They are told beside what this machine can do at most, measured just before:
/// compare ratios, not figures of different machines.
///
/// With --url the servers there are measured instead. Its records stay in their ledger for ever, so BULLA_URL is not enough.
/// Name the leader first, and all the others too: each is asked what it took. Where there are tokens, that takes an admin's.
///
///   bulla bench                                          as much as 8 callers get through, 1,000 transfers a request
///   bulla bench --goods quantity --batch 8190            much in few requests, as other ledgers are measured
///   bulla bench --batch 1 --callers 64 --format json     single requests
///   bulla bench --batch 1 --callers 256 --embedded       the same through the API for embedding
///   bulla bench --rate 20000 --readers 4                 how long does it take at half load, and to read meanwhile?
///   bulla bench --batch 8190 --rate 100000 --singles 4   how long do single requests take beside long ones?
///   bulla bench --transfers 20000000 --comeback          is it as fast with much in it, and how soon is a server back?
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct Bench {
    /// How many servers to start, without --url
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=5))]
    nodes: u8,
    /// How long to send, in seconds [default: 10, or until --transfers are sent]
    #[arg(long, value_name = "S", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: Option<u64>,
    /// How many transfers to send at most
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    transfers: Option<u64>,
    /// Transfers in a request
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u16).range(1..=8_190))]
    batch: u16,
    /// Callers that send at once
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=IN_FLIGHT_MAX))]
    callers: u64,
    /// Requests that each of them has in flight. Each takes a connection, for HTTP/1.1 answers those of one in turn
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=IN_FLIGHT_MAX))]
    depth: u64,
    /// Callers that ask meanwhile who has what, each a question at a time
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1_024))]
    readers: u64,
    /// What those ask
    #[arg(long, value_enum, default_value_t = Question::Holder, requires = "readers")]
    question: Question,
    /// Questions a second that are due, as with --rate. Else as many as are answered
    #[arg(long, value_name = "N", requires = "readers", value_parser = clap::value_parser!(u64).range(1..))]
    read_rate: Option<u64>,
    /// More callers, who send one transfer at a time meanwhile: how long do they wait beside the others?
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1_024))]
    singles: u64,
    /// Transfers of those a second that are due, as with --rate. Else as many as are answered
    #[arg(long, value_name = "N", requires = "singles", value_parser = clap::value_parser!(u64).range(1..))]
    singles_rate: Option<u64>,
    /// Of a hundred transfers, how many break a rule. They must be refused, and do not count as recorded
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=50))]
    rejections: u64,
    /// Of a hundred transfers, how many were sent before. They must be known again, and do not count as recorded
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=50))]
    repeats: u64,
    /// Transfers a second that are due; one that waits for its caller is late, and that counts. Else as many as are answered
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// What is moved
    #[arg(long, value_enum, default_value_t = Goods::Unique)]
    goods: Goods,
    /// Which assets and parties transfers are about
    #[arg(long, value_enum, default_value_t = Choice::Uniform)]
    choice: Choice,
    /// How the ids of transfers are made
    #[arg(long, value_enum, default_value_t = Ids::Time)]
    ids: Ids,
    /// How many unique assets there are
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1_024..=100_000_000))]
    assets: u64,
    /// How many parties there are
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(2..=100_000_000))]
    parties: u64,
    /// How transfers travel
    #[arg(long, value_enum, default_value_t = Format::Compact)]
    format: Format,
    /// Speak HTTP to the leader without the client library, which takes as much of the processors for a single request as
    /// the leader does. Nothing is asked again. Histories, receipts and proofs are still asked for through the library
    #[arg(long)]
    bare: bool,
    /// With --batch 1: the callers share a gatherer of the client library, which sends what they ask at the same time in one request
    #[arg(long, conflicts_with_all = ["bare", "embedded"])]
    gathered: bool,
    /// Have one server in the same program as the callers, which call it without HTTP: the API for embedding. It leads,
    /// and what the servers take includes what the callers do
    #[arg(long, conflicts_with_all = ["format", "bare", "keep"])]
    embedded: bool,
    /// With --url, where the servers run on this machine: a directory on their disk, to measure what it can do at most
    #[arg(long, value_name = "DIRECTORY")]
    limits: Option<PathBuf>,
    /// Fail when a server ever takes more memory than so many MiB
    #[arg(long, value_name = "MIB")]
    memory_max: Option<u64>,
    /// Afterwards kill a server and start it again, then, of three or more, once more with an empty disk: how long until it has everything?
    #[arg(long)]
    comeback: bool,
    /// Write a page with charts, too: transfers each second, and how long they took
    #[arg(long, value_name = "FILE")]
    page: Option<PathBuf>,
    /// Leave the servers running, to look around, until Ctrl-C
    #[arg(long)]
    keep: bool,
}

impl Bench {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        if self.comeback && self.embedded && self.nodes == 1 {
            return Err(Failure::could_not("--comeback kills a process: leave out --embedded, or give more --nodes"));
        }
        if self.gathered && self.batch != 1 {
            return Err(Failure::could_not("--gathered gathers single transfers: give --batch 1"));
        }
        if self.callers * self.depth > IN_FLIGHT_MAX {
            return Err(Failure::could_not(format!("--callers times --depth is {IN_FLIGHT_MAX} at most: give less")));
        }
        if self.in_flight() > self.assets {
            return Err(Failure::could_not("every request in flight needs an asset of its own: give more --assets"));
        }
        self.make_room_for_page()?;
        match servers.are_named() {
            true => self.measure_named(servers, printer).await,
            false => self.measure_own(printer).await,
        }
    }

    /// Holds a run against what is allowed, writes its page, and says how it is told: for people, and for programs.
    fn tell(&self, report: &Report, checked: &str, limits: Option<&Limits>) -> Result<(String, Value), Failure> {
        if let Some(mib_max) = self.memory_max {
            let unknown = |why| Failure::could_not(format!("how much memory the servers took is not known: {why}"));
            let mib = report.memory_bytes().map_err(unknown)?.div_ceil(1 << 20);
            if mib > mib_max {
                return Err(Failure::no(format!("a server took {mib} MiB of memory, which is more than it may")));
            }
        }
        let (words, mut value) = report.tell(checked, limits);
        self.write_page(&report.page(&words))?;
        value["wanted"] = self.to_json();
        Ok((words, value))
    }

    /// Requests with transfers.
    fn in_flight(&self) -> u64 {
        self.callers * self.depth + self.singles
    }

    /// The way through the client library.
    fn library_door(&self) -> Door {
        match self.gathered {
            true => Door::Gathered(self.format, Default::default()),
            false => Door::Client(self.format),
        }
    }

    fn wanted(&self, door: Door) -> Wanted {
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let (goods, choice, ids) = (self.goods, self.choice, self.ids);
        let (assets, parties, callers) = (self.assets, self.parties, self.in_flight());
        let (rejections, repeats) = (self.rejections, self.repeats);
        Wanted {
            extent: Extent {
                goods,
                choice,
                ids,
                assets,
                parties,
                callers,
                rejections,
                repeats,
                run: since_1970.as_millis() as u64,
            },
            door,
            batch: self.batch.into(),
            depth: self.depth,
            time: Duration::from_secs(self.seconds.unwrap_or(if self.transfers.is_some() { 86_400 } else { 10 })),
            transfers: self.transfers.unwrap_or(u64::MAX),
            rate: self.rate,
            readers: Beside { callers: self.readers, rate: self.read_rate },
            question: self.question,
            singles: Beside { callers: self.singles, rate: self.singles_rate },
        }
    }

    fn to_json(&self) -> Value {
        json!({
            "batch": self.batch, "callers": self.callers, "rate": self.rate, "seconds": self.seconds,
            "transfers": self.transfers,
            "readers": self.readers, "goods": format!("{:?}", self.goods), "format": format!("{:?}", self.format),
            "embedded": self.embedded, "choice": format!("{:?}", self.choice), "ids": format!("{:?}", self.ids),
            "assets": self.assets, "parties": self.parties, "rejections": self.rejections, "repeats": self.repeats,
            "question": format!("{:?}", self.question), "singles": self.singles, "gathered": self.gathered,
            "bare": self.bare, "depth": self.depth, "read_rate": self.read_rate, "singles_rate": self.singles_rate,
        })
    }

    /// Whether a page that is wanted can be written is known before anybody waits for it. One that is there stays until
    /// there is a new one.
    fn make_room_for_page(&self) -> Result<(), Failure> {
        self.for_page(|path| File::options().create(true).append(true).open(path).map(drop))
    }

    fn write_page(&self, html: &str) -> Result<(), Failure> {
        self.for_page(|path| crate::files::write(path, html))
    }

    fn for_page(&self, act: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), Failure> {
        let Some(path) = &self.page else { return Ok(()) };
        act(path).map_err(|error| Failure::caused(format_args!("cannot write {}", path.display()), &error))
    }
}

/// What this machine can do at most, with the disk of this directory.
fn limits_in(directory: &Path) -> Result<Limits, Failure> {
    Limits::measure(directory).map_err(|error| {
        Failure::caused(format_args!("cannot measure what this machine can do in {}", directory.display()), &error)
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        bench: Bench,
    }

    #[test]
    fn a_page_that_cannot_be_is_refused_at_once_and_one_that_is_there_stays_until_there_is_a_new_one() {
        let home = tempfile::tempdir().unwrap();
        let bench = |page: &str| Command::parse_from(["bench".into(), "--page".into(), home.path().join(page)]).bench;
        assert!(bench("nowhere/page.html").make_room_for_page().is_err());
        let (page, bench) = (home.path().join("page.html"), bench("page.html"));
        bench.write_page("one").unwrap();
        bench.make_room_for_page().unwrap();
        assert_eq!(std::fs::read_to_string(&page).unwrap(), "one");
        bench.write_page("two").unwrap();
        assert_eq!(std::fs::read_to_string(&page).unwrap(), "two");
    }
}
