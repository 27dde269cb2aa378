//! Frames: what is written to the Raft log at once. One that a power cut tore is told from one that was changed.
//!
//! ```text
//!  frame   its bytes, a multiple of 64, u32 │ blank sectors u32 │ crc32c of the items u32 │ crc32c of these and of its place u32
//!          │ items, one after the other │ zeros
//!  item    kind u8 │ index u64 │ bytes u32 │ bytes                                                 (big-endian)
//! ```
//! A sector of 512 bytes comes to the disk whole or not at all (decision 25), and before a frame there was nothing where it
//! is, or zeros. So a head, which lies within one sector, is there or blank; and a frame whose items do not match their checksum was
//! torn if more of its sectors are blank than when it was written. Else somebody changed it.

use std::ops::Range;

/// Something in a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Item<'a> {
    pub(crate) kind: Kind,
    /// What it means depends on the kind.
    pub(crate) index: u64,
    pub(crate) bytes: &'a [u8],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    /// The first of a segment: the oldest segment that is still needed, and whose log it is.
    Begin = 1,
    /// An entry.
    Append,
    /// Index of the first entry that is gone, and all after it.
    Truncate,
    /// Index of the last entry that is gone, and all before it; its log id.
    Purge,
    Vote,
    Committed,
}

const KINDS: [Kind; 6] = [Kind::Begin, Kind::Append, Kind::Truncate, Kind::Purge, Kind::Vote, Kind::Committed];

/// A frame in the bytes of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Frame(Range<usize>);

/// The bytes of a frame that is to stand at `at` in a segment.
pub(crate) fn encode(segment: u64, at: u64, items: &[Item<'_>]) -> Vec<u8> {
    let items_len = items.iter().map(|item| ITEM_LEN + item.bytes.len()).sum::<usize>();
    let frame_len = (HEAD_LEN + items_len).next_multiple_of(ALIGNED);
    let mut frame = Vec::with_capacity(frame_len);
    frame.resize(HEAD_LEN, 0);
    for Item { kind, index, bytes } in items {
        frame.push(*kind as u8);
        frame.extend_from_slice(&index.to_be_bytes());
        frame.extend_from_slice(&length(bytes.len()));
        frame.extend_from_slice(bytes);
    }
    frame.resize(frame_len, 0);
    seal(segment, at, &mut frame);
    frame
}

/// Makes the head of a frame fit its items.
fn seal(segment: u64, at: u64, frame: &mut [u8]) {
    let lengths = [length(frame.len()), length(blank_sectors(at as usize, frame))];
    frame[..8].copy_from_slice(lengths.as_flattened());
    let sum = crc32c::crc32c(&frame[HEAD_LEN..]);
    frame[8..12].copy_from_slice(&sum.to_be_bytes());
    let sum = head_sum(segment, at as usize, &frame[..12]);
    frame[12..HEAD_LEN].copy_from_slice(&sum.to_be_bytes());
}

impl Frame {
    /// The frame that begins at `at` in the bytes of a segment; `None` where the segment ends, be it with a torn frame.
    ///
    /// # Errors
    /// What is wrong, for people, when bytes were changed, or are missing before others.
    fn read(segment: u64, bytes: &[u8], at: usize) -> Result<Option<Frame>, String> {
        let Some(head) = head_at(bytes, at) else { return end(segment, bytes, at) };
        let number = |at: usize| u32::from_be_bytes(head[at..at + 4].try_into().expect("4 bytes"));
        if number(12) != head_sum(segment, at, &head[..12]) {
            return Err(format!("bytes {at} to {} do not match their checksum", at + HEAD_LEN));
        }
        let place = at..at + number(0) as usize;
        if place.len() < ALIGNED {
            return Err(format!("the frame at byte {at} is too short to be one"));
        }
        let Some(frame) = bytes.get(place.clone()) else { return end(segment, bytes, at) };
        if crc32c::crc32c(&frame[HEAD_LEN..]) == number(8) {
            return Ok(Some(Frame(place)));
        }
        match blank_sectors(at, frame) > number(4) as usize {
            true => end(segment, bytes, at),
            false => Err(format!("bytes {at} to {} do not match their checksum", place.end)),
        }
    }

    /// The one that fills these bytes.
    pub(crate) fn whole(bytes: &[u8]) -> Frame {
        Frame(0..bytes.len())
    }

    /// What is in it, each with where its own bytes begin in the segment.
    ///
    /// # Errors
    /// What is wrong, for people, when it is not as `encode` writes it.
    pub(crate) fn items<'a>(&self, segment: &'a [u8]) -> Result<Vec<(Item<'a>, usize)>, String> {
        let mut at = self.0.start + HEAD_LEN;
        let mut items = Vec::new();
        while segment[at..self.0.end].first().is_some_and(|kind| *kind != 0) {
            let item =
                item_at(&segment[at..self.0.end]).ok_or_else(|| format!("nothing is known to be at byte {at}"))?;
            items.push((item, at + ITEM_LEN));
            at += ITEM_LEN + item.bytes.len();
        }
        Ok(items)
    }

    /// Makes its head fit items that were changed; for drills. Returns where it is.
    pub(crate) fn seal_again(&self, number: u64, segment: &mut [u8]) -> Range<usize> {
        seal(number, self.0.start as u64, &mut segment[self.0.clone()]);
        self.0.clone()
    }
}

/// Every frame of a segment, and where the last one ends.
///
/// # Errors
/// What is wrong, for people, when bytes were changed, or are missing before others.
pub(crate) fn frames(segment: u64, bytes: &[u8]) -> Result<(Vec<Frame>, usize), String> {
    let (mut frames, mut at) = (Vec::new(), 0);
    while let Some(frame) = Frame::read(segment, bytes, at)? {
        at = frame.0.end;
        frames.push(frame);
    }
    Ok((frames, at))
}

/// One frame at most is not durable, so none may come after the end.
fn end(segment: u64, bytes: &[u8], at: usize) -> Result<Option<Frame>, String> {
    let is_frame = |place: &usize| {
        let head = head_at(bytes, *place);
        head.is_some_and(|head| head[12..] == head_sum(segment, *place, &head[..12]).to_be_bytes())
    };
    match (at + ALIGNED..bytes.len()).step_by(ALIGNED).find(is_frame) {
        Some(next) => Err(format!("bytes {at} to {next} are missing")),
        None => Ok(None),
    }
}

fn head_at(bytes: &[u8], at: usize) -> Option<&[u8; HEAD_LEN]> {
    bytes.get(at..)?.first_chunk().filter(|head| **head != [0; HEAD_LEN])
}

fn item_at(bytes: &[u8]) -> Option<Item<'_>> {
    let (head, rest) = bytes.split_first_chunk::<ITEM_LEN>()?;
    let kind = *KINDS.get(usize::from(head[0]).checked_sub(1)?)?;
    let index = u64::from_be_bytes(head[1..9].try_into().expect("8 bytes"));
    let length = u32::from_be_bytes(head[9..].try_into().expect("4 bytes"));
    // There is one after each.
    index.checked_add(1)?;
    Some(Item { kind, index, bytes: rest.get(..length as usize)? })
}

fn head_sum(segment: u64, at: usize, head: &[u8]) -> u32 {
    let place = [segment.to_be_bytes(), (at as u64).to_be_bytes()].concat();
    crc32c::crc32c_append(crc32c::crc32c(&place), head)
}

/// How many sectors have nothing of a frame that begins at `at`. The first has its head.
fn blank_sectors(at: usize, frame: &[u8]) -> usize {
    let in_first = (at + 1).next_multiple_of(SECTOR) - at;
    let others = frame.get(in_first..).unwrap_or_default();
    others.chunks(SECTOR).filter(|sector| sector.iter().all(|byte| *byte == 0)).count()
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("what is written at once is less than 4 GiB").to_be_bytes()
}

const HEAD_LEN: usize = 16;
const ITEM_LEN: usize = 13;
const ALIGNED: usize = 64;
const SECTOR: usize = 512;

#[cfg(test)]
mod tests {
    use super::*;

    const SEGMENT: u64 = 7;

    /// A segment of three frames; the last has sectors that are blank as it was written. And where each begins.
    fn segment() -> (Vec<u8>, Vec<usize>) {
        let (text, mut blank) = ([7; 700], [0; 3_000]);
        blank[1_500] = 3;
        let (mut bytes, mut begins) = (Vec::new(), Vec::new());
        for entry in [&b"short"[..], &text, &blank] {
            let items = [
                Item { kind: Kind::Vote, index: 0, bytes: b"vote" },
                Item { kind: Kind::Append, index: 1, bytes: entry },
            ];
            begins.push(bytes.len());
            bytes.extend(encode(SEGMENT, bytes.len() as u64, &items));
        }
        (bytes, begins)
    }

    fn read(bytes: &[u8]) -> Result<Vec<Frame>, String> {
        frames(SEGMENT, bytes).map(|(frames, _)| frames)
    }

    #[test]
    fn what_was_written_is_read_back_with_its_place() {
        let (bytes, begins) = segment();
        let (read, end) = frames(SEGMENT, &bytes).unwrap();
        assert_eq!(read.iter().map(|frame| frame.0.start).collect::<Vec<_>>(), begins);
        assert_eq!(end, bytes.len());
        let items = read[1].items(&bytes).unwrap();
        assert_eq!(items[1].0, Item { kind: Kind::Append, index: 1, bytes: &[7; 700] });
        assert_eq!(bytes[items[1].1..][..700], [7; 700]);
        assert!(frames(SEGMENT + 1, &bytes).is_err());
    }

    #[test]
    fn every_flipped_bit_is_told_from_a_torn_frame() {
        let (good, _) = segment();
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1 << (at % 8);
            assert!(read(&bad).is_err(), "byte {at}");
        }
    }

    #[test]
    fn a_last_frame_of_which_any_sectors_are_missing_never_was() {
        let (good, begins) = segment();
        let last = begins[2];
        let sectors: Vec<usize> = (last.next_multiple_of(SECTOR)..good.len()).step_by(SECTOR).collect();
        for lost in 1..1_u32 << (sectors.len() + 1) {
            let mut torn = good.clone();
            for (number, begin) in std::iter::once(&last).chain(&sectors).enumerate() {
                let end = (begin + 1).next_multiple_of(SECTOR).min(good.len());
                if lost & (1 << number) != 0 {
                    torn[*begin..end].fill(0);
                }
            }
            let expected = if torn == good { 3 } else { 2 };
            assert_eq!(read(&torn).unwrap().len(), expected, "sectors {lost:b}");
        }
        for length in last..good.len() {
            assert_eq!(read(&good[..length]).unwrap().len(), 2, "cut to {length}");
        }
    }

    #[test]
    fn what_checks_but_cannot_be_is_refused() {
        let mut short = encode(SEGMENT, 0, &[]);
        short[..4].fill(0);
        let sum = head_sum(SEGMENT, 0, &short[..12]);
        short[12..HEAD_LEN].copy_from_slice(&sum.to_be_bytes());
        assert!(read(&short).is_err());

        let last = encode(SEGMENT, 0, &[Item { kind: Kind::Purge, index: u64::MAX, bytes: b"" }]);
        assert!(Frame::whole(&last).items(&last).is_err());
    }

    #[test]
    fn a_frame_that_is_missing_before_another_one_is_noticed() {
        let (good, begins) = segment();
        let mut lost = good.clone();
        lost[begins[1]..begins[2]].fill(0);
        assert!(read(&lost).is_err());
        lost.truncate(begins[2]);
        assert_eq!(read(&lost).unwrap().len(), 1);
    }
}
