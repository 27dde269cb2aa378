//! The segment that is written to: frames are appended durably, short ones over zeros that are on the disk already.
//!
//! ```text
//!  frame │ frame │ frame │ 0 0 0 0 0 0 0 0 │
//!                        end               length: one step further whenever a short frame goes beyond it
//! ```
//! The fsync of a file that has grown has to write its length and where its blocks are too. Zeros are what a reader takes for
//! the end anyway, and a segment that is full has none. See decision 80.

use crate::disk::{Access, DiskFile, DiskPath};
use crate::error::StorageError;
use crate::store::StoreOptions;

/// Zeros for longer frames cost more than they save.
const SHORT_FRAME_BYTES: usize = 16 << 10;

/// Linux keeps what is written at once as one piece of memory, and takes all of that for changed by each later write.
const ZEROS: [u8; 4 << 10] = [0; _];

#[derive(Debug)]
pub(crate) struct OpenSegment {
    file: DiskFile,
    end: u64,
    length: u64,
}

impl OpenSegment {
    /// Opens a segment whose frames end at a byte. Whatever is behind that is removed.
    pub(crate) fn at(path: &DiskPath, end: u64) -> Result<Self, StorageError> {
        let file = path.open(Access::Write)?;
        let mut segment = Self { length: file.bytes()?, file, end };
        segment.trim()?;
        Ok(segment)
    }

    /// Where the next frame will begin.
    pub(crate) fn end(&self) -> u64 {
        self.end
    }

    /// Writes the next frame, and waits until the disk has it.
    pub(crate) fn append(&mut self, frame: &[u8], options: &StoreOptions) -> Result<(), StorageError> {
        let end = self.end + frame.len() as u64;
        self.file.write_at(self.end, frame)?;
        self.length = self.length.max(end);
        if frame.len() <= SHORT_FRAME_BYTES
            && let Some(length) = end.checked_next_multiple_of(options.log_growth_bytes)
        {
            self.fill_to(length.min(options.log_segment_bytes))?;
        }
        self.file.sync()?;
        self.end = end;
        Ok(())
    }

    /// Makes the file end where its frames do, durably.
    pub(crate) fn trim(&mut self) -> Result<(), StorageError> {
        if self.length != self.end {
            self.file.cut_to(self.end)?;
            self.file.sync()?;
            self.length = self.end;
        }
        Ok(())
    }

    fn fill_to(&mut self, length: u64) -> Result<(), StorageError> {
        while self.length < length {
            let next = (self.length + 1).next_multiple_of(ZEROS.len() as u64).min(length);
            self.file.write_at(self.length, &ZEROS[..(next - self.length) as usize])?;
            self.length = next;
        }
        Ok(())
    }
}
