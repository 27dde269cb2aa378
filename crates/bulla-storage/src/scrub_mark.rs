//! How far scrubbing had come when the node stopped: a pass over much data takes days, and a restart must not begin it
//! again.

use crate::directory::{Directory, partial, publish, write_private};
use crate::error::StorageError;
use crate::store::Store;

/// What a restart goes on from.
///
/// ```text
/// bulla scrub v1
/// ended_us 1767225600000000
/// next 42 of 117000            only while a pass is interrupted: its next block, and the record ids spent before that
/// crc32c 0a1b2c3d              of the lines above
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubMark {
    /// When the last pass ended, or, before the first one, when the wait for it began; POSIX microseconds.
    pub ended_us: u64,
    /// Where a pass was interrupted.
    pub place: Option<ScrubPlace>,
}

/// A place in a pass: all blocks up to it were good, or are known to be damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubPlace {
    /// The block that is next.
    pub(crate) height: u64,
    /// Record ids that the blocks before it spent.
    pub(crate) record_ids: u64,
}

impl Store {
    /// What was written down last; `None` when that is nothing, or does not check. Then all there is to lose is time.
    pub fn scrub_mark(&self) -> Option<ScrubMark> {
        ScrubMark::decode(str::from_utf8(&Directory::new(&self.path).scrub().read().ok()?).ok()?)
    }

    /// Writes a mark down, instead of the one before.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn keep_scrub_mark(&self, mark: &ScrubMark) -> Result<(), StorageError> {
        let path = Directory::new(&self.path).scrub();
        let incomplete = partial(&path);
        incomplete.remove()?;
        write_private(&incomplete, mark.encode().as_bytes())?;
        publish(&incomplete, &path)
    }
}

impl ScrubMark {
    fn encode(&self) -> String {
        let next = self.place.map(|place| format!("next {} of {}\n", place.height, place.record_ids));
        let body = format!("{HEAD}\nended_us {}\n{}", self.ended_us, next.unwrap_or_default());
        let sum = crc32c::crc32c(body.as_bytes());
        format!("{body}crc32c {sum:08x}\n")
    }

    fn decode(text: &str) -> Option<Self> {
        let (ended_us, next) = match text.lines().collect::<Vec<_>>()[..] {
            [HEAD, ended_us, _] => (ended_us, None),
            [HEAD, ended_us, next, _] => (ended_us, Some(next)),
            _ => return None,
        };
        let place = |next: &str| {
            let (height, record_ids) = next.strip_prefix("next ")?.split_once(" of ")?;
            Some(ScrubPlace { height: height.parse().ok()?, record_ids: record_ids.parse().ok()? })
        };
        let ended_us = ended_us.strip_prefix("ended_us ")?.parse().ok()?;
        let mark = Self { ended_us, place: next.and_then(place) };
        (mark.encode() == text).then_some(mark)
    }
}

const HEAD: &str = "bulla scrub v1";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flipped::flipped;

    #[test]
    fn a_mark_reads_back_as_it_was_written_and_a_changed_one_is_none() {
        let place = Some(ScrubPlace { height: 42, record_ids: 117_000 });
        for mark in [ScrubMark { ended_us: 1_767_225_600_000_000, place }, ScrubMark { ended_us: 0, place: None }] {
            let good = mark.encode();
            assert_eq!(ScrubMark::decode(&good), Some(mark));
            for (at, bad) in flipped(good.as_bytes()) {
                assert_eq!(str::from_utf8(&bad).ok().and_then(ScrubMark::decode), None, "byte {at}");
            }
        }
    }
}
