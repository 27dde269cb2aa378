//! A power cut, and what is there when the power is back.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use bulla_simulation::chance::Chance;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, Trouble};
use bulla_storage::StorageError;

use crate::run::{Lie, Run};
use crate::server::{QUARANTINED, Seen, Server};
use crate::story::{STORY, append_next, record_next, vote_next};

/// What many power cuts came to.
#[derive(Debug, Default)]
pub struct Tally {
    pub cuts: usize,
    /// What was lost or wrong, each with its seed.
    pub failures: Vec<String>,
}

/// Cuts the power at every moment of the story, `rounds` times each, or once at that of one seed.
pub fn sweep(run: &Run, rounds: usize, only: Option<u64>) -> Tally {
    let moments = run.done.len() + 1;
    let (cuts, failures) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    run.each_moment_in_threads(None, |moment, contents| {
        for round in 0..rounds {
            let seed = (round * moments + moment) as u64;
            if only.is_some_and(|only| only != seed) {
                continue;
            }
            match cut(run, moment, contents, seed) {
                Ok(made) => drop(cuts.fetch_add(made, Ordering::Relaxed)),
                Err(what) => {
                    failures.lock().expect("no panic").push(format!("{}{what}; CRASH_SEED={seed}", run.at(moment)));
                }
            }
        }
    });
    let mut failures = failures.into_inner().expect("no panic");
    failures.sort();
    Tally { cuts: cuts.into_inner(), failures }
}

/// How many power cuts it takes until a lie of the disk comes out, if it does.
pub fn find(run: &Run, lie: Lie) -> Option<usize> {
    let moments = run.done.len() + 1;
    let (mut cuts, mut found) = (0, None);
    for round in 0..ROUNDS_TO_FIND {
        run.each_moment(Some(lie), |moment, contents| {
            let since = &run.acts[..=run.last_act(moment)];
            // Whatever is synced in the acts after it covers the lie up.
            let is_near = since.iter().rev().take(ACTS_TO_FIND).any(|act| act.name == lie.act);
            if found.is_none() && is_near {
                cuts += 1;
                if cut(run, moment, contents, (round * moments + moment) as u64).is_err() {
                    found = Some(cuts);
                }
            }
        });
    }
    found
}

/// Cuts the power, sometimes twice, and says how often; else what was lost or wrong.
fn cut(run: &Run, moment: usize, contents: &Contents, seed: u64) -> Result<usize, String> {
    let chance = &mut Chance::new(seed);
    let may_be = run.may_be(moment);
    let after = |contents: &Contents, chance: &mut Chance| MemoryDisk::new(contents.after_power_cut(chance));
    let (disk, cuts) = match chance.below(4) {
        // The process was killed before, and started again: what it found then, it has acted upon.
        0 => {
            let disk = MemoryDisk::new(contents.clone());
            let (_server, seen) = open(&disk)?;
            expect(&seen, &may_be)?;
            let disk = after(&disk.contents(), chance);
            expect(&open(&disk)?.1, &[&seen]).map_err(|what| format!("killed, started, then {what}"))?;
            (disk, 1)
        }
        // The power fails again while the server starts.
        1 => {
            let disk = after(contents, chance);
            disk.set_trouble(Some(Trouble::PowerCut(chance.below(CHANGES_OF_A_START))));
            drop(open(&disk));
            (after(&disk.contents(), chance), 2)
        }
        _ => (after(contents, chance), 1),
    };
    let (mut server, seen) = open(&disk)?;
    expect(&seen, &may_be)?;
    if chance.below(GOES_ON_ONE_IN) == 0 {
        go_on(run, &mut server).map_err(|error| format!("it does not go on: {error}"))?;
        let seen = server.see().map_err(|error| error.to_string())?;
        let disk = after(&disk.contents(), chance);
        expect(&open(&disk)?.1, &[&seen]).map_err(|what| format!("after it went on, {what}"))?;
        return Ok(cuts + 1);
    }
    Ok(cuts)
}

/// Starts the server and looks at it.
pub fn open(disk: &MemoryDisk) -> Result<(Server, Seen), String> {
    let server = Server::open(disk.clone()).map_err(|error| format!("it does not open: {error}"))?;
    let seen = server.see().map_err(|error| format!("it cannot be read: {error}"))?;
    Ok((server, seen))
}

/// Whether each part of what is there is as it was after one of these acts.
pub fn expect(seen: &Seen, may_be: &[&Seen]) -> Result<(), String> {
    let parts: [fn(&Seen) -> &str; 3] = [|seen| &seen.log, |seen| &seen.ledger, |seen| &seen.signed];
    for part in parts {
        if !may_be.iter().any(|may_be| part(may_be) == part(seen)) {
            let expected: Vec<&str> = may_be.iter().map(|may_be| part(may_be)).collect();
            return Err(format!("there is {:?}, expected {expected:?}", part(seen)));
        }
    }
    Ok(())
}

/// Does everything that a server does, whatever state it is in, and lets the ledger verify itself.
fn go_on(run: &Run, server: &mut Server) -> Result<(), StorageError> {
    if !server.runs() {
        server.found()?;
    }
    if server.see()?.ledger == QUARANTINED {
        let mut rebuild = STORY.iter().skip_while(|(name, _)| *name != "set aside").take(3);
        rebuild.try_for_each(|(_, act)| act(server, &run.peer))?;
    }
    vote_next(server.store())?;
    append_next(server.store())?;
    record_next(server.store())?;
    server.ledger().verify_all(&mut |_| {}).map(drop)
}

const CHANGES_OF_A_START: usize = 30;
const GOES_ON_ONE_IN: usize = 16;
const ROUNDS_TO_FIND: usize = 10;
const ACTS_TO_FIND: usize = 2;
