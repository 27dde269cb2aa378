//! Shredding: bytes that a database no longer speaks of are overwritten in its file.

use std::io;
use std::ops::Range;
use std::path::Path;

use redb::{Database, Durability, StorageBackend, TableDefinition, WriteTransaction};

use crate::disk::{Access, DiskPath};
use crate::error::StorageError;

/// Overwrites every page of the file that holds nothing any more.
///
/// redb never changes a page in its place: it writes another one and, once nobody reads the old one, takes it for free.
/// What stood there stays until the page is used again. So the free pages are used up here, each for one row that fills
/// it to the last byte; only when there is none left does the file grow, and that is how the end is known. Then the rows
/// go again, and their pages are free as before.
///
/// Others may write meanwhile: whatever they free was not free before, and so holds nothing that was to be shredded. That
/// they make the file grow says nothing, since what they write may need many pages in a row. They may not read what was so
/// before the bytes were removed, because those pages are not free then.
pub(crate) fn overwrite_free_pages(database: &dyn DatabaseOf, path: &DiskPath) -> Result<(), StorageError> {
    for _ in 0..CHANGES_TO_FREE {
        database.with(&mut |database| forget_filling(database, path))?;
    }
    let (mut next, mut grown) = (0, false);
    while !grown {
        database.with(&mut |database| {
            commit(database, path, |transaction| {
                // From here to the end of the change nobody else writes.
                let before = path.bytes()?;
                let mut filling = transaction.open_table(FILLING).map_err(failed(path))?;
                let end = next + ROWS_AT_ONCE;
                while next < end && !grown {
                    filling.insert(next, FILLER.as_slice()).map_err(failed(path))?;
                    next += 1;
                    grown = path.bytes()? > before;
                }
                Ok(())
            })?;
            if grown {
                // Whoever wrote now would find room only behind everything else, and the file would stay as long as it has
                // become: twice as long each time.
                (0..CHANGES_TO_FREE).try_for_each(|_| forget_filling(database, path))?;
            }
            Ok(())
        })?;
    }
    // With each change redb gives back a part of what is free at the end of the file.
    for _ in 0..CHANGES_TO_SHRINK {
        database.with(&mut |database| forget_filling(database, path))?;
    }
    Ok(())
}

/// A database that may be exchanged for another one between two calls.
pub(crate) trait DatabaseOf {
    /// Hands the database of now to `change`. Nobody else writes to it meanwhile.
    fn with(&self, change: &mut dyn FnMut(&Database) -> Result<(), StorageError>) -> Result<(), StorageError>;
}

/// Overwrites every file in a directory and removes it.
pub(crate) fn destroy_all(directory: &DiskPath) -> Result<(), StorageError> {
    directory.list()?.iter().try_for_each(destroy)?;
    directory.remove()
}

/// Overwrites a file and removes it.
pub(crate) fn destroy(path: &DiskPath) -> Result<(), StorageError> {
    if !path.exists() {
        return Ok(());
    }
    let file = path.open(Access::Write)?;
    let bytes = file.bytes()?;
    let zeros = vec![0; bytes.min(PIECE_BYTES as u64) as usize];
    for at in (0..bytes).step_by(PIECE_BYTES) {
        file.write_at(at, &zeros[..zeros.len().min((bytes - at) as usize)])?;
    }
    file.sync()?;
    path.remove()
}

/// Overwrites a part of a file, durably. Where there are only zeros, which may be most of it, nothing is written.
pub(crate) fn blank(file: &dyn StorageBackend, part: Range<u64>) -> io::Result<()> {
    let (mut piece, mut is_changed) = (Vec::new(), false);
    for at in part.clone().step_by(PIECE_BYTES) {
        piece.resize(PIECE_BYTES.min((part.end - at) as usize), 0);
        // What cannot be read may still be overwritten.
        if file.read(at, &mut piece).is_err() || piece.iter().any(|byte| *byte != 0) {
            piece.fill(0);
            file.write(at, &piece)?;
            is_changed = true;
        }
    }
    if is_changed { file.sync_data() } else { Ok(()) }
}

fn forget_filling(database: &Database, path: &Path) -> Result<(), StorageError> {
    commit(database, path, |transaction| transaction.delete_table(FILLING).map(drop).map_err(failed(path)))
}

fn commit(
    database: &Database,
    path: &Path,
    change: impl FnOnce(&WriteTransaction) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let mut transaction = database.begin_write().map_err(StorageError::database(path))?;
    transaction.set_durability(Durability::Immediate).map_err(StorageError::database(path))?;
    transaction.set_quick_repair(true);
    change(&transaction)?;
    transaction.commit().map_err(StorageError::database(path))
}

fn failed<E: Into<redb::Error>>(path: &Path) -> impl FnOnce(E) -> StorageError + use<'_, E> {
    StorageError::database(path)
}

/// What a change leaves behind is free after the next one, or the one after that.
const CHANGES_TO_FREE: u32 = 2;
/// After so many, the file is about as long as before.
const CHANGES_TO_SHRINK: u32 = 4;
/// Rows that are written in one transaction: others wait for it.
const ROWS_AT_ONCE: u64 = 1_024;
/// A page of redb, less what it says about its one row: kind and number of rows 4, end of the value 4, key 8.
const FILLER: [u8; 4_096 - 16] = [0; 4_096 - 16];
const FILLING: TableDefinition<'static, u64, &'static [u8]> = TableDefinition::new("filling");
/// Overwritten at once.
const PIECE_BYTES: usize = 1 << 20;

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::BTreeMap;
    use std::fs;

    use redb::{ReadableDatabase, ReadableTable};

    use super::*;

    const ROWS: TableDefinition<'static, u64, &'static [u8]> = TableDefinition::new("rows");

    fn secret(row: u64) -> Vec<u8> {
        // Some rows share a page, some fill one, some take several.
        let length = [40, 200, 4_000, 9_000, 64_000][row as usize % 5];
        format!("<secret {row:06}>").into_bytes().repeat(length / 15)
    }

    /// The rows whose bytes stand somewhere in the file.
    fn found(path: &Path) -> Vec<u64> {
        let bytes = fs::read(path).unwrap();
        let marks = bytes.windows(15).filter(|window| window.starts_with(b"<secret ") && window.ends_with(b">"));
        let rows = marks.map(|mark| (std::str::from_utf8(&mark[8..14]).unwrap().parse().unwrap(), ()));
        rows.collect::<BTreeMap<_, _>>().into_keys().collect()
    }

    /// A database of 200 rows, two thirds of which were removed; and the rows that were kept.
    fn with_removed_rows(path: &Path) -> (Database, Vec<u64>) {
        let database = Database::create(path).unwrap();
        for first in (0..200).step_by(10) {
            commit(&database, path, |transaction| {
                let mut rows = transaction.open_table(ROWS).unwrap();
                for row in first..first + 10 {
                    rows.insert(row, secret(row).as_slice()).unwrap();
                }
                Ok(())
            })
            .unwrap();
        }
        assert_eq!(found(path), (0..200).collect::<Vec<u64>>());

        for row in (0..200).filter(|row| row % 3 != 0) {
            commit(&database, path, |transaction| {
                transaction.open_table(ROWS).unwrap().remove(row).unwrap();
                Ok(())
            })
            .unwrap();
        }
        let kept: Vec<u64> = (0..200).step_by(3).collect();
        assert!(found(path).len() > kept.len(), "removing alone leaves bytes behind");
        (database, kept)
    }

    /// Somebody else, who writes a value for which there is no room just before the free pages are filled.
    struct Busy<'a> {
        database: &'a Database,
        path: &'a DiskPath,
        changes: Cell<u64>,
    }

    impl DatabaseOf for Busy<'_> {
        fn with(&self, change: &mut dyn FnMut(&Database) -> Result<(), StorageError>) -> Result<(), StorageError> {
            if self.changes.replace(self.changes.get() + 1) == 2 {
                let before = self.path.bytes()?;
                commit(self.database, self.path, |transaction| {
                    let value = vec![7; before as usize];
                    transaction.open_table(ROWS).unwrap().insert(1_000, value.as_slice()).unwrap();
                    Ok(())
                })?;
                assert!(self.path.bytes()? > before);
            }
            change(self.database)
        }
    }

    impl DatabaseOf for Database {
        fn with(&self, change: &mut dyn FnMut(&Database) -> Result<(), StorageError>) -> Result<(), StorageError> {
            change(self)
        }
    }

    /// Somebody else, who adds a row whenever the database is free.
    struct Growing<'a>(&'a Database, &'a DiskPath, Cell<u64>);

    impl DatabaseOf for Growing<'_> {
        fn with(&self, change: &mut dyn FnMut(&Database) -> Result<(), StorageError>) -> Result<(), StorageError> {
            let Self(database, path, rows) = self;
            let row = rows.replace(rows.get() + 1);
            commit(database, path, |transaction| {
                transaction.open_table(ROWS).unwrap().insert(1_000 + row, secret(row).as_slice()).unwrap();
                Ok(())
            })?;
            change(database)
        }
    }

    #[test]
    fn a_file_that_others_write_to_does_not_grow_with_every_time() {
        let directory = tempfile::tempdir().unwrap();
        let path = DiskPath::from(directory.path()).join("rows.redb");
        let (database, _) = with_removed_rows(&path);
        let growing = Growing(&database, &path, Cell::new(0));
        let mut lengths = vec![path.bytes().unwrap()];
        for _ in 0..8 {
            overwrite_free_pages(&growing, &path).unwrap();
            lengths.push(path.bytes().unwrap());
        }
        assert!(lengths[8] <= 4 * lengths[0], "{lengths:?}");
    }

    #[test]
    fn what_was_removed_is_overwritten_while_others_make_the_file_grow() {
        let directory = tempfile::tempdir().unwrap();
        let path = DiskPath::from(directory.path()).join("rows.redb");
        let (database, kept) = with_removed_rows(&path);
        overwrite_free_pages(&Busy { database: &database, path: &path, changes: Cell::new(0) }, &path).unwrap();
        assert_eq!(found(&path), kept);
    }

    #[test]
    fn what_was_removed_is_nowhere_in_the_file_and_what_stays_is_whole() {
        let directory = tempfile::tempdir().unwrap();
        let path = DiskPath::from(directory.path()).join("rows.redb");
        let (database, kept) = with_removed_rows(&path);
        overwrite_free_pages(&database, &path).unwrap();
        assert_eq!(found(&path), kept);

        let length_once = path.bytes().unwrap();
        for _ in 0..3 {
            overwrite_free_pages(&database, &path).unwrap();
        }
        assert!(path.bytes().unwrap() <= 2 * length_once, "the file does not grow with every time");
        let read = database.begin_read().unwrap();
        let rows = read.open_table(ROWS).unwrap();
        let rows: Vec<(u64, Vec<u8>)> = rows
            .iter()
            .unwrap()
            .map(|row| row.map(|(key, value)| (key.value(), value.value().to_vec())).unwrap())
            .collect();
        assert_eq!(rows, kept.iter().map(|row| (*row, secret(*row))).collect::<Vec<_>>());
    }
}
