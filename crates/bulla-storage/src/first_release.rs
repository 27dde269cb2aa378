//! Databases of earlier releases: what those kept in another way is put where it belongs now, when they are opened.

use std::path::Path;

use redb::Database;

use crate::changes::Changes;
use crate::error::StorageError;
use crate::rows::{Row, lacking, row_alone};
use crate::store::{FORMAT, LEDGER_FORMAT, ledger_format};
use crate::tables::Of;

/// Adds the tables that were not known then, and packs those that were not packed. Should any other be missing, or one of
/// them in a newer database, its name was damaged.
///
/// # Errors
/// [`StorageError::FormatVersion`] when a later release wrote the database: that may have other tables.
pub(crate) fn bring_up(database: &Database, path: &Path) -> Result<(), StorageError> {
    let format = row_alone(database, path, Of::Meta, FORMAT)?.and_then(|format| format.try_into().ok());
    let format = format.map(u32::from_be_bytes);
    if let Some(found) = format.filter(|found| *found > LEDGER_FORMAT) {
        return Err(StorageError::FormatVersion { path: path.to_owned(), found, supported: LEDGER_FORMAT });
    }
    match lacking(database, path)?[..] {
        [Of::Recorded] | [Of::Recorded, Of::Erased, Of::Incidents] => Changes::commit(database, path, take_over),
        // Its rows stay. The release that wrote them would take the blocks that are stored from now on for damaged.
        [] if format == Some(SECOND_FORMAT) => {
            Changes::commit(database, path, |changes| changes.put(Of::Meta, FORMAT, &LEDGER_FORMAT.to_be_bytes()))
        }
        _ => Ok(()),
    }
}

fn take_over(changes: &mut Changes<'_>) -> Result<(), StorageError> {
    if ledger_format(changes)? != FIRST_FORMAT {
        return Err(StorageError::corrupt("the table of recorded ids", "it is missing"));
    }
    changes.put(Of::Meta, FORMAT, &LEDGER_FORMAT.to_be_bytes())?;
    // Recorded and refused ids were in one table.
    let (recorded, refused): (Vec<Row>, Vec<Row>) =
        changes.take_unpacked(Of::Refused)?.into_iter().partition(|(_, row)| row.first() == Some(&RECORDED));
    changes.put_all(Of::Refused, &refused)?;
    let recorded: Vec<Row> = recorded.into_iter().map(|(key, row)| (key, row[1..].to_vec())).collect();
    changes.put_all(Of::Recorded, &recorded)?;
    for of in [Of::Assets, Of::Positions, Of::Holdings] {
        let rows = changes.take_unpacked(of)?;
        changes.put_all(of, &rows)?;
    }
    Ok(())
}

const FIRST_FORMAT: u32 = 1;
const SECOND_FORMAT: u32 = 2;
/// What the row of a recorded id began with.
const RECORDED: u8 = 0;

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::rows::summed;

    /// A whole database of the next format, with none of the tables that are known here but the one that says so.
    pub(crate) fn of_a_later_release(path: &Path) -> Database {
        let database = Database::create(path).unwrap();
        let write = database.begin_write().unwrap();
        let format = summed(Of::Meta, FORMAT, &(LEDGER_FORMAT + 1).to_be_bytes());
        write.open_table(Of::Meta.definition()).unwrap().insert(FORMAT, &*format).unwrap();
        write.commit().unwrap();
        database
    }

    #[test]
    fn a_database_of_a_later_release_is_refused_as_such_whatever_tables_it_has() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("ledger.redb");
        let refused = bring_up(&of_a_later_release(&path), &path);
        assert!(matches!(refused, Err(StorageError::FormatVersion { found: 4, supported: 3, .. })), "{refused:?}");
    }
}
