//! The cosignatures of one witness, in the order of their sizes, in a file of lines of one length.
//!
//! ```text
//! | size u64 | time_s u64 | signature 64 | zero 4 | crc32c u32 |     88 bytes, big-endian
//! ```
//! A line is appended with an fsync, so a crash leaves the last one whole, absent or torn; a torn one is cut off when
//! the file is opened. Sizes grow, so one is found by halving and nothing is kept in memory. A damaged line is
//! blotted out with the one before it, or with size 0 if it is the first: all others stay where they are, and in order.

use std::fs::{File, OpenOptions, create_dir_all};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use bulla_sealing::{NoteSignature, VerifierKey};

pub(super) struct Kept {
    pub(super) path: PathBuf,
    file: File,
    /// Held by whoever writes.
    writing: Mutex<()>,
    /// What is durable of it. Held only to look at it or to replace it: nobody who reads waits for an fsync.
    lines: Mutex<Lines>,
}

#[derive(Clone, Copy)]
struct Lines {
    count: u64,
    last_size: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) size: u64,
    /// The time, big-endian, and the signature: what a signature line carries.
    signature: [u8; SIGNATURE_BYTES],
}

impl Kept {
    /// Opens the file, which is made if it is not there.
    pub(super) fn open(path: &Path) -> io::Result<Kept> {
        let directory = path.parent().expect("a file in the data directory");
        create_dir_all(directory)?;
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        File::open(directory)?.sync_all()?;
        let bytes = file.metadata()?.len();
        let lines = Mutex::new(Lines { count: 0, last_size: None });
        let kept = Kept { path: path.to_owned(), file, writing: Mutex::default(), lines };
        let mut count = bytes / LINE_BYTES;
        count -= u64::from(count > 0 && kept.read(count - 1).is_err());
        if count * LINE_BYTES != bytes {
            kept.file.set_len(count * LINE_BYTES)?;
            kept.file.sync_all()?;
        }
        *kept.lines() = kept.ending(count);
        Ok(kept)
    }

    /// Keeps the cosignature of a checkpoint of this size, durably. One of a size that is not above all others is
    /// kept already, or came too late to be found.
    pub(super) fn keep(&self, size: u64, line: &NoteSignature) -> io::Result<()> {
        self.keep_through(size, line, File::sync_data)
    }

    fn keep_through(
        &self,
        size: u64,
        line: &NoteSignature,
        sync: impl FnOnce(&File) -> io::Result<()>,
    ) -> io::Result<()> {
        let Ok(signature) = line.signature.as_slice().try_into() else {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it is no cosignature/v1"));
        };
        let _alone = self.writing.lock().expect(NO_PANIC);
        let Lines { count, last_size } = *self.lines();
        if last_size.is_some_and(|last| size <= last) {
            return Ok(());
        }
        self.file.write_all_at(&Line { size, signature }.encode(), count * LINE_BYTES)?;
        sync(&self.file)?;
        *self.lines() = Lines { count: count + 1, last_size: Some(size) };
        Ok(())
    }

    /// The newest size that is kept.
    pub(super) fn last_size(&self) -> Option<u64> {
        self.lines().last_size
    }

    /// The first size from `from` on that is kept.
    pub(super) fn first_from(&self, from: u64) -> io::Result<Option<u64>> {
        Ok(self.find(from)?.map(|line| line.size))
    }

    /// The signature line of the witness with this key for a checkpoint of this size.
    pub(super) fn line(&self, key: &VerifierKey, size: u64) -> io::Result<Option<NoteSignature>> {
        let found = self.find(size)?.filter(|line| line.size == size);
        Ok(found.map(|line| line.by(key)))
    }

    /// How many lines there are.
    pub(super) fn count(&self) -> u64 {
        self.lines().count
    }

    /// The line before that of this number, counted from 0. Before the first there is one of size 0.
    pub(super) fn before(&self, number: u64) -> io::Result<Line> {
        number.checked_sub(1).map_or(Ok(Line { size: 0, signature: [0; SIGNATURE_BYTES] }), |before| self.read(before))
    }

    /// Puts the line before it in the place of each damaged one, durably; lowest first. Their bytes go to `<file>.damaged`.
    pub(super) fn blot_out(&self, numbers: impl Iterator<Item = u64> + Clone) -> io::Result<()> {
        let _alone = self.writing.lock().expect(NO_PANIC);
        let mut aside = OpenOptions::new().append(true).create(true).open(self.path.with_extension("damaged"))?;
        for number in numbers.clone() {
            let mut bytes = [0; LINE_BYTES as usize];
            let _zeros_behind_its_end = self.file.read_at(&mut bytes, number * LINE_BYTES)?;
            aside.write_all(&bytes)?;
        }
        aside.sync_data()?;
        for number in numbers {
            self.file.write_all_at(&self.before(number)?.encode(), number * LINE_BYTES)?;
        }
        self.file.sync_data()?;
        let lines = self.ending(self.count());
        *self.lines() = lines;
        Ok(())
    }

    /// So many lines, of which the last ones may be damaged.
    fn ending(&self, count: u64) -> Lines {
        let last = (0..count).rev().find_map(|number| self.read(number).ok());
        Lines { count, last_size: last.map(|line| line.size).filter(|size| *size > 0) }
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().expect(NO_PANIC)
    }

    /// The first line from this size on.
    fn find(&self, from: u64) -> io::Result<Option<Line>> {
        let Lines { count, last_size } = *self.lines();
        if last_size.is_none_or(|last| last < from) {
            return Ok(None);
        }
        let (mut low, mut high) = (0, count - 1);
        while low < high {
            let middle = low + (high - low) / 2;
            match self.read(middle)?.size < from {
                true => low = middle + 1,
                false => high = middle,
            }
        }
        self.read(low).map(Some)
    }

    pub(super) fn read(&self, number: u64) -> io::Result<Line> {
        let mut bytes = [0; LINE_BYTES as usize];
        self.file.read_exact_at(&mut bytes, number * LINE_BYTES)?;
        let size = u64::from_be_bytes(*bytes.first_chunk().expect("a line holds a size"));
        let signature = bytes[8..8 + SIGNATURE_BYTES].try_into().expect("a line holds a signature");
        let line = Line { size, signature };
        match line.encode() == bytes {
            true => Ok(line),
            false => Err(io::Error::new(io::ErrorKind::InvalidData, format!("line {} is damaged", number + 1))),
        }
    }
}

impl Line {
    /// As it stands in a note, if the witness has this key.
    pub(super) fn by(&self, key: &VerifierKey) -> NoteSignature {
        NoteSignature { name: key.name.clone(), key_id: key.key_id(), signature: self.signature.to_vec() }
    }

    fn encode(&self) -> [u8; LINE_BYTES as usize] {
        let mut bytes = [0; LINE_BYTES as usize];
        bytes[..8].copy_from_slice(&self.size.to_be_bytes());
        bytes[8..8 + SIGNATURE_BYTES].copy_from_slice(&self.signature);
        let checksum = crc32c::crc32c(&bytes[..84]);
        bytes[84..].copy_from_slice(&checksum.to_be_bytes());
        bytes
    }
}

const SIGNATURE_BYTES: usize = 72;
pub(super) const LINE_BYTES: u64 = 88;
const NO_PANIC: &str = "nothing panics while it holds this";

#[cfg(test)]
mod tests {
    use super::*;

    fn line(byte: u8) -> NoteSignature {
        NoteSignature { name: "w".into(), key_id: 1, signature: vec![byte; SIGNATURE_BYTES] }
    }

    fn kept_of(sizes: &[u64]) -> (tempfile::TempDir, std::path::PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("witnessed/key");
        let kept = Kept::open(&path).unwrap();
        for &size in sizes {
            kept.keep(size, &line(size as u8)).unwrap();
        }
        (directory, path)
    }

    #[test]
    fn what_is_kept_is_found_again_by_its_size() {
        let sizes = [3, 4, 9, 20, 21, 50];
        let (_directory, path) = kept_of(&sizes);
        let kept = Kept::open(&path).unwrap();
        for from in 0..60 {
            let first = sizes.into_iter().find(|size| *size >= from);
            assert_eq!(kept.first_from(from).unwrap(), first, "from {from}");
        }
        kept.keep(20, &line(99)).unwrap();
        assert_eq!((kept.last_size(), kept.lines().count), (Some(50), 6));
        assert_eq!(kept.find(20).unwrap().unwrap().signature, [20; SIGNATURE_BYTES]);
    }

    #[test]
    fn a_checkpoint_is_given_while_a_cosignature_is_on_its_way_to_the_disk() {
        let (_directory, path) = kept_of(&[3, 4]);
        let kept = Kept::open(&path).unwrap();
        let ask = |file: &File| {
            assert!(kept.lines.try_lock().is_ok(), "nobody waits for the disk");
            assert_eq!((kept.last_size(), kept.first_from(4)?, kept.first_from(5)?), (Some(4), Some(4), None));
            file.sync_data()
        };
        kept.keep_through(9, &line(9), ask).unwrap();
        assert_eq!(kept.first_from(5).unwrap(), Some(9));
    }

    #[test]
    fn a_torn_last_line_is_cut_and_a_damaged_one_is_an_error() {
        let (_directory, path) = kept_of(&[1, 2, 3]);
        let good = std::fs::read(&path).unwrap();
        for tail in [&good[..1], &good[..87], &[0; 88][..]] {
            std::fs::write(&path, [&good, tail].concat()).unwrap();
            let kept = Kept::open(&path).unwrap();
            assert_eq!(kept.last_size(), Some(3));
            assert_eq!(std::fs::read(&path).unwrap(), good);
        }
        std::fs::write(&path, [&good[..88], &[0; 2 * 88]].concat()).unwrap();
        assert_eq!(Kept::open(&path).unwrap().last_size(), Some(1), "a bad last page keeps no server from starting");
        for bit in 8 * 88..8 * 2 * 88 {
            let mut bad = good.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&path, bad).unwrap();
            assert!(Kept::open(&path).unwrap().first_from(2).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn all_other_lines_are_found_when_some_were_blotted_out() {
        let sizes = [3, 4, 9, 20];
        for blotted in 0..1 << sizes.len() {
            let (_directory, path) = kept_of(&sizes);
            let kept = Kept::open(&path).unwrap();
            let (gone, left): (Vec<u64>, Vec<u64>) = (0..4).partition(|number| blotted >> number & 1 == 1);
            kept.blot_out(gone.into_iter()).unwrap();
            let left: Vec<u64> = left.into_iter().map(|number| sizes[number as usize]).collect();
            for kept in [kept, Kept::open(&path).unwrap()] {
                assert_eq!(kept.last_size(), left.last().copied());
                for from in 1..22 {
                    assert_eq!(kept.first_from(from).unwrap(), left.iter().copied().find(|size| *size >= from));
                }
            }
        }
    }
}
