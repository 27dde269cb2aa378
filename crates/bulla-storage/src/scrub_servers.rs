//! What a directory keeps about the servers, in a scrub: small files that nothing else reads before the next start.

use crate::disk::{Access, DiskPath};
use crate::error::StorageError;
use crate::finding::{Finding, Remedy};
use crate::scrub::forget_pages;
use crate::store::Store;
use crate::{incarnation, servers};

type IsWhole = fn(&[u8]) -> bool;

/// Those that are there and do not check.
pub(crate) fn damaged(store: &Store) -> Vec<Finding> {
    let directory = &store.ledger().directory;
    let files: [(DiskPath, IsWhole); 3] = [
        (directory.configurations(), servers::is_whole),
        (directory.incarnations(), incarnation::is_whole),
        (directory.incarnations_again(), incarnation::is_whole),
    ];
    let found = files.into_iter().filter(|(path, _)| path.exists()).filter_map(|(path, is_whole)| {
        forget_pages(&path);
        let detail = match path.read() {
            Ok(bytes) if is_whole(&bytes) => return None,
            Ok(_) => "it does not match its checksum".to_owned(),
            Err(error) => error.to_string(),
        };
        Some(Finding { what: format!("the file {}", path.display()), detail, height: None, remedy: Remedy::Servers })
    });
    found.collect()
}

impl Store {
    /// Writes again what is damaged of the files about the servers: the configurations as the blocks have them, and a list of
    /// starts as its copy has it.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when both lists of starts are damaged; [`StorageError::Io`].
    pub fn mend_servers(&self) -> Result<(), StorageError> {
        let (ledger, directory) = (self.ledger(), &self.ledger().directory);
        mend(&directory.configurations(), servers::is_whole, || Some(servers::kept(&ledger.configurations())))?;
        let (one, other) = (directory.incarnations(), directory.incarnations_again());
        mend(&one, incarnation::is_whole, || other.read().ok())?;
        mend(&other, incarnation::is_whole, || one.read().ok())
    }
}

/// In the damaged file itself, which can get no worse. Whoever has news puts another file in its place, and that one is
/// never written over with something older.
fn mend(path: &DiskPath, is_whole: IsWhole, sound: impl FnOnce() -> Option<Vec<u8>>) -> Result<(), StorageError> {
    if !path.exists() {
        return Ok(());
    }
    let file = path.open(Access::Write)?;
    let mut bytes = vec![0; file.bytes()? as usize];
    if file.read_at(0, &mut bytes).is_ok() && is_whole(&bytes) {
        return Ok(());
    }
    let lost = || {
        StorageError::corrupt(
            path.display().to_string(),
            "so is its copy; start another server again, then both are written anew",
        )
    };
    let sound = sound().filter(|sound| is_whole(sound)).ok_or_else(lost)?;
    file.write_at(0, &sound)?;
    file.cut_to(sound.len() as u64)?;
    file.sync()
}
