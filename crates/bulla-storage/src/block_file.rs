//! The block file: one record table for ever, in one immutable file.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, Ordering};

use bulla_sealing::{Hash, leaf_hash};
use uuid::Uuid;

use crate::block_layout::{Layout, PRELUDE_LEN, Prelude, TRAILER_LEN, Trailer, layout};
use crate::block_parts::BlockParts;
use crate::disk::{Access, DiskFile, DiskPath};
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::leaves::{LENGTH_BYTES, Leaves, Seen};
use crate::manifest::ManifestRow;
use crate::refused::Refused;

/// What a block file holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Block {
    pub(crate) ledger_id: Uuid,
    pub(crate) height: u64,
    pub(crate) first_leaf: u64,
    /// The last one is the header. Their hashes were made of their bytes, never taken from a file.
    pub(crate) leaves: Leaves,
    pub(crate) refused: Vec<Refused>,
}

impl Block {
    pub(crate) fn parts(&self) -> BlockParts<'_> {
        let Self { ledger_id, height, first_leaf, ref leaves, ref refused } = *self;
        BlockParts { ledger_id, height, first_leaf, leaves, refused }
    }
}

/// A block file open for reading single leaves. Any thread may read.
#[derive(Debug)]
pub(crate) struct BlockFile {
    path: DiskPath,
    file: DiskFile,
    prelude: Prelude,
    trailer: Trailer,
    /// Whether its ends were held against the manifest.
    is_as_stored: AtomicBool,
}

impl BlockFile {
    pub(crate) fn open(path: &DiskPath) -> Result<Self, StorageError> {
        let corrupt = |detail: &str| StorageError::corrupt(path.display().to_string(), detail);
        if !path.exists() {
            return Err(corrupt("the file is missing"));
        }
        let file = path.open(Access::Read)?;
        let file_len = file.bytes()?;
        if file_len < (PRELUDE_LEN + TRAILER_LEN) as u64 {
            return Err(corrupt("it is too short to be a block"));
        }
        let mut prelude = [0; PRELUDE_LEN];
        file.read_at(0, &mut prelude)?;
        let mut trailer = [0; TRAILER_LEN];
        file.read_at(file_len - TRAILER_LEN as u64, &mut trailer)?;
        let prelude = Prelude::decode(&prelude, path)?;
        let trailer = Trailer::decode(&trailer).ok_or_else(|| corrupt("its trailer does not check"))?;
        if trailer.file_len != file_len || layout(&prelude, &trailer).is_none_or(|layout| layout.end != file_len) {
            return Err(corrupt("it was cut short or grew"));
        }
        Ok(Self { path: path.clone(), file, prelude, trailer, is_as_stored: AtomicBool::new(false) })
    }

    pub(crate) fn height(&self) -> u64 {
        self.prelude.height
    }

    pub(crate) fn ledger_id(&self) -> Uuid {
        self.prelude.ledger_id
    }

    pub(crate) fn first_leaf(&self) -> u64 {
        self.prelude.first_leaf
    }

    /// The leaf after this block's last one.
    pub(crate) fn end_leaf(&self) -> u64 {
        self.prelude.first_leaf + u64::from(self.prelude.leaf_count)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.trailer.file_len
    }

    pub(crate) fn is_as_stored(&self) -> bool {
        self.is_as_stored.load(Ordering::Relaxed)
    }

    /// Holds length, place and header hash against the manifest: enough to tell another file, not every change.
    pub(crate) fn check(&self, row: &ManifestRow) -> Result<(), StorageError> {
        let ends = (self.bytes(), self.first_leaf(), self.end_leaf());
        if ends != (row.file.bytes, row.first_leaf, row.end_leaf) {
            return Err(self.corrupt("it is not the block that the manifest names"));
        }
        if self.hashes(row.end_leaf - 1, row.end_leaf)? != [row.header_hash] {
            return Err(self.corrupt("its header is not the one that the manifest names"));
        }
        self.is_as_stored.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Up to `len_max` raw bytes at `offset`; none at the end.
    pub(crate) fn piece(&self, offset: u64, len_max: usize) -> Result<Vec<u8>, StorageError> {
        let len = self.bytes().saturating_sub(offset).min(len_max as u64);
        self.read(offset, len as usize)
    }

    /// A leaf that this block must hold, checked against its hash: one that was proven.
    pub(crate) fn leaf(&self, leaf_index: u64, hash: Hash) -> Result<Vec<u8>, StorageError> {
        let place = leaf_index.checked_sub(self.prelude.first_leaf);
        let place = place
            .filter(|place| *place < u64::from(self.prelude.leaf_count))
            .ok_or_else(|| self.corrupt(&format!("it does not hold leaf {leaf_index}")))?;
        let layout = self.layout();
        let (start, end) = match place {
            0 => (0, self.end_of(0)?),
            _ => (self.end_of(place - 1)?, self.end_of(place)?),
        };
        let damaged = || self.corrupt(&format!("leaf {leaf_index} does not match its hash"));
        if end > self.trailer.leaves_len || end < start + LENGTH_BYTES as u64 {
            return Err(damaged());
        }
        let stored = self.read(layout.leaves + start, (end - start) as usize)?;
        let (length, leaf) = stored.split_at(LENGTH_BYTES);
        match usize::from(u16::from_be_bytes([length[0], length[1]])) == leaf.len() && leaf_hash(leaf) == hash {
            true => Ok(leaf.to_vec()),
            false => Err(damaged()),
        }
    }

    /// Leaf hashes of this block, as stored: what is proven with them must be verified.
    pub(crate) fn hashes(&self, start: u64, end: u64) -> Result<Vec<Hash>, StorageError> {
        assert!(self.first_leaf() <= start && start <= end && end <= self.end_leaf());
        let at = self.layout().hashes + 32 * (start - self.first_leaf());
        let bytes = self.read(at, 32 * (end - start) as usize)?;
        Ok(bytes.chunks_exact(32).map(|hash| Hash(hash.try_into().expect("32 bytes"))).collect())
    }

    /// Everything in the file, with every checksum and every leaf hash checked.
    pub(crate) fn read_all(&self) -> Result<(Block, FileSum), StorageError> {
        let layout = self.layout();
        let part = |start: u64, end: u64| self.read(start, (end - start) as usize);
        let (prelude, bytes) = (part(0, layout.leaves)?, part(layout.leaves, layout.ends)?);
        let rest = part(layout.ends, layout.end)?;
        let sum = FileSum::of(self.bytes(), &[&prelude, &rest[(layout.hashes - layout.ends) as usize..]]);
        let mut seen = Seen::of(self.prelude.leaf_count);
        seen.take(&bytes, 0);
        let refused = self.check_rest(&seen, &rest)?;
        let Prelude { ledger_id, height, first_leaf, .. } = self.prelude;
        let leaves = Leaves { bytes, ends: seen.ends, hashes: seen.hashes };
        Ok((Block { ledger_id, height, first_leaf, leaves, refused }, sum))
    }

    /// Checks as much as [`BlockFile::read_all`], a piece at a time, and keeps only the hashes that it made of the leaves.
    pub(crate) fn hash_leaves(&self) -> Result<Vec<Hash>, StorageError> {
        let (layout, mut seen) = (self.layout(), Seen::of(self.prelude.leaf_count));
        let (mut piece, mut begun) = (Vec::new(), 0);
        for at in (layout.leaves..layout.ends).step_by(READ_BYTES) {
            piece.resize(begun + READ_BYTES.min((layout.ends - at) as usize), 0);
            self.read_into(at, &mut piece[begun..])?;
            let taken = seen.take(&piece, begun);
            piece.copy_within(taken.., 0);
            begun = piece.len() - taken;
        }
        self.check_rest(&seen, &self.read(layout.ends, (layout.end - layout.ends) as usize)?)?;
        Ok(seen.hashes)
    }

    /// Holds all that stands behind the leaves against them, and reads the refused requests.
    fn check_rest(&self, seen: &Seen, rest: &[u8]) -> Result<Vec<Refused>, StorageError> {
        let layout = self.layout();
        let section = |start: u64, end: u64| &rest[(start - layout.ends) as usize..(end - layout.ends) as usize];
        let (ends, hashes) = (section(layout.ends, layout.hashes), section(layout.hashes, layout.refused));
        let refused = section(layout.refused, layout.trailer);
        let sums = [seen.sum, crc32c::crc32c(ends), crc32c::crc32c(hashes), crc32c::crc32c(refused)];
        if let Some(wrong) = (0..sums.len()).find(|section| sums[*section] != self.trailer.sums[*section]) {
            return Err(self.corrupt(&format!("its {} do not match their checksum", SECTIONS[wrong])));
        }
        if u64::from(seen.end()) != self.trailer.leaves_len || seen.ends.len() != self.prelude.leaf_count as usize {
            return Err(self.corrupt("its leaves are not a sequence of lengths and leaves"));
        }
        let ends = ends.as_chunks().0.iter().map(|end| u32::from_be_bytes(*end));
        if ends.ne(seen.ends.iter().copied()) || seen.hashes.iter().map(Hash::as_bytes).ne(hashes.as_chunks().0) {
            return Err(self.corrupt("its leaves do not match their hashes"));
        }
        let refused: Option<_> = refused.chunks_exact(Refused::LEN).map(Refused::decode).collect();
        refused.ok_or_else(|| self.corrupt("a refused request does not decode"))
    }

    fn end_of(&self, place: u64) -> Result<u64, StorageError> {
        let bytes = self.read(self.layout().ends + 4 * place, 4)?;
        Ok(u64::from(u32::from_be_bytes(bytes.try_into().expect("4 bytes"))))
    }

    fn layout(&self) -> Layout {
        layout(&self.prelude, &self.trailer).expect("checked when opened")
    }

    fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, StorageError> {
        let mut bytes = vec![0; len];
        self.read_into(offset, &mut bytes).map(|()| bytes)
    }

    fn read_into(&self, offset: u64, out: &mut [u8]) -> Result<(), StorageError> {
        match self.file.read_at(offset, out) {
            // It was whole when it was opened.
            Err(StorageError::Io { source, .. }) if source.kind() == ErrorKind::UnexpectedEof => {
                Err(self.corrupt("it was cut short"))
            }
            read => read,
        }
    }

    fn corrupt(&self, detail: &str) -> StorageError {
        StorageError::corrupt(self.path.display().to_string(), detail)
    }
}

const SECTIONS: [&str; 4] = ["leaves", "offsets", "hashes", "refused requests"];
/// What is read at once stays next to a processor's core until it is hashed.
const READ_BYTES: usize = 256 << 10;
