//! Backups: the ledger of a server, copied whole into a directory that belongs to no server, and verified on its way.
//!
//! ```text
//!  a server ──block files, side data──▶ incoming/ ──every leaf, rule and signature──▶ blocks/, ledger.redb
//! ```
//! A backup is a data directory whose node is nobody. So whatever is true of a server's files is true of it: a crash
//! leaves it as it was, it is verified as they are, and erased payloads are overwritten in it.

use std::sync::Arc;

use bulla_ledger::RecordId;
use bulla_sealing::ConfigLeaf;

use crate::adoption::Adoption;
use crate::catch_up::Lacking;
use crate::directory::Directory;
use crate::disk::DiskPath;
use crate::empty::directory_contents;
use crate::epochs::write_earlier;
use crate::error::StorageError;
use crate::identity::{self, Identity};
use crate::ledger::Ledger;
use crate::read_only::ReadOnlyStore;
use crate::rows::Rows;
use crate::side_data::SideData;
use crate::store::{Store, StoreOptions};
use crate::tables::Of;

impl Store {
    /// Opens the backup in `dir` to go on with it, or begins one there if there is nothing. `configs` are the ledger's, as
    /// [`Ledger::configurations`] has them.
    ///
    /// # Errors
    /// [`StorageError::Occupied`] when something else is there, [`StorageError::IdentityMismatch`] when it is a backup of
    /// another ledger; and as [`Store::open`].
    ///
    /// # Panics
    /// Without a configuration.
    pub fn open_backup(
        dir: impl Into<DiskPath>,
        configs: &[ConfigLeaf],
        options: StoreOptions,
    ) -> Result<Self, StorageError> {
        let dir = &dir.into();
        let (config, earlier) = configs.split_last().expect("a ledger has a configuration");
        let expect = Identity::of_backup(config.clone());
        match identity::load(dir) {
            // Before anything is written: one of an earlier epoch is kept as it is.
            Ok(found) if found.is_backup() => found.expect(&expect, dir)?,
            Err(StorageError::NoIdentity { .. }) if directory_contents(dir)?.is_empty() => {
                identity::create(dir, &expect)?
            }
            Ok(_) | Err(StorageError::NoIdentity { .. } | StorageError::IdentityMissing { .. }) => {
                return Err(StorageError::Occupied { path: dir.to_path_buf() });
            }
            Err(error) => return Err(error),
        }
        write_earlier(&Directory::new(dir), earlier)?;
        Self::open_unfilled(dir, &expect, options)
    }
}

impl Store {
    /// Fills the directory of a server from a backup, up to the block after which its epoch begins. Cut off, it is to be
    /// called again; until it is done the directory does not open.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when the backup does not verify, or is not of the log that the epoch goes on from; and as
    /// [`Store::open`].
    ///
    /// # Panics
    /// When the identity is one of the ledger's first epoch, which goes on from nothing.
    pub fn restore(
        dir: impl Into<DiskPath>,
        expect: &Identity,
        from: &ReadOnlyStore,
        options: StoreOptions,
    ) -> Result<Self, StorageError> {
        let dir = &dir.into();
        let upto = expect.genesis.first_height.checked_sub(1).expect("an epoch that goes on from a backup");
        let earlier = from.configurations_upto(upto);
        if earlier.last().is_none_or(|last| last.leaf_hash() != expect.genesis.prev_config) {
            let what = from.ledger.directory.root().display().to_string();
            return Err(StorageError::corrupt(what, "it is not of the ledger that these keys go on from"));
        }
        write_earlier(&Directory::new(dir), &earlier)?;
        let store = Self::open_unfilled(dir, expect, options)?;
        store.ledger.copy(from, upto)?;
        Ok(store)
    }
}

impl ReadOnlyStore {
    /// The records up to block `height` whose payloads were erased, as later blocks say. A ledger that goes on after that block
    /// has neither the payloads nor the word that they were erased, until they are erased again.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when what is stored does not check.
    pub fn erased_after(&self, height: u64) -> Result<Vec<RecordId>, StorageError> {
        let size = self.tree(height)?.map_or(0, |tree| tree.size).to_be_bytes();
        let rows = Arc::clone(&self.ledger.state().snapshot);
        let mut found = Vec::new();
        rows.each(Of::Erased, |target, notice| {
            if target < size.as_slice() && notice >= size.as_slice() {
                let leaf_index =
                    target.try_into().map_err(|_| rows.corrupt_row(Of::Erased, target, "it is no leaf index"))?;
                let record = self.ledger.record_at(u64::from_be_bytes(leaf_index))?;
                found.extend(record.map(|record| record.transfer.record_id));
            }
            Ok(())
        })?;
        Ok(found)
    }
}

impl Ledger {
    /// Verifies what [`Ledger::behind`] said and was staged, and makes it durable at once, as [`Ledger::adopt`] does. No
    /// Raft log goes on from there.
    ///
    /// True when a payload is missing because it was erased meanwhile, and only a newer block says so: take that over too.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when something is missing, or not what the rules and the signatures say: nothing has
    /// changed then, and what was staged is gone.
    pub fn take_over(&self, upto: u64) -> Result<bool, StorageError> {
        let database = self.writer();
        let behind = self.behind(upto)?;
        if behind.sides.is_empty() {
            return Ok(false);
        }
        let folded = self.fold_all(&database, behind, None, || false);
        let lacks_notice = folded.as_ref().is_ok_and(Adoption::lacks_notice);
        self.go_over(&database, folded.and_then(Adoption::commit))?;
        Ok(lacks_notice)
    }

    /// Takes over what the files of a stopped server, or a backup, have up to a block.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when it does not verify: nothing has changed then.
    pub fn copy(&self, from: &ReadOnlyStore, upto: u64) -> Result<(), StorageError> {
        let Lacking { blocks, sides } = self.behind(upto)?;
        self.stage_configurations(&from.configurations_upto(upto))?;
        for height in sides {
            if blocks.contains(&height) && !self.is_staged(height) {
                self.copy_block(&from.ledger, height)?;
            }
            let mut side = SideData::of(&from.ledger, height)?;
            if self.charter().config != from.ledger.charter().config {
                // They are to be counted with others that nobody can make any more: whoever signs now signs it again.
                side.attestations.clear();
            }
            self.stage_side(height, &side.encode())?;
        }
        self.take_over(upto).map(drop).map_err(|error| match error {
            StorageError::BadBlock { height, reason } => {
                StorageError::corrupt(from.ledger.directory.block(height).display().to_string(), reason)
            }
            error => error,
        })
    }

    /// Overwrites what this directory still has of payloads that were erased. Nobody may be reading it.
    ///
    /// # Errors
    /// When the disk is full or fails; it is done again by the next call.
    pub fn shred_now(&self) -> Result<(), StorageError> {
        match self.shred_due()? {
            Some(due) => self.shred(due).map(drop),
            None => Ok(()),
        }
    }

    fn copy_block(&self, from: &Ledger, height: u64) -> Result<(), StorageError> {
        let (mut staged, mut offset) = (self.stage(height)?, 0);
        loop {
            let piece = from.read_block(height, offset, PIECE_BYTES)?;
            if piece.is_empty() {
                return staged.finish();
            }
            staged.write(offset, &piece)?;
            offset += piece.len() as u64;
        }
    }
}

const PIECE_BYTES: usize = 8 << 20;
