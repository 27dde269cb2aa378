//! What stands in the files of a directory, whatever they are.

use std::fs;
use std::path::Path;

/// Whether any file below a directory holds these bytes.
pub fn hold(directory: &Path, what: &[u8]) -> bool {
    let entries = fs::read_dir(directory).expect("a directory");
    entries.map(|entry| entry.expect("a name").path()).any(|path| match path.is_dir() {
        true => hold(&path, what),
        // A file that is replaced meanwhile is read in its new place.
        false => fs::read(path).unwrap_or_default().windows(what.len()).any(|window| window == what),
    })
}
