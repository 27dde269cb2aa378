//! Overwrites the free pages of a redb file with zeros while others go on writing.
//!
//! redb never changes a page in place, and a free page keeps its bytes until it is reused. redb does not say which pages are
//! free, so they are inferred from its last commit, and the inference is tested before anything is written:
//!
//! ```text
//!   1. check    verify every checksum of the commit; pages read, or written since, are in use
//!   2. verify   open the commit to the end through a view in which all other pages are zeros
//!   3. write    overwrite those pages in the file
//! ```
//!
//! Any outcome of 1 or 2 other than the expected one overwrites nothing.

use std::io;
use std::sync::{Arc, Mutex};

use redb::{Builder, DatabaseError, ReadTransaction, ReadableDatabase, StorageBackend};

use crate::changes::Transaction;
use crate::contain::contain;
use crate::database::{OpenDatabase, PAGE, Watch, WatchedFile};
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::overlay::{BESIDE_CACHE_BYTES, Overlay};

/// The free pages of one commit, still to be found.
pub(crate) struct FreePages {
    watch: Watch,
    commit: Commit,
    /// Keeps the pages of that commit from being used again.
    pages_stay: ReadTransaction,
}

impl FreePages {
    /// Those of now; `None` while others are being overwritten. During this call nobody else may write, and from it on nobody
    /// may read the rows of an earlier commit.
    pub(crate) fn of(database: &OpenDatabase, path: &DiskPath) -> Result<Option<Self>, StorageError> {
        let Some(watch) = database.file.watch().map_err(StorageError::io("measure", path))? else { return Ok(None) };
        let pages_stay = database.begin_read().map_err(StorageError::database(path))?;
        // After a commit redb may change its own lists once more, which only the next one makes durable.
        Transaction::begin(database, path)?.commit()?;
        let commit = Commit::last_of(&database.file).map_err(StorageError::io("read", path))?;
        Ok(Some(Self { watch, commit, pages_stay }))
    }

    /// Overwrites them, durably. `commit` is to commit anything: an fsync from here could be told of a failure in the place of
    /// the database.
    pub(crate) fn overwrite(
        self,
        path: &DiskPath,
        commit: impl FnMut() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        self.commit.check(path)?;
        self.overwrite_unread(path, commit)
    }

    /// Overwrites the pages that the check did not read, if the commit is whole without them.
    fn overwrite_unread(
        self,
        path: &DiskPath,
        mut commit: impl FnMut() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let free: Arc<[u64]> = self.watch.not_in_use().into();
        self.commit.verify_without(free.clone(), path)?;
        drop(self.pages_stay);
        let mut written = 0;
        for at in free.iter() {
            written += usize::from(self.watch.blank_unless_in_use(*at).map_err(StorageError::io("write", path))?);
            if written == PAGES_AT_ONCE {
                commit()?;
                written = 0;
            }
        }
        commit()
    }
}

/// One commit of a watched file: its length and first page are kept, so that no later commit is seen.
#[derive(Debug, Clone)]
struct Commit {
    file: WatchedFile,
    bytes: u64,
    first_page: Arc<[u8; PAGE]>,
}

impl Commit {
    fn last_of(file: &WatchedFile) -> io::Result<Self> {
        let mut first_page = [0; PAGE];
        file.read(0, &mut first_page)?;
        Ok(Self { file: file.clone(), bytes: file.len()?, first_page: Arc::new(first_page) })
    }

    /// Verifies every checksum, and marks the pages read as in use. The repair that would follow is aborted.
    fn check(&self, path: &DiskPath) -> Result<(), StorageError> {
        let view = View { commit: self.clone(), zeroed: None };
        match contain(path, || Ok(view.open(Some(CHECKSUMS_VERIFIED))))? {
            (Err(DatabaseError::RepairAborted), steps) if steps == [0.0, CHECKSUMS_VERIFIED] => Ok(()),
            (outcome @ (Ok(()) | Err(DatabaseError::RepairAborted)), steps) => {
                Err(refusal(path, format!("the integrity check ended with {outcome:?} after the steps {steps:?}")))
            }
            // Nothing is written here: a page that cannot be read is as damaged as one that is wrong.
            (Err(error), _) => Err(StorageError::corrupt(path.display().to_string(), error.to_string())),
        }
    }

    /// Opens the commit to the end with zeros for the pages at these sorted offsets. It was written in two phases, so redb
    /// does not fall back to the commit before it.
    fn verify_without(&self, free: Arc<[u64]>, path: &DiskPath) -> Result<(), StorageError> {
        let view = View { commit: self.clone(), zeroed: Some(free) };
        match contain(path, || Ok(view.open(None))) {
            Ok((Ok(()), steps)) if !steps.is_empty() => Ok(()),
            Ok((Ok(()), _)) => Err(refusal(path, "the database opened without an integrity check".to_owned())),
            Ok((Err(error), _)) => Err(refusal(path, format!("the database does not open without them: {error}"))),
            Err(_panicked) => Err(refusal(path, "the database cannot be read without them".to_owned())),
        }
    }
}

/// The file is not known to be damaged, so this must not have the node rebuilt.
fn refusal(path: &DiskPath, why: String) -> StorageError {
    StorageError::io("overwrite the free pages of", path)(io::Error::other(why))
}

/// A read-only view of a commit.
#[derive(Debug)]
struct View {
    commit: Commit,
    /// The sorted offsets of pages that read as zeros. Without any, every page that is read counts as in use.
    zeroed: Option<Arc<[u64]>>,
}

impl View {
    /// Opens the database with an integrity check, keeping its writes in memory. Returns the progress steps it reported too.
    fn open(self, abort_at: Option<f64>) -> (Result<(), DatabaseError>, Vec<f64>) {
        let steps = Arc::new(Mutex::new(Vec::new()));
        let reported = steps.clone();
        let mut builder = Builder::new();
        builder.set_cache_size(BESIDE_CACHE_BYTES).set_check_integrity_on_open(true).set_repair_callback(
            move |repair| {
                reported.lock().expect("steps are only added").push(repair.progress());
                if abort_at.is_some_and(|step| repair.progress() >= step) {
                    repair.abort();
                }
            },
        );
        let opened =
            Overlay::over(self).map_err(DatabaseError::from).and_then(|file| builder.create_with_backend(file));
        let outcome = opened.map(drop);
        (outcome, std::mem::take(&mut steps.lock().expect("steps are only added")))
    }
}

impl StorageBackend for View {
    fn len(&self) -> io::Result<u64> {
        Ok(self.commit.bytes)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let end = offset + out.len() as u64;
        if self.zeroed.is_none() {
            self.commit.file.keep(offset..end);
        }
        self.commit.file.read(offset, out)?;
        for page in (offset - offset % PAGE as u64..end).step_by(PAGE) {
            let (from, to) = (page.max(offset), (page + PAGE as u64).min(end));
            let part = &mut out[(from - offset) as usize..(to - offset) as usize];
            if self.zeroed.as_ref().is_some_and(|zeroed| zeroed.binary_search(&page).is_ok()) {
                part.fill(0);
            } else if page == 0 {
                part.copy_from_slice(&self.commit.first_page[from as usize..to as usize]);
            }
        }
        Ok(())
    }

    fn set_len(&self, _len: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, _offset: u64, _data: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }
}

/// The progress that redb reports once all checksums are right: `do_repair` in its `db.rs`.
const CHECKSUMS_VERIFIED: f64 = 0.6;
/// Made durable together: whoever else commits waits for them.
const PAGES_AT_ONCE: usize = 1_024;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::sync::atomic::{AtomicBool, Ordering};

    use redb::{ReadableTable, TableDefinition};
    use tempfile::TempDir;

    use super::*;
    use crate::disk::Access;

    const ROWS: TableDefinition<'static, u64, &'static [u8]> = TableDefinition::new("rows");

    fn secret(row: u64) -> Vec<u8> {
        // Some rows share a page, some fill one, some take several.
        let length = [40, 200, 4_000, 9_000, 64_000][row as usize % 5];
        format!("<secret {row:06}>").into_bytes().repeat(length / 15)
    }

    struct Rows {
        database: OpenDatabase,
        path: DiskPath,
        _home: TempDir,
    }

    impl Rows {
        /// Rows below 200, of which only every third was kept.
        fn after_removals() -> Self {
            let home = tempfile::tempdir().unwrap();
            let path = DiskPath::from(home.path()).join("rows.redb");
            let database = OpenDatabase::whole(path.open(Access::Create).unwrap(), &path, 1 << 20).unwrap();
            let rows = Self { database, path, _home: home };
            (0..200).step_by(10).for_each(|first| rows.change(first..first + 10, []));
            (0..200).step_by(3).for_each(|kept| rows.change([], [kept + 1, kept + 2]));
            assert!(rows.found().len() > rows.read().len(), "removing alone leaves bytes behind");
            rows
        }

        fn change(&self, put: impl IntoIterator<Item = u64>, remove: impl IntoIterator<Item = u64>) {
            let mut transaction = self.database.begin_write().unwrap();
            transaction.set_quick_repair(true);
            let mut rows = transaction.open_table(ROWS).unwrap();
            put.into_iter().for_each(|row| drop(rows.insert(row, secret(row).as_slice()).unwrap()));
            remove.into_iter().for_each(|row| drop(rows.remove(row).unwrap()));
            drop(rows);
            transaction.commit().unwrap();
        }

        fn free_pages(&self) -> FreePages {
            FreePages::of(&self.database, &self.path).unwrap().expect("nobody else overwrites them")
        }

        fn overwrite(&self, free: FreePages) -> Result<(), StorageError> {
            free.overwrite(&self.path, || Transaction::begin(&self.database, &self.path)?.commit())
        }

        /// The rows below 200 whose bytes stand somewhere in the file.
        fn found(&self) -> BTreeSet<u64> {
            let bytes = fs::read(&*self.path).unwrap();
            let marks = memchr::memmem::find_iter(&bytes, b"<secret 000").map(|at| &bytes[at + 11..at + 14]);
            marks.filter_map(|row| str::from_utf8(row).ok()?.parse().ok()).collect()
        }

        /// The rows below 200 as whoever opens the file finds them, who checks all of its pages.
        fn read(&self) -> BTreeSet<u64> {
            let database = crate::overlay::open_over(&self.path).unwrap();
            let rows = database.begin_read().unwrap().open_table(ROWS).unwrap();
            rows.iter().unwrap().map(|row| row.unwrap().0.value()).filter(|row| *row < 200).collect()
        }
    }

    fn kept() -> BTreeSet<u64> {
        (0..200).step_by(3).collect()
    }

    #[test]
    fn what_was_removed_is_nowhere_in_the_file_which_is_whole_and_no_longer() {
        let rows = Rows::after_removals();
        let bytes = rows.path.bytes().unwrap();
        rows.overwrite(rows.free_pages()).unwrap();
        assert_eq!((rows.found(), rows.read()), (kept(), kept()));
        assert!(rows.path.bytes().unwrap() <= bytes);
    }

    #[test]
    fn pages_that_others_have_taken_since_are_theirs_whether_the_file_grows_or_shrinks() {
        for (put, remove) in [(1_000..1_020, 0..0), (1_000..1_600, 0..0), (0..0, 2_000..2_600)] {
            let rows = Rows::after_removals();
            rows.change(remove.clone(), []);
            rows.change([], remove);
            let free = rows.free_pages();
            put.step_by(10).for_each(|first| rows.change(first..first + 10, []));
            (0..4).for_each(|_| rows.change([], []));
            rows.overwrite(free).unwrap();
            assert_eq!((rows.found(), rows.read()), (kept(), kept()));
        }
    }

    #[test]
    fn nothing_is_lost_of_what_another_thread_writes_all_the_while() {
        let (rows, is_over, writer) = (Rows::after_removals(), AtomicBool::new(false), std::sync::Mutex::new(()));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for row in (1_000..5_000).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                    let _alone = writer.lock().unwrap();
                    rows.change([row], (row >= 1_020).then(|| row - 20));
                }
            });
            for _ in 0..10 {
                let free = writer.lock().map(|_alone| rows.free_pages()).unwrap();
                rows.overwrite(free).unwrap();
            }
            is_over.store(true, Ordering::Relaxed);
        });
        assert_eq!((rows.found(), rows.read()), (kept(), kept()));
    }

    #[test]
    fn nothing_is_overwritten_in_a_file_that_is_damaged() {
        let rows = Rows::after_removals();
        let (free, file) = (rows.free_pages(), rows.path.open(Access::Write).unwrap());
        for at in memchr::memmem::find_iter(&fs::read(&*rows.path).unwrap(), b"<secret 000003>") {
            file.write_at(at as u64, b"!").unwrap();
        }
        let before = fs::read(&*rows.path).unwrap();
        assert!(matches!(rows.overwrite(free), Err(StorageError::Corrupt { .. })));
        assert!(fs::read(&*rows.path).unwrap() == before);
    }

    #[test]
    fn nothing_is_overwritten_when_the_check_missed_a_page_that_is_in_use() {
        let rows = Rows::after_removals();
        let free = rows.free_pages();
        let before = fs::read(&*rows.path).unwrap();
        // As if the check had read all but the pages of one row.
        let marks = memchr::memmem::find_iter(&before, b"<secret 000003>");
        let missed: BTreeSet<usize> = marks.map(|at| at / PAGE).collect();
        for page in (0..before.len() / PAGE).filter(|page| !missed.contains(page)) {
            rows.database.file.keep((page * PAGE) as u64..(page * PAGE + 1) as u64);
        }
        let refused = free.overwrite_unread(&rows.path, || Ok(())).unwrap_err();
        assert!(matches!(refused, StorageError::Io { .. }), "{refused}");
        assert!(fs::read(&*rows.path).unwrap() == before);
    }

    #[test]
    fn a_check_that_opens_the_database_without_reading_it_is_not_believed() {
        let home = tempfile::tempdir().unwrap();
        let path = DiskPath::from(home.path()).join("rows.redb");
        // redb has nothing to check in a file without a commit.
        let database = OpenDatabase::whole(path.open(Access::Create).unwrap(), &path, 1 << 20).unwrap();
        let refused = Commit::last_of(&database.file).unwrap().check(&path).unwrap_err();
        assert!(matches!(refused, StorageError::Io { .. }), "{refused}");
    }

    #[test]
    fn only_one_overwrites_them_at_a_time() {
        let rows = Rows::after_removals();
        let first = rows.free_pages();
        assert!(FreePages::of(&rows.database, &rows.path).unwrap().is_none());
        drop(first);
        rows.free_pages();
    }
}
