//! A data directory that is only looked at: nothing in it is written or removed, not even to mend what a crash left.

use bulla_sealing::{Checkpoint, ConfigLeaf, SignedNote};

use crate::chain::Charter;
use crate::directory::Directory;
use crate::disk::{DiskPath, Lock};
use crate::error::StorageError;
use crate::first_log;
use crate::first_release::bring_up;
use crate::identity::{self, Identity};
use crate::ledger::{Durable, Ledger};
use crate::overlay::open_over;
use crate::quarantine::Quarantine;
use crate::raft_log::RaftLog;
use crate::rows::Snapshot;
use crate::store::{StoreOptions, check_stamp, segments};
use crate::stored::Blocks;
use crate::verify::{Progress, Verified};

/// The stored ledger of a node that is not running, or a copy of its directory. While it is held, no node can take the
/// directory.
#[derive(Debug)]
pub struct ReadOnlyStore {
    identity: Identity,
    raft_log: Option<RaftLog>,
    pub(crate) ledger: Ledger,
    // Last, as in a store.
    _lock: Lock,
}

impl ReadOnlyStore {
    /// Opens a directory as it is. The Raft log is checked when it is there; a copy may be without it.
    ///
    /// # Errors
    /// [`StorageError::InUse`] when a node runs there, [`StorageError::NoIdentity`],
    /// [`StorageError::IdentityMismatch`], [`StorageError::FormatVersion`], [`StorageError::Quarantined`],
    /// [`StorageError::Corrupt`]; [`StorageError::Io`] when it cannot be read.
    pub fn open(dir: impl Into<DiskPath>) -> Result<ReadOnlyStore, StorageError> {
        let directory = Directory::new(dir);
        let lock = directory.share()?;
        let identity = identity::load(directory.root())?;
        if let Some(mark) = Quarantine::read(&directory.quarantine())? {
            return Err(StorageError::Quarantined { reason: mark.reason });
        }
        let raft_log = open_raft_log(&directory, &identity)?;
        Ok(ReadOnlyStore { ledger: load(directory, &identity)?, raft_log, identity, _lock: lock })
    }

    /// Who the directory belongs to.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The configurations of the ledger, oldest first: the one it was founded with, and one for each change of its servers.
    pub fn configurations(&self) -> Vec<ConfigLeaf> {
        self.ledger.configurations()
    }

    /// Those in force up to a block, and in it.
    pub fn configurations_upto(&self, height: u64) -> Vec<ConfigLeaf> {
        let mut configs = self.configurations();
        configs.retain(|config| config.first_height <= height);
        configs
    }

    /// The tree that ends with a stored block; `None` when there is no such block.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when what is stored does not check.
    pub fn tree(&self, height: u64) -> Result<Option<Checkpoint>, StorageError> {
        self.ledger.tree(height)
    }

    /// How far the ledger is stored.
    pub fn durable(&self) -> Durable {
        self.ledger.durable()
    }

    /// The highest sealed block; `None` before the first.
    pub fn sealed_height(&self) -> Option<u64> {
        self.ledger.sealed_height()
    }

    /// The Raft log; a copy may be without it.
    pub fn raft_log(&self) -> Option<&RaftLog> {
        self.raft_log.as_ref()
    }

    /// As [`Ledger::verify_all`].
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] names the first thing that is wrong.
    pub fn verify_all(&self, progress: &mut dyn FnMut(Progress)) -> Result<Verified, StorageError> {
        self.ledger.verify_all(progress)
    }

    /// The newest signed checkpoint in the files.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when what is stored does not check.
    pub fn checkpoint(&self) -> Result<Option<SignedNote>, StorageError> {
        self.ledger.checkpoint()
    }
}

fn load(directory: Directory, identity: &Identity) -> Result<Ledger, StorageError> {
    let path = directory.ledger();
    if !path.exists() {
        return Err(StorageError::corrupt(path.display().to_string(), "the file is missing"));
    }
    let database = open_over(&path)?;
    bring_up(&database, &path)?;
    check_stamp(&Snapshot::take(&*database, &path)?, identity)?;
    let blocks = Blocks::new(directory.clone(), identity.genesis.ledger_id, StoreOptions::default().open_blocks_max);
    let charter = Charter::load(&directory, identity)?;
    Ledger::load_as_it_is(directory, charter, database, blocks)
}

fn open_raft_log(directory: &Directory, identity: &Identity) -> Result<Option<RaftLog>, StorageError> {
    let (segments, first) = (segments(directory, identity.stamp()), directory.first_raft_log());
    match (segments.all()?.is_empty(), first.exists()) {
        (false, _) => RaftLog::look_at(segments).map(Some),
        (true, true) => {
            let ops = first_log::read(&*open_over(&first)?, &first, &segments.stamp)?;
            RaftLog::in_memory(segments, &ops).map(Some)
        }
        (true, false) => Ok(None),
    }
}
