//! A database file that is never written: what the database would write is kept in memory, and read from there.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard};

use redb::{
    BackendError, Builder, ConcurrencyMode, Database, ReadOnlyDatabase, ReadTransaction, ReadableDatabase,
    StorageBackend,
};

use crate::contain::contain;
use crate::database::{OpenDatabase, PAGE};
use crate::disk::{Access, DiskPath};
use crate::error::StorageError;
use crate::newer_commit::{flags_for_newer_commit, header_as_closed};
use crate::store::StoreOptions;

/// Opens a database that is in use a second time, as of its last commit, to read it from the disk: the memory of whoever
/// uses it would hide what has become of it there. Its pages stay as they are until both answers are dropped.
pub(crate) fn open_beside(
    database: &Database,
    path: &DiskPath,
) -> Result<(ReadOnlyDatabase, ReadTransaction), StorageError> {
    // Before the file is looked at: from now on no page that its last commit needs is taken for another one.
    let pages_stay = database.begin_read().map_err(StorageError::database(path))?;
    let mut opened = open_as_closed(path);
    // A commit may have written to the first page while it was read.
    for _ in 1..TRIES {
        if opened.is_ok() {
            break;
        }
        opened = open_as_closed(path);
    }
    Ok((opened?, pages_stay))
}

/// redb lets others read a file that one process writes if all of them take its locks. Nobody takes any here: the first
/// page is kept as it is now, so that no later commit is seen, and the caller keeps the others.
fn open_as_closed(path: &DiskPath) -> Result<ReadOnlyDatabase, StorageError> {
    let file = path.open(Access::Read)?;
    let header = header_as_closed(&file)?;
    let overlay = Overlay::over(file).map_err(StorageError::io("read", path))?;
    overlay.write(0, &header).map_err(StorageError::io("read", path))?;
    contain(path, || {
        let mut builder = Builder::new();
        builder.set_cache_size(BESIDE_CACHE_BYTES).set_concurrency_mode(ConcurrencyMode::SingleWriter);
        builder.open_read_only_with_backend(overlay).map_err(StorageError::database(path))
    })
}

/// Opens the database at `path` as a node does, whole, but without a change to its file. One that was not closed is
/// repaired in memory, which redb's own read-only opening refuses to do.
pub(crate) fn open_over(path: &DiskPath) -> Result<OpenDatabase, StorageError> {
    let file = path.open(Access::Read)?;
    let newer_commit = flags_for_newer_commit(&file)?;
    let overlay = Overlay::over(file).map_err(StorageError::io("read", path))?;
    if overlay.changed().bytes == 0 {
        return Err(StorageError::corrupt(path.display().to_string(), "the file is empty"));
    }
    if let Some((at, flags)) = newer_commit {
        overlay.write(at, &[flags]).map_err(StorageError::io("read", path))?;
    }
    OpenDatabase::whole(overlay, path, StoreOptions::default().ledger_cache_bytes)
}

/// Pages of a file, and in front of them those that were written since it was opened.
#[derive(Debug)]
pub(crate) struct Overlay {
    file: Box<dyn StorageBackend>,
    changed: Mutex<Changed>,
}

#[derive(Debug)]
struct Changed {
    /// Length of the database.
    bytes: u64,
    /// How much of the file still counts: less than its length once the database was cut shorter.
    file_bytes: u64,
    pages: BTreeMap<u64, Box<[u8; PAGE]>>,
}

impl Overlay {
    pub(crate) fn over(file: impl StorageBackend) -> io::Result<Overlay> {
        let (bytes, file) = (file.len()?, Box::new(file));
        Ok(Overlay { file, changed: Mutex::new(Changed { bytes, file_bytes: bytes, pages: BTreeMap::new() }) })
    }

    fn changed(&self) -> MutexGuard<'_, Changed> {
        self.changed.lock().expect("no panic while pages are copied")
    }
}

impl Changed {
    fn read(&self, file: &dyn StorageBackend, offset: u64, out: &mut [u8]) -> io::Result<()> {
        if offset + out.len() as u64 > self.bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let in_file = (self.file_bytes.saturating_sub(offset) as usize).min(out.len());
        file.read(offset, &mut out[..in_file])?;
        out[in_file..].fill(0);
        let end = offset + out.len() as u64;
        for (number, page) in self.pages.range(offset / PAGE as u64..end.div_ceil(PAGE as u64)) {
            let start = number * PAGE as u64;
            let (from, to) = (start.max(offset), (start + PAGE as u64).min(end));
            let part = &page[(from - start) as usize..(to - start) as usize];
            out[(from - offset) as usize..(to - offset) as usize].copy_from_slice(part);
        }
        Ok(())
    }

    fn write(&mut self, file: &dyn StorageBackend, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut written = 0;
        while written < data.len() {
            let at = offset + written as u64;
            let (number, within) = (at / PAGE as u64, (at % PAGE as u64) as usize);
            let length = (PAGE - within).min(data.len() - written);
            let mut page = Box::new([0; PAGE]);
            let start = number * PAGE as u64;
            let known = (self.bytes.saturating_sub(start) as usize).min(PAGE);
            // A whole page needs no read, which would fail where the file below has been cut short since.
            if length < PAGE {
                self.read(file, start, &mut page[..known])?;
            }
            page[within..within + length].copy_from_slice(&data[written..written + length]);
            self.pages.insert(number, page);
            written += length;
        }
        self.bytes = self.bytes.max(offset + data.len() as u64);
        Ok(())
    }

    fn set_len(&mut self, bytes: u64) {
        if bytes < self.bytes {
            self.file_bytes = self.file_bytes.min(bytes);
            self.pages.split_off(&bytes.div_ceil(PAGE as u64));
            if let Some(last) = self.pages.get_mut(&(bytes / PAGE as u64)) {
                last[(bytes % PAGE as u64) as usize..].fill(0);
            }
        }
        self.bytes = bytes;
    }
}

impl StorageBackend for Overlay {
    fn len(&self) -> io::Result<u64> {
        Ok(self.changed().bytes)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.changed().read(&*self.file, offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.changed().set_len(len);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.changed().write(&*self.file, offset, data)
    }

    // Nobody else can see what is written here, so there is nobody to lock out.

    fn try_lock_shared_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<bool, BackendError> {
        Ok(true)
    }

    fn lock_shared_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<(), BackendError> {
        Ok(())
    }

    fn unlock_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<(), BackendError> {
        Ok(())
    }

    fn query_lock_range(&self, _start: Bound<u64>, _end: Bound<u64>) -> Result<bool, BackendError> {
        Ok(false)
    }
}

/// How often a first page is read that is being written.
const TRIES: u32 = 10;
/// Enough for the upper pages of every tree.
pub(crate) const BESIDE_CACHE_BYTES: usize = 8 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    /// An overlay over a file of `bytes` times `a`.
    fn over(bytes: usize) -> (tempfile::NamedTempFile, Overlay) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), vec![b'a'; bytes]).unwrap();
        let overlay = Overlay::over(DiskPath::from(file.path()).open(Access::Read).unwrap()).unwrap();
        (file, overlay)
    }

    fn all(overlay: &Overlay) -> Vec<u8> {
        let mut bytes = vec![b'?'; overlay.len().unwrap() as usize];
        overlay.read(0, &mut bytes).unwrap();
        bytes
    }

    #[test]
    fn what_is_written_is_read_back_and_the_file_stays_as_it_was() {
        let (file, overlay) = over(3 * PAGE + 5);
        let mut expected = vec![b'a'; 3 * PAGE + 5];
        for (offset, data) in [(0, "first"), (PAGE - 2, "across"), (3 * PAGE, "end and beyond"), (PAGE, "again")] {
            overlay.write(offset as u64, data.as_bytes()).unwrap();
            expected.resize(expected.len().max(offset + data.len()), 0);
            expected[offset..offset + data.len()].copy_from_slice(data.as_bytes());
            assert!(all(&overlay) == expected, "{data}");
        }
        assert!(std::fs::read(file.path()).unwrap() == vec![b'a'; 3 * PAGE + 5]);
    }

    #[test]
    fn what_was_cut_off_comes_back_as_zeros() {
        let (_file, overlay) = over(2 * PAGE);
        overlay.write(10, b"kept").unwrap();
        overlay.set_len(12).unwrap();
        overlay.set_len(2 * PAGE as u64).unwrap();
        let mut expected = vec![0; 2 * PAGE];
        expected[..12].copy_from_slice(b"aaaaaaaaaake");
        assert!(all(&overlay) == expected);
        let past = overlay.read(2 * PAGE as u64 - 1, &mut [0; 2]).unwrap_err();
        assert_eq!(past.kind(), io::ErrorKind::UnexpectedEof);
    }
}
