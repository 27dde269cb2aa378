//! Users' files: read up to a limit and as mail and editors leave them, written whole or not at all.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

/// The limit for keys, certificates, policies, checkpoints and other small files.
pub(crate) const SMALL_BYTES_MAX: usize = 16 << 20;

/// Reads a file, and no more than one byte beyond `bytes_max` of a longer one.
pub(crate) fn read(path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    let (file, mut bytes) = (File::open(path)?, Vec::new());
    let fits = file.metadata()?.len() <= bytes_max as u64
        && file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)? <= bytes_max;
    match fits {
        true => Ok(bytes),
        false => {
            let why = format!("it has more than {bytes_max} bytes, too many for its kind; is it the right file?");
            Err(io::Error::new(ErrorKind::FileTooLarge, why))
        }
    }
}

/// Reads a text of at most `bytes_max` bytes in UTF-8, and undoes what mail and editors change: UTF-16, a byte order mark,
/// line ends, spaces at the end of a line, and blank lines around the text. None of our signed formats has any of these.
pub(crate) fn read_text(path: &Path, bytes_max: usize) -> io::Result<String> {
    // UTF-16 with CRLF is a little more than twice as long.
    let text = decode(read(path, 3 * bytes_max)?).ok_or_else(|| {
        io::Error::new(ErrorKind::InvalidData, "it is neither UTF-8 nor UTF-16; save it as UTF-8, or get a new copy")
    })?;
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let lines: Vec<&str> = text.split(['\n', '\r']).map(|line| line.trim_end_matches([' ', '\t'])).collect();
    Ok(lines.join("\n").trim_matches('\n').to_owned() + "\n")
}

/// UTF-8, or UTF-16 in either byte order. Without a byte order mark, UTF-16 must begin with an ASCII character.
pub(crate) fn decode(bytes: Vec<u8>) -> Option<String> {
    let unit: fn([u8; 2]) -> u16 = match bytes[..] {
        [0xff, 0xfe, ..] | [1..0x80, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..0x80, ..] => u16::from_be_bytes,
        _ => return String::from_utf8(bytes).ok(),
    };
    let (pairs, []) = bytes.as_chunks() else { return None };
    char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect::<Result<_, _>>().ok()
}

/// Creates or replaces a file. After an error or a power cut it is the old file or the new one.
pub(crate) fn write(path: &Path, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    write_with(path, |out| out.write_all(bytes.as_ref()))
}

/// As [`write`], for content that is produced piece by piece.
pub(crate) fn write_with(path: &Path, fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> io::Result<()> {
    let filled = |file: File| {
        let mut out = BufWriter::new(file);
        fill(&mut out).and_then(|()| out.into_inner().map_err(io::IntoInnerError::into_error))
    };
    let before = fs::symlink_metadata(path).ok();
    // A device, a pipe or a link such as /dev/stdout is written through, not replaced.
    if before.as_ref().is_some_and(|found| !found.is_file()) {
        return filled(File::create(path)?).map(drop);
    }
    let partial = beside(path, &format!("{}.partial", std::process::id()));
    let file = match File::create(&partial) {
        // The file may be writable although its directory is not.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return filled(File::create(path)?)?.sync_all(),
        created => created?,
    };
    let replace = || {
        before.map(|before| file.set_permissions(before.permissions())).transpose()?;
        filled(file)?.sync_all()?;
        fs::rename(&partial, path)
    };
    replace().inspect_err(|_| drop(fs::remove_file(&partial)))?;
    File::open(directory_of(path))?.sync_all()
}

/// `name.end`, in the same directory.
pub(crate) fn beside(path: &Path, end: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{end}"));
    name.into()
}

pub(crate) fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endless_file_is_refused() {
        assert_eq!(read("/dev/zero".as_ref(), 1_000).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }

    #[test]
    fn a_failed_write_leaves_the_old_file_and_nothing_else() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("receipt.txt");
        write(&path, "old").unwrap();
        let failed = write_with(&path, |out| out.write_all(&[0; 100_000]).and(Err(ErrorKind::StorageFull.into())));
        assert_eq!(failed.unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(read(&path, 3).unwrap(), b"old");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
