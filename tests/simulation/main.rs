//! The promise: whatever goes wrong with servers, disks, clocks and the network, no promise of the ledger is broken.

use std::path::PathBuf;

use bulla_simulation::{PLANTED, Planted, Report, Search};
use bulla_tests::tell::tell;

fn search(bug: Option<Planted>) -> Search {
    Search { program: PathBuf::from(env!("CARGO_BIN_EXE_simulate")), bug, jobs: 2 }
}

/// `cargo run -p bulla-tests --bin simulate -- --seed N` tells what happens in one of them.
#[test]
fn no_promise_is_broken_whatever_goes_wrong() {
    let report = search(None).run(1, SEEDS, None);
    tell(&report.to_string());
    assert!(report.broken.is_empty(), "{report}");
    let met = report.faults.len();
    assert_eq!(met, FAULTS, "not everything went wrong: {:?}", report.faults);
    let saw = report.looked.values().filter(|looked| **looked > 0).count();
    assert_eq!(saw, PROMISES, "not every promise was looked at: {:?}", report.looked);
    assert!(report.slowest_ms.keys().eq(["a cut heals", "another one leads"]), "not timed: {:?}", report.slowest_ms);
}

#[test]
fn every_seed_that_ever_failed_holds_now() {
    let seeds = include_str!("seeds.txt").lines().filter(|line| !line.starts_with('#'));
    let seeds = seeds.map(|line| line.split(' ').next().and_then(|seed| seed.parse().ok()).expect("a seed"));
    let mut report = Report::default();
    seeds.for_each(|seed: u64| report += search(None).one(seed));
    assert!(report.broken.is_empty(), "{report}");
}

#[test]
fn a_seed_gives_the_same_run_every_time() {
    for seed in [3, 8] {
        assert_eq!(search(None).one(seed), search(None).one(seed));
    }
}

/// A simulation that cannot find these would not find others. Each is looked for from where it was found before, which is
/// quick; with `BUGS_FROM=SEED` from there, as one that nobody knows of would be: by whichever promise it breaks.
#[test]
fn planted_bugs_are_found() {
    let mut missed = Vec::new();
    let from = std::env::var("BUGS_FROM").ok().map(|seed| seed.parse().expect("a seed"));
    let seeds = if from.is_some() { SEEDS_TO_FIND_ANEW } else { SEEDS_TO_FIND };
    for planted in PLANTED {
        let planted = from.map_or(planted, |found_by| Planted { found_by, breaks: None, ..planted });
        let report = search(Some(planted)).run(planted.found_by, seeds, None);
        match planted.found(&report) {
            Some((seed, how)) => tell(&format!("{}: found by seed {seed}: {how}", planted.what)),
            None => missed.push((planted.name, report.broken)),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:#?}");
}

/// Raft's own promises are held against real servers too, not only against the made-up states of their unit tests.
#[test]
fn bugs_of_the_log_break_a_promise_of_raft_before_one_of_the_ledger() {
    for (name, promise) in [("entries", "on a quorum"), ("vote", "terms grow")] {
        let planted = Planted::named(name).expect("a planted bug");
        let report = search(Some(planted)).one(planted.found_by);
        assert!(report.broken.first().is_some_and(|(_, first)| first.contains(promise)), "{name}: {report}");
    }
}

const SEEDS: u64 = 60;
const FAULTS: usize = 19;
const PROMISES: usize = 14;
const SEEDS_TO_FIND: u64 = 40;
const SEEDS_TO_FIND_ANEW: u64 = 200;
