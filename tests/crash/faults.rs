//! A disk that fails once, or is full for a while, at every moment of every act.

use bulla_sealing::Hash;
use bulla_simulation::chance::Chance;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, Trouble};
use bulla_storage::{GuardError, QuarantineReason, StorageError};

use crate::power_cut::{expect, open};
use crate::run::Run;
use crate::server::{Seen, Server};
use crate::story::{Act, STORY, believe, catch_up, peer, record_next, sign, vote_next};
use crate::tell;

/// The server stops with the failure, is started again by whoever watches it, and then the power fails.
#[test]
fn a_failed_write_or_fsync_is_never_acknowledged_and_never_tried_again() {
    let tried = at_every_change(Trouble::Failure, |case| {
        let acted = case.act();
        if let (Err(_), Some(path), Some(server)) = (&acted, case.disk.failed(), case.running()) {
            // What the disk has of it now is anybody's guess, and a second fsync would say that all is well.
            let is_refused = match path.file_name().and_then(|name| name.to_str()) {
                Some(name) if name.contains(".segment") => vote_next(server.store()).is_err(),
                Some("guard.log") => is_guard_dead(server),
                Some("ledger.redb") => record_next(server.store()).is_err(),
                // Who tries again writes these whole once more, and they have no name that is read before they are durable.
                Some(name) if name.ends_with(".partial") => true,
                // Only names change here, and a name that is given or taken twice does no harm.
                Some("data" | "raft" | "blocks" | "incoming" | "damaged" | "quarantine") => true,
                Some(name) if name.ends_with(".block") || name.ends_with(".side") => true,
                _ => return Err(format!("may {} be used after a failure?", path.display())),
            };
            if !is_refused {
                return Err(format!("{} takes more after a failure", path.display()));
            }
        }
        case.restart(acted.is_ok()).map(drop)
    });
    tell(&format!("{tried} failures of the disk"));
}

#[test]
fn a_full_disk_refuses_and_loses_nothing_and_goes_on_when_there_is_room() {
    let tried = at_every_change(Trouble::Full, |case| {
        let acted = case.act();
        match &acted {
            Ok(()) | Err(StorageError::DiskFull { .. }) => {}
            Err(error) => return Err(format!("it does not say that the disk is full, but: {error}")),
        }
        if case.disk.failed().is_some() && case.running().is_some_and(|server| server.store().has_room().unwrap()) {
            return Err("it says that there is room".to_owned());
        }
        case.disk.set_trouble(None);
        if case.restart(acted.is_ok())? == *case.before {
            case.act().map_err(|error| format!("it does not go on: {error}"))?;
        }
        case.restart(true).map(drop)
    });
    tell(&format!("{tried} times full"));
}

/// Found by cutting the power at every moment: a guard took what the process before it had written for durable.
#[test]
fn what_a_killed_server_wrote_down_is_durable_before_it_is_signed() {
    let peer = peer();
    for seed in 0..SEEDS {
        let disk = MemoryDisk::new(Contents::default());
        let mut server = Server::open(disk.clone()).unwrap();
        server.found().unwrap();
        record_next(server.store()).unwrap();
        // The line is written, and the server killed before the fsync.
        disk.set_trouble(Some(Trouble::PowerCut(1)));
        sign(&mut server, &peer).unwrap_err();

        let disk = MemoryDisk::new(disk.contents());
        let mut server = Server::open(disk.clone()).unwrap();
        sign(&mut server, &peer).unwrap();
        let disk = MemoryDisk::new(disk.contents().after_power_cut(&mut Chance::new(seed)));
        let guard_says = Server::open(disk).unwrap().store().guard().record(0, 9, Hash([9; 32]));
        assert!(matches!(guard_says, Err(GuardError::OtherRoot { .. })), "seed {seed}: {guard_says:?}");
    }
}

/// The quarantine ends for good, so without the correction this server would never sign the block that all others signed.
#[test]
fn a_correction_outlives_a_power_cut() {
    let peer = peer();
    let disk = MemoryDisk::new(Contents::default());
    let mut server = Server::open(disk.clone()).unwrap();
    server.found().unwrap();
    record_next(server.store()).unwrap();
    let wrong = Hash([9; 32]);
    server.store().guard().record(0, 9, wrong).unwrap();
    server.store().enter_quarantine(QuarantineReason::OtherRoot { height: 0, root: wrong }, 1_000).unwrap();
    server.store().begin_rebuild().unwrap();
    catch_up(&mut server, &peer, 2).unwrap();
    believe(&mut server, &peer).unwrap();
    let agreed = server.ledger().checkpoint_from_disk(0).unwrap();
    for seed in 0..SEEDS {
        let disk = MemoryDisk::new(disk.contents().after_power_cut(&mut Chance::new(seed)));
        let server = Server::open(disk).unwrap();
        server.store().guard().record(0, agreed.size, agreed.root).unwrap();
    }
}

/// One act, and a disk on which it will meet trouble.
struct Case<'a> {
    run: &'a Run,
    act: Act,
    before: &'a Seen,
    after: &'a Seen,
    disk: MemoryDisk,
    server: Option<Server>,
}

impl Case<'_> {
    fn act(&mut self) -> Result<(), StorageError> {
        (self.act)(self.server.as_mut().expect("it runs"), &self.run.peer)
    }

    fn running(&self) -> Option<&Server> {
        self.server.as_ref().filter(|server| server.runs())
    }

    /// Starts the server again, cuts the power, and starts it once more: it must have what was acknowledged, and after
    /// the power cut what it had before.
    fn restart(&mut self, acknowledged: bool) -> Result<Seen, String> {
        self.server = None;
        self.disk.set_trouble(None);
        let (_, seen) = open(&self.disk)?;
        let may_be: &[&Seen] = if acknowledged { &[self.after] } else { &[self.before, self.after] };
        expect(&seen, may_be)?;
        self.disk = MemoryDisk::new(self.disk.contents().after_power_cut(&mut Chance::new(1)));
        let (server, again) = open(&self.disk)?;
        expect(&again, &[&seen]).map_err(|what| format!("after a power cut, {what}"))?;
        self.server = Some(server);
        Ok(seen)
    }
}

/// Runs each act with trouble at its first change, its second, and so on. How often that was.
fn at_every_change(trouble: impl Fn(usize) -> Trouble, check: impl Fn(&mut Case<'_>) -> Result<(), String>) -> usize {
    let run = Run::new();
    let mut starts: Vec<Contents> = Vec::new();
    run.each_moment(None, |moment, contents| {
        let ends = run.acts.iter().filter(|act| act.end == moment);
        starts.extend(ends.map(|_| contents.clone()));
    });
    let (mut tried, mut failures) = (0, Vec::new());
    for (number, (name, act)) in STORY.iter().enumerate() {
        for change in 0.. {
            let disk = MemoryDisk::new(starts[number].clone());
            let server = Server::open(disk.clone()).expect("it opened before");
            disk.set_trouble(Some(trouble(change)));
            let (before, after) = (&run.acts[number].seen, &run.acts[number + 1].seen);
            let mut case = Case { run: &run, act: *act, before, after, disk: disk.clone(), server: Some(server) };
            if let Err(what) = check(&mut case) {
                failures.push(format!("{name}, change {change}: {what}"));
            }
            if disk.failed().is_none() {
                break;
            }
            tried += 1;
        }
    }
    assert!(failures.is_empty(), "{} of {tried}:\n{}", failures.len(), failures[..failures.len().min(20)].join("\n"));
    tried
}

fn is_guard_dead(server: &Server) -> bool {
    let next = u64::MAX;
    matches!(server.store().guard().record(next, next, Hash([1; 32])), Err(GuardError::Storage(_)))
}

/// Power cuts, of which some lose everything.
const SEEDS: u64 = 8;
