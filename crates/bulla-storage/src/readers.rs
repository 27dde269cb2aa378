//! Who reads rows as of when: a page that somebody may still read is not free, so nothing in it can be destroyed.

use std::sync::{Arc, Mutex, Weak};

use redb::Database;

use crate::error::StorageError;
use crate::ledger::Ledger;
use crate::rows::Snapshot;
use crate::unwritten::Unwritten;

/// The rows that were taken from the database, for as long as somebody has them.
#[derive(Debug, Default)]
pub(crate) struct Readers {
    /// Oldest first.
    taken: Mutex<Vec<Weak<Snapshot>>>,
    /// Those that a scrub goes through. It may take days over them and can go on with newer ones, so it is only lent them.
    lent: Mutex<Option<Arc<Snapshot>>>,
}

impl Readers {
    /// Takes note of rows that are newer than all before.
    pub(crate) fn remember(&self, rows: &Arc<Snapshot>) {
        let mut taken = self.taken.lock().expect(NO_PANIC);
        taken.retain(|rows| rows.strong_count() > 0);
        taken.push(Arc::downgrade(rows));
    }

    /// Whether anybody has older rows than these.
    pub(crate) fn have_older(&self, rows: &Arc<Snapshot>) -> bool {
        let taken = self.taken.lock().expect(NO_PANIC);
        let mut older = taken.iter().take_while(|older| older.as_ptr() != Arc::as_ptr(rows));
        older.any(|older| older.strong_count() > 0)
    }

    /// Keeps rows for a scrub, instead of those before.
    pub(crate) fn lend(&self, rows: Arc<Snapshot>) -> Weak<Snapshot> {
        let lent = Arc::downgrade(&rows);
        *self.lent.lock().expect(NO_PANIC) = Some(rows);
        lent
    }

    /// Has the scrub go on without the rows that it was lent.
    pub(crate) fn take_back(&self) {
        *self.lent.lock().expect(NO_PANIC) = None;
    }
}

impl Ledger {
    /// The rows as they are now. The caller holds the writer, as for everything here that takes the database.
    pub(crate) fn newest_rows(&self, database: &Database, unwritten: Unwritten) -> Result<Arc<Snapshot>, StorageError> {
        let rows = Arc::new(Snapshot::take(database, &self.path())?.with(unwritten));
        self.readers.remember(&rows);
        Ok(rows)
    }

    /// The rows as they are now become those that everybody reads.
    pub(crate) fn take_snapshot(&self, database: &Database) -> Result<Arc<Snapshot>, StorageError> {
        let rows = self.newest_rows(database, self.unwritten())?;
        self.state_mut().snapshot = Arc::clone(&rows);
        Ok(rows)
    }

    /// The rows as they are now, read from the disk. Waits while a block is being stored.
    pub(crate) fn rows_on_disk(&self) -> Result<Arc<Snapshot>, StorageError> {
        let database = self.writer();
        let rows = Arc::new(Snapshot::on_disk(&database, &self.path())?.with(self.unwritten()));
        self.readers.remember(&rows);
        Ok(rows)
    }

    pub(crate) fn unwritten(&self) -> Unwritten {
        self.state().snapshot.unwritten.clone()
    }
}

const NO_PANIC: &str = "no panic while it is noted who reads";
