//! Checksums of mutated inputs, made to fit again: a decoder that begins with them would refuse every change there.

use std::ops::Range;

use bulla_ledger::Transfer;
use bulla_sealing::{Hash, leaf_hash, table_id};
use uuid::Uuid;

/// Changes only what follows from the rest of an input; `None` where the rest is too little to tell.
pub type Refit = fn(&mut [u8]) -> Option<()>;

/// The targets whose inputs have something of the kind in front of what else could be wrong.
pub const REFITS: [(&str, Refit); 5] = [
    ("block-file", block_file),
    ("guard-file", guard_file),
    ("header", header),
    ("peer-frame", peer_frame),
    ("side-data", side_data),
];

/// The input with everything made to fit; `None` when that is not possible, or nothing of this target has to.
pub fn refitted(target: &str, input: &[u8]) -> Option<Vec<u8>> {
    let (_, refit) = REFITS.iter().find(|(name, _)| *name == target)?;
    let mut bytes = input.to_vec();
    refit(&mut bytes)?;
    Some(bytes)
}

/// Prelude, leaves, where they end, their hashes, refused requests, trailer: see `block_layout.rs` of the storage. The
/// leaves take what the others leave, so that they may have grown or shrunk.
fn block_file(bytes: &mut [u8]) -> Option<()> {
    let trailer = bytes.len().checked_sub(TRAILER_LEN)?;
    let (leaf_count, refused_count) = (number(bytes, 12)?, number(bytes, 48)?);
    let refused = trailer.checked_sub(REFUSED_LEN * refused_count)?;
    let hashes = refused.checked_sub(32 * leaf_count)?;
    let ends = hashes.checked_sub(4 * leaf_count)?;
    ends.checked_sub(PRELUDE_LEN)?;
    for (place, leaf) in leaves(&bytes[PRELUDE_LEN..ends]).into_iter().take(leaf_count).enumerate() {
        let hash = leaf_hash(&bytes[PRELUDE_LEN..][leaf.clone()]);
        put(bytes, ends + 4 * place, &(leaf.end as u32).to_be_bytes());
        put(bytes, hashes + 32 * place, &hash.0);
    }
    put(bytes, trailer, &((ends - PRELUDE_LEN) as u64).to_be_bytes());
    for (section, range) in [PRELUDE_LEN..ends, ends..hashes, hashes..refused, refused..trailer].into_iter().enumerate()
    {
        sum(bytes, range, trailer + 8 + 4 * section);
    }
    put(bytes, trailer + 24, &(bytes.len() as u64).to_be_bytes());
    sum(bytes, trailer..trailer + 36, trailer + 36);
    sum(bytes, 0..60, 60);
    Some(())
}

/// Where the whole leaves of a section are, each behind its length.
fn leaves(section: &[u8]) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(length) = section.get(at..at + 2) {
        let leaf = at + 2..at + 2 + usize::from(u16::from_be_bytes([length[0], length[1]]));
        at = leaf.end;
        if at <= section.len() {
            found.push(leaf);
        }
    }
    found
}

/// Each line has the checksum of what stands before it, in hex.
fn guard_file(bytes: &mut [u8]) -> Option<()> {
    for line in bytes.chunks_exact_mut(128) {
        let sum = format!("{:08x}", crc32c::crc32c(&line[..106]));
        put(line, 107, sum.as_bytes());
    }
    Some(())
}

/// The header has the length of the body, and a checksum of all else.
fn peer_frame(bytes: &mut [u8]) -> Option<()> {
    put(bytes, 0, &(bytes.len().checked_sub(22)? as u32).to_be_bytes());
    let sum = crc32c::crc32c_append(crc32c::crc32c(&bytes[..18]), &bytes[22..]);
    put(bytes, 18, &sum.to_be_bytes());
    Some(())
}

/// The id of the table follows from ledger, height and the header before.
fn header(bytes: &mut [u8]) -> Option<()> {
    let ledger_id = Uuid::from_slice(bytes.get(8..24)?).ok()?;
    let height = u64::from_be_bytes(bytes.get(48..56)?.try_into().ok()?);
    let prev_header = Hash(bytes.get(200..232)?.try_into().ok()?);
    put(bytes, 24, table_id(ledger_id, height, &prev_header).as_bytes());
    Some(())
}

fn side_data(bytes: &mut [u8]) -> Option<()> {
    let end = bytes.len().checked_sub(4)?;
    sum(bytes, 0..end, end);
    Some(())
}

/// Writes the CRC-32C of a range.
fn sum(bytes: &mut [u8], of: Range<usize>, at: usize) {
    let sum = crc32c::crc32c(&bytes[of]);
    put(bytes, at, &sum.to_be_bytes());
}

fn put(bytes: &mut [u8], at: usize, value: &[u8]) {
    bytes[at..at + value.len()].copy_from_slice(value);
}

fn number(bytes: &[u8], at: usize) -> Option<usize> {
    let number = bytes.get(at..at + 4)?.try_into().ok()?;
    Some(u32::from_be_bytes(number) as usize)
}

const PRELUDE_LEN: usize = 64;
const TRAILER_LEN: usize = 48;
/// Time, reason, padding, and the request.
const REFUSED_LEN: usize = 16 + Transfer::LEN;
