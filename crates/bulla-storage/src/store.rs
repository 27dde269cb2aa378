//! A data directory in use by this process.

use std::path::Path;
use std::sync::{Arc, Mutex};

use redb::{Builder, Database};

use crate::annex::Annex;
use crate::catch_up::discard;
use crate::chain::Charter;
use crate::changes::Changes;
use crate::database::OpenDatabase;
use crate::directory::{Directory, is_partial, make_dir, partial, publish, write_private};
use crate::disk::{Access, DiskPath, Lock};
use crate::error::StorageError;
use crate::first_log;
use crate::first_release::bring_up;
use crate::guard::Guard;
use crate::identity::{self, Identity};
use crate::ledger::Ledger;
use crate::log_segment::Segments;
use crate::manifest::read_durable;
use crate::newer_commit::prefer_newer_commit;
use crate::quarantine::{Quarantine, QuarantineReason, Sealed, Stage};
use crate::raft_log::RaftLog;
use crate::rows::{Rows, Snapshot};
use crate::shred::destroy;
use crate::stored::Blocks;
use crate::tables::Of;

/// What may be tuned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOptions {
    /// Memory for the pages of the ledger's database, bytes.
    pub ledger_cache_bytes: usize,
    /// Memory for the newest entries of the log, bytes.
    pub log_cache_bytes: usize,
    /// A file of the log that is as long is full, bytes.
    pub log_segment_bytes: u64,
    /// By how many bytes at a time a file of the log grows while little is written at once; with 0 by what is written.
    pub log_growth_bytes: u64,
    /// Block files held open at once.
    pub open_blocks_max: usize,
    /// Bytes of the disk that must be free for anything new to be written: what is in the log already must still find
    /// room as a block.
    pub disk_reserve_bytes: u64,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            ledger_cache_bytes: 1 << 30,
            log_cache_bytes: 64 << 20,
            log_segment_bytes: 4 << 20,
            log_growth_bytes: 128 << 10,
            open_blocks_max: 64,
            disk_reserve_bytes: 0,
        }
    }
}

/// Bytes of the files of a data directory, by their kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileBytes {
    /// Of `ledger.redb`.
    pub rows: u64,
    /// Of the Raft log.
    pub log: u64,
    /// Of the others in the directory itself, such as the guard file.
    pub other: u64,
}

/// One node's data directory, locked for this process until it is dropped.
#[derive(Debug)]
pub struct Store {
    pub(crate) identity: Identity,
    pub(crate) raft_log: RaftLog,
    pub(crate) ledger: Ledger,
    pub(crate) guard: Guard,
    /// Held only to look at it or to replace it: whoever asks does not wait for the disk.
    pub(crate) quarantine: Mutex<Option<Quarantine>>,
    /// Held by whoever changes the mark, on the disk first.
    pub(crate) marking: Mutex<()>,
    pub(crate) annexes: Mutex<Vec<Arc<dyn Annex>>>,
    pub(crate) path: DiskPath,
    pub(crate) options: StoreOptions,
    // Last, so that the directory is free only when everything above is closed.
    pub(crate) _lock: Lock,
}

impl Store {
    /// Opens the directory of the node `expect`; makes the databases the first time. Whatever a crash left incomplete
    /// is removed.
    ///
    /// # Errors
    /// [`StorageError::InUse`], [`StorageError::NoIdentity`], [`StorageError::IdentityMismatch`],
    /// [`StorageError::FormatVersion`], [`StorageError::Corrupt`], [`StorageError::NotRestored`]; [`StorageError::Io`]
    /// when the directory cannot be written, and [`StorageError::DiskFull`] when less than the reserve is free.
    pub fn open(dir: impl Into<DiskPath>, expect: &Identity, options: StoreOptions) -> Result<Self, StorageError> {
        let store = Self::open_unfilled(&dir.into(), expect, options)?;
        let stored = store.ledger.durable().height.map_or(0, |height| height + 1);
        match stored >= store.identity.genesis.first_height {
            true => Ok(store),
            false => Err(StorageError::NotRestored { path: store.path.to_path_buf() }),
        }
    }

    /// The same, also when the blocks that the ledger goes on from are still to come.
    pub(crate) fn open_unfilled(
        dir: &DiskPath,
        expect: &Identity,
        options: StoreOptions,
    ) -> Result<Self, StorageError> {
        let (directory, lock, identity) = Self::begin_open(dir, expect, &options)?;
        if let Some(mark) = Quarantine::read(&directory.quarantine())? {
            return Err(StorageError::Quarantined { reason: mark.reason });
        }
        let charter = Charter::load(&directory, &identity)?;
        let ledger = open_ledger(&directory, &identity, &options)?;
        let blocks = Blocks::new(directory.clone(), identity.genesis.ledger_id, options.open_blocks_max);
        let path = directory.root().clone();
        Ok(Self {
            raft_log: open_log(&directory, &identity, &options)?,
            guard: Guard::open(directory.guard())?,
            ledger: Ledger::load(directory, charter, ledger, blocks)?,
            identity,
            quarantine: Mutex::default(),
            marking: Mutex::default(),
            annexes: Mutex::default(),
            path,
            options,
            _lock: lock,
        })
    }

    /// Takes the directory, makes sure whose it is, and removes what a crash left incomplete.
    pub(crate) fn begin_open(
        dir: &DiskPath,
        expect: &Identity,
        options: &StoreOptions,
    ) -> Result<(Directory, Lock, Identity), StorageError> {
        let directory = Directory::new(dir);
        if !directory.identity().exists() {
            return Err(identity::none_in(&directory));
        }
        let lock = directory.lock()?;
        let identity = identity::load(dir)?;
        identity.expect(expect, dir)?;
        if dir.free_bytes()? < options.disk_reserve_bytes {
            return Err(StorageError::DiskFull { path: dir.to_path_buf() });
        }
        make_dir(&directory.raft_log())?;
        make_dir(&directory.blocks())?;
        make_dir(&directory.incoming())?;
        remove_partials(&directory)?;
        Ok((directory, lock, identity))
    }

    /// Who this node is.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Where it is.
    pub fn path(&self) -> &DiskPath {
        &self.path
    }

    /// A text without the place of this directory, which is for whoever runs the server only.
    pub fn without_path(&self, text: &str) -> String {
        let path = self.path.display().to_string();
        text.replace(&format!("{path}/"), "").replace(&path, "the data directory")
    }

    /// The Raft log and vote.
    pub fn raft_log(&self) -> &RaftLog {
        &self.raft_log
    }

    /// The ledger.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// What this node ever signed.
    pub fn guard(&self) -> &Guard {
        &self.guard
    }

    /// Makes a few bytes durable and removes them, for whoever wants to know how long the disk takes for that.
    ///
    /// # Errors
    /// When the disk is full or fails.
    pub fn probe_disk(&self) -> Result<(), StorageError> {
        let path = partial(&self.path.join("probe"));
        write_private(&path, b"probe")?;
        path.remove()
    }

    /// Marks the directory, durably: its ledger is not to be believed until it is rebuilt. From the next start on it
    /// takes no part. The first reason stays, unless the new one is that it [has forgotten](QuarantineReason::has_forgotten)
    /// something: then more has to be made good.
    ///
    /// # Errors
    /// When the mark cannot be written; the node must then stop.
    pub fn enter_quarantine(&self, reason: QuarantineReason, now_us: u64) -> Result<(), StorageError> {
        let _alone = self.marking.lock().expect(NO_PANIC);
        let mark = match self.quarantine() {
            Some(mark) if mark.reason.has_forgotten() || !reason.has_forgotten() => return Ok(()),
            Some(mark) => Quarantine { reason, ..mark },
            None => {
                let sealed = Sealed::UpTo(self.ledger.sealed_height());
                Quarantine { reason, since_us: now_us, sealed, stage: Stage::Marked }
            }
        };
        mark.write(&Directory::new(&self.path).quarantine())?;
        self.ledger.set_quarantined(Some(mark.reason.clone()));
        *self.quarantine.lock().expect(NO_PANIC) = Some(mark);
        Ok(())
    }

    /// The quarantine that this directory is in.
    pub fn quarantine(&self) -> Option<Quarantine> {
        self.quarantine.lock().expect(NO_PANIC).clone()
    }

    /// Whether more of the disk is free than its reserve, so that something new may be written. The reserve of inodes is 256,
    /// or an eighth of all if that is less.
    ///
    /// # Errors
    /// When the operating system does not say how much is free.
    pub fn has_room(&self) -> Result<bool, StorageError> {
        let has_inodes = self.path.inodes()?.is_none_or(|(free, all)| free >= (all / 8).min(256));
        Ok(has_inodes && self.free_bytes()? >= self.options.disk_reserve_bytes)
    }

    /// How many more files the disk can hold; `None` if its file system has no such limit.
    ///
    /// # Errors
    /// When the operating system does not say.
    pub fn free_inodes(&self) -> Result<Option<u64>, StorageError> {
        Ok(self.path.inodes()?.map(|(free, _)| free))
    }

    /// How much of the disk is free, its reserve included, bytes.
    ///
    /// # Errors
    /// When the operating system does not say.
    pub fn free_bytes(&self) -> Result<u64, StorageError> {
        self.path.free_bytes()
    }

    /// How long the Raft log is, and the files that lie in the data directory itself. Of blocks and whatever else lies
    /// further down there may be too many to look at each.
    ///
    /// # Errors
    /// When a directory cannot be listed.
    pub fn file_bytes(&self) -> Result<FileBytes, StorageError> {
        let directory = &self.ledger.directory;
        let rows = directory.ledger();
        let others = directory.root().list()?.into_iter().filter(|path| **path != *rows);
        Ok(FileBytes { rows: rows.bytes()?, log: bytes_of(directory.raft_log().list()?), other: bytes_of(others) })
    }
}

/// Of those that are files; none of what is gone meanwhile.
fn bytes_of(paths: impl IntoIterator<Item = DiskPath>) -> u64 {
    paths.into_iter().map(|path| path.bytes().unwrap_or(0)).sum()
}

fn remove_partials(directory: &Directory) -> Result<(), StorageError> {
    for dir in [directory.root().clone(), directory.raft_log(), directory.blocks(), directory.incoming()] {
        for path in dir.list()? {
            // Of the files there may be very many: their names are at hand, and what they are is to be asked of the disk.
            if is_partial(&path) && !path.is_dir() {
                tracing::info!(path = %path.display(), "removed a file that a crash left incomplete");
                discard(&path)?;
            }
        }
    }
    Ok(())
}

/// Opens the ledger, or makes it. It is made before the log, so a log without a ledger has lost it.
fn open_ledger(
    directory: &Directory,
    identity: &Identity,
    options: &StoreOptions,
) -> Result<OpenDatabase, StorageError> {
    let ledger = directory.ledger();
    let missing = |path: &Path| StorageError::corrupt(path.display().to_string(), "the file is missing");
    if !ledger.exists() {
        if has_log(directory)? || !directory.blocks().list()?.is_empty() {
            return Err(missing(&ledger));
        }
        create_ledger(directory, identity)?;
    }
    let database = open(&ledger, options.ledger_cache_bytes)?;
    bring_up(&database, &ledger)?;
    let rows = Snapshot::take(&*database, &ledger)?;
    check_stamp(&rows, identity)?;
    // The log and the guard are as old as the directory: a new one would forget a vote, or a signature.
    if read_durable(&rows)?.height.is_some() {
        if !has_log(directory)? {
            return Err(missing(&directory.raft_log()));
        }
        if !directory.guard().exists() {
            return Err(missing(&directory.guard()));
        }
    }
    Ok(database)
}

/// Whether a directory has a Raft log, in whichever form.
pub(crate) fn has_log(directory: &Directory) -> Result<bool, StorageError> {
    Ok(directory.first_raft_log().exists() || !segments(directory, Vec::new()).all()?.is_empty())
}

/// Opens the Raft log, or makes it. One of before is written as it is kept now.
pub(crate) fn open_log(
    directory: &Directory,
    identity: &Identity,
    options: &StoreOptions,
) -> Result<RaftLog, StorageError> {
    let (segments, first) = (segments(directory, identity.stamp()), directory.first_raft_log());
    if segments.all()?.is_empty() {
        let ops = match first.exists() {
            true => first_log::read(&*open(&first, options.log_cache_bytes)?, &first, &segments.stamp)?,
            false => Vec::new(),
        };
        RaftLog::create(&segments, ops)?;
    }
    destroy(&first)?;
    RaftLog::open(segments, options)
}

pub(crate) fn segments(directory: &Directory, stamp: Vec<u8>) -> Segments {
    Segments { directory: directory.raft_log(), stamp }
}

/// Makes an empty ledger.
pub(crate) fn create_ledger(directory: &Directory, identity: &Identity) -> Result<(), StorageError> {
    create(&directory.ledger(), |database, path| {
        Changes::commit(database, path, |changes| {
            changes.put(Of::Meta, FORMAT, &LEDGER_FORMAT.to_be_bytes())?;
            changes.put(Of::Meta, STAMP, &identity.stamp())
        })
    })
}

pub(crate) fn check_stamp(rows: &Snapshot, identity: &Identity) -> Result<(), StorageError> {
    let path = rows.path();
    let found = ledger_format(rows)?;
    if found != LEDGER_FORMAT {
        return Err(StorageError::FormatVersion { path: path.to_owned(), found, supported: LEDGER_FORMAT });
    }
    expect_stamp(path, rows.get(Of::Meta, STAMP)?.as_deref(), &identity.stamp())
}

/// In which format the rows are.
pub(crate) fn ledger_format(rows: &impl Rows) -> Result<u32, StorageError> {
    let format = rows.get(Of::Meta, FORMAT)?.and_then(|format| format.try_into().ok());
    format.map(u32::from_be_bytes).ok_or_else(|| rows.corrupt_row(Of::Meta, FORMAT, "it is no version"))
}

/// A database belongs to this node, instance and ledger.
pub(crate) fn expect_stamp(path: &Path, found: Option<&[u8]>, expected: &[u8]) -> Result<(), StorageError> {
    let text = |stamp: &[u8]| stamp.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    match found == Some(expected) {
        true => Ok(()),
        false => Err(StorageError::IdentityMismatch {
            path: path.to_owned(),
            field: "node",
            found: found.map(text).unwrap_or_default(),
            expected: text(expected),
        }),
    }
}

/// Makes a database under another name first, so that one that exists is complete.
fn create(
    path: &DiskPath,
    initialize: impl FnOnce(&Database, &Path) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    let incomplete = partial(path);
    let file = incomplete.open(Access::Create)?;
    let database = Builder::new().create_with_backend(file).map_err(StorageError::database(path))?;
    initialize(&database, path)?;
    drop(database);
    publish(&incomplete, path)
}

/// Opens a database that is whole, to the last page that its rows reach: no row is missing, and none is of an older
/// commit. Reads the whole file.
pub(crate) fn open(path: &DiskPath, cache_bytes: usize) -> Result<OpenDatabase, StorageError> {
    let file = path.open_settled(Access::Write)?;
    if file.bytes()? == 0 {
        return Err(StorageError::corrupt(path.display().to_string(), "the file is empty"));
    }
    prefer_newer_commit(&file)?;
    OpenDatabase::whole(file, path, cache_bytes)
}

pub(crate) const FORMAT: &[u8] = b"format";
/// That of the first release was 1. In 2 the manifest had the SHA-256 of whole block files only.
pub(crate) const LEDGER_FORMAT: u32 = 3;
const STAMP: &[u8] = b"node";
pub(crate) const NO_PANIC: &str = "no panic while the mark of the quarantine is held";
