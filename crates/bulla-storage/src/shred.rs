//! Shredding: what a file held is overwritten before the file, or a part of it, is given back.

use std::io;
use std::ops::Range;

use redb::StorageBackend;

use crate::disk::{Access, DiskPath};
use crate::error::StorageError;

/// Overwrites every file in a directory and removes it.
pub(crate) fn destroy_all(directory: &DiskPath) -> Result<(), StorageError> {
    directory.list()?.iter().try_for_each(destroy)?;
    directory.remove()
}

/// Overwrites a file and removes it.
pub(crate) fn destroy(path: &DiskPath) -> Result<(), StorageError> {
    if !path.exists() {
        return Ok(());
    }
    let file = path.open(Access::Write)?;
    let bytes = file.bytes()?;
    let zeros = vec![0; bytes.min(PIECE_BYTES as u64) as usize];
    for at in (0..bytes).step_by(PIECE_BYTES) {
        file.write_at(at, &zeros[..zeros.len().min((bytes - at) as usize)])?;
    }
    file.sync()?;
    path.remove()
}

/// Overwrites a part of a file, durably. Where there are only zeros, which may be most of it, nothing is written.
pub(crate) fn blank(file: &dyn StorageBackend, part: Range<u64>) -> io::Result<()> {
    let (mut piece, mut is_changed) = (Vec::new(), false);
    for at in part.clone().step_by(PIECE_BYTES) {
        piece.resize(PIECE_BYTES.min((part.end - at) as usize), 0);
        // What cannot be read may still be overwritten.
        if file.read(at, &mut piece).is_err() || piece.iter().any(|byte| *byte != 0) {
            piece.fill(0);
            file.write(at, &piece)?;
            is_changed = true;
        }
    }
    if is_changed { file.sync_data() } else { Ok(()) }
}

/// Overwritten at once.
const PIECE_BYTES: usize = 1 << 20;
