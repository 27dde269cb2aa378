//! Annexes: files that somebody else keeps in the data directory, and that a scrub reads too.

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use crate::disk::DiskPath;
use crate::ledger::Ledger;
use crate::scrub::ScrubStep;
use crate::store::Store;

/// Files of a format that this crate does not know. Their keeper checks them, and puts them right as far as it can.
pub trait Annex: Debug + Send + Sync {
    /// Reads a piece of at most about 1 MiB from the disk, and holds it against the ledger. A pass begins at place 0, and goes on
    /// at the one that is returned; `None` when nothing is at `place` or behind it.
    ///
    /// What it finds has the remedy [`Remedy::Annex`](crate::Remedy::Annex).
    fn scrub(&self, ledger: &Ledger, place: u64) -> Option<(ScrubStep, u64)>;
}

impl Store {
    /// Has every scrub end with this annex, for as long as the store is open. It must not hold the store, or that never closes.
    pub fn add_annex(&self, annex: Arc<dyn Annex>) {
        self.annexes.lock().expect(NO_PANIC).push(annex);
    }

    /// In the order in which they were added.
    pub(crate) fn annex(&self, number: usize) -> Option<Arc<dyn Annex>> {
        self.annexes.lock().expect(NO_PANIC).get(number).cloned()
    }
}

/// Has the operating system read a file of an annex from the disk again, and not from its memory. Only advice.
pub fn forget_pages(path: &Path) {
    crate::scrub::forget_pages(&DiskPath::from(path));
}

const NO_PANIC: &str = "annexes are only added and looked up";
