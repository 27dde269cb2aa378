//! Whole sectors: one is written in the place of another, or is not there at all.

use bulla_simulation::chance::Chance;
use bulla_tests::sweep::{Bench, Original, Outcome, State};
use bulla_tests::tell::tell;

#[test]
fn a_sector_that_went_astray_or_is_blank_is_noticed_or_changes_nothing_that_is_read() {
    let (mut noticed, mut harmless, mut failures) = (0, 0, Vec::new());
    for state in State::ALL {
        let original = Original::new(state);
        let (bench, mut chance) = (Bench::new(&original), Chance::new(SEED));
        let all = original.files.iter().flat_map(|(_, bytes)| bytes.chunks_exact(SECTOR));
        let written: Vec<&[u8]> = all.filter(|sector| **sector != BLANK).collect();
        for (file, (path, bytes)) in (0..).zip(&original.files) {
            let is_last_write = state == State::Killed && path.starts_with("raft");
            let sectors: Vec<&[u8]> = bytes.chunks(SECTOR).collect();
            let last = sectors.iter().rposition(|sector| !BLANK.starts_with(sector));
            for (place, sector) in sectors.iter().enumerate().filter(|(_, sector)| !BLANK.starts_with(sector)) {
                let strays = [
                    ("blank", Some(&BLANK[..])),
                    ("that of the page before", place.checked_sub(SECTORS_OF_A_PAGE).map(|other| sectors[other])),
                    ("any other", Some(written[chance.below(written.len())])),
                ];
                for (which, stray) in strays {
                    let Some(stray) = stray.filter(|stray| !stray.starts_with(sector)) else { continue };
                    let mut changed = bytes.clone();
                    changed[place * SECTOR..][..sector.len()].copy_from_slice(&stray[..sector.len()]);
                    match bench.try_bytes(file, &changed) {
                        Outcome::Noticed(_) => noticed += 1,
                        Outcome::SameData => harmless += 1,
                        // A power cut leaves it so, too (decision 33). Only another server can know that it was written.
                        Outcome::OtherData(_) if is_last_write && Some(place) == last && *stray == BLANK => {}
                        other => failures
                            .push(format!("{state:?}: {}, sector {place} is {which}: {other:?}", path.display())),
                    }
                }
            }
        }
    }
    tell(&format!("sectors that went astray or are blank: {noticed} noticed, {harmless} harmless"));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(noticed > 500, "{noticed}");
}

/// Bytes that a disk writes at once.
const SECTOR: usize = 512;
const BLANK: [u8; SECTOR] = [0; SECTOR];
const SECTORS_OF_A_PAGE: usize = 8;
const SEED: u64 = 20_261_226;
