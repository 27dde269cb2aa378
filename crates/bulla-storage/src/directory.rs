//! The layout of a data directory, its lock, and the file operations that survive a power cut.

use std::path::Path;

use crate::disk::{Access, DiskPath, Lock};
use crate::error::StorageError;

/// The one format version that this release reads and writes.
pub(crate) const FORMAT_VERSION: u32 = 1;

/// What the name of a file that is not complete ends with.
const PARTIAL: &str = "partial";

const LOCK: &str = "lock";

/// Names of the things in a data directory.
#[derive(Debug, Clone)]
pub(crate) struct Directory {
    root: DiskPath,
}

impl Directory {
    pub(crate) fn new(root: impl Into<DiskPath>) -> Self {
        Self { root: root.into() }
    }

    pub(crate) fn root(&self) -> &DiskPath {
        &self.root
    }

    pub(crate) fn identity(&self) -> DiskPath {
        self.root.join("identity")
    }

    /// The configurations before the one in the identity.
    pub(crate) fn earlier_configs(&self) -> DiskPath {
        self.identity().join("earlier.leaves")
    }

    /// The segments of the Raft log.
    pub(crate) fn raft_log(&self) -> DiskPath {
        self.root.join("raft")
    }

    /// The Raft log of before it had segments.
    pub(crate) fn first_raft_log(&self) -> DiskPath {
        self.root.join("raft.redb")
    }

    pub(crate) fn ledger(&self) -> DiskPath {
        self.root.join("ledger.redb")
    }

    pub(crate) fn guard(&self) -> DiskPath {
        self.root.join("guard.log")
    }

    /// Whether a node has ever kept anything here.
    pub(crate) fn has_ledger(&self) -> bool {
        [self.ledger(), self.raft_log(), self.first_raft_log(), self.guard(), self.blocks()]
            .iter()
            .any(|path| path.exists())
    }

    /// The mark of a directory whose ledger is not to be believed.
    pub(crate) fn quarantine(&self) -> DiskPath {
        self.root.join("quarantine")
    }

    /// The configurations up to the one in force, once servers have changed.
    pub(crate) fn configurations(&self) -> DiskPath {
        self.root.join("configurations")
    }

    /// How far scrubbing had come.
    pub(crate) fn scrub(&self) -> DiskPath {
        self.root.join("scrub")
    }

    /// By which start of which directory each server was last known.
    pub(crate) fn incarnations(&self) -> DiskPath {
        self.root.join("incarnations")
    }

    /// The same once more.
    pub(crate) fn incarnations_again(&self) -> DiskPath {
        self.root.join("incarnations.again")
    }

    /// By which a copy of the directory is told.
    pub(crate) fn original(&self) -> DiskPath {
        self.root.join("original")
    }

    /// The databases of ledgers that were not to be believed.
    pub(crate) fn databases_set_aside(&self) -> Result<Vec<DiskPath>, StorageError> {
        let aside = self.set_aside();
        if !aside.exists() {
            return Ok(Vec::new());
        }
        let inside = aside.list()?.into_iter().filter(DiskPath::is_dir).map(|path| path.list());
        let paths = inside.collect::<Result<Vec<_>, _>>()?.into_iter().flatten();
        Ok(paths.filter(|path| path.extension().is_some_and(|extension| extension == "redb")).collect())
    }

    /// Where what was damaged is kept, a directory for each quarantine.
    pub(crate) fn set_aside(&self) -> DiskPath {
        self.root.join("set-aside")
    }

    pub(crate) fn blocks(&self) -> DiskPath {
        self.root.join("blocks")
    }

    pub(crate) fn block(&self, height: u64) -> DiskPath {
        self.blocks().join(format!("{height:010}.block"))
    }

    /// Where damaged block files are kept after they were replaced.
    pub(crate) fn damaged(&self) -> DiskPath {
        self.root.join("damaged")
    }

    /// Where blocks of peers arrive.
    pub(crate) fn incoming(&self) -> DiskPath {
        self.root.join("incoming")
    }

    pub(crate) fn incoming_block(&self, height: u64) -> DiskPath {
        self.incoming().join(format!("{height:010}.block"))
    }

    pub(crate) fn incoming_side(&self, height: u64) -> DiskPath {
        self.incoming().join(format!("{height:010}.side"))
    }

    /// What a peer says of the configurations since the one in force here.
    pub(crate) fn incoming_configurations(&self) -> DiskPath {
        self.incoming().join("configurations")
    }

    /// Takes the directory for this process. The lock goes when what is returned is dropped, or the process dies.
    pub(crate) fn lock(&self) -> Result<Lock, StorageError> {
        self.root.join(LOCK).lock(false)
    }

    /// Makes sure that no other process changes the directory, without changing it: what nobody uses need not have a
    /// lock file. Others may look at it meanwhile; no node can take it until what is returned is dropped.
    pub(crate) fn share(&self) -> Result<Lock, StorageError> {
        self.root.join(LOCK).lock(true)
    }
}

/// The path of the incomplete form of `path`.
pub(crate) fn partial(path: &DiskPath) -> DiskPath {
    path.with_suffix(&format!(".{PARTIAL}"))
}

/// Whether it is the incomplete form of a file.
pub(crate) fn is_partial(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == PARTIAL)
}

/// Makes a directory and its name durable; fine when it exists.
pub(crate) fn make_dir(path: &DiskPath) -> Result<(), StorageError> {
    path.make_dir()?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => path.directory().sync_dir(),
        _ => Ok(()),
    }
}

/// Gives a file its final name, durably.
pub(crate) fn publish(partial: &DiskPath, path: &DiskPath) -> Result<(), StorageError> {
    partial.rename(path)?;
    path.directory().sync_dir()
}

/// Writes a new file that only its owner may read, durably except for its name.
pub(crate) fn write_private(path: &DiskPath, bytes: &[u8]) -> Result<(), StorageError> {
    let file = path.open(Access::CreatePrivate)?;
    file.write_at(0, bytes)?;
    file.sync()
}

/// The height of the block that a file in `blocks` or `incoming` is named for.
pub(crate) fn height_of(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_suffix(".block")?.parse().ok()
}

/// Moves a file into another directory of this data directory, under the name it has, durably; fine when there is none.
pub(crate) fn move_into(path: &DiskPath, directory: &DiskPath) -> Result<(), StorageError> {
    match path.exists() {
        true => move_all_into(std::slice::from_ref(path), directory),
        false => Ok(()),
    }
}

/// The same for files that lie in one directory. There may be very many, so they become durable together: a power cut before
/// that leaves each of them in one of the two.
pub(crate) fn move_all_into(paths: &[DiskPath], directory: &DiskPath) -> Result<(), StorageError> {
    let Some(first) = paths.first() else { return Ok(()) };
    for path in paths {
        path.rename(&directory.join(path.file_name().expect("a file has a name")))?;
    }
    directory.sync_dir()?;
    first.directory().sync_dir()
}
