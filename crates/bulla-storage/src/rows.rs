//! Rows in redb: every value with a checksum that also covers where it belongs.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use itertools::{Either, EitherOrBoth, Itertools};
use redb::{
    AccessGuard, Database, ReadOnlyTable, ReadTransaction, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    TableHandle,
};

use crate::contain::contain;
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::gap::Gap;
use crate::overlay::open_beside;
use crate::tables::Of;
use crate::unwritten::Unwritten;

/// Keys and values.
pub(crate) type Bytes = &'static [u8];

/// A row as read.
pub(crate) type Row = (Vec<u8>, Vec<u8>);

type Read<'a> = Result<(AccessGuard<'a, Bytes>, AccessGuard<'a, Bytes>), redb::StorageError>;

/// Tables that can be read: those of a snapshot, or those of a transaction being written. What a snapshot has of rows that
/// redb does not have yet lies over them.
pub(crate) trait Rows {
    /// How redb calls such a table.
    type Table: ReadableTable<Bytes, Bytes>;

    fn table(&self, of: Of) -> &Self::Table;

    /// The database file, for errors.
    fn path(&self) -> &Path;

    /// Rows that redb does not have yet.
    fn unwritten(&self) -> Option<&Unwritten>;

    /// No record id is above this one; `None` when there are none.
    fn last_record_id(&self) -> Option<&[u8]>;

    /// Record ids that are known to have no row here.
    fn gap(&self) -> &Gap;

    fn get(&self, of: Of, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        if let Some(value) = self.unwritten().and_then(|unwritten| unwritten.get(of, key)) {
            return Ok(value.map(<[u8]>::to_vec));
        }
        contain(self.path(), || self.stored(of, key)?.map(|stored| self.checked(of, key, stored)).transpose())
    }

    /// What redb has for a key: the value and its checksum.
    fn stored(&self, of: Of, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let stored = match of.packed() {
            Some(packed) => packed.get(self.table(of), key),
            None => self.table(of).get(key).map(|value| value.map(|value| value.value().to_vec())),
        };
        stored.map_err(StorageError::database(self.path()))
    }

    /// The first `limit` rows between two keys.
    fn range(&self, of: Of, range: (Bound<&[u8]>, Bound<&[u8]>), limit: usize) -> Result<Vec<Row>, StorageError> {
        let checked = |(key, stored): Row| {
            let value = self.checked(of, &key, stored)?;
            Ok((key, value))
        };
        contain(self.path(), || self.stored_between(of, range)?.take(limit).map(|row| row.and_then(checked)).collect())
    }

    /// Every row, in the order of the keys.
    fn each(&self, of: Of, mut take: impl FnMut(&[u8], &[u8]) -> Result<(), StorageError>) -> Result<(), StorageError> {
        contain(self.path(), || {
            for row in self.stored_between(of, ALL)? {
                let (key, stored) = row?;
                take(&key, &self.checked(of, &key, stored)?)?;
            }
            Ok(())
        })
    }

    /// The last row at or below `key`, of a table that redb has all rows of.
    fn at_or_below(&self, of: Of, key: &[u8]) -> Result<Option<Row>, StorageError> {
        contain(self.path(), || {
            let mut rows = self.table(of).range::<&[u8]>(..=key).map_err(StorageError::database(self.path()))?;
            rows.next_back().map(|row| self.checked_row(of, row)).transpose()
        })
    }

    /// The highest key, of a table that redb has all rows of.
    fn last_key(&self, of: Of) -> Result<Option<Vec<u8>>, StorageError> {
        let last = match of.packed() {
            Some(packed) => packed.last_key(self.table(of)),
            None => self.table(of).last().map(|row| row.map(|(key, _)| key.value().to_vec())),
        };
        last.map_err(StorageError::database(self.path()))
    }

    /// The key of the first row from `key` on, of a table that redb has all rows of; `None` when there is no more. It may be
    /// `key` itself where rows are damaged.
    fn next_key(&self, of: Of, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let next = match of.packed() {
            Some(packed) => packed.next_key(self.table(of), key),
            None => self.table(of).range::<&[u8]>(key..).and_then(|mut rows| rows.next().transpose()).map(|row| {
                row.map(|(next, stored)| {
                    unsummed(of, next.value(), stored.value()).map_or(key, |_| next.value()).to_vec()
                })
            }),
        };
        next.map_err(StorageError::database(self.path()))
    }

    /// The highest key of those tables that have record ids for keys.
    fn find_last_record_id(&self) -> Result<Option<Vec<u8>>, StorageError> {
        Ok(self.last_key(Of::Recorded)?.max(self.last_key(Of::Refused)?))
    }

    /// Number of rows.
    fn len(&self, of: Of) -> Result<u64, StorageError> {
        let is_counted = of.packed().is_some() || self.unwritten().is_some_and(|unwritten| unwritten.has_any(of));
        contain(self.path(), || match is_counted {
            true => self.stored_between(of, ALL)?.try_fold(0, |rows, row| row.map(|_| rows + 1)),
            false => self.table(of).len().map_err(StorageError::database(self.path())),
        })
    }

    /// A row as its bytes are, checksum and all.
    fn raw(&self, of: Of, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        if let Some(value) = self.unwritten().and_then(|unwritten| unwritten.get(of, key)) {
            return Ok(value.map(|value| summed(of, key, value)));
        }
        contain(self.path(), || self.stored(of, key))
    }

    /// The first `limit` rows between two keys, as their bytes are.
    fn raw_range(&self, of: Of, range: (Bound<&[u8]>, Bound<&[u8]>), limit: usize) -> Result<Vec<Row>, StorageError> {
        contain(self.path(), || self.stored_between(of, range)?.take(limit).collect())
    }

    /// All rows between two keys, as their bytes are. redb may panic on damaged pages: the caller contains that.
    fn stored_between<'a>(
        &'a self,
        of: Of,
        range: (Bound<&'a [u8]>, Bound<&'a [u8]>),
    ) -> Result<impl Iterator<Item = Result<Row, StorageError>>, StorageError> {
        let written = match of.packed() {
            Some(packed) => packed.between(self.table(of), range).map(Either::Left),
            None => self.table(of).range::<&[u8]>(range).map(|rows| {
                Either::Right(rows.map(|row| row.map(|(key, value)| (key.value().to_vec(), value.value().to_vec()))))
            }),
        };
        let written = written.map_err(StorageError::database(self.path()))?;
        let unwritten = self.unwritten().into_iter().flat_map(move |unwritten| unwritten.between(of, range));
        let both = written.merge_join_by(unwritten, |written, (key, _)| match written {
            Ok((written, _)) => written.as_slice().cmp(key),
            // It is to be told at once.
            Err(_) => Ordering::Less,
        });
        Ok(both.filter_map(move |row| match row {
            EitherOrBoth::Left(row) => Some(row.map_err(StorageError::database(self.path()))),
            EitherOrBoth::Right((key, value)) | EitherOrBoth::Both(_, (key, value)) => {
                value.map(|value| Ok((key.to_vec(), summed(of, key, value))))
            }
        }))
    }

    fn checked_row(&self, of: Of, row: Read<'_>) -> Result<Row, StorageError> {
        let (key, value) = row.map_err(StorageError::database(self.path()))?;
        Ok((key.value().to_vec(), self.checked(of, key.value(), value.value().to_vec())?))
    }

    fn checked(&self, of: Of, key: &[u8], mut stored: Vec<u8>) -> Result<Vec<u8>, StorageError> {
        let bytes = unsummed(of, key, &stored).map(<[u8]>::len);
        stored.truncate(bytes.ok_or_else(|| self.corrupt_row(of, key, "its value does not match its checksum"))?);
        Ok(stored)
    }

    fn corrupt_row(&self, of: Of, key: &[u8], detail: &str) -> StorageError {
        let what = format!("row {} of table {} in {}", hex(key), of.name(), self.path().display());
        StorageError::corrupt(what, detail)
    }
}

/// The rows as of the last stored block. Cheap to share, but it pins pages: take a newer one when there is one.
pub(crate) struct Snapshot {
    path: PathBuf,
    tables: Vec<ReadOnlyTable<Bytes, Bytes>>,
    pub(crate) unwritten: Unwritten,
    last_record_id: Option<Vec<u8>>,
    gap: Gap,
    /// Of rows that are read from the disk: keeps their pages there.
    _pages_stay: Option<ReadTransaction>,
}

impl Snapshot {
    /// As redb has them: [`Snapshot::with`] the others they are those of the last stored block.
    pub(crate) fn take(database: &impl ReadableDatabase, path: &Path) -> Result<Self, StorageError> {
        contain(path, || {
            let read = database.begin_read().map_err(StorageError::database(path))?;
            let tables: Result<Vec<_>, _> = Of::ALL.iter().map(|of| read.open_table(of.definition())).collect();
            let tables = tables.map_err(StorageError::database(path))?;
            let (path, unwritten) = (path.to_owned(), Unwritten::default());
            let taken = Self { path, tables, unwritten, last_record_id: None, gap: Gap::default(), _pages_stay: None };
            Ok(Self { last_record_id: taken.find_last_record_id()?, ..taken })
        })
    }

    /// These rows, and over them those that redb does not have yet.
    pub(crate) fn with(self, unwritten: Unwritten) -> Self {
        Self { unwritten, ..self }
    }

    /// The same rows, read from the disk instead of from memory.
    pub(crate) fn on_disk(database: &Database, path: &DiskPath) -> Result<Self, StorageError> {
        let (beside, pages_stay) = open_beside(database, path)?;
        Ok(Self { _pages_stay: Some(pages_stay), ..Self::take(&beside, path)? })
    }
}

/// The tables that are not there.
pub(crate) fn lacking(database: &Database, path: &Path) -> Result<Vec<Of>, StorageError> {
    contain(path, || {
        let read = database.begin_read().map_err(StorageError::database(path))?;
        let tables = read.list_tables().map_err(StorageError::database(path))?;
        let names: BTreeSet<String> = tables.map(|table| table.name().to_owned()).collect();
        Ok(Of::ALL.into_iter().filter(|of| !names.contains(of.name())).collect())
    })
}

/// A row of a table that is not packed, whichever other tables there are; `None` also when its checksum does not fit.
pub(crate) fn row_alone(database: &Database, path: &Path, of: Of, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
    contain(path, || {
        let read = database.begin_read().map_err(StorageError::database(path))?;
        let table = read.open_table(of.definition()).map_err(StorageError::database(path))?;
        let stored = table.get(key).map_err(StorageError::database(path))?;
        Ok(stored.and_then(|stored| unsummed(of, key, stored.value()).map(<[u8]>::to_vec)))
    })
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshot").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Rows for Snapshot {
    type Table = ReadOnlyTable<Bytes, Bytes>;

    fn table(&self, of: Of) -> &Self::Table {
        &self.tables[of as usize]
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn unwritten(&self) -> Option<&Unwritten> {
        Some(&self.unwritten)
    }

    fn last_record_id(&self) -> Option<&[u8]> {
        self.last_record_id.as_deref()
    }

    fn gap(&self) -> &Gap {
        &self.gap
    }
}

/// The keys that begin with `prefix` and come after `prefix || after`.
pub(crate) fn after(prefix: &[u8], after: Option<&[u8]>) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let start = match after {
        Some(after) => Bound::Excluded([prefix, after].concat()),
        None => Bound::Included(prefix.to_vec()),
    };
    // The first key that no longer begins with the prefix.
    let mut end = prefix.to_vec();
    while end.last() == Some(&0xff) {
        end.pop();
    }
    match end.last_mut() {
        Some(last) => {
            *last += 1;
            (start, Bound::Excluded(end))
        }
        None => (start, Bound::Unbounded),
    }
}

/// Borrows the keys of a range.
pub(crate) fn borrowed(range: &(Bound<Vec<u8>>, Bound<Vec<u8>>)) -> (Bound<&[u8]>, Bound<&[u8]>) {
    (range.0.as_ref().map(Vec::as_slice), range.1.as_ref().map(Vec::as_slice))
}

/// What is stored for a value: the value and its checksum.
pub(crate) fn summed(of: Of, key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut stored = Vec::with_capacity(value.len() + 4);
    stored.extend_from_slice(value);
    stored.extend_from_slice(&checksum(of, [key, value]));
    stored
}

/// The value in what is stored; `None` when its checksum does not fit.
pub(crate) fn unsummed<'a>(of: Of, key: &[u8], stored: &'a [u8]) -> Option<&'a [u8]> {
    let (value, sum) = stored.split_last_chunk()?;
    (*sum == checksum(of, [key, value])).then_some(value)
}

/// CRC-32C of the table's name, the key and the value, in however many parts those two come.
pub(crate) fn checksum<const N: usize>(of: Of, parts: [&[u8]; N]) -> [u8; 4] {
    static OF_NAMES: LazyLock<[u32; Of::ALL.len()]> =
        LazyLock::new(|| Of::ALL.map(|of| crc32c::crc32c(of.name().as_bytes())));
    parts.into_iter().fold(OF_NAMES[of as usize], crc32c::crc32c_append).to_be_bytes()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Every key.
pub(crate) const ALL: (Bound<&[u8]>, Bound<&[u8]>) = (Bound::Unbounded, Bound::Unbounded);
