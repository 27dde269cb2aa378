//! When a directory counts as empty.

use std::path::PathBuf;

use crate::StorageError;
use crate::directory::is_partial;
use crate::disk::DiskPath;

/// The entries that keep a directory from being used for a new ledger, backup or restore; none if it does not exist.
///
/// The `lost+found` of a mount point and files that a crash left incomplete do not count.
///
/// # Errors
/// When it cannot be listed.
pub fn directory_contents(dir: impl Into<DiskPath>) -> Result<Vec<PathBuf>, StorageError> {
    let dir = dir.into();
    let entries = if dir.exists() { dir.list()? } else { Vec::new() };
    let counted = entries.iter().filter(|path| !is_partial(path) && !path.ends_with("lost+found"));
    Ok(counted.map(|path| path.to_path_buf()).collect())
}
