//! Files that are read again when they change, so that no server has to be restarted for a token or a certificate.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use crate::cli::chain;
use crate::keygen::KeyFilesError;

/// What can be made of files.
pub(crate) trait FromFiles: Sized {
    /// Reads them, in the order in which they were named.
    fn read(paths: &[PathBuf]) -> Result<Self, KeyFilesError>;
    /// What stays in force of `self` when the files cannot be read; `None` for all of it.
    fn salvage(&self, _paths: &[PathBuf]) -> Option<Self> {
        None
    }
    /// Tells the log what is new since `before`.
    fn tell(&self, before: &Self);
}

/// What files say, as of now.
pub(crate) struct Reread<T> {
    paths: Vec<PathBuf>,
    last: Mutex<Last<T>>,
}

struct Last<T> {
    stamps: Vec<Option<Stamp>>,
    value: Arc<T>,
    /// The stamps of when the value was read.
    value_stamps: Vec<Option<Stamp>>,
}

/// Differs when the file does: inode, size, and when content and inode were changed last, in seconds and nanoseconds.
type Stamp = [i64; 6];

impl<T: FromFiles> Reread<T> {
    /// Reads the files for the first time.
    pub(crate) fn open(paths: Vec<PathBuf>) -> Result<Reread<T>, KeyFilesError> {
        // Before reading: what changes meanwhile is read again.
        let stamps: Vec<_> = paths.iter().map(|path| stamp(path)).collect();
        let value = Arc::new(T::read(&paths)?);
        Ok(Reread { paths, last: Mutex::new(Last { value_stamps: stamps.clone(), stamps, value }) })
    }

    /// What the files say now. One that cannot be used, because it is half copied perhaps, is reported once, and what was
    /// said before stays in force, as far as [`FromFiles::salvage`] keeps it.
    pub(crate) fn now(&self) -> Arc<T> {
        self.newest().value.clone()
    }

    /// The same, with a text that is another one whenever the files were written, and the same after a restart.
    pub(crate) fn with_version(&self) -> (Arc<T>, String) {
        let last = self.newest();
        (last.value.clone(), format!("{:?}", last.value_stamps))
    }

    fn newest(&self) -> MutexGuard<'_, Last<T>> {
        let stamps = self.paths.iter().map(|path| stamp(path)).collect();
        let mut last = self.last.lock().expect("no panic while files are read");
        if last.stamps != stamps {
            last.stamps = stamps;
            let read = T::read(&self.paths).map_or_else(
                |error| {
                    tracing::error!(problem = chain(&error), "a changed file cannot be used");
                    last.value.salvage(&self.paths)
                },
                Some,
            );
            if let Some(value) = read {
                value.tell(&last.value);
                (last.value, last.value_stamps) = (Arc::new(value), last.stamps.clone());
            }
        }
        last
    }
}

fn stamp(path: &Path) -> Option<Stamp> {
    let found = fs::metadata(path).ok()?;
    let [inode, size] = [found.ino(), found.size()].map(u64::cast_signed);
    Some([inode, size, found.mtime(), found.mtime_nsec(), found.ctime(), found.ctime_nsec()])
}
