//! Many seeds, each in a process of its own: what one leaves behind changes no other.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use super::bugs::Planted;
use super::report::Report;

/// A search for broken promises.
pub struct Search {
    /// The program `simulate`.
    pub program: PathBuf,
    /// The planted bug that is to be found, if any.
    pub bug: Option<Planted>,
    /// Processes at a time.
    pub jobs: usize,
}

impl Search {
    /// Runs seeds from `first` on: so many, for so long, and no further than the first that finds the bug if one is planted.
    pub fn run(&self, first: u64, seeds: u64, time: Option<Duration>) -> Report {
        let (next, total, began) = (AtomicU64::new(first), Mutex::new(Report::default()), Instant::now());
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| {
                    loop {
                        let seed = next.fetch_add(1, Ordering::Relaxed);
                        let is_found = self.bug.is_some_and(|bug| bug.found(&total.lock().expect(NO_PANIC)).is_some());
                        if seed - first >= seeds || is_found || time.is_some_and(|time| began.elapsed() >= time) {
                            return;
                        }
                        let report = self.one(seed);
                        // At once: a search may take a night, and may be ended by hand.
                        report.broken.iter().for_each(|(seed, what)| eprintln!("seed {seed}: {what}"));
                        *total.lock().expect(NO_PANIC) += report;
                    }
                });
            }
        });
        let mut total = total.into_inner().expect(NO_PANIC);
        total.broken.sort();
        total
    }

    /// Runs one seed. A process that ends in another way than with a report has broken a promise too.
    pub fn one(&self, seed: u64) -> Report {
        let mut command = Command::new(&self.program);
        command.args(["--seed", &seed.to_string(), "--json"]);
        if let Some(bug) = &self.bug {
            command.args(["--bug", bug.name]);
        }
        let ended = command.stdin(Stdio::null()).output().expect("the simulator starts");
        let report = serde_json::from_slice(&ended.stdout).ok().and_then(|value| Report::from_json(&value));
        report.unwrap_or_else(|| {
            let said = String::from_utf8_lossy(&ended.stderr);
            let last: String = said.lines().rev().take(6).collect::<Vec<_>>().join(" | ");
            let what = format!("it ended with {}: {last}", ended.status);
            Report { runs: 1, broken: vec![(seed, what)], ..Report::default() }
        })
    }
}

const NO_PANIC: &str = "no panic while the report is held";
