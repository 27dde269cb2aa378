//! Real servers for hours, in which everything goes wrong again and again while callers go on calling.
//!
//! `cargo run --release -p bulla-tests --bin soak -- --hours 8`, or `--rounds 1` for a few minutes; then `--servers 5` for
//! more than three, and `--earlier FILE` for the program `bulla` of a release that they are to be upgraded from: all but one
//! in the first round, and that one in the second.
//! Prints a page in Markdown; `--json FILE` writes the same for machines. Ends with 1 when a promise was
//! broken, and with 2 when something could not go wrong on this machine. With any other beginning it is the program `bulla`, for
//! the servers of a soak are this program too.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use bulla_tests::arguments::Arguments;
use bulla_tests::cables::Cables;
use bulla_tests::chaos::{Report, Soak};
use futures::FutureExt;

/// As the program `bulla` has it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = Arguments::given();
    let number = |name: &str| arguments.value::<f64>(name);
    let (rounds, time) = match arguments.all().first().map(String::as_str) {
        Some("--hours") => (u64::MAX, Duration::from_secs_f64(number("--hours").expect("it is there") * 3_600.0)),
        Some("--rounds") => (number("--rounds").expect("it is there") as u64, Duration::MAX),
        _ => return bulla_api::main(),
    };
    arguments.allow_only(&["--hours", "--rounds", "--servers", "--earlier", "--json"]);
    let servers = number("--servers").unwrap_or(3.0) as usize;
    // Servers are started in a directory of their own.
    let earlier =
        arguments.value::<PathBuf>("--earlier").map(|file| file.canonicalize().expect("the file of --earlier"));
    let earlier = earlier.map(|file| file.display().to_string());
    let cables = Cables::lay(servers as u64);
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let report = runtime.block_on(soak(servers, earlier.as_deref(), cables, rounds, time));
    println!("{report}");
    if let Some(path) = arguments.value::<String>("--json") {
        std::fs::write(path, format!("{}\n", report.to_json())).expect("the file of --json can be written");
    }
    match (&report.broken, report.is_complete()) {
        (Some(_), _) => ExitCode::from(1),
        (None, true) => ExitCode::SUCCESS,
        (None, false) => ExitCode::from(2),
    }
}

/// So many rounds, or as many as begin in that time, and no further than the first that breaks a promise.
async fn soak(
    servers: usize,
    earlier: Option<&str>,
    cables: Result<Cables, String>,
    rounds: u64,
    time: Duration,
) -> Report {
    let began = Instant::now();
    let program = std::env::current_exe().expect("this program has a path").display().to_string();
    let mut soak = Soak::start(&program, servers, earlier, cables).await;
    let mut report = Report::default();
    for round in 1..=rounds {
        if began.elapsed() >= time {
            break;
        }
        let ended = AssertUnwindSafe(soak.round(&mut report, if round == 1 { FIRST_CUTS } else { LATER_CUTS }))
            .catch_unwind()
            .await;
        report.broken = ended.err().map(|panic| words(&*panic));
        report.time = began.elapsed();
        eprintln!("round {round} ended after {:.0?}", report.time);
        if report.broken.is_some() {
            break;
        }
    }
    report
}

/// What a check said when it failed.
fn words(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a check failed without a word").to_owned()
}

/// How long a leader sleeps and each cut lasts in the first round: longer than any request waits.
const FIRST_CUTS: Duration = Duration::from_secs(60);
/// And in the others: some election times.
const LATER_CUTS: Duration = Duration::from_secs(5);
