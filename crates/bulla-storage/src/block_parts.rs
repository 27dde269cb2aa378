//! Writing a block file: a table is laid out, made durable, and given its name.

use bulla_sealing::Hash;
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::block_layout::{Prelude, TRAILER_LEN, Trailer};
use crate::directory::{partial, publish};
use crate::disk::{Access, DiskPath};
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

impl BlockParts<'_> {
    /// Writes the file, durably, under its final name.
    pub(crate) fn write(&self, path: &DiskPath) -> Result<FileSum, StorageError> {
        let incomplete = partial(path);
        incomplete.remove()?;
        let file = incomplete.open(Access::Create)?;
        let sum = self.lay_out(|at, piece| {
            file.write_at(at as u64, piece)?;
            // One big flush would stall the Raft log beside it.
            if (at + piece.len()).is_multiple_of(UNSYNCED_BYTES_MAX) { file.sync() } else { Ok(()) }
        })?;
        file.sync()?;
        publish(&incomplete, path)?;
        Ok(sum)
    }

    /// Gives all bytes of the file away, in order, each piece with where it begins.
    pub(crate) fn lay_out<E>(&self, give: impl FnMut(usize, &[u8]) -> Result<(), E>) -> Result<FileSum, E> {
        let Leaves { bytes, ends, hashes } = self.leaves;
        let ends = Vec::from_iter(ends.iter().map(|end| end.to_be_bytes()));
        let hashes = hashes.chunks(PIECE_BYTES / size_of::<Hash>());
        let hashes = hashes.map(|hashes| Vec::from_iter(hashes.iter().map(|hash| hash.0)).into_flattened());
        let refused: Vec<u8> = self.refused.iter().flat_map(Refused::encode).collect();

        let mut out = Out { give, at: 0, digest: Sha256::new() };
        out.digested([self.prelude().encode()])?;
        let sums =
            [out.put(0, bytes)?, out.put(0, ends.as_flattened())?, out.digested(hashes)?, out.digested([refused])?];
        let file_len = (out.at + TRAILER_LEN) as u64;
        out.digested([Trailer { leaves_len: bytes.len() as u64, sums, file_len }.encode()])?;
        Ok(FileSum { bytes: file_len, digest: out.digest.finalize().into() })
    }

    fn prelude(&self) -> Prelude {
        Prelude {
            leaf_count: u32::try_from(self.leaves.len()).expect("a table closes long before 2^32 leaves"),
            refused_count: u32::try_from(self.refused.len()).expect("a table closes long before 2^32 refusals"),
            ledger_id: self.ledger_id,
            height: self.height,
            first_leaf: self.first_leaf,
        }
    }
}

/// A file as far as it was given away.
struct Out<F> {
    give: F,
    at: usize,
    digest: Sha256,
}

impl<E, F: FnMut(usize, &[u8]) -> Result<(), E>> Out<F> {
    /// Puts a section that counts for the [`FileSum`], and returns its CRC-32C.
    fn digested(&mut self, section: impl IntoIterator<Item: AsRef<[u8]>>) -> Result<u32, E> {
        section.into_iter().try_fold(0, |sum, bytes| {
            self.digest.update(&bytes);
            self.put(sum, bytes.as_ref())
        })
    }

    /// Puts bytes, and continues a CRC-32C with them.
    fn put(&mut self, mut sum: u32, mut rest: &[u8]) -> Result<u32, E> {
        while !rest.is_empty() {
            let piece;
            (piece, rest) = rest.split_at(rest.len().min(PIECE_BYTES - self.at % PIECE_BYTES));
            sum = crc32c::crc32c_append(sum, piece);
            (self.give)(self.at, piece)?;
            self.at += piece.len();
        }
        Ok(sum)
    }
}

/// A piece stays next to a processor's core from being summed to being written. One ends at every multiple of this.
const PIECE_BYTES: usize = 256 << 10;
const UNSYNCED_BYTES_MAX: usize = 32 * PIECE_BYTES;
