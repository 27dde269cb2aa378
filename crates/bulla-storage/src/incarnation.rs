//! Which start of which data directory each server was last known by: what a lost disk and an old copy are told by.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use uuid::Uuid;

use crate::directory::{Directory, partial, publish, write_private};
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::text_version::expect_version;

/// One start of one data directory of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Incarnation {
    /// Grows with every start of the server, whichever directory it has: of two, the greater is the one that counts.
    pub number: u64,
    /// The directory: see [`crate::Identity::instance_id`].
    pub instance_id: Uuid,
    /// Random, made anew at every start: two processes with copies of one directory differ in it.
    pub run_id: Uuid,
}

impl Incarnation {
    /// Bytes of an encoded incarnation.
    pub const LEN: usize = 8 + 16 + 16;

    /// Number, instance id, run id; big-endian.
    pub fn encode(&self) -> [u8; Self::LEN] {
        let bytes = [&self.number.to_be_bytes()[..], self.instance_id.as_bytes(), self.run_id.as_bytes()].concat();
        bytes.try_into().expect("the parts add up")
    }

    /// Reads what `encode` wrote.
    pub fn decode(bytes: &[u8; Self::LEN]) -> Self {
        let id = |at: usize| Uuid::from_slice(&bytes[at..at + 16]).expect("16 bytes");
        let number = u64::from_be_bytes(bytes[..8].try_into().expect("8 bytes"));
        Self { number, instance_id: id(8), run_id: id(24) }
    }
}

/// Reads what a data directory remembers of the servers, by node id; nothing when it is new, or the file was removed. Of one
/// that is damaged there is a copy: a server that had forgotten its own starts would be taken for an old copy of itself.
///
/// ```text
/// bulla incarnations v1
/// 1 7 0a1b... 2c3d...          node id, number, instance id, run id
/// crc32c 0a1b2c3d              of the lines above
/// ```
///
/// # Errors
/// [`StorageError::FormatVersion`] when a later release wrote it, [`StorageError::Io`].
pub fn read(dir: impl Into<DiskPath>) -> Result<BTreeMap<u64, Incarnation>, StorageError> {
    let directory = Directory::new(dir);
    // Whoever removes it wants all of it forgotten: see decision 24.
    if !directory.incarnations().exists() {
        return Ok(BTreeMap::new());
    }
    let known = match read_one(&directory.incarnations())? {
        None => read_one(&directory.incarnations_again())?,
        known => known,
    };
    Ok(known.unwrap_or_default())
}

/// Makes what a data directory is to remember of the servers durable, in the place of what it did.
///
/// # Errors
/// [`StorageError::Io`]; then it remembers this, or what it did before.
pub fn write(dir: impl Into<DiskPath>, known: &BTreeMap<u64, Incarnation>) -> Result<(), StorageError> {
    let directory = Directory::new(dir);
    [directory.incarnations(), directory.incarnations_again()].iter().try_for_each(|path| {
        let incomplete = partial(path);
        incomplete.remove()?;
        write_private(&incomplete, encode(known).as_bytes())?;
        publish(&incomplete, path)
    })
}

/// Whether these are the bytes of such a file.
pub(crate) fn is_whole(bytes: &[u8]) -> bool {
    std::str::from_utf8(bytes).ok().and_then(decode).is_some()
}

/// What one of the two files says, if it is there and whole.
fn read_one(path: &DiskPath) -> Result<Option<BTreeMap<u64, Incarnation>>, StorageError> {
    let bytes = match path.read() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.map_err(StorageError::io("read", path))?,
    };
    expect_version(path, &bytes, HEAD)?;
    let known = std::str::from_utf8(&bytes).ok().and_then(decode);
    if known.is_none() {
        tracing::error!(path = %path.display(), "what was remembered of the servers is damaged");
    }
    Ok(known)
}

fn encode(known: &BTreeMap<u64, Incarnation>) -> String {
    let line =
        |(node_id, one): (&u64, &Incarnation)| format!("{node_id} {} {} {}\n", one.number, one.instance_id, one.run_id);
    let body = format!("{HEAD}\n{}", known.iter().map(line).collect::<String>());
    let sum = crc32c::crc32c(body.as_bytes());
    format!("{body}crc32c {sum:08x}\n")
}

fn decode(text: &str) -> Option<BTreeMap<u64, Incarnation>> {
    let lines = text.strip_prefix(HEAD)?.lines().skip(1).take_while(|line| !line.starts_with("crc32c "));
    let line = |line: &str| {
        let &[node_id, number, instance_id, run_id] = line.split(' ').collect::<Vec<_>>().as_slice() else {
            return None;
        };
        let (instance_id, run_id) = (Uuid::try_parse(instance_id).ok()?, Uuid::try_parse(run_id).ok()?);
        Some((node_id.parse().ok()?, Incarnation { number: number.parse().ok()?, instance_id, run_id }))
    };
    let known = lines.map(line).collect::<Option<_>>()?;
    (encode(&known) == text).then_some(known)
}

const HEAD: &str = "bulla incarnations v1";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flipped::flipped;

    fn some() -> BTreeMap<u64, Incarnation> {
        let one = |number| Incarnation {
            number,
            instance_id: Uuid::from_u64_pair(7, number),
            run_id: Uuid::from_u64_pair(number, u64::MAX),
        };
        BTreeMap::from([(1, one(1)), (3, one(u64::MAX))])
    }

    #[test]
    fn what_is_remembered_reads_back_as_it_was_written() {
        let home = tempfile::tempdir().unwrap();
        assert_eq!(read(home.path()).unwrap(), BTreeMap::new());
        for known in [BTreeMap::new(), some()] {
            write(home.path(), &known).unwrap();
            assert_eq!(read(home.path()).unwrap(), known);
        }
        some().values().for_each(|one| assert_eq!(Incarnation::decode(&one.encode()), *one));
    }

    /// Another format would be taken for damage, and all that is known of the servers forgotten at an upgrade.
    #[test]
    fn the_file_is_as_it_was_first_written() {
        let first = "bulla incarnations v1\n\
            1 1 00000000-0000-0007-0000-000000000001 00000000-0000-0001-ffff-ffffffffffff\n\
            3 18446744073709551615 00000000-0000-0007-ffff-ffffffffffff ffffffff-ffff-ffff-ffff-ffffffffffff\n\
            crc32c 4ac0c484\n";
        assert_eq!(decode(first), Some(some()));
    }

    #[test]
    fn what_a_later_release_remembers_is_refused_and_not_taken_for_damaged() {
        let home = tempfile::tempdir().unwrap();
        let body = "bulla incarnations v2\n1 7 and more\n";
        let path = Directory::new(home.path()).incarnations();
        std::fs::write(&*path, format!("{body}crc32c {:08x}\n", crc32c::crc32c(body.as_bytes()))).unwrap();
        assert!(matches!(read(home.path()), Err(StorageError::FormatVersion { found: 2, supported: 1, .. })));
        std::fs::write(&*path, format!("{body}crc32c 00000000\n")).unwrap();
        assert_eq!(read(home.path()).unwrap(), BTreeMap::new());
    }

    #[test]
    fn one_damaged_file_loses_nothing_and_one_that_is_removed_forgets_everything() {
        let home = tempfile::tempdir().unwrap();
        write(home.path(), &some()).unwrap();
        let path = Directory::new(home.path()).incarnations();
        for damaged in [Vec::new(), vec![0; 100], encode(&some()).replace('7', "8").into_bytes()] {
            std::fs::write(&*path, damaged).unwrap();
            assert_eq!(read(home.path()).unwrap(), some());
        }
        std::fs::remove_file(&*path).unwrap();
        assert_eq!(read(home.path()).unwrap(), BTreeMap::new());
    }

    #[test]
    fn what_was_changed_is_not_remembered() {
        let good = encode(&some()).into_bytes();
        for (at, bad) in flipped(&good) {
            assert_eq!(std::str::from_utf8(&bad).ok().and_then(decode), None, "byte {at}");
            assert_eq!(std::str::from_utf8(&good[..at]).ok().and_then(decode), None, "cut at {at}");
        }
    }
}
