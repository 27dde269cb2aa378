//! Catching up: what a node lacks of its ledger, and blocks of peers on their way to it.

use std::ops::Range;

use bytes::Bytes;

use crate::block_file::{Block, BlockFile};
use crate::directory::{height_of, is_partial, partial, publish, write_private};
use crate::disk::{Access, DiskFile, DiskPath};
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::ledger::Ledger;
use crate::seal_rows::read_sealed_height;
use crate::shred::destroy;
use crate::side_data::SideData;

/// What has to be fetched from a peer before [`Ledger::adopt`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lacking {
    /// Heights whose block files are missing.
    pub blocks: Range<u64>,
    /// Heights whose side data is needed: those, and the blocks before them that are not sealed here. The log entries
    /// that would have sealed them may be purged.
    pub sides: Range<u64>,
}

/// Where the log goes on after an adopted block, as a peer says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplayPoint {
    /// What the peer's [`Closing`](crate::Closing) of that block said.
    pub replay_from: Vec<u8>,
    /// The Raft term that `replay_from` names; the block's header must name the same.
    pub raft_term: u64,
    /// The Raft log index that `replay_from` names; likewise.
    pub raft_index: u64,
}

/// A block file of a peer on its way into this directory.
#[derive(Debug)]
pub struct StagedBlock {
    path: DiskPath,
    partial: DiskPath,
    file: DiskFile,
    is_synced: bool,
}

impl StagedBlock {
    /// Writes a piece of the block file at `offset`.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn write(&mut self, offset: u64, piece: &[u8]) -> Result<(), StorageError> {
        self.is_synced = false;
        self.file.write_at(offset, piece)
    }

    /// Waits until the disk has what was written, so that [`StagedBlock::finish`] need not.
    ///
    /// # Errors
    /// When the disk is full or fails. What it has is not known then, so the block is given up.
    pub fn synced(self) -> Result<Self, StorageError> {
        if !self.is_synced {
            self.file.sync()?;
        }
        Ok(Self { is_synced: true, ..self })
    }

    /// Says that it is whole. Without this the next [`Store::open`](crate::Store::open) removes it. Its bytes are durable
    /// then, and its name once it is adopted: what a power cut takes before that is fetched again.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn finish(self) -> Result<(), StorageError> {
        let Self { partial, path, .. } = self.synced()?;
        partial.rename(&path)
    }
}

impl Ledger {
    /// Length of a stored block file, bytes.
    ///
    /// # Errors
    /// [`StorageError::Unknown`] when the block is not stored.
    pub fn block_len(&self, height: u64) -> Result<u64, StorageError> {
        self.stored_height(height)?;
        Ok(self.blocks.file(height)?.bytes())
    }

    /// Up to `len_max` bytes of a stored block file; none at its end.
    ///
    /// # Errors
    /// [`StorageError::Unknown`] when the block is not stored.
    pub fn read_block(&self, height: u64, offset: u64, len_max: usize) -> Result<Bytes, StorageError> {
        self.stored_height(height)?;
        Ok(self.blocks.file(height)?.piece(offset, len_max)?.into())
    }

    /// What belongs to a stored block and is not in its file: payloads, and the seal or the attestations so far.
    ///
    /// # Errors
    /// [`StorageError::Unknown`] when the block is not stored.
    pub fn side_data(&self, height: u64) -> Result<Bytes, StorageError> {
        self.stored_height(height)?;
        Ok(SideData::of(self, height)?.encode().into())
    }

    /// What this node needs from a peer to adopt the blocks up to `upto`. Nothing when it has them.
    ///
    /// # Errors
    /// When the rows cannot be read.
    pub fn lacking(&self, upto: u64) -> Result<Lacking, StorageError> {
        let behind = self.behind(upto)?;
        Ok(match behind.blocks.is_empty() {
            true => Lacking { blocks: 0..0, sides: 0..0 },
            false => behind,
        })
    }

    /// The same for whoever has no Raft log that would bring the seals of the blocks that are here already.
    ///
    /// # Errors
    /// When the rows cannot be read.
    pub fn behind(&self, upto: u64) -> Result<Lacking, StorageError> {
        let state = self.state();
        let blocks = state.durable.height.map_or(0, |height| height + 1)..upto.saturating_add(1);
        // What the rows say, not what is known: adopting begins from the rows.
        let unsealed = read_sealed_height(&*state.snapshot)?.map_or(0, |sealed| sealed + 1);
        Ok(Lacking { sides: unsealed.min(blocks.start)..blocks.end, blocks })
    }

    /// Begins to receive a block file. Replaces what was staged for that height before.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn stage(&self, height: u64) -> Result<StagedBlock, StorageError> {
        let path = self.directory.incoming_block(height);
        let partial = partial(&path);
        [&partial, &path].into_iter().try_for_each(DiskPath::remove)?;
        let file = partial.open(Access::Create)?;
        Ok(StagedBlock { path, partial, file, is_synced: false })
    }

    /// Removes what is staged for a height.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn unstage(&self, height: u64) -> Result<(), StorageError> {
        self.directory.incoming_block(height).remove()
    }

    /// Keeps what a peer's [`Ledger::side_data`] answered for a height. It is fetched anew for every adoption, so it is made
    /// durable only where it has payloads: those must be found again, to be destroyed.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn stage_side(&self, height: u64, side_data: &[u8]) -> Result<(), StorageError> {
        let path = self.directory.incoming_side(height);
        let partial = partial(&path);
        [&partial, &path].into_iter().try_for_each(discard)?;
        if SideData::has_no_payloads(side_data) {
            return path.open(Access::CreatePrivate)?.write_at(0, side_data);
        }
        write_private(&partial, side_data)?;
        publish(&partial, &path)
    }

    /// Whether the block file of a height is staged completely, also before a restart.
    pub fn is_staged(&self, height: u64) -> bool {
        self.directory.incoming_block(height).exists()
    }

    /// A staged block, with every checksum and every leaf hash checked.
    pub(crate) fn staged_block(&self, height: u64) -> Result<(Block, FileSum), StorageError> {
        match BlockFile::open(&self.directory.incoming_block(height)).and_then(|file| file.read_all()) {
            Err(StorageError::Corrupt { detail: reason, .. }) => Err(StorageError::BadBlock { height, reason }),
            read => read,
        }
    }

    pub(crate) fn staged_side(&self, height: u64) -> Result<SideData, StorageError> {
        let path = self.directory.incoming_side(height);
        let bad = |reason: &str| StorageError::BadBlock { height, reason: reason.to_owned() };
        match path.read() {
            Ok(bytes) => SideData::decode(&bytes).ok_or_else(|| bad("its side data does not decode")),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err(bad("its side data is missing")),
            Err(error) => Err(StorageError::io("read", &path)(error)),
        }
    }

    fn stored_height(&self, height: u64) -> Result<(), StorageError> {
        match self.state().durable.height.is_some_and(|stored| height <= stored) {
            true => Ok(()),
            false => Err(StorageError::unknown(format!("block {height}"))),
        }
    }
}

/// Removes a file that was staged or is incomplete, and overwrites it first unless no payload is in it: of those there may be
/// very many.
pub(crate) fn discard(path: &DiskPath) -> Result<(), StorageError> {
    let has_no_payloads = match is_partial(path) {
        // After a power cut this may even be a second name of a block that is stored.
        true => height_of(&path.with_extension("")).is_some(),
        false => height_of(path).is_some() || path.read().is_ok_and(|bytes| SideData::has_no_payloads(&bytes)),
    };
    if has_no_payloads { path.remove() } else { destroy(path) }
}
