//! The promise: whatever was acknowledged is there after a power cut, a failed disk or a full one.

mod every_way;
mod faults;
mod pages;
mod power_cut;
mod run;
mod server;
mod story;

use std::collections::BTreeSet;

use bulla_simulation::disk::Done;
use bulla_simulation::disk::contents::{Change, Naming};
use bulla_tests::tell::tell;
use run::{Lie, Run};

/// `CRASH_SEED=n cargo test -p bulla-tests --test crash power -- --nocapture` makes the one power cut of that seed.
#[test]
fn a_power_cut_at_any_moment_takes_nothing_that_was_acknowledged() {
    let run = Run::new();
    let only = std::env::var("CRASH_SEED").ok().map(|seed| seed.parse().expect("CRASH_SEED is a number"));
    let rounds = match only {
        Some(seed) => seed as usize / (run.done.len() + 1) + 1,
        None => POWER_CUTS.div_ceil(run.done.len() + 1),
    };
    let tally = power_cut::sweep(&run, rounds, only);
    tell(&format!("{} power cuts at {} moments, {} failures", tally.cuts, run.done.len() + 1, tally.failures.len()));
    assert!(tally.failures.is_empty(), "{}", tally.failures[..tally.failures.len().min(100)].join("\n"));
    assert!(only.is_some() || tally.cuts >= POWER_CUTS, "{} power cuts", tally.cuts);
}

#[test]
fn whichever_sectors_a_power_cut_spares_it_takes_nothing_that_was_acknowledged() {
    let run = Run::new();
    let tally = every_way::sweep(&run, None, 4_096, CUTS_ENOUGH);
    tell(&format!("sectors of 4,096 bytes: {tally}"));
    assert!(tally.failures.is_empty(), "{}", tally.failures.join("\n"));
    assert_eq!(tally.in_part, 0, "{tally}");
    let lied_to = every_way::sweep(&run, Some(Lie { act: "vote", path: ".segment" }), 4_096, 2);
    assert!(!lied_to.failures.is_empty(), "a vote that is not durable is found out");
}

/// A page of the database is read whole, also the sectors of it that mean nothing, so the ways of a commit stay too many.
/// `CRASH_CUTS=65536 cargo test -p bulla-tests --test crash small_sectors -- --nocapture` tries more at each moment.
#[test]
fn small_sectors_tear_pages_and_that_takes_nothing_that_was_acknowledged() {
    let cuts_max = std::env::var("CRASH_CUTS").map_or(CUTS_MAX, |cuts| cuts.parse().expect("CRASH_CUTS is a number"));
    let tally = every_way::sweep(&Run::new(), None, 512, cuts_max);
    tell(&format!("sectors of 512 bytes: {tally}"));
    assert!(tally.failures.is_empty(), "{}", tally.failures.join("\n"));
    assert!(tally.whole > 5 * tally.in_part, "{tally}");
}

/// Each of these disks says that something is durable which is not. A test that cannot tell would not tell a bug either.
#[test]
fn a_disk_that_lies_about_one_fsync_is_found_out() {
    let run = Run::new();
    let lies = [
        ("entries acknowledged before they are durable", Lie { act: "append", path: ".segment" }),
        ("a vote that is not durable", Lie { act: "vote", path: ".segment" }),
        ("a tree signed before the guard has it", Lie { act: "sign", path: "guard.log" }),
        ("a block renamed before it is durable", Lie { act: "record", path: ".block.partial" }),
        ("a block named before its directory is durable", Lie { act: "record", path: "blocks" }),
        ("rows of a block that are not durable", Lie { act: "record", path: "ledger.redb" }),
        ("an identity renamed before it is durable", Lie { act: "found", path: "node.key" }),
        ("a quarantine that may be forgotten", Lie { act: "quarantine", path: "/data" }),
    ];
    let mut missed = Vec::new();
    for (bug, lie) in lies {
        match power_cut::find(&run, lie) {
            Some(cuts) => tell(&format!("{bug}: found with {cuts} power cuts")),
            None => missed.push(bug),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

/// The system forgets what it has not written yet of a file that lost its last name, and the old bytes stay on the disk.
#[test]
fn what_is_overwritten_is_on_the_disk_before_its_name_goes() {
    let (mut unwritten, mut removed) = (BTreeSet::new(), 0);
    for Done { path, change } in Run::new().done {
        match change {
            Change::Edit(..) => drop(unwritten.insert(path)),
            Change::Sync(_) => drop(unwritten.remove(&path)),
            Change::Name(Naming::Remove(path)) if path.extension().is_some_and(|end| end == "segment") => {
                assert!(!unwritten.contains(&path), "{} was not written before it went", path.display());
                removed += 1;
            }
            Change::Name(_) | Change::SyncDir(_) => {}
        }
    }
    assert!(removed > 0, "segments of the log are removed in this story");
}

/// What CI makes at least.
const POWER_CUTS: usize = 10_000;
/// At one moment: far more than every way takes with large sectors, and what there is time for with small ones.
const CUTS_ENOUGH: usize = 4_096;
const CUTS_MAX: usize = 128;
