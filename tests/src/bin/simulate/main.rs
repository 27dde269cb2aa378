//! The simulator as a command: one seed with all that happens, or many seeds and what they came to.
//!
//! `cargo run -p bulla-tests --bin simulate -- --seed 7` tells a run as it goes, the same every time. `--seconds 60` tries
//! new seeds for so long, `--seeds 100 --from 7` so many. Ends with 1 when a promise was broken.

mod entropy;

use std::io::Write as _;
use std::process::ExitCode;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bulla_simulation::{Planted, Search, World};
use bulla_tests::arguments::Arguments;

/// As the program `bulla` has it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let arguments = Arguments::given();
    arguments.allow_only(&["--seed", "--seeds", "--from", "--seconds", "--bug", "--json"]);
    let number = |name: &str| arguments.value::<u64>(name);
    let is_for_machines = arguments.has("--json");

    let bug = arguments.value::<String>("--bug").map(|name| Planted::named(&name).expect("a planted bug"));
    let report = match number("--seed") {
        Some(seed) => {
            entropy::seed(seed);
            let say = move |what: &str| {
                if !is_for_machines {
                    println!("{what}");
                }
            };
            let panicked = first_panic();
            let mut report = World::new(seed, bug, Box::new(say)).run();
            report.broken.extend(panicked.get().map(|what| (seed, format!("no panic: a task {what}"))));
            report
        }
        None => {
            let program = std::env::current_exe().expect("this program has a path");
            // New ones every time, and the same ones when they are named.
            let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is set after 1970").as_secs();
            let first = number("--from").unwrap_or(now * 1_000);
            let time = number("--seconds").map(Duration::from_secs);
            let seeds = number("--seeds").unwrap_or(if time.is_some() { u64::MAX } else { 100 });
            Search { program, bug, jobs: 2 }.run(first, seeds, time)
        }
    };
    let told = if is_for_machines { report.to_json().to_string() } else { report.to_string() };
    writeln!(std::io::stdout(), "{told}").expect("somebody reads it");
    if report.broken.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Where the first panic from now on is told. Its server would end and be started again, like one that was killed, and the run
/// would pass.
fn first_panic() -> Arc<OnceLock<String>> {
    let first = Arc::new(OnceLock::new());
    let (noted, tell) = (first.clone(), std::panic::take_hook());
    std::panic::set_hook(Box::new(move |panic| {
        noted.get_or_init(|| panic.to_string().replace('\n', " "));
        tell(panic);
    }));
    first
}
