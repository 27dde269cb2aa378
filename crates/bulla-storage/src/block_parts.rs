//! Writing a block file: a table is laid out, made durable, and given its name.

use uuid::Uuid;

use crate::block_layout::{PRELUDE_LEN, Prelude, TRAILER_LEN, Trailer};
use crate::directory::{partial, publish};
use crate::disk::{Access, DiskFile, DiskPath};
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::leaves::Leaves;
use crate::refused::Refused;

/// What a block is written from.
pub(crate) struct BlockParts<'a> {
    pub(crate) ledger_id: Uuid,
    pub(crate) height: u64,
    pub(crate) first_leaf: u64,
    pub(crate) leaves: &'a Leaves,
    pub(crate) refused: &'a [Refused],
}

/// The bytes of a block file.
pub(crate) struct LaidOut<'a> {
    prelude: [u8; PRELUDE_LEN],
    leaves: &'a [u8],
    ends: Vec<u8>,
    hashes: Vec<u8>,
    refused: Vec<u8>,
    trailer: [u8; TRAILER_LEN],
}

impl<'a> BlockParts<'a> {
    /// Writes the file, durably, under its final name.
    pub(crate) fn write(&self, path: &DiskPath) -> Result<FileSum, StorageError> {
        let (laid_out, incomplete) = (self.lay_out(), partial(path));
        incomplete.remove()?;
        let bytes = write_durably(&incomplete.open(Access::Create)?, &laid_out.pieces())?;
        publish(&incomplete, path)?;
        let LaidOut { prelude, hashes, refused, trailer, .. } = &laid_out;
        Ok(FileSum::of(bytes, &[prelude, hashes, refused, trailer]))
    }

    pub(crate) fn lay_out(&self) -> LaidOut<'a> {
        let prelude = Prelude {
            leaf_count: u32::try_from(self.leaves.len()).expect("a table closes long before 2^32 leaves"),
            refused_count: u32::try_from(self.refused.len()).expect("a table closes long before 2^32 refusals"),
            ledger_id: self.ledger_id,
            height: self.height,
            first_leaf: self.first_leaf,
        };
        let leaves = &self.leaves.bytes;
        let ends = Vec::from_iter(self.leaves.ends.iter().map(|end| end.to_be_bytes())).into_flattened();
        let hashes = Vec::from_iter(self.leaves.hashes.iter().map(|hash| hash.0)).into_flattened();
        let refused: Vec<u8> = self.refused.iter().flat_map(Refused::encode).collect();
        let sections = [leaves, &ends, &hashes, &refused];
        let trailer = Trailer {
            leaves_len: leaves.len() as u64,
            sums: sections.map(|section| crc32c::crc32c(section)),
            file_len: (PRELUDE_LEN + sections.map(Vec::len).iter().sum::<usize>() + TRAILER_LEN) as u64,
        };
        LaidOut { prelude: prelude.encode(), leaves, ends, hashes, refused, trailer: trailer.encode() }
    }
}

impl LaidOut<'_> {
    /// In their order.
    pub(crate) fn pieces(&self) -> [&[u8]; 6] {
        [&self.prelude, self.leaves, &self.ends, &self.hashes, &self.refused, &self.trailer]
    }
}

/// Fills a new file, and returns its length. It is made durable bit by bit: one big flush would stall the Raft log beside it.
fn write_durably(file: &DiskFile, pieces: &[&[u8]]) -> Result<u64, StorageError> {
    let mut at = 0;
    for mut rest in pieces.iter().copied() {
        while !rest.is_empty() {
            let bytes;
            (bytes, rest) = rest.split_at(rest.len().min(UNSYNCED_BYTES_MAX - at % UNSYNCED_BYTES_MAX));
            file.write_at(at as u64, bytes)?;
            at += bytes.len();
            if at.is_multiple_of(UNSYNCED_BYTES_MAX) {
                file.sync()?;
            }
        }
    }
    file.sync()?;
    Ok(at as u64)
}

const UNSYNCED_BYTES_MAX: usize = 8 << 20;
