//! Segments: the files of the Raft log. Each is complete from the moment it has its name, and then only gains frames.

use bytes::Bytes;

use crate::directory::{partial, publish};
use crate::disk::{Access, DiskPath};
use crate::error::StorageError;
use crate::log_frame::{Frame, Item, Kind, encode, frames};
use crate::log_op::LogOp;
use crate::shred::destroy;
use crate::store::expect_stamp;

/// The directory of a log, and whose it is.
#[derive(Debug, Clone)]
pub(crate) struct Segments {
    pub(crate) directory: DiskPath,
    pub(crate) stamp: Vec<u8>,
}

/// What a segment begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Begin {
    /// The oldest segment that is needed with this one.
    pub(crate) oldest: u64,
    /// How long the segment before it has become.
    pub(crate) bytes_before: u64,
}

/// A segment that was read, and checks.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) begin: Begin,
    pub(crate) bytes: Bytes,
    pub(crate) frames: Vec<Frame>,
    /// Where the last frame ends. Behind it are at most zeros, and what a power cut left of another one.
    pub(crate) end: u64,
}

impl Segments {
    /// The numbers of all that are there, in order.
    pub(crate) fn all(&self) -> Result<Vec<u64>, StorageError> {
        if !self.directory.exists() {
            return Ok(Vec::new());
        }
        let number = |path: &DiskPath| path.file_name()?.to_str()?.strip_suffix(SUFFIX)?.parse().ok();
        let mut all: Vec<u64> = self.directory.list()?.iter().filter_map(number).collect();
        all.sort_unstable();
        Ok(all)
    }

    pub(crate) fn path(&self, segment: u64) -> DiskPath {
        self.directory.join(format!("{segment:010}{SUFFIX}"))
    }

    /// Makes a new segment of these changes, durably; how long it is.
    pub(crate) fn write(
        &self,
        segment: u64,
        begin: Begin,
        ops: impl IntoIterator<Item = Result<LogOp, StorageError>>,
    ) -> Result<u64, StorageError> {
        let path = self.path(segment);
        let incomplete = partial(&path);
        // What a write that failed left may hold payloads.
        destroy(&incomplete)?;
        let file = incomplete.open(Access::Create)?;
        let said = [&FORMAT.to_be_bytes()[..], &begin.bytes_before.to_be_bytes(), &self.stamp].concat();
        let mut frame = encode(segment, 0, &[Item { kind: Kind::Begin, index: begin.oldest, bytes: &said }]);
        let mut end = 0;
        for op in ops {
            file.write_at(end, &frame)?;
            end += frame.len() as u64;
            frame = encode(segment, end, &[op?.item()]);
        }
        file.write_at(end, &frame)?;
        file.sync()?;
        publish(&incomplete, &path)?;
        Ok(end + frame.len() as u64)
    }

    /// Reads a segment.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when bytes are missing or were changed, [`StorageError::FormatVersion`] and
    /// [`StorageError::IdentityMismatch`].
    pub(crate) fn read(&self, segment: u64) -> Result<Segment, StorageError> {
        let path = self.path(segment);
        let bytes = Bytes::from(path.read().map_err(StorageError::io("read", &path))?);
        let (frames, end) = frames(segment, &bytes).map_err(|detail| self.corrupt(segment, detail))?;
        let first = frames.first().ok_or_else(|| self.corrupt(segment, "it is empty"))?;
        let items = first.items(&bytes).map_err(|detail| self.corrupt(segment, detail))?;
        let begin = items.first().filter(|(item, _)| item.kind == Kind::Begin);
        let said = begin.and_then(|(item, _)| Some((item.index, item.bytes.split_first_chunk()?)));
        let (oldest, (format, rest)) = said.ok_or_else(|| self.corrupt(segment, "it does not begin as it should"))?;
        let found = u32::from_be_bytes(*format);
        if found != FORMAT {
            return Err(StorageError::FormatVersion { path: path.to_path_buf(), found, supported: FORMAT });
        }
        let (bytes_before, stamp) = rest.split_first_chunk().unwrap_or((&[0; 8], &[]));
        expect_stamp(&path, Some(stamp), &self.stamp)?;
        let begin = Begin { oldest, bytes_before: u64::from_be_bytes(*bytes_before) };
        Ok(Segment { begin, bytes, frames, end: end as u64 })
    }

    /// Lets `edit` change the first entry that it wants to, and makes all checksums fit; where that is, and its index. For
    /// drills.
    pub(crate) fn rewrite_entry(
        &self,
        mut edit: impl FnMut(&mut [u8]) -> Option<()>,
    ) -> Result<Option<(DiskPath, u64)>, StorageError> {
        for number in self.all()? {
            let segment = self.read(number)?;
            let mut bytes = segment.bytes.to_vec();
            for frame in &segment.frames {
                let items = frame.items(&segment.bytes).map_err(|detail| self.corrupt(number, detail))?;
                for (item, at) in items.into_iter().filter(|(item, _)| item.kind == Kind::Append) {
                    if edit(&mut bytes[at..at + item.bytes.len()]).is_some() {
                        let changed = frame.seal_again(number, &mut bytes);
                        let path = self.path(number);
                        let file = path.open(Access::Write)?;
                        file.write_at(changed.start as u64, &bytes[changed])?;
                        file.sync()?;
                        return Ok(Some((path, item.index)));
                    }
                }
            }
        }
        Ok(None)
    }

    pub(crate) fn corrupt(&self, segment: u64, detail: impl Into<String>) -> StorageError {
        StorageError::corrupt(self.path(segment).display().to_string(), detail)
    }
}

const SUFFIX: &str = ".segment";
/// That of a log in a redb database was 1.
const FORMAT: u32 = 2;
