//! Rebuilding: a ledger that is not to be believed is set aside, made again from verified blocks, and believed again.
//!
//! ```text
//!  mark, fsync ─▶ set aside: ledger.redb ─▶ set-aside/<since>/    blocks/* ─▶ incoming/* ─▶ an empty ledger.redb
//!                                                                     │ each verified leaf by leaf; one that is not
//!                                                                     ▼ sealed, or not good: set aside, fetched
//!  mark removed ◀─ guard settled ◀─ adopt: everything folded again, in one transaction
//! ```
//! Until the mark is removed every start goes on here, wherever a crash came in between. Keys, vote and guard stay.

use std::sync::Mutex;

use bulla_ledger::Record;
use bulla_sealing::{Checkpoint, Frontier};

use crate::agreed::{AgreedTree, TooFew};
use crate::block_file::Block;
use crate::chain::Charter;
use crate::database::OpenDatabase;
use crate::directory::{Directory, height_of, make_dir, move_all_into, move_into};
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::first_release::bring_up;
use crate::guard::{Guard, GuardError, SignedTree};
use crate::identity::Identity;
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, read_chain, read_durable};
use crate::quarantine::{Quarantine, QuarantineReason, Sealed, Stage};
use crate::rows::Snapshot;
use crate::seal::checkpoint_of;
use crate::shred::{destroy, destroy_all};
use crate::side_data::SideData;
use crate::store::{NO_PANIC, Store, StoreOptions, create_ledger, has_log, open, open_log};
use crate::stored::Blocks;

/// How a staged block is proven.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StagedProof {
    /// Every voter signed the tree that ends with it.
    Sealed,
    /// A majority of all voters did.
    Agreed,
    /// Fewer did, so far.
    TooFew(TooFew),
}

/// A staged block that was read and verified.
pub struct CheckedBlock {
    /// The log that ends with it.
    pub log: Frontier,
    /// Who signed that.
    pub proof: StagedProof,
    /// What stands in its file.
    pub(crate) read: (Block, FileSum),
}

impl Store {
    /// Opens the directory of a server that has peers: as it is, or, when its ledger is damaged or was being rebuilt, as one
    /// that is to be rebuilt from them. What is found damaged is marked as of `now_us` (POSIX microseconds).
    ///
    /// # Errors
    /// As [`Store::open`]; [`StorageError::Corrupt`] when it is not the ledger that is damaged.
    pub fn open_or_rebuild(
        dir: impl Into<DiskPath>,
        expect: &Identity,
        options: StoreOptions,
        now_us: u64,
    ) -> Result<Self, StorageError> {
        let dir = dir.into();
        match Self::open(&dir, expect, options.clone()) {
            Err(StorageError::Quarantined { .. }) => Self::open_quarantined(&dir, expect, options, None),
            Err(error @ StorageError::Corrupt { .. }) => {
                match Self::open_quarantined(&dir, expect, options, Some((error.to_string(), now_us))) {
                    Err(StorageError::Corrupt { .. }) => Err(error),
                    opened => opened,
                }
            }
            opened => opened,
        }
    }

    /// Opens a directory whose ledger is not to be believed: one that is marked, or that [`Store::open`] found damaged,
    /// which is marked then, for this reason and as of now (POSIX microseconds). What is damaged is set aside; the
    /// ledger is what a rebuild has made so far, at first empty. Log, vote and guard must be whole, or not be there yet in a
    /// directory that [takes the place](crate::replace) of a lost one.
    ///
    /// # Errors
    /// As [`Store::open`].
    pub fn open_quarantined(
        dir: impl Into<DiskPath>,
        expect: &Identity,
        options: StoreOptions,
        damaged: Option<(String, u64)>,
    ) -> Result<Self, StorageError> {
        let (directory, lock, identity) = Self::begin_open(&dir.into(), expect, &options)?;
        let marked = Quarantine::read(&directory.quarantine())?;
        let may_be_new = marked.as_ref().is_some_and(|mark| mark.reason == QuarantineReason::Replaced);
        for (file, exists) in
            [(directory.raft_log(), has_log(&directory)?), (directory.guard(), directory.guard().exists())]
        {
            if !may_be_new && !exists {
                return Err(StorageError::corrupt(file.display().to_string(), "the file is missing"));
            }
        }
        let raft_log = open_log(&directory, &identity, &options)?;
        let guard = Guard::open(directory.guard())?;
        guard.verify()?;
        let mut mark = match (marked, damaged) {
            (Some(mark), _) => mark,
            (None, Some((what, since_us))) => {
                let reason = QuarantineReason::Damaged { what };
                let mark = Quarantine { reason, since_us, sealed: Sealed::Unknown, stage: Stage::Marked };
                mark.write(&directory.quarantine())?;
                mark
            }
            (None, None) => return Err(StorageError::unknown("mark of a quarantine")),
        };
        set_aside(&directory, &mut mark)?;
        let load = || {
            let database = open_half_built(&directory, &identity, &options)?;
            let blocks = Blocks::new(directory.clone(), identity.genesis.ledger_id, options.open_blocks_max);
            Ledger::load(directory.clone(), Charter::load(&directory, &identity)?, database, blocks)
        };
        let path = directory.root().clone();
        let ledger = load().or_else(|error| match error {
            // What was damaged anew is no evidence of anything: it came from the rebuild.
            StorageError::Corrupt { .. } => destroy(&directory.ledger()).and_then(|()| load()),
            other => Err(other),
        })?;
        ledger.set_quarantined(Some(mark.reason.clone()));
        let (quarantine, marking) = (Mutex::new(Some(mark)), Mutex::default());
        Ok(Self {
            raft_log,
            guard,
            ledger,
            identity,
            quarantine,
            marking,
            annexes: Mutex::default(),
            path,
            options,
            _lock: lock,
        })
    }

    /// Sets aside what a marked directory holds and begins an empty ledger, unless that has been done. Nothing else may
    /// use the ledger meanwhile.
    ///
    /// # Errors
    /// When the disk fails. May be tried again.
    ///
    /// # Panics
    /// When the directory is not marked.
    pub fn begin_rebuild(&self) -> Result<(), StorageError> {
        let _alone = self.marking.lock().expect(NO_PANIC);
        let mut mark = self.quarantine().expect("only what is marked is rebuilt");
        if mark.stage == Stage::Rebuilding {
            return Ok(());
        }
        let directory = Directory::new(&self.path);
        let begun = self.ledger.replace(|| {
            set_aside(&directory, &mut mark)?;
            open_half_built(&directory, &self.identity, &self.options)
        });
        // Also after a failure: what is set aside by then stays so.
        *self.quarantine.lock().expect(NO_PANIC) = Some(mark);
        begun
    }

    /// Holds what this node ever signed against the rebuilt ledger. Where it was outvoted, and only there, the guard is
    /// corrected: see [`Guard::correct`]. Where the guard has forgotten something, it takes over what the ledger says.
    ///
    /// # Errors
    /// [`GuardError`] when this node signed something that its peers do not have, and no majority says that this was
    /// wrong. Then it must not be believed again: it, or they, were rolled back.
    pub fn settle_guard(&self) -> Result<(), GuardError> {
        let mark = self.quarantine().expect("only what is marked is rebuilt");
        let mut differing = Vec::new();
        self.guard.newest_until(|signed| {
            let tree = self.ledger.tree(signed.height)?.ok_or(GuardError::Ahead { height: signed.height })?;
            // Trees only grow: below one that is the same, all are.
            let same = (tree.size, tree.root) == (signed.size, signed.root);
            if !same {
                differing.push((signed, tree));
            }
            Ok(same)
        })?;
        differing.into_iter().rev().try_for_each(|(signed, tree)| self.correct(&mark, signed, &tree))?;
        if mark.reason.has_forgotten() { self.complete_guard() } else { Ok(()) }
    }

    /// Writes down the trees that this node may have signed without remembering it, as far as it may be asked to sign them
    /// again, and the last one: the others know of no signature above that.
    fn complete_guard(&self) -> Result<(), GuardError> {
        let Some(last) = self.ledger.durable().height else { return Ok(()) };
        let first = self.ledger.sealed_height().map_or(0, |sealed| last.min(sealed + 1));
        for height in first..=last {
            if self.guard.last_height() < Some(height) {
                let tree = self.ledger.tree(height)?.ok_or_else(|| StorageError::unknown(format!("block {height}")))?;
                self.guard.record(height, tree.size, tree.root)?;
            }
        }
        Ok(())
    }

    fn correct(&self, mark: &Quarantine, signed: SignedTree, tree: &Checkpoint) -> Result<(), GuardError> {
        let SignedTree { height, size: signed_size, root } = signed;
        match (&mark.reason, mark.sealed) {
            (QuarantineReason::OtherRoot { .. }, Sealed::UpTo(sealed)) => {
                let agreed =
                    self.ledger.agreed(height, tree).map_err(|source| GuardError::TooFew { height, source })?;
                self.guard.correct(&agreed, sealed)
            }
            // It was not outvoted, or does not know any more what was sealed.
            _ => Err(GuardError::OtherRoot {
                height,
                signed_size,
                signed: root,
                asked_size: tree.size,
                asked: tree.root,
            }),
        }
    }

    /// Believes the ledger again: it is rebuilt and verified, and the guard is settled.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn leave_quarantine(&self) -> Result<(), StorageError> {
        let _alone = self.marking.lock().expect(NO_PANIC);
        if self.ledger.stored_configurations().last() != Some(&self.ledger.configuration()) {
            // It was heard of since, and no block here has it: from now on the log says when it begins.
            self.ledger.reset_open()?;
        }
        Directory::new(&self.path).quarantine().remove()?;
        self.path.sync_dir()?;
        *self.quarantine.lock().expect(NO_PANIC) = None;
        self.ledger.set_quarantined(None);
        Ok(())
    }

    /// Keeps the staged block of a height as evidence instead of adopting it: it was this node's own, and is not good.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn set_aside_staged(&self, height: u64) -> Result<(), StorageError> {
        let directory = Directory::new(&self.path);
        let mark = self.quarantine().expect("only what is marked is rebuilt");
        let (staged, evidence) = (directory.incoming_block(height), make_evidence(&directory, &mark)?);
        let is_kept = staged.file_name().is_some_and(|name| evidence.join(name).exists());
        // What comes later was fetched; the first one is this node's own.
        if is_kept { staged.remove() } else { move_into(&staged, &evidence) }
    }
}

impl Ledger {
    /// The log up to the last stored block.
    ///
    /// # Errors
    /// When the rows cannot be read.
    pub fn stored_log(&self) -> Result<Frontier, StorageError> {
        Ok(read_chain(&*self.state().snapshot)?.log)
    }

    /// Verifies the staged block of `height` and its side data, given the log before it: every leaf, every payload, every
    /// signature. The rules are applied when it is adopted.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when something does not verify. What is staged stays.
    pub fn check_staged(&self, height: u64, before: &Frontier) -> Result<CheckedBlock, StorageError> {
        let bad = |reason: String| StorageError::BadBlock { height, reason };
        let (block, file) = self.staged_block(height)?;
        let charter = self.staged_charter()?;
        let place = (block.ledger_id, block.height, block.first_leaf);
        if place != (charter.config.ledger_id, height, before.size()) {
            return Err(bad("it is another block".to_owned()));
        }
        let mut log = before.clone();
        log.extend(&block.leaves.hashes);
        let checkpoint = Checkpoint { origin: charter.config.origin.clone(), size: log.size(), root: log.root() };
        let side = self.staged_side(height)?;
        check_payloads(&block, &side).map_err(bad)?;
        let agreed = |attestations: &[_]| match AgreedTree::new(&charter.config, height, &checkpoint, attestations) {
            Ok(_) => StagedProof::Agreed,
            Err(few) => StagedProof::TooFew(few),
        };
        let proof = match &side.seal {
            Some(note) if charter.is_seal_of(note, &checkpoint) => StagedProof::Sealed,
            // A server that had not signed may have been removed since, and no block up to here says so.
            Some(note) => match charter.attestations_in(note, &checkpoint) {
                Some(attestations) if !attestations.is_empty() => agreed(&attestations),
                _ => return Err(bad("it is not the block that was sealed".to_owned())),
            },
            None => agreed(&side.attestations),
        };
        Ok(CheckedBlock { log, proof, read: (block, file) })
    }

    /// The tree that ends with a stored block.
    pub(crate) fn tree(&self, height: u64) -> Result<Option<Checkpoint>, StorageError> {
        let row = ManifestRow::read(&*self.state().snapshot, height)?;
        Ok(row.map(|row| checkpoint_of(&self.charter(), &row)))
    }

    /// The tree of a block, if a majority has signed it.
    fn agreed(&self, height: u64, tree: &Checkpoint) -> Result<AgreedTree, TooFew> {
        let (state, charter) = (self.state(), self.charter());
        let attested = state.seals.waiting.get(&height).map(|waiting| waiting.attested.values());
        // It may have been sealed without this server, which was removed and is back.
        let seal = state.note(height).ok().flatten().and_then(|note| charter.attestations_in(&note, tree));
        AgreedTree::new(&charter.config, height, tree, attested.into_iter().flatten().chain(seal.iter().flatten()))
    }
}

fn check_payloads(block: &Block, side: &SideData) -> Result<(), String> {
    for (leaf_index, payload) in &side.payloads {
        let leaf = leaf_index.checked_sub(block.first_leaf).and_then(|place| block.leaves.get(place));
        let commit = leaf.and_then(|leaf| Record::decode(leaf).ok()?.transfer.payload_commit);
        if commit != Some(payload.commit()) {
            return Err(format!("leaf {leaf_index} does not commit to the payload sent with it"));
        }
    }
    Ok(())
}

/// Moves the database out of the way, and the blocks to where they are verified before they are believed again.
fn set_aside(directory: &Directory, mark: &mut Quarantine) -> Result<(), StorageError> {
    if mark.stage == Stage::Rebuilding {
        return Ok(());
    }
    let evidence = make_evidence(directory, mark)?;
    move_into(&directory.ledger(), &evidence)?;
    move_all_into(&directory.blocks().list()?, &directory.incoming())?;
    let kept = directory.set_aside().list()?;
    // Payloads in there may be erased since.
    kept[..kept.len().saturating_sub(EVIDENCE_MAX)].iter().try_for_each(destroy_all)?;
    let next = Quarantine { stage: Stage::Rebuilding, ..mark.clone() };
    next.write(&directory.quarantine())?;
    *mark = next;
    tracing::info!(kept_in = %evidence.display(), "the damaged ledger is set aside");
    Ok(())
}

/// Makes the directory where what is damaged is kept. Names sort by time. One that is replaced anew while it is rebuilt has another
/// place for it than before.
fn make_evidence(directory: &Directory, mark: &Quarantine) -> Result<DiskPath, StorageError> {
    let evidence = directory.set_aside().join(format!("{:020}", mark.since_us));
    make_dir(&directory.set_aside())?;
    make_dir(&evidence)?;
    Ok(evidence)
}

/// What a rebuild has made so far; an empty ledger when that is nothing, or was itself damaged.
fn open_half_built(
    directory: &Directory,
    identity: &Identity,
    options: &StoreOptions,
) -> Result<OpenDatabase, StorageError> {
    let path = directory.ledger();
    let opened = match path.exists() {
        true => open(&path, options.ledger_cache_bytes).and_then(|database| {
            bring_up(&database, &path)?;
            let height = read_durable(&Snapshot::take(&*database, &path)?)?.height;
            Ok((database, height.map_or(0, |height| height + 1)))
        }),
        false => Err(StorageError::unknown("ledger")),
    };
    let (database, stored) = match opened {
        Ok(opened) => opened,
        // It is whole, and a later release goes on with it.
        Err(newer @ StorageError::FormatVersion { .. }) => return Err(newer),
        Err(_) => {
            destroy(&path)?;
            create_ledger(directory, identity)?;
            (open(&path, options.ledger_cache_bytes)?, 0)
        }
    };
    // Blocks that were on their way when a crash came are not fetched again.
    let mut blocks = directory.blocks().list()?;
    blocks.retain(|block| height_of(block).is_none_or(|height| height >= stored));
    move_all_into(&blocks, &directory.incoming())?;
    Ok(database)
}

/// Quarantines whose evidence is kept.
const EVIDENCE_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use super::*;
    use crate::first_release::tests::of_a_later_release;
    use crate::identity::create;
    use crate::identity::tests::identity;

    #[test]
    fn a_server_says_that_it_is_quarantined_while_its_ledger_is_set_aside() {
        let home = tempfile::tempdir().unwrap();
        create(home.path(), &identity()).unwrap();
        let store = &Store::open(home.path(), &identity(), StoreOptions::default()).unwrap();
        store.enter_quarantine(QuarantineReason::Damaged { what: "a page".into() }, 7).unwrap();
        // Nothing can be set aside before this is dropped.
        let used = store.ledger.writer();
        thread::scope(move |scope| {
            let begins = scope.spawn(move || store.begin_rebuild());
            while store.marking.try_lock().is_ok() {
                thread::yield_now();
            }
            let (tells, told) = mpsc::channel();
            scope.spawn(move || tells.send(store.quarantine()));
            let told = told.recv_timeout(Duration::from_secs(60));
            drop(used);
            assert!(told.is_ok_and(|mark| mark.is_some()), "it is told at once");
            begins.join().unwrap().unwrap();
        });
    }

    #[test]
    fn what_a_later_release_has_rebuilt_is_refused_and_not_begun_anew() {
        let home = tempfile::tempdir().unwrap();
        let directory = Directory::new(home.path());
        for dir in [directory.blocks(), directory.incoming()] {
            make_dir(&dir).unwrap();
        }
        drop(of_a_later_release(&directory.ledger()));
        let opened = open_half_built(&directory, &identity(), &StoreOptions::default());
        assert!(matches!(opened, Err(StorageError::FormatVersion { found: 4, .. })), "{:?}", opened.map(drop));
    }
}
