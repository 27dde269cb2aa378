//! Power cuts that leave nothing to chance: every way in which one can leave the disk.
//!
//! The ways double with each sector, and a commit has hundreds. But a server that starts knows of its disk only what it reads, so it
//! does the same after all ways that differ only in what it did not read. One of those is tried for all of them, as in lazy
//! initialization (Khurshid, Păsăreanu and Visser, "Generalized symbolic execution for model checking and testing", 2003).

use std::fmt;
use std::sync::Mutex;

use bulla_simulation::disk::contents::{Change, Contents, FileNumber, Part};
use bulla_simulation::disk::{MemoryDisk, Use};

use crate::power_cut::{expect, open};
use crate::run::{Lie, Run};

/// What came of it.
#[derive(Debug, Default)]
pub struct Tally {
    /// Moments at which every way was tried, and at which that takes too many cuts.
    pub whole: usize,
    pub in_part: usize,
    pub cuts: usize,
    pub failures: Vec<String>,
}

/// Cuts the power of a disk whose sectors have so many bytes just before each fsync and at the end of each act: whatever a cut
/// between those leaves, one of them leaves too. Each in every way, where that takes `cuts_max` cuts at most.
pub fn sweep(run: &Run, lie: Option<Lie>, sector: u64, cuts_max: usize) -> Tally {
    let tally = Mutex::new(Tally::default());
    run.each_moment_in_threads(lie, |moment, contents| {
        let syncs_next =
            run.done.get(moment).is_some_and(|done| matches!(done.change, Change::Sync(_) | Change::SyncDir(_)));
        if !syncs_next && run.acts[run.last_act(moment)].end != moment {
            return;
        }
        let all: Vec<usize> = contents.undecided(sector).iter().map(|one| one.changes).collect();
        let (mut ways, mut cuts, mut failure) = (Ways::of(all.clone()), 0, None);
        let mut try_one = |way: &[usize]| {
            cuts += 1;
            let failed = |what| failure = Some(format!("{}{what}; spared {way:?}", run.at(moment)));
            cut(run, moment, contents, sector, way).map_err(failed).unwrap_or_default()
        };
        for _ in 0..cuts_max {
            let Some(way) = ways.untried() else { break };
            ways.tried(&try_one(&way));
        }
        // Those were alike in what is read first. So each part is also the only one that is lost.
        if ways.untried().is_some() {
            for at in try_one(&all) {
                try_one(&[&all[..at], &[0], &all[at + 1..]].concat());
            }
        }
        let mut tally = tally.lock().expect("no panic");
        *if ways.untried().is_none() { &mut tally.whole } else { &mut tally.in_part } += 1;
        tally.cuts += cuts;
        tally.failures.extend(failure);
    });
    tally.into_inner().expect("no panic")
}

/// Cuts the power in one way, and says what of it had a part in all that the server read then, in the order of the reads.
fn cut(run: &Run, moment: usize, contents: &Contents, sector: u64, way: &[usize]) -> Result<Vec<usize>, String> {
    let mut parts = Vec::new();
    let disk = MemoryDisk::new(contents.after_power_cut_sparing(sector, &mut |undecided| {
        parts.push(undecided.what);
        way[parts.len() - 1]
    }));
    let (opened, uses) = disk.watched(|| open(&disk));
    expect(&opened?.1, &run.may_be(moment))?;
    let shown = parts.iter().enumerate().filter_map(|(at, part)| Some((first_shown(*part, sector, &uses)?, at)));
    let mut shown: Vec<_> = shown.collect();
    shown.sort_unstable();
    Ok(shown.into_iter().map(|(_, at)| at).collect())
}

/// The first use of the disk that may have shown what became of a part. Names show from the beginning.
fn first_shown(part: Part, sector: u64, uses: &[(FileNumber, Use)]) -> Option<usize> {
    let of = |file| uses.iter().enumerate().filter(move |(_, (used, _))| *used == file).map(|(at, (_, how))| (at, how));
    match part {
        Part::Name { is_lost } => (!is_lost).then_some(0),
        Part::Length(file) | Part::Sector { file, lengthens: true, .. } => {
            of(file).find_map(|(at, how)| (!matches!(how, Use::Written(_))).then_some(at))
        }
        Part::Sector { is_as_before: true, .. } => None,
        Part::Sector { file, start, .. } => {
            let end = start + sector;
            let is_there = |how: &Use| !matches!(how, Use::Written(bytes) if bytes.start <= start && end <= bytes.end);
            let is_read = |how: &Use| matches!(how, Use::Read(bytes) if bytes.start < end && start < bytes.end);
            of(file).take_while(|(_, how)| is_there(how)).find_map(|(at, how)| is_read(how).then_some(at))
        }
    }
}

/// The ways that are left. A way says of each part how many of its changes are spared.
struct Ways {
    changes: Vec<usize>,
    /// Each stands for all ways that agree with it in what it decides. No way is in two of them.
    left: Vec<Vec<Option<usize>>>,
}

impl Ways {
    /// All of them, for parts with so many changes.
    fn of(changes: Vec<usize>) -> Ways {
        Ways { left: vec![vec![None; changes.len()]], changes }
    }

    fn untried(&self) -> Option<Vec<usize>> {
        Some(self.left.last()?.iter().map(|spared| spared.unwrap_or(0)).collect())
    }

    /// Takes that one away, with all that agree with it in the parts that mattered.
    fn tried(&mut self, mattered: &[usize]) {
        let mut decided = self.left.pop().expect("one was untried");
        for &at in mattered {
            if decided[at].is_none() {
                for spared in 1..=self.changes[at] {
                    decided[at] = Some(spared);
                    self.left.push(decided.clone());
                }
                decided[at] = Some(0);
            }
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { whole, in_part, cuts, failures } = self;
        write!(f, "{cuts} power cuts: every way at {whole} moments, some at {in_part}; {} failures", failures.len())
    }
}

#[test]
fn of_ways_that_differ_in_nothing_that_matters_one_is_tried_and_all_others_are() {
    let tried = |matters: fn(&[usize]) -> &'static [usize]| {
        let (mut ways, mut tried) = (Ways::of(vec![1, 1, 2]), Vec::new());
        while let Some(way) = ways.untried() {
            ways.tried(matters(&way));
            tried.push(way);
        }
        tried.sort();
        tried
    };
    assert_eq!(tried(|_| &[2, 0]), [[0, 0, 0], [0, 0, 1], [0, 0, 2], [1, 0, 0], [1, 0, 1], [1, 0, 2]]);
    assert_eq!(tried(|way| if way[0] == 1 { &[0, 1] } else { &[0] }), [[0, 0, 0], [1, 0, 0], [1, 1, 0]]);
}

/// What all of it rests on, held against the real store: with every part that did not matter changed, the same is read.
#[test]
fn what_did_not_matter_changes_nothing_that_a_server_reads() {
    let (run, mut changed) = (Run::new(), 0);
    run.each_moment(None, |moment, contents| {
        let undecided = contents.undecided(512);
        let way: Vec<usize> = undecided.iter().enumerate().map(|(at, one)| (at + moment) % (one.changes + 1)).collect();
        let mattered = cut(&run, moment, contents, 512, &way).unwrap();
        let another = |at: usize| (way[at] + usize::from(!mattered.contains(&at))) % (undecided[at].changes + 1);
        let other: Vec<usize> = (0..way.len()).map(another).collect();
        let reads = |way: &[usize]| {
            let mut spared = way.iter();
            let disk = MemoryDisk::new(contents.after_power_cut_sparing(512, &mut |_| *spared.next().unwrap()));
            let ((_server, seen), mut uses) = disk.watched(|| open(&disk).unwrap());
            // The database writes its pages in any order.
            uses.retain(|(_, how)| !matches!(how, Use::Written(_)));
            (seen, uses)
        };
        if other != way {
            assert_eq!(reads(&way), reads(&other), "{}{way:?} and {other:?}", run.at(moment));
            changed += 1;
        }
    });
    assert!(changed > 100, "only at {changed} moments something did not matter");
}
