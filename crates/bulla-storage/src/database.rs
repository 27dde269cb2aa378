//! An open database, whose file can be watched for the pages that it uses.

use std::io;
use std::ops::{Deref, Range};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::{Builder, Database, StorageBackend};

use crate::contain::contain;
use crate::error::StorageError;

/// A database, and the file that it lies in.
#[derive(Debug)]
pub(crate) struct OpenDatabase {
    database: Database,
    pub(crate) file: WatchedFile,
}

impl OpenDatabase {
    /// Opens a database that is whole, to the last page that its rows reach. Reads all of those.
    pub(crate) fn whole(file: impl StorageBackend, path: &Path, cache_bytes: usize) -> Result<Self, StorageError> {
        let file = WatchedFile { file: Arc::new(file), in_use: Arc::default() };
        contain(path, || {
            let mut builder = Builder::new();
            // Without it, a bit that flipped in a branch of a tree hides the rows below it.
            builder.set_cache_size(cache_bytes).set_check_integrity_on_open(true);
            let database = builder.create_with_backend(file.clone()).map_err(StorageError::database(path))?;
            Ok(Self { database, file })
        })
    }
}

impl Deref for OpenDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

/// The file of a database. While it is watched, the pages that are written or cut off count as in use.
#[derive(Debug, Clone)]
pub(crate) struct WatchedFile {
    file: Arc<dyn StorageBackend>,
    /// For each page that there was when the watch began; empty while there is none.
    in_use: Arc<Mutex<Vec<bool>>>,
}

impl WatchedFile {
    /// Watches until the answer is dropped; `None` when somebody does already.
    pub(crate) fn watch(&self) -> io::Result<Option<Watch>> {
        let mut in_use = self.in_use();
        if !in_use.is_empty() {
            return Ok(None);
        }
        in_use.resize((self.file.len()? / PAGE as u64) as usize, false);
        Ok(Some(Watch(self.clone())))
    }

    /// Has the pages with these bytes count as in use.
    pub(crate) fn keep(&self, bytes: Range<u64>) {
        let mut in_use = self.in_use();
        let page = |page: u64| page.min(in_use.len() as u64) as usize;
        let pages = page(bytes.start / PAGE as u64)..page(bytes.end.div_ceil(PAGE as u64));
        in_use[pages].fill(true);
    }

    fn in_use(&self) -> MutexGuard<'_, Vec<bool>> {
        self.in_use.lock().expect("no panic while pages are noted")
    }
}

/// Pages are noted before they change, so no zeros come after what the database writes, or behind the end of its file.
impl StorageBackend for WatchedFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.keep(len..u64::MAX);
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.keep(offset..offset + data.len() as u64);
        self.file.write(offset, data)
    }
}

/// A file while it is watched.
pub(crate) struct Watch(WatchedFile);

impl Watch {
    /// Where the pages begin that do not count as in use so far.
    pub(crate) fn not_in_use(&self) -> Vec<u64> {
        (0..).step_by(PAGE).zip(self.0.in_use().iter()).filter(|(_, in_use)| !**in_use).map(|(at, _)| at).collect()
    }

    /// Overwrites the page that begins here with zeros, unless it has only those or is in use by now; says whether it did.
    pub(crate) fn blank_unless_in_use(&self, at: u64) -> io::Result<bool> {
        let (file, mut page) = (&self.0.file, [0; PAGE]);
        // What cannot be read may still be overwritten.
        if file.read(at, &mut page).is_ok() && page == [0; PAGE] {
            return Ok(false);
        }
        let in_use = self.0.in_use();
        if in_use[(at / PAGE as u64) as usize] {
            return Ok(false);
        }
        file.write(at, &[0; PAGE])?;
        Ok(true)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        *self.0.in_use() = Vec::new();
    }
}

/// Bytes of a page of redb.
pub(crate) const PAGE: usize = 4_096;
