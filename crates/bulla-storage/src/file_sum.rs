//! What the manifest knows a block file by: its length, and a digest in which hashes stand for its leaves.
//!
//! The digest is SHA-256 of the file without its leaves and their offsets. The leaf hashes in the rest stand for those, and whoever
//! reads a whole file holds every leaf against its hash. That is a sixth of the bytes: see decision 68.

use sha2::{Digest, Sha256};

use crate::block_file::Block;

/// Of one block file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileSum {
    pub(crate) bytes: u64,
    pub(crate) digest: [u8; 32],
}

impl FileSum {
    /// Of a file of so many bytes, of which these count.
    pub(crate) fn of(bytes: u64, pieces: &[&[u8]]) -> Self {
        let sha = pieces.iter().fold(Sha256::new(), |sha, piece| sha.chain_update(piece));
        Self { bytes, digest: sha.finalize().into() }
    }

    /// This sum of a block's file, or the one that the manifest has `named` if that is of the same file: earlier releases
    /// hashed all of its bytes.
    pub(crate) fn or_as_named(self, block: &Block, named: Option<FileSum>) -> Self {
        let of_all = || Self::of(self.bytes, &block.parts().lay_out().pieces());
        named.filter(|named| *named != self && *named == of_all()).unwrap_or(self)
    }
}
