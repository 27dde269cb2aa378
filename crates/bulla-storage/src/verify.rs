//! Verification of a whole ledger from its block files alone, and of the rows and seals against it.

use std::sync::Arc;

use bulla_sealing::{Checkpoint, StateMap};

use crate::block_audit::{damage, read_ahead};
use crate::block_file::{Block, BlockFile};
use crate::chain::Chain;
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::fold::{FoldError, fold};
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, read_chain};
use crate::rows::Snapshot;
use crate::verify_rows::RowAudit;

/// How far verification has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Blocks verified.
    pub blocks_done: u64,
    /// Blocks there are.
    pub blocks: u64,
    /// Leaves verified.
    pub leaves_done: u64,
}

/// What verification found to be true.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified {
    /// Blocks read.
    pub blocks: u64,
    /// Blocks whose checkpoint carries the valid signatures of all voters.
    pub sealed_blocks: u64,
    /// Leaves hashed and folded again.
    pub leaves: u64,
    /// The tree that ends with the last block; `None` without blocks.
    pub checkpoint: Option<Checkpoint>,
}

impl Ledger {
    /// Reads every stored block file again: checksums, hashes, chain, roots, and the rules applied to every record from
    /// the first; several threads read and hash. Then holds the rows, payloads and seals of `ledger.redb` against what
    /// came out. Recording goes on meanwhile. Keeps every row of the ledger in memory while it runs.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] names the first thing that is wrong.
    pub fn verify_all(&self, progress: &mut dyn FnMut(Progress)) -> Result<Verified, StorageError> {
        let snapshot = Arc::clone(&self.state().snapshot);
        let expected = read_chain(&*snapshot)?;
        let (mut chain, mut states) = (Chain::new(), StateMap::new());
        let mut rows = RowAudit::new(&snapshot, &self.blocks);
        let mut at = Progress { blocks_done: 0, blocks: expected.height, leaves_done: 0 };
        progress(at);
        let read = |height| read_block(&self.directory.block(height));
        read_ahead(expected.height, read, |height, read| {
            self.verify_block(height, read?, &snapshot, &mut chain, &mut states, &mut rows)?;
            at = Progress { blocks_done: height + 1, leaves_done: chain.log.size(), ..at };
            progress(at);
            Ok::<(), StorageError>(())
        })?;
        if chain.encode() != expected.encode() {
            let what = format!("the end of the chain in {}", self.path().display());
            return Err(StorageError::corrupt(what, "it is not where the blocks end"));
        }
        rows.finish(expected.height)?;
        Ok(Verified {
            blocks: expected.height,
            sealed_blocks: rows.sealed_blocks,
            leaves: chain.log.size(),
            checkpoint: (expected.height > 0).then(|| chain.checkpoint(&self.charter())),
        })
    }

    fn verify_block(
        &self,
        height: u64,
        (block, file): (Block, FileSum),
        snapshot: &Snapshot,
        chain: &mut Chain,
        states: &mut StateMap,
        rows: &mut RowAudit<'_>,
    ) -> Result<(), StorageError> {
        let path = self.directory.block(height);
        let corrupt = |detail: &str| StorageError::corrupt(path.display().to_string(), detail);
        let change_states = |changes: &[_]| {
            states.replace(changes);
            states.root()
        };
        let (table, header) = match fold(&block, &rows.memory, chain, change_states, &self.charter()) {
            Err(FoldError::Wrong(reason)) => return Err(corrupt(&reason)),
            Err(FoldError::Newer(what)) => return Err(StorageError::NewerRelease { height, what }),
            Err(FoldError::Storage(error)) => return Err(error),
            Ok(folded) => folded,
        };
        let named = ManifestRow::read(snapshot, height)?;
        let manifest = ManifestRow::of(&header, chain.log.root(), file.or_as_named(&block, named.map(|row| row.file)));
        if named != Some(manifest) {
            return Err(corrupt("it is not the block that the manifest names"));
        }
        rows.block(&block, table, &manifest)?;
        rows.seal(height, &self.charter(), &manifest)
    }
}

/// Reads a block with all that its file can say of itself; if it is damaged, names the byte.
fn read_block(path: &DiskPath) -> Result<(Block, FileSum), StorageError> {
    BlockFile::open(path).and_then(|file| file.read_all()).map_err(|error| match error {
        StorageError::Corrupt { .. } => damage(path).unwrap_or(error),
        other => other,
    })
}
