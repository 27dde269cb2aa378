//! Whether a data directory is a copy of another one, or of what it was before its last start.
//!
//! The file `original` says when the file system made that very file (`stx_btime` of statx(2)). No program can set that time, so
//! in a copy the two differ. The file is made anew at every start, so they also differ once a copy from before that start was
//! written over the directory. Decision 67 lists what is not told from the original, such as an image of the whole disk.

use std::io::ErrorKind;

use crate::directory::{Directory, partial, publish, write_private};
use crate::disk::{Access, DiskPath};
use crate::error::StorageError;

/// Whether the directory is a copy, and so may have less than its server once had. One without the file is none: it is new,
/// or a person has said so by removing that. One in which the file is damaged is taken for a copy.
///
/// # Errors
/// [`StorageError::Io`].
pub fn is_copy(dir: impl Into<DiskPath>) -> Result<bool, StorageError> {
    let path = Directory::new(dir).original();
    match path.read() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        read => Ok(read.map_err(StorageError::io("read", &path))? != encode(path.birth()?).as_bytes()),
    }
}

/// Makes the directory the original, durably, and every copy that was made of it so far an old one.
///
/// # Errors
/// [`StorageError::Io`]; then it is the original, or what it was before.
pub fn claim(dir: impl Into<DiskPath>) -> Result<(), StorageError> {
    let path = Directory::new(dir).original();
    let incomplete = partial(&path);
    incomplete.remove()?;
    incomplete.open(Access::CreatePrivate)?;
    let birth = incomplete.birth()?;
    if birth.is_none() {
        tracing::warn!(
            "this file system does not say when a file was made: an old copy of the data directory would not know that it is one"
        );
    }
    write_private(&incomplete, encode(birth).as_bytes())?;
    publish(&incomplete, &path)
}

fn encode(birth: Option<i128>) -> String {
    let made = birth.map_or("at a time that is not kept".to_owned(), |ns| format!("{ns} ns after 1970"));
    format!("this file was made {made}\n")
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    fn birth(directory: &Path) -> i128 {
        Directory::new(directory).original().birth().unwrap().expect("temporary files lie where births are kept")
    }

    /// A file system has the same time for some milliseconds.
    fn until_born_after(earlier: i128, directory: &Path, make: impl Fn()) {
        make();
        while birth(directory) == earlier {
            make();
        }
    }

    #[test]
    fn a_copy_is_told_from_its_original_until_it_is_claimed_or_vouched_for() {
        let (home, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (original, copy) = (home.path().join("original"), other.path().join("original"));
        assert!(!is_copy(home.path()).unwrap(), "it is new");
        claim(home.path()).unwrap();
        let copy_anew = || {
            Directory::new(other.path()).original().remove().unwrap();
            fs::copy(&original, &copy).unwrap();
        };
        for make_original in
            [|path: &Path| claim(path).unwrap(), |path: &Path| fs::remove_file(path.join("original")).unwrap()]
        {
            until_born_after(birth(home.path()), other.path(), copy_anew);
            assert_eq!((is_copy(home.path()).unwrap(), is_copy(other.path()).unwrap()), (false, true));
            make_original(other.path());
            assert!(!is_copy(other.path()).unwrap());
        }
    }

    #[test]
    fn a_directory_is_a_copy_once_an_earlier_one_was_written_over_it_and_not_when_it_is_renamed() {
        let above = tempfile::tempdir().unwrap();
        let (home, renamed) = (above.path().join("data"), above.path().join("renamed"));
        fs::create_dir(&home).unwrap();
        claim(home.as_path()).unwrap();
        let earlier = fs::read(home.join("original")).unwrap();
        until_born_after(birth(&home), &home, || claim(home.as_path()).unwrap());
        fs::rename(&home, &renamed).unwrap();
        assert!(!is_copy(renamed.as_path()).unwrap());
        fs::write(renamed.join("original"), earlier).unwrap();
        assert!(is_copy(renamed.as_path()).unwrap());
    }
}
