//! Changes of rows: those of one transaction all come about, or none of them.

use std::path::{Path, PathBuf};

use redb::{Database, Durability, ReadableTable, Table, WriteTransaction};

use crate::error::StorageError;
use crate::gap::Gap;
use crate::packed::Change;
use crate::rows::{Bytes, Row, Rows, summed};
use crate::tables::Of;
use crate::unwritten::Unwritten;

/// Changes that come about once it is committed, and never if it is dropped. Whoever else wants to change rows waits.
pub(crate) struct Transaction {
    transaction: WriteTransaction,
    path: PathBuf,
}

impl Transaction {
    pub(crate) fn begin(database: &Database, path: &Path) -> Result<Self, StorageError> {
        let mut transaction = database.begin_write().map_err(StorageError::database(path))?;
        transaction.set_durability(Durability::Immediate).map_err(StorageError::database(path))?;
        // It implies two-phase commit: else redb would take the commit before this one if a page of it were damaged. What it
        // writes down for a repair is never read, for every opening goes through the whole file; but with it a reader
        // keeps the pages of redb's own lists too, which a shred counts on.
        transaction.set_quick_repair(true);
        Ok(Self { transaction, path: path.to_owned() })
    }

    /// Runs `change` over the rows as those before it have left them.
    pub(crate) fn change<T>(
        &self,
        change: impl FnOnce(&mut Changes<'_>) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        change(&mut Changes::open(&self.transaction, &self.path)?)
    }

    /// Makes all changes durable.
    pub(crate) fn commit(self) -> Result<(), StorageError> {
        self.transaction.commit().map_err(StorageError::database(&self.path))
    }

    /// Takes all changes back.
    pub(crate) fn abort(self) -> Result<(), StorageError> {
        self.transaction.abort().map_err(StorageError::database(&self.path))
    }
}

/// The rows while they are being changed.
pub(crate) struct Changes<'t> {
    path: &'t Path,
    tables: Vec<Table<'t, Bytes, Bytes>>,
    last_record_id: Option<Vec<u8>>,
    gap: Gap,
}

impl<'t> Changes<'t> {
    /// Runs `change` in one transaction, durable when this returns.
    pub(crate) fn commit<T>(
        database: &Database,
        path: &Path,
        change: impl FnOnce(&mut Changes<'_>) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let transaction = Transaction::begin(database, path)?;
        let changed = transaction.change(change)?;
        transaction.commit()?;
        Ok(changed)
    }

    /// Opens every table, making those that are not there.
    fn open(transaction: &'t WriteTransaction, path: &'t Path) -> Result<Self, StorageError> {
        let tables = Of::ALL
            .iter()
            .map(|of| transaction.open_table(of.definition()))
            .collect::<Result<_, _>>()
            .map_err(StorageError::database(path))?;
        let opened = Self { path, tables, last_record_id: None, gap: Gap::default() };
        Ok(Self { last_record_id: opened.find_last_record_id()?, ..opened })
    }

    pub(crate) fn put(&mut self, of: Of, key: &[u8], value: &[u8]) -> Result<(), StorageError> {
        self.change(of, &[(key, Some(value))])
    }

    pub(crate) fn remove(&mut self, of: Of, key: &[u8]) -> Result<(), StorageError> {
        self.change(of, &[(key, None)])
    }

    /// Puts rows of one table, which come in the order of their keys.
    pub(crate) fn put_all(
        &mut self,
        of: Of,
        rows: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)],
    ) -> Result<(), StorageError> {
        let changes: Vec<Change<'_>> = rows.iter().map(|(key, value)| (key.as_ref(), Some(value.as_ref()))).collect();
        self.change(of, &changes)
    }

    /// Changes rows of one table, which come in the order of their keys.
    pub(crate) fn change(&mut self, of: Of, changes: &[Change<'_>]) -> Result<(), StorageError> {
        if let (Of::Recorded | Of::Refused, Some((last, _))) = (of, changes.last()) {
            self.last_record_id = self.last_record_id.take().max(Some(last.to_vec()));
            self.gap = Gap::default();
        }
        let table = &mut self.tables[of as usize];
        let changed = match of.packed() {
            Some(packed) => packed.change(table, changes),
            None => changes.iter().try_for_each(|(key, value)| match value {
                Some(value) => table.insert(*key, summed(of, key, value).as_slice()).map(drop),
                None => table.remove(*key).map(drop),
            }),
        };
        changed.map_err(StorageError::database(self.path))
    }

    /// Takes all rows out of a table that has them one by one.
    pub(crate) fn take_unpacked(&mut self, of: Of) -> Result<Vec<Row>, StorageError> {
        let table = &mut self.tables[of as usize];
        let failed = || StorageError::database(self.path);
        let mut rows = Vec::new();
        for row in table.iter().map_err(failed())? {
            let (key, stored) = row.map_err(failed())?;
            rows.push((key.value().to_vec(), stored.value().to_vec()));
        }
        table.retain(|_, _| false).map_err(failed())?;
        let checked = |(key, stored): Row| self.checked(of, &key, stored).map(|value| (key, value));
        rows.into_iter().map(checked).collect()
    }
}

impl<'t> Rows for Changes<'t> {
    type Table = Table<'t, Bytes, Bytes>;

    fn table(&self, of: Of) -> &Self::Table {
        &self.tables[of as usize]
    }

    fn path(&self) -> &Path {
        self.path
    }

    fn unwritten(&self) -> Option<&Unwritten> {
        None
    }

    fn last_record_id(&self) -> Option<&[u8]> {
        self.last_record_id.as_deref()
    }

    fn gap(&self) -> &Gap {
        &self.gap
    }
}

/// The rows as they are being changed, and over them those that are written later.
pub(crate) struct WithUnwritten<'a, 't> {
    pub(crate) changes: &'a Changes<'t>,
    pub(crate) unwritten: &'a Unwritten,
}

impl<'t> Rows for WithUnwritten<'_, 't> {
    type Table = Table<'t, Bytes, Bytes>;

    fn table(&self, of: Of) -> &Self::Table {
        self.changes.table(of)
    }

    fn path(&self) -> &Path {
        self.changes.path()
    }

    fn unwritten(&self) -> Option<&Unwritten> {
        Some(self.unwritten)
    }

    fn last_record_id(&self) -> Option<&[u8]> {
        self.changes.last_record_id()
    }

    fn gap(&self) -> &Gap {
        self.changes.gap()
    }
}
