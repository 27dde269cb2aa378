//! Power cuts that leave nothing to chance: every way in which one can leave the disk, or each sector by itself.

use std::fmt;
use std::sync::Mutex;

use bulla_simulation::disk::MemoryDisk;
use bulla_simulation::disk::contents::{Change, Contents};

use crate::power_cut::{expect, open};
use crate::run::{Lie, Run};

/// What came of it.
#[derive(Debug, Default)]
pub struct Tally {
    /// Moments at which every way was tried, and at which there are too many ways for that.
    pub whole: usize,
    pub in_part: usize,
    pub cuts: usize,
    pub failures: Vec<String>,
}

/// Cuts the power just before each fsync and at the end of each act: whatever a cut between those leaves, one of them leaves
/// too. Each in every way, where there are `ways_max` at most.
pub fn sweep(run: &Run, lie: Option<Lie>, ways_max: usize) -> Tally {
    let tally = Mutex::new(Tally::default());
    run.each_moment_in_threads(lie, |moment, contents| {
        let syncs_next =
            run.done.get(moment).is_some_and(|done| matches!(done.change, Change::Sync(_) | Change::SyncDir(_)));
        if !syncs_next && run.acts[run.last_act(moment)].end != moment {
            return;
        }
        let undecided = contents.undecided();
        let all = every_way(&undecided, ways_max);
        let is_whole = all.is_some();
        let ways = all.unwrap_or_else(|| each_by_itself(&undecided, ways_max));
        let failure = ways.iter().find_map(|way| {
            let what = cut(run, moment, contents, way).err()?;
            Some(format!("{}{what}; spared {way:?} of {undecided:?}", run.at(moment)))
        });
        let mut tally = tally.lock().expect("no panic");
        *if is_whole { &mut tally.whole } else { &mut tally.in_part } += 1;
        tally.cuts += ways.len();
        tally.failures.extend(failure);
    });
    tally.into_inner().expect("no panic")
}

fn cut(run: &Run, moment: usize, contents: &Contents, way: &[usize]) -> Result<(), String> {
    let mut spared = way.iter();
    let disk = MemoryDisk::new(contents.after_power_cut_sparing(&mut |_| *spared.next().expect("one for each")));
    expect(&open(&disk)?.1, &run.may_be(moment))
}

/// For each of these, any number of its changes; `None` when that makes more than `ways_max`.
fn every_way(undecided: &[usize], ways_max: usize) -> Option<Vec<Vec<usize>>> {
    undecided.iter().try_fold(vec![Vec::new()], |ways, &changes| {
        let longer = ways.iter().flat_map(|way| (0..=changes).map(move |spared| [way.as_slice(), &[spared]].concat()));
        (ways.len() * (changes + 1) <= ways_max).then(|| longer.collect())
    })
}

/// One is lost and all others are spared, or the other way round: for each, or for as many as make `ways_max`, evenly apart.
fn each_by_itself(undecided: &[usize], ways_max: usize) -> Vec<Vec<usize>> {
    let but = |place: usize, is_spared: bool| {
        undecided
            .iter()
            .enumerate()
            .map(|(at, changes)| if (at == place) == is_spared { *changes } else { 0 })
            .collect()
    };
    let places = (0..undecided.len()).step_by((2 * undecided.len()).div_ceil(ways_max));
    places.flat_map(|place| [but(place, false), but(place, true)]).collect()
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { whole, in_part, cuts, failures } = self;
        write!(
            f,
            "{cuts} power cuts: every way at {whole} moments, single sectors at {in_part}; {} failures",
            failures.len()
        )
    }
}

#[test]
fn ways_are_all_there_are_or_single_sectors() {
    assert_eq!(every_way(&[1, 0, 2], 6).unwrap(), [[0, 0, 0], [0, 0, 1], [0, 0, 2], [1, 0, 0], [1, 0, 1], [1, 0, 2]]);
    assert_eq!(every_way(&[1, 0, 2], 5), None);
    assert_eq!(each_by_itself(&[1, 3, 2], 4), [[0, 3, 2], [1, 0, 0], [1, 3, 0], [0, 0, 2]]);
}
