//! The disk as this crate sees it: all that is ever done to files, and paths that know which disk they are on.

use std::fmt::Debug;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

pub use redb::StorageBackend;
use redb::backends::FileBackend;
use rustix::fs::statvfs;

use crate::error::{StorageError, is_full};
use crate::shred::blank;

/// What a data directory asks of a disk. There is one, that of the operating system; tests bring others, which fail
/// when they are told to. An open file is what redb calls a storage backend, so that its databases lie on the same disk.
pub trait Disk: Debug + Send + Sync + 'static {
    /// Opens a file. Nobody else writes to it, and one that is made is for its owner alone: whoever reads the files of a data
    /// directory has every payload.
    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageBackend>>;

    /// All of a file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, Access::Read)?;
        let mut bytes = vec![0; file.len()? as usize];
        file.read(0, &mut bytes)?;
        Ok(bytes)
    }

    /// What is at this path.
    fn look(&self, path: &Path) -> io::Result<Found>;

    /// When a file was made, nanoseconds after 1970; `None` where that is not kept. It stays when the file is written to or renamed.
    fn birth(&self, path: &Path) -> io::Result<Option<i128>>;

    /// Everything in a directory, in any order.
    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>>;

    /// Makes a directory and those above it; fine when it exists.
    fn make_dir(&self, path: &Path) -> io::Result<()>;

    /// Gives a file or directory another name, in the place of the file that has it.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Gives a file a second name.
    fn link(&self, path: &Path, name: &Path) -> io::Result<()>;

    /// Removes a file, or a directory with all that is in it.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Drops what memory has of a file, except what is still to be written: the next read asks the disk itself.
    fn drop_cached(&self, path: &Path) -> io::Result<()>;

    /// How much more may be written, bytes.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// How many inodes are free, and how many there are; `None` if the file system has no fixed number.
    fn inodes(&self, _path: &Path) -> io::Result<Option<(u64, u64)>> {
        Ok(None)
    }

    /// Takes the file for this process, and makes it if need be; or shares it with others who only look, if it is there.
    fn lock(&self, path: &Path, to_share: bool) -> Result<Lock, TryLockError>;
}

/// A file that is locked until this is dropped; `None` where there is nothing to be held.
#[derive(Debug)]
pub struct Lock(pub Option<File>);

/// Closing the file would not do: a program that another thread is just starting has inherited it, and would hold the lock
/// until it runs.
impl Drop for Lock {
    fn drop(&mut self) {
        if let Some(file) = &self.0 {
            let _closed_next = file.unlock();
        }
    }
}

/// What a file is opened for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// To be read.
    Read,
    /// To be read and written.
    Write,
    /// To be read and written, and made if there is none.
    Create,
    /// As `Create`, for keys.
    CreatePrivate,
}

/// What is at a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// A directory.
    Directory,
    /// A file.
    File {
        /// Its length.
        bytes: u64,
    },
}

/// A path on a disk. Any other path is one on the disk of the operating system.
#[derive(Debug, Clone)]
pub struct DiskPath {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// How often a file or directory was made durable by this path, or any other that came from the same one.
    fsyncs: Arc<AtomicU64>,
}

impl DiskPath {
    /// A path on `disk`.
    pub fn new(disk: Arc<dyn Disk>, path: impl Into<PathBuf>) -> Self {
        Self { disk, path: path.into(), fsyncs: Arc::default() }
    }

    /// A path below this one.
    pub fn join(&self, name: impl AsRef<Path>) -> Self {
        self.at(self.path.join(name))
    }

    /// The directory that it lies in.
    pub(crate) fn directory(&self) -> Self {
        self.at(self.path.parent().expect("a file of the data directory has a parent").to_owned())
    }

    /// The same with something behind its name.
    pub(crate) fn with_suffix(&self, suffix: &str) -> Self {
        let mut name = self.path.as_os_str().to_owned();
        name.push(suffix);
        self.at(name.into())
    }

    /// A disk that does not say counts as yes: whoever then opens the file learns why.
    pub(crate) fn exists(&self) -> bool {
        let nothing = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
        !self.disk.look(&self.path).is_err_and(|error| nothing.contains(&error.kind()))
    }

    pub(crate) fn is_dir(&self) -> bool {
        matches!(self.disk.look(&self.path), Ok(Found::Directory))
    }

    /// Length of the file, bytes.
    pub(crate) fn bytes(&self) -> Result<u64, StorageError> {
        match self.disk.look(&self.path).map_err(StorageError::io("measure", self))? {
            Found::File { bytes } => Ok(bytes),
            Found::Directory => Ok(0),
        }
    }

    pub(crate) fn birth(&self) -> Result<Option<i128>, StorageError> {
        self.disk.birth(&self.path).map_err(StorageError::io("look at", self))
    }

    pub(crate) fn open(&self, access: Access) -> Result<DiskFile, StorageError> {
        let file = self.disk.open(&self.path, access).map_err(StorageError::io("open", self))?;
        let fsyncs = Arc::clone(&self.fsyncs);
        let (path, has_failed, written_to) = (self.path.clone(), AtomicBool::new(false), AtomicU64::new(u64::MAX));
        Ok(DiskFile { path, file, has_failed, written_to, fsyncs })
    }

    /// Opens a file that a process before this one may have written. What that one left in memory is made durable, and
    /// what the disk did not take is forgotten: else this process would act upon what the next power cut takes back.
    pub(crate) fn open_settled(&self, access: Access) -> Result<DiskFile, StorageError> {
        let file = self.open(access)?;
        file.sync()?;
        self.drop_cached()?;
        Ok(file)
    }

    /// The whole file.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        self.disk.read(&self.path)
    }

    /// Sorted.
    pub(crate) fn list(&self) -> Result<Vec<Self>, StorageError> {
        let mut paths = self.disk.list(&self.path).map_err(StorageError::io("list", self))?;
        paths.sort();
        Ok(paths.into_iter().map(|path| self.at(path)).collect())
    }

    pub(crate) fn make_dir(&self) -> Result<(), StorageError> {
        self.disk.make_dir(&self.path).map_err(StorageError::io("create", self))
    }

    pub(crate) fn rename(&self, to: &Self) -> Result<(), StorageError> {
        self.disk.rename(&self.path, &to.path).map_err(StorageError::io("rename", self))
    }

    pub(crate) fn link(&self, name: &Self) -> Result<(), StorageError> {
        self.disk.link(&self.path, &name.path).map_err(StorageError::io("link", self))
    }

    /// Fine when there is nothing.
    pub(crate) fn remove(&self) -> Result<(), StorageError> {
        match self.disk.remove(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(StorageError::io("remove", self)(error)),
            _ => Ok(()),
        }
    }

    pub(crate) fn sync_dir(&self) -> Result<(), StorageError> {
        self.fsyncs.fetch_add(1, Ordering::Relaxed);
        self.disk.sync_dir(&self.path).map_err(StorageError::io("fsync", self))
    }

    pub(crate) fn drop_cached(&self) -> Result<(), StorageError> {
        self.disk.drop_cached(&self.path).map_err(StorageError::io("read", self))
    }

    pub(crate) fn free_bytes(&self) -> Result<u64, StorageError> {
        self.disk.free_bytes(&self.path).map_err(StorageError::io("measure", self))
    }

    pub(crate) fn inodes(&self) -> Result<Option<(u64, u64)>, StorageError> {
        self.disk.inodes(&self.path).map_err(StorageError::io("measure", self))
    }

    /// Takes or shares the directory that this file stands for.
    pub(crate) fn lock(&self, to_share: bool) -> Result<Lock, StorageError> {
        self.disk.lock(&self.path, to_share).map_err(|error| match error {
            TryLockError::WouldBlock => StorageError::InUse { path: self.directory().path },
            TryLockError::Error(error) => StorageError::io("lock", self)(error),
        })
    }

    /// How often something was made durable here since the first path was made that this one comes from.
    pub(crate) fn fsyncs(&self) -> u64 {
        self.fsyncs.load(Ordering::Relaxed)
    }

    fn at(&self, path: PathBuf) -> Self {
        Self { disk: Arc::clone(&self.disk), path, fsyncs: Arc::clone(&self.fsyncs) }
    }
}

/// For its name and for messages. Nothing in `std::fs` takes a path on a disk, so no file is touched past this module.
impl Deref for DiskPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

/// On the disk of the operating system.
impl<P: AsRef<Path>> From<P> for DiskPath {
    fn from(path: P) -> Self {
        Self::new(Arc::new(SystemDisk), path.as_ref())
    }
}

impl From<&DiskPath> for DiskPath {
    fn from(path: &DiskPath) -> Self {
        path.clone()
    }
}

/// An open file whose errors say which one it is.
///
/// Once the disk has failed it, it takes nothing more: what is on the disk then is anybody's guess, and a second fsync
/// would say that all is well. A disk that is full has not failed.
#[derive(Debug)]
pub(crate) struct DiskFile {
    path: PathBuf,
    file: Box<dyn StorageBackend>,
    has_failed: AtomicBool,
    /// Where the last byte ends that redb may have written. A file that it makes longer has nothing there for a long time.
    written_to: AtomicU64,
    fsyncs: Arc<AtomicU64>,
}

impl DiskFile {
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn bytes(&self) -> Result<u64, StorageError> {
        self.file.len().map_err(StorageError::io("measure", &self.path))
    }

    /// Fills `out`.
    pub(crate) fn read_at(&self, offset: u64, out: &mut [u8]) -> Result<(), StorageError> {
        self.file.read(offset, out).map_err(StorageError::io("read", &self.path))
    }

    pub(crate) fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), StorageError> {
        self.write(offset, bytes).map_err(StorageError::io("write", &self.path))
    }

    pub(crate) fn cut_to(&self, bytes: u64) -> Result<(), StorageError> {
        self.change(|file| file.set_len(bytes)).map_err(StorageError::io("truncate", &self.path))
    }

    /// Makes the bytes and the length durable.
    pub(crate) fn sync(&self) -> Result<(), StorageError> {
        self.sync_data().map_err(StorageError::io("fsync", &self.path))
    }

    fn change(&self, change: impl FnOnce(&dyn StorageBackend) -> io::Result<()>) -> io::Result<()> {
        if self.has_failed.load(Ordering::Relaxed) {
            return Err(io::Error::other("the disk failed this file before"));
        }
        change(&*self.file).inspect_err(|error| _ = self.has_failed.fetch_or(!is_full(error), Ordering::Relaxed))
    }
}

/// As redb uses it. Its locks are left out: whoever opens a database has the lock of its directory.
impl StorageBackend for DiskFile {
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read(offset, out)
    }

    /// What is cut off may hold payloads that were erased since, and nobody could overwrite it any more. redb cuts off free
    /// pages only, once the commit is durable that does without them: after a crash they are free pages with zeros in them.
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.written_to.fetch_min(self.file.len()?, Ordering::Relaxed);
        blank(self, len..self.written_to.load(Ordering::Relaxed))?;
        self.change(|file| file.set_len(len))?;
        self.written_to.fetch_min(len, Ordering::Relaxed);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.fsyncs.fetch_add(1, Ordering::Relaxed);
        self.change(|file| file.sync_data()).inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.written_to.fetch_max(offset + data.len() as u64, Ordering::Relaxed);
        self.change(|file| file.write(offset, data))
    }
}

/// The disk of the operating system.
#[derive(Debug)]
struct SystemDisk;

impl Disk for SystemDisk {
    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageBackend>> {
        let mut options = private();
        options.read(true).write(access != Access::Read).truncate(false);
        options.create(matches!(access, Access::Create | Access::CreatePrivate));
        let file = FileBackend::new(options.open(path)?).map_err(io::Error::other)?;
        Ok(Box::new(file))
    }

    /// Into memory that nobody had to fill with zeros first.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        fs::read(path)
    }

    fn look(&self, path: &Path) -> io::Result<Found> {
        let found = fs::metadata(path)?;
        Ok(if found.is_dir() { Found::Directory } else { Found::File { bytes: found.len() } })
    }

    /// The standard library asks for it only where it is built with glibc.
    #[cfg(target_os = "linux")]
    fn birth(&self, path: &Path) -> io::Result<Option<i128>> {
        use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

        let found = match statx(CWD, path, AtFlags::empty(), StatxFlags::BTIME) {
            Err(rustix::io::Errno::NOSYS) => return Ok(None),
            found => found?,
        };
        let ns = i128::from(found.stx_btime.tv_sec) * 1_000_000_000 + i128::from(found.stx_btime.tv_nsec);
        Ok(StatxFlags::from_bits_retain(found.stx_mask).contains(StatxFlags::BTIME).then_some(ns))
    }

    #[cfg(not(target_os = "linux"))]
    fn birth(&self, path: &Path) -> io::Result<Option<i128>> {
        let since_1970 =
            fs::metadata(path)?.created().ok().and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        Ok(since_1970.map(|since| since.as_nanos().cast_signed()))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.path())).collect()
    }

    /// For its owner alone. One that was there, such as a mount point, may let others in; the files in it do not.
    fn make_dir(&self, path: &Path) -> io::Result<()> {
        if let Some(above) = path.parent() {
            fs::create_dir_all(above)?;
        }
        let mut directory = fs::DirBuilder::new();
        std::os::unix::fs::DirBuilderExt::mode(&mut directory, 0o700);
        match directory.create(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
            made => made,
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, path: &Path, name: &Path) -> io::Result<()> {
        fs::hard_link(path, name)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        match self.look(path)? {
            Found::Directory => fs::remove_dir_all(path),
            Found::File { .. } => fs::remove_file(path),
        }
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }

    #[cfg(target_os = "linux")]
    fn drop_cached(&self, path: &Path) -> io::Result<()> {
        Ok(rustix::fs::fadvise(File::open(path)?, 0, None, rustix::fs::Advice::DontNeed)?)
    }

    /// There is no `posix_fadvise` on macOS, so a scrub may read a file from the page cache there.
    #[cfg(not(target_os = "linux"))]
    fn drop_cached(&self, path: &Path) -> io::Result<()> {
        File::open(path).map(drop)
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let disk = statvfs(path)?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    fn inodes(&self, path: &Path) -> io::Result<Option<(u64, u64)>> {
        let disk = statvfs(path)?;
        Ok((disk.f_files > 0).then_some((disk.f_favail, disk.f_files)))
    }

    fn lock(&self, path: &Path, to_share: bool) -> Result<Lock, TryLockError> {
        if to_share && !path.exists() {
            return Ok(Lock(None));
        }
        let mut options = private();
        options.read(to_share).write(!to_share).create(!to_share).truncate(false);
        let file = options.open(path).map_err(TryLockError::Error)?;
        if to_share {
            file.try_lock_shared()?
        } else {
            file.try_lock()?
        }
        Ok(Lock(Some(file)))
    }
}

/// Nobody but its owner may read a file that is made with these.
fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use redb::backends::InMemoryBackend;

    use super::*;

    /// A file that keeps what is cut off it, as a file system does.
    #[derive(Debug, Default)]
    struct Keeping {
        file: InMemoryBackend,
        is_synced: AtomicBool,
        cut_off: Arc<Mutex<Vec<u8>>>,
    }

    impl StorageBackend for Keeping {
        fn len(&self) -> io::Result<u64> {
            self.file.len()
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
            self.file.read(offset, out)
        }

        fn set_len(&self, len: u64) -> io::Result<()> {
            let mut cut_off = vec![0; self.len()?.saturating_sub(len) as usize];
            if !cut_off.is_empty() {
                assert!(self.is_synced.load(Ordering::Relaxed), "what was written is on the disk");
                self.read(len, &mut cut_off)?;
            }
            self.cut_off.lock().unwrap().append(&mut cut_off);
            self.file.set_len(len)
        }

        fn sync_data(&self) -> io::Result<()> {
            self.is_synced.store(true, Ordering::Relaxed);
            Ok(())
        }

        fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
            self.is_synced.store(false, Ordering::Relaxed);
            self.file.write(offset, data)
        }
    }

    #[test]
    fn what_a_database_gives_back_to_the_file_system_was_overwritten_before() {
        let keeping = Keeping::default();
        let cut_off = Arc::clone(&keeping.cut_off);
        let (has_failed, written_to) = (AtomicBool::new(false), AtomicU64::new(u64::MAX));
        let file =
            DiskFile { path: "rows".into(), file: Box::new(keeping), has_failed, written_to, fsyncs: Arc::default() };
        let (kept, bytes) = (1_000, 5 << 20);
        for _ in 0..2 {
            file.set_len(bytes).unwrap();
            for at in [kept - 6, kept, 3 << 20] {
                file.write(at, b"secret").unwrap();
            }
            file.set_len(kept).unwrap();
        }
        assert!(*cut_off.lock().unwrap() == vec![0; 2 * (bytes - kept) as usize]);
        let mut end = [0; 6];
        file.read(kept - 6, &mut end).unwrap();
        assert_eq!(&end, b"secret");
    }

    #[test]
    fn a_lock_goes_when_it_is_dropped_even_if_a_child_process_has_inherited_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("lock");
        let lock = SystemDisk.lock(&path, false).unwrap();
        let inherited = lock.0.as_ref().unwrap().try_clone().unwrap();
        assert!(matches!(SystemDisk.lock(&path, false), Err(TryLockError::WouldBlock)));
        drop(lock);
        SystemDisk.lock(&path, false).unwrap();
        drop(inherited);
    }
}
