//! The pages that a database no longer speaks of are overwritten in its file, while others go on writing.
//!
//! redb never changes a page in its place, and what stood in one that is free stays until it is used again. It does not tell
//! which those are. So its last commit is opened a second time and checked whole, which reads every page that it needs:
//!
//! ```text
//!   in use:  read by that check, or written since just before that commit          all others: zeros
//! ```
//!
//! A check that fails overwrites nothing. Decision 69 says why the free pages are not used up by rows instead.

use std::io;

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
    commit: Checked,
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
        let commit = Checked::last_of(&database.file).map_err(StorageError::io("read", path))?;
        Ok(Some(Self { watch, commit, pages_stay }))
    }

    /// Overwrites them, durably. `commit` is to commit anything: an fsync from here could be told of a failure in the place of
    /// the database.
    pub(crate) fn overwrite(
        self,
        path: &DiskPath,
        mut commit: impl FnMut() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        self.commit.check(path)?;
        drop(self.pages_stay);
        let mut written = 0;
        for at in self.watch.not_in_use() {
            written += usize::from(self.watch.blank_unless_in_use(at).map_err(StorageError::io("write", path))?);
            if written == PAGES_AT_ONCE {
                commit()?;
                written = 0;
            }
        }
        commit()
    }
}

/// A commit of a file that is watched: what is read of it is in use.
#[derive(Debug)]
struct Checked {
    file: Overlay,
    watched: WatchedFile,
}

impl Checked {
    /// The first page is kept as it is now, so that no later commit is seen.
    fn last_of(watched: &WatchedFile) -> io::Result<Self> {
        let (file, mut first) = (Overlay::over(watched.clone())?, [0; PAGE]);
        file.read(0, &mut first)?;
        file.write(0, &first)?;
        Ok(Self { file, watched: watched.clone() })
    }

    /// Holds every page against its checksum. The repair that would follow, and read them all again, is broken off.
    fn check(self, path: &DiskPath) -> Result<(), StorageError> {
        let mut builder = Builder::new();
        builder.set_cache_size(BESIDE_CACHE_BYTES).set_check_integrity_on_open(true).set_repair_callback(|repair| {
            if repair.progress() >= ALL_CHECKED {
                repair.abort();
            }
        });
        contain(path, || match builder.create_with_backend(self) {
            Ok(_) | Err(DatabaseError::RepairAborted) => Ok(()),
            // Nothing is written here: a page that cannot be read is as damaged as one that is wrong.
            Err(error) => Err(StorageError::corrupt(path.display().to_string(), error.to_string())),
        })
    }
}

impl StorageBackend for Checked {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.watched.keep(offset..offset + out.len() as u64);
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.file.write(offset, data)
    }
}

/// How far a repair has come when all checksums were right: `do_repair` in `db.rs` of redb 4.5.0, the one release that is used.
const ALL_CHECKED: f64 = 0.6;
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
    fn only_one_overwrites_them_at_a_time() {
        let rows = Rows::after_removals();
        let first = rows.free_pages();
        assert!(FreePages::of(&rows.database, &rows.path).unwrap().is_none());
        drop(first);
        rows.free_pages();
    }
}
