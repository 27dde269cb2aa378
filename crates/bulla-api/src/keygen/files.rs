//! Files with keys: never overwritten, private ones for their owner alone, durable when written.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use rustix::process::{getegid, geteuid, getgroups};

use super::KeyFilesError;
use crate::files::{self, SMALL_BYTES_MAX, directory_of};

/// Who may read a file.
#[derive(Debug, Clone, Copy)]
pub(super) enum Access {
    /// Its owner: 0600.
    Private,
    /// Everybody: 0644.
    Public,
}

/// Makes a directory for its owner alone, with those above it, unless it is there.
pub(super) fn make_directory(path: &Path) -> Result<(), KeyFilesError> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed("make directory", path))
}

/// Makes a file that is not there yet.
pub(super) fn write_new(path: &Path, bytes: &[u8], access: Access) -> Result<(), KeyFilesError> {
    let mode = match access {
        Access::Private => 0o600,
        Access::Public => 0o644,
    };
    let mut file = match OpenOptions::new().write(true).create_new(true).mode(mode).open(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            return Err(KeyFilesError::Exists { path: path.to_owned() });
        }
        opened => opened.map_err(failed("make", path))?,
    };
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    written.inspect_err(|_| drop(fs::remove_file(path))).map_err(failed("write", path))
}

/// Makes a file for its owner alone, which is not there yet, and its name survive a power cut.
pub(crate) fn write_private(path: &Path, bytes: &[u8]) -> Result<(), KeyFilesError> {
    write_new(path, bytes, Access::Private)?;
    sync_directory(directory_of(path))
}

/// Puts a file for its owner alone in place of the one that is there, so that a power cut leaves one of the two.
pub(crate) fn replace_private(path: &Path, bytes: &[u8]) -> Result<(), KeyFilesError> {
    let new = path.with_extension("new");
    remove(&new)?;
    write_private(&new, bytes)?;
    fs::rename(&new, path).map_err(failed("replace", path))?;
    sync_directory(directory_of(path))
}

/// Removes a file, if it is there.
pub(super) fn remove(path: &Path) -> Result<(), KeyFilesError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(failed("remove", path)),
    }
}

/// Makes the names of the files in a directory survive a power cut.
pub(super) fn sync_directory(path: &Path) -> Result<(), KeyFilesError> {
    File::open(path).and_then(|directory| directory.sync_all()).map_err(failed("fsync", path))
}

/// Reads a file that should be there; `advice` says what to do when it is not.
pub(super) fn read(path: &Path, advice: &'static str) -> Result<Vec<u8>, KeyFilesError> {
    match files::read(path, SMALL_BYTES_MAX) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(KeyFilesError::Missing { path: path.to_owned(), advice })
        }
        read => read.map_err(failed("read", path)),
    }
}

/// As [`read`], for a file of text.
pub(crate) fn read_text(path: &Path, advice: &'static str) -> Result<String, KeyFilesError> {
    let text = files::decode(read(path, advice)?).map(|text| text.trim_start_matches('\u{feff}').to_owned());
    text.ok_or_else(|| KeyFilesError::Wrong { path: path.to_owned(), what: "is not text".to_owned(), advice })
}

/// As [`read_text`], for a file with a secret. One that everybody may read is refused.
///
/// Kubernetes gives a pod's group access to its volumes (`fsGroup`). So a file of ours loses its group permissions, and one that
/// we cannot change is accepted if its group is one of ours.
pub(crate) fn read_private(path: &Path, advice: &'static str) -> Result<String, KeyFilesError> {
    let text = read_text(path, advice)?;
    let found = fs::metadata(path).map_err(failed("read", path))?;
    let mode = found.mode() & 0o777;
    let tighten =
        || found.uid() == geteuid().as_raw() && fs::set_permissions(path, Permissions::from_mode(mode & 0o700)).is_ok();
    let is_our_group = || getgroups().into_iter().flatten().chain([getegid()]).any(|ours| ours.as_raw() == found.gid());
    match mode & 0o007 == 0 && (mode & 0o070 == 0 || tighten() || is_our_group()) {
        true => Ok(text),
        false => Err(KeyFilesError::OpenToOthers { path: path.to_owned(), mode }),
    }
}

pub(super) fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> KeyFilesError {
    move |source| KeyFilesError::Io { action, path: path.to_owned(), source }
}
