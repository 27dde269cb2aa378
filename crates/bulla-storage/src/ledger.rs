//! The state machine's data: open and closed tables in memory over stored blocks and rows.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use redb::Database;

use crate::adoption::Rehearsed;
use crate::catch_up::discard;
use crate::chain::{Chain, Charter};
use crate::database::OpenDatabase;
use crate::directory::{Directory, height_of, move_all_into};
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::layers::{Below, Over};
use crate::manifest::{read_chain, read_durable};
use crate::quarantine::QuarantineReason;
use crate::readers::Readers;
use crate::recent::Recent;
use crate::rows::Snapshot;
use crate::seal::Seals;
use crate::states::States;
use crate::stored::{Blocks, Stored};
use crate::table::{ClosedTable, RecordTable, TableInfo};

/// How far the ledger would be after a power cut now.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Durable {
    /// The highest stored block; `None` before the first.
    pub height: Option<u64>,
    /// What that block's [`Closing`](crate::Closing) said; the log entries after it must be applied again.
    pub replay_from: Option<Vec<u8>>,
}

/// The ledger of one node. All methods may be called from any thread.
///
/// ```text
///   apply ──▶ open table ──close──▶ closed tables ──store──▶ block file + rows in ledger.redb
///                 ▲                      ▲                        ▲
///   reads ────────┴──── newest first ────┴────────────────────────┘
/// ```
pub struct Ledger {
    pub(crate) directory: Directory,
    /// What the directory began with.
    pub(crate) founding: Charter,
    /// Taken last, and only for a moment. It changes while `state` is held.
    charter: RwLock<Arc<Charter>>,
    pub(crate) blocks: Blocks,
    /// Blocks that are as good as adopted, until anybody else writes. Taken after `writer`, and dropped before it.
    rehearsed: Mutex<Option<Rehearsed>>,
    /// Held while a block is being stored or adopted. Taken before `state`.
    writer: Mutex<OpenDatabase>,
    state: RwLock<State>,
    /// Taken before `state`, also by whoever changes the open table: one that closes is not to change any more.
    states: RwLock<States>,
    /// The time of the last requests applied since opening, for callers that must not wait for `state`.
    pub(crate) applied_us: AtomicU64,
    /// How many those are, for who must not wait while they are hashed.
    pub(crate) state_count: AtomicU32,
    /// What recording knows without reading. Taken between `states` and `state`.
    recent: Mutex<Recent>,
    /// Heights of the blocks for which it must be known what was so then, also when later ones are sealed.
    states_kept: Mutex<Vec<u64>>,
    pub(crate) readers: Readers,
    /// Why nothing is read from here, if so.
    quarantined: RwLock<Option<QuarantineReason>>,
}

/// What changes.
pub(crate) struct State {
    /// The rows as of the last stored block; replaced in the moment in which the tables it holds leave memory.
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) durable: Durable,
    /// Lowest first.
    pub(crate) unstored: VecDeque<Arc<ClosedTable>>,
    pub(crate) open: RecordTable,
    pub(crate) chain: Chain,
    pub(crate) seals: Seals,
}

impl Ledger {
    pub(crate) fn load(
        directory: Directory,
        founding: Charter,
        database: OpenDatabase,
        blocks: Blocks,
    ) -> Result<Self, StorageError> {
        let stored = stored_blocks(&directory, &database)?;
        let files = block_files(&directory)?;
        clear_unstored(&directory, files.iter().filter(|(height, _)| *height >= stored))?;
        clear_adopted(&directory, stored)?;
        miss_none(&directory, &blocks, stored, files)?;
        Self::load_whole(directory, founding, database, blocks)
    }

    /// As [`Ledger::load`], and leaves in its place whatever a crash left.
    pub(crate) fn load_as_it_is(
        directory: Directory,
        founding: Charter,
        database: OpenDatabase,
        blocks: Blocks,
    ) -> Result<Self, StorageError> {
        miss_none(&directory, &blocks, stored_blocks(&directory, &database)?, block_files(&directory)?)?;
        Self::load_whole(directory, founding, database, blocks)
    }

    fn load_whole(
        directory: Directory,
        founding: Charter,
        database: OpenDatabase,
        blocks: Blocks,
    ) -> Result<Self, StorageError> {
        let (state, states, charter) = State::load(&directory.ledger(), &database, &founding, &blocks, None)?;
        let ledger = Self {
            directory,
            founding,
            charter: RwLock::new(Arc::new(charter)),
            blocks,
            rehearsed: Mutex::default(),
            writer: Mutex::new(database),
            state: RwLock::new(state),
            applied_us: AtomicU64::new(0),
            state_count: AtomicU32::new(states.now.size()),
            states: RwLock::new(states),
            recent: Mutex::default(),
            states_kept: Mutex::default(),
            readers: Readers::default(),
            quarantined: RwLock::default(),
        };
        ledger.readers.remember(&ledger.state().snapshot);
        Ok(ledger)
    }

    /// The table that records go to now.
    pub fn open_table(&self) -> TableInfo {
        self.state().open.info()
    }

    /// The tables that are closed but not stored yet, lowest first.
    pub fn closed_tables(&self) -> Vec<Arc<ClosedTable>> {
        self.state().unstored.iter().cloned().collect()
    }

    /// What a restart would begin with.
    pub fn durable(&self) -> Durable {
        self.state().durable.clone()
    }

    /// How often a file or directory of the data directory was made durable since it was opened, the Raft log's included.
    pub fn fsyncs(&self) -> u64 {
        self.directory.root().fsyncs()
    }

    /// Drops the open table and those not stored yet: back to the state just after the Close of the last stored block.
    ///
    /// # Errors
    /// When the rows cannot be read.
    pub fn reset_open(&self) -> Result<(), StorageError> {
        self.reload(&self.writer(), None)
    }

    /// The state as the rows have it; the states after the last stored block may be known already. The caller holds the writer.
    pub(crate) fn reload(&self, database: &Database, states: Option<States>) -> Result<(), StorageError> {
        let (loaded, loaded_states, charter) =
            State::load(&self.directory.ledger(), database, &self.founding, &self.blocks, states)?;
        self.readers.remember(&loaded.snapshot);
        let mut states = self.states_mut();
        let mut recent = self.recent();
        let mut state = self.state_mut();
        (*state, *states, *recent) = (loaded, loaded_states, Recent::default());
        self.state_count.store(states.now.size(), Ordering::Relaxed);
        self.set_charter(Arc::new(charter));
        Ok(())
    }

    /// Goes on with another database, which `make` puts in the place of the one before.
    pub(crate) fn replace(
        &self,
        make: impl FnOnce() -> Result<OpenDatabase, StorageError>,
    ) -> Result<(), StorageError> {
        let mut database = self.writer();
        self.blocks.close_all();
        let fresh = make()?;
        self.reload(&fresh, None)?;
        *database = fresh;
        Ok(())
    }

    /// From now on nothing is read, for this reason; or everything again.
    pub(crate) fn set_quarantined(&self, reason: Option<QuarantineReason>) {
        *self.quarantined.write().expect(NO_PANIC) = reason;
    }

    /// The state for a reader: there is none to be believed while the ledger is quarantined.
    pub(crate) fn readable(&self) -> Result<RwLockReadGuard<'_, State>, StorageError> {
        match self.quarantined.read().expect(NO_PANIC).clone() {
            Some(reason) => Err(StorageError::Quarantined { reason }),
            None => Ok(self.state()),
        }
    }

    /// What is so of every table from the open one on. Whoever also needs the state takes that first.
    pub(crate) fn charter(&self) -> Arc<Charter> {
        Arc::clone(&self.charter.read().expect(NO_PANIC))
    }

    /// The caller holds the state.
    pub(crate) fn set_charter(&self, charter: Arc<Charter>) {
        *self.charter.write().expect(NO_PANIC) = charter;
    }

    pub(crate) fn state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().expect(NO_PANIC)
    }

    pub(crate) fn state_mut(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().expect(NO_PANIC)
    }

    /// What is so of everything, hashed.
    pub(crate) fn states(&self) -> RwLockReadGuard<'_, States> {
        self.states.read().expect(NO_PANIC)
    }

    pub(crate) fn states_mut(&self) -> RwLockWriteGuard<'_, States> {
        self.states.write().expect(NO_PANIC)
    }

    /// The states after the last stored block, unless another table has closed since.
    pub(crate) fn states_as_stored(&self) -> Option<States> {
        let states = self.states();
        (states.height == self.durable().height).then(|| states.clone())
    }

    pub(crate) fn states_kept(&self) -> MutexGuard<'_, Vec<u64>> {
        self.states_kept.lock().expect(NO_PANIC)
    }

    pub(crate) fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().expect(NO_PANIC)
    }

    /// The one place to write to. What was rehearsed is taken back: it would not fit any more.
    pub(crate) fn writer(&self) -> MutexGuard<'_, OpenDatabase> {
        let (database, rehearsed) = self.writer_after_rehearsal();
        rehearsed.into_iter().for_each(|rehearsed| self.take_back(rehearsed));
        database
    }

    /// The same for who has a use for what was rehearsed.
    pub(crate) fn writer_after_rehearsal(&self) -> (MutexGuard<'_, OpenDatabase>, Option<Rehearsed>) {
        let database = self.writer.lock().expect(NO_PANIC);
        let rehearsed = self.rehearsed().take();
        (database, rehearsed)
    }

    pub(crate) fn rehearsed(&self) -> MutexGuard<'_, Option<Rehearsed>> {
        self.rehearsed.lock().expect(NO_PANIC)
    }

    pub(crate) fn path(&self) -> DiskPath {
        self.directory.ledger()
    }

    /// Removes the files of blocks that were not adopted after all. They follow the last stored one without a gap.
    pub(crate) fn remove_unadopted(&self) -> Result<(), StorageError> {
        let unstored = self.durable().height.map_or(0, |height| height + 1)..;
        let mut files = unstored.map(|height| self.directory.block(height)).take_while(DiskPath::exists);
        files.try_for_each(|path| path.remove())
    }
}

impl State {
    pub(crate) fn load(
        path: &Path,
        database: &Database,
        founding: &Charter,
        blocks: &Blocks,
        states: Option<States>,
    ) -> Result<(Self, States, Charter), StorageError> {
        let snapshot = Snapshot::take(database, path)?.redone(blocks)?;
        let chain = read_chain(&snapshot)?;
        let stored = Stored { rows: &snapshot, blocks };
        let charter = founding.as_of_blocks(&stored, chain.height)?;
        let seals = Seals::load(&snapshot, &chain, &charter)?;
        // Rows may be behind the seals that were known in memory, and what was so before those is forgotten there.
        let states = match states.filter(|states| states.can_prove(seals.sealed_height)) {
            Some(states) => states,
            None => States::load(&stored, chain.height, seals.sealed_height)?,
        };
        let mut state = Self {
            durable: read_durable(&snapshot)?,
            seals,
            snapshot: Arc::new(snapshot),
            unstored: VecDeque::new(),
            open: chain.open_table(&charter),
            chain,
        };
        state.chain.absorb(&mut state.open);
        Ok((state, states, charter))
    }

    pub(crate) fn stored<'a>(&'a self, blocks: &'a Blocks) -> Stored<'a, Snapshot> {
        Stored { rows: &*self.snapshot, blocks }
    }

    pub(crate) fn below<'a>(&'a self, blocks: &'a Blocks) -> Below<'a> {
        Below { unstored: &self.unstored, stored: self.stored(blocks) }
    }

    /// Runs `read` over everything recorded.
    pub(crate) fn now<T>(&self, blocks: &Blocks, read: impl FnOnce(&Over<'_, Below<'_>>) -> T) -> T {
        read(&Over { table: &self.open, base: &self.below(blocks) })
    }

    /// Every table in memory, newest first.
    pub(crate) fn tables(&self) -> impl DoubleEndedIterator<Item = &RecordTable> {
        let closed = self.unstored.iter().rev().map(|closed| &closed.table);
        std::iter::once(&self.open).chain(closed)
    }
}

/// Removes the files of blocks above the last stored one. Those of peers that were as good as adopted when the process ended
/// go back to where they came from, so that nobody fetches them again: they are those that came with side data, and are
/// verified anew before they count.
fn clear_unstored<'a>(
    directory: &Directory,
    unstored: impl Iterator<Item = &'a (u64, DiskPath)>,
) -> Result<(), StorageError> {
    let (fetched, others): (Vec<_>, Vec<_>) =
        unstored.partition(|(height, _)| directory.incoming_side(*height).exists());
    let fetched: Vec<DiskPath> = fetched.into_iter().map(|(_, path)| path.clone()).collect();
    move_all_into(&fetched, &directory.incoming())?;
    others.into_iter().try_for_each(|(_, path)| path.remove())
}

/// Removes what came for blocks that are stored by now: a process may have been killed before it was done with that. Side data
/// is always fetched anew.
fn clear_adopted(directory: &Directory, stored: u64) -> Result<(), StorageError> {
    let height = |path: &DiskPath| path.file_stem()?.to_str()?.parse::<u64>().ok();
    let incoming = directory.incoming().list()?;
    incoming.iter().filter(|path| height(path).is_some_and(|height| height < stored)).try_for_each(discard)
}

/// How many blocks the rows say there are.
fn stored_blocks(directory: &Directory, database: &Database) -> Result<u64, StorageError> {
    let durable = read_durable(&Snapshot::take(database, &directory.ledger())?)?;
    Ok(durable.height.map_or(0, |height| height + 1))
}

/// Makes sure that every stored block has its file, and that the last one can be opened.
fn miss_none(
    directory: &Directory,
    blocks: &Blocks,
    stored: u64,
    files: Vec<(u64, DiskPath)>,
) -> Result<(), StorageError> {
    let present = files.into_iter().fold(0, |next, (height, _)| next + u64::from(height == next));
    if present < stored {
        let missing = directory.block(present);
        return Err(StorageError::corrupt(missing.display().to_string(), "the file is missing"));
    }
    match stored.checked_sub(1) {
        Some(last) => blocks.file(last).map(drop),
        None => Ok(()),
    }
}

/// The block files with their heights, lowest first.
fn block_files(directory: &Directory) -> Result<Vec<(u64, DiskPath)>, StorageError> {
    Ok(directory.blocks().list()?.into_iter().filter_map(|path| Some((height_of(&path)?, path))).collect())
}

impl std::fmt::Debug for Ledger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ledger").field("directory", &self.directory).finish_non_exhaustive()
    }
}

// A panic while the ledger changes is a bug that leaves it half changed: whoever comes next panics too.
const NO_PANIC: &str = "no panic while the ledger was being changed";
