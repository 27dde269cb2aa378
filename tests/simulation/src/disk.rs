//! A disk in memory that loses power, fails and is full when it is told to.

pub mod contents;
mod file;

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use bulla_storage::StoreOptions;
use bulla_storage::disk::{Access, Disk, DiskPath, Found, Lock, StorageBackend};

use crate::chance::Chance;
use contents::{Change, Contents, Edit, FileNumber, Naming, Node};

/// The disk. Its clones are the same disk.
#[derive(Debug, Clone)]
pub struct MemoryDisk(Arc<Mutex<State>>);

/// For a store on such a disk: little memory, and any room will do.
pub fn store_options() -> StoreOptions {
    StoreOptions {
        ledger_cache_bytes: 1 << 20,
        log_cache_bytes: 1 << 14,
        log_segment_bytes: 10_000,
        log_growth_bytes: 2_048,
        open_blocks_max: 4,
        disk_reserve_bytes: 1,
    }
}

/// What is to go wrong with a disk. Changes are counted from when it is told so.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// The power fails before this change: from then on nothing happens.
    PowerCut(usize),
    /// This change fails, with an error, and none after it.
    Failure(usize),
    /// From this change on there is no room for anything new.
    Full(usize),
    /// There is still room, and less than anybody wants to keep free.
    NearlyFull,
}

/// How a disk lies: it says that something is durable which is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lie {
    /// Every fsync of files and directories whose path ends with this is left out.
    LeavesOut(&'static str),
    /// A write or an fsync that failed is not told.
    HidesFailures,
}

/// A change, and the path that it was made through.
#[derive(Debug, Clone)]
pub struct Done {
    /// Of the file or directory.
    pub path: PathBuf,
    /// What was done.
    pub change: Change,
}

/// How a file was used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Use {
    /// It was asked how long it is.
    Measured,
    /// These bytes of it were read.
    Read(Range<u64>),
    /// These were written.
    Written(Range<u64>),
}

#[derive(Debug)]
struct State {
    contents: Contents,
    done: Vec<Done>,
    /// If somebody wants to know.
    uses: Option<Vec<(FileNumber, Use)>>,
    /// The file that memory was last told to drop.
    dropped: Option<PathBuf>,
    trouble: Option<Trouble>,
    lie: Option<Lie>,
    /// How many changes were asked for since there is trouble.
    asked: usize,
    /// Where the trouble was met first.
    failed: Option<PathBuf>,
    /// What a failing fsync spares.
    chance: Chance,
}

impl MemoryDisk {
    /// A disk with this on it.
    pub fn new(contents: Contents) -> Self {
        let (done, trouble, lie, asked, failed, chance) = (Vec::new(), None, None, 0, None, Chance::new(0));
        Self(Arc::new(Mutex::new(State {
            contents,
            done,
            uses: None,
            dropped: None,
            trouble,
            lie,
            asked,
            failed,
            chance,
        })))
    }

    /// A path on this disk.
    pub fn path(&self, path: &str) -> DiskPath {
        DiskPath::new(Arc::new(self.clone()), path)
    }

    /// What is on it now.
    pub fn contents(&self) -> Contents {
        self.state().contents.clone()
    }

    /// Everything that was done to it so far.
    pub fn done(&self) -> Vec<Done> {
        self.state().done.clone()
    }

    /// Does something with it, and tells how that has used its files, in order.
    pub fn watched<T>(&self, does: impl FnOnce() -> T) -> (T, Vec<(FileNumber, Use)>) {
        self.state().uses = Some(Vec::new());
        let done = does();
        (done, self.state().uses.take().expect("nobody else takes them"))
    }

    /// How many changes that was.
    pub fn changes(&self) -> usize {
        self.state().done.len()
    }

    /// Keeps no longer what was done to it: a disk that is used for long would fill the memory with that.
    pub fn forget_done(&self) {
        self.state().done.clear();
    }

    /// Whether the power has failed.
    pub fn has_no_power(&self) -> bool {
        self.state().powered().is_err()
    }

    /// The file that memory was last told to drop.
    pub fn dropped(&self) -> Option<PathBuf> {
        self.state().dropped.clone()
    }

    /// What could not be changed, if anything ever could not: the first path.
    pub fn failed(&self) -> Option<PathBuf> {
        self.state().failed.clone()
    }

    /// Brings trouble, or ends it.
    pub fn set_trouble(&self, trouble: Option<Trouble>) {
        let mut state = self.state();
        (state.trouble, state.asked) = (trouble, 0);
    }

    /// Has it lie from now on.
    pub fn set_lie(&self, lie: Option<Lie>) {
        self.state().lie = lie;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no panic while the disk is held")
    }
}

impl State {
    fn change(&mut self, path: &Path, change: Change) -> io::Result<()> {
        let changed = self.try_change(path, change);
        if changed.is_err() && self.failed.is_none() {
            self.failed = Some(path.to_owned());
        }
        changed
    }

    fn try_change(&mut self, path: &Path, change: Change) -> io::Result<()> {
        let number = self.asked;
        self.asked += 1;
        match self.trouble {
            Some(Trouble::PowerCut(at)) if number >= at => return Err(no_power()),
            Some(Trouble::Failure(at)) if number == at => {
                if let Change::Sync(file) = change {
                    self.contents.fail_to_sync(file, &mut self.chance);
                }
                return match (self.lie, change) {
                    (Some(Lie::HidesFailures), Change::Edit(..) | Change::Sync(_)) => Ok(()),
                    _ => Err(io::Error::other("the disk failed")),
                };
            }
            Some(Trouble::Full(at)) if number >= at && self.needs_room(&change) => {
                return Err(io::ErrorKind::StorageFull.into());
            }
            _ => {}
        }
        let is_left_out = matches!(self.lie, Some(Lie::LeavesOut(end)) if path.to_string_lossy().ends_with(end));
        if !(is_left_out && matches!(change, Change::Sync(_) | Change::SyncDir(_))) {
            self.contents.apply(&change);
        }
        self.done.push(Done { path: path.to_owned(), change });
        Ok(())
    }

    /// Whether it makes something longer. A full disk still takes other bytes in the place of old ones.
    fn needs_room(&self, change: &Change) -> bool {
        match change {
            Change::Edit(file, Edit::Write(at, bytes)) => {
                at + bytes.len() as u64 > self.contents.bytes(*file).len() as u64
            }
            Change::Edit(file, Edit::SetLen(length)) => *length > self.contents.bytes(*file).len() as u64,
            Change::Name(Naming::Give(..)) => true,
            _ => false,
        }
    }

    /// Nothing is read either without power.
    fn powered(&self) -> io::Result<&Contents> {
        match self.trouble {
            Some(Trouble::PowerCut(at)) if self.asked > at => Err(no_power()),
            _ => Ok(&self.contents),
        }
    }

    fn length(&mut self, file: FileNumber) -> io::Result<u64> {
        self.used(file, Use::Measured);
        Ok(self.powered()?.bytes(file).len() as u64)
    }

    fn used(&mut self, file: FileNumber, how: Use) {
        if let Some(uses) = &mut self.uses {
            uses.push((file, how));
        }
    }

    fn node(&self, path: &Path) -> io::Result<Node> {
        self.powered()?.node(path).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn file(&self, path: &Path) -> io::Result<FileNumber> {
        match self.node(path)? {
            Node::File(file) => Ok(file),
            Node::Directory => Err(io::ErrorKind::IsADirectory.into()),
        }
    }
}

fn no_power() -> io::Error {
    io::Error::other("there is no power")
}

impl Disk for MemoryDisk {
    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageBackend>> {
        let mut state = self.state();
        let file = match state.file(path) {
            Err(error)
                if error.kind() == io::ErrorKind::NotFound
                    && matches!(access, Access::Create | Access::CreatePrivate) =>
            {
                state.node(path.parent().expect("a file lies in a directory"))?;
                let file = state.contents.next_file();
                state.change(path, Change::Name(Naming::Give(path.to_owned(), Node::File(file))))?;
                file
            }
            found => found?,
        };
        Ok(Box::new(OpenFile { disk: self.clone(), path: path.to_owned(), file }))
    }

    fn look(&self, path: &Path) -> io::Result<Found> {
        let mut state = self.state();
        Ok(match state.node(path)? {
            Node::Directory => Found::Directory,
            Node::File(file) => Found::File { bytes: state.length(file)? },
        })
    }

    fn birth(&self, path: &Path) -> io::Result<Option<i128>> {
        Ok(Some(self.state().file(path)? as i128))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let state = self.state();
        state.node(path)?;
        Ok(state.contents.list(path))
    }

    fn make_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        let mut missing: Vec<&Path> = path.ancestors().filter(|path| state.contents.node(path).is_none()).collect();
        missing.reverse();
        missing
            .into_iter()
            .try_for_each(|path| state.change(path, Change::Name(Naming::Give(path.to_owned(), Node::Directory))))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.node(from)?;
        state.node(to.parent().expect("a name is in a directory"))?;
        state.change(from, Change::Name(Naming::Move(from.to_owned(), to.to_owned())))
    }

    fn link(&self, path: &Path, name: &Path) -> io::Result<()> {
        let mut state = self.state();
        let file = state.file(path)?;
        state.change(name, Change::Name(Naming::Give(name.to_owned(), Node::File(file))))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.node(path)?;
        state.change(path, Change::Name(Naming::Remove(path.to_owned())))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.node(path)?;
        state.change(path, Change::SyncDir(path.to_owned()))
    }

    fn drop_cached(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        let file = state.file(path)?;
        state.contents.drop_cached(file);
        state.dropped = Some(path.to_owned());
        Ok(())
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.state();
        let is_full = match state.trouble {
            Some(Trouble::Full(at)) => state.asked >= at,
            trouble => trouble == Some(Trouble::NearlyFull),
        };
        Ok(if is_full { 0 } else { u64::MAX })
    }

    /// Nobody else knows of this disk.
    fn lock(&self, _path: &Path, _to_share: bool) -> Result<Lock, std::fs::TryLockError> {
        Ok(Lock(None))
    }
}

#[derive(Debug)]
struct OpenFile {
    disk: MemoryDisk,
    path: PathBuf,
    file: FileNumber,
}

impl OpenFile {
    fn change(&self, change: Change) -> io::Result<()> {
        self.disk.state().change(&self.path, change)
    }
}

impl StorageBackend for OpenFile {
    fn len(&self) -> io::Result<u64> {
        self.disk.state().length(self.file)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let mut state = self.disk.state();
        state.used(self.file, Use::Read(offset..offset + out.len() as u64));
        let bytes = state.powered()?.bytes(self.file).get(offset as usize..).unwrap_or_default();
        let bytes = bytes.get(..out.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        out.copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(Change::Edit(self.file, Edit::SetLen(len)))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.change(Change::Sync(self.file))
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.disk.state().used(self.file, Use::Written(offset..offset + data.len() as u64));
        self.change(Change::Edit(self.file, Edit::Write(offset, data.into())))
    }
}
