//! The quarantine mark: a durable note that the ledger in this directory is not to be believed until it is rebuilt.

use std::fmt;

use bulla_sealing::Hash;

use crate::directory::{Directory, partial, publish, write_private};
use crate::disk::DiskPath;
use crate::error::StorageError;
use crate::identity::{self, Identity};
use crate::log_op::LogState;
use crate::raft_log::RaftLog;
use crate::store::{has_log, segments};
use crate::text_version::expect_version;

/// Why a server takes no part until its ledger is rebuilt from its peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuarantineReason {
    /// A majority of the voters signed another root for the table of this height than this server computed.
    OtherRoot {
        /// Height of the table.
        height: u64,
        /// The root that this server computed for the tree that ends with it.
        root: Hash,
    },
    /// What is stored of the ledger is damaged, and what is damaged cannot be mended piece by piece.
    Damaged {
        /// What is damaged and how, for people; one line.
        what: String,
    },
    /// The directory is not the newest one of this server, or an old copy of it: what the server acknowledged since, for
    /// whom it voted and what it signed is not known here.
    Outdated {
        /// What says so, for people; one line.
        what: String,
    },
    /// The same, because this directory was made in the place of one that is lost: see [`replace`].
    Replaced,
}

impl QuarantineReason {
    /// Whether log, vote and guard in the directory are not all that this server ever acknowledged, voted and signed.
    pub fn has_forgotten(&self) -> bool {
        matches!(self, Self::Outdated { .. } | Self::Replaced)
    }
}

impl fmt::Display for QuarantineReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherRoot { height, .. } => {
                write!(f, "most servers signed another root for table {height} than this one computed")
            }
            Self::Damaged { what } | Self::Outdated { what } => f.write_str(what),
            Self::Replaced => f.write_str("its data directory was lost, and it was given a new one"),
        }
    }
}

/// What the file `quarantine` in a data directory says. While it is there the directory takes no part in agreement and
/// answers no reads; it goes when the ledger has been rebuilt and verified.
///
/// ```text
/// bulla quarantine v1
/// since_us 1767225600000000
/// sealed 41                    or "none", or "unknown"
/// stage marked                 or "rebuilding": what was damaged is set aside
/// other_root 42 0a1b...        or "damaged" and what is, "outdated" and what says so, "replaced"
/// crc32c 0a1b2c3d              of the lines above
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantine {
    /// Why.
    pub reason: QuarantineReason,
    /// Since when, POSIX microseconds; names the directory that the damaged files are kept in.
    pub since_us: u64,
    /// How far this server knew the ledger to be sealed: no root up to there is ever signed anew.
    pub(crate) sealed: Sealed,
    pub(crate) stage: Stage,
}

/// Marks the directory of a server as one that takes the place of a lost one, as of now (POSIX microseconds). The server
/// takes part once the others have let it in and its ledger is rebuilt from theirs. May be called again.
///
/// # Errors
/// [`StorageError::NotLost`] when the directory holds the log of a server and is not quarantined as outdated;
/// [`StorageError::NotRestored`] when the ledger was restored once and the directory has nothing of before;
/// [`StorageError::InUse`].
pub fn replace(dir: impl Into<DiskPath>, now_us: u64) -> Result<(), StorageError> {
    let directory = Directory::new(dir);
    let _lock = directory.lock()?;
    let identity = identity::load(directory.root().clone())?;
    if identity.genesis.first_height > 0 && !directory.earlier_configs().exists() {
        return Err(StorageError::NotRestored { path: directory.root().to_path_buf() });
    }
    let path = directory.quarantine();
    let stage = match Quarantine::read(&path)? {
        Some(mark) if mark.reason.has_forgotten() => mark.stage,
        _ if has_log(&directory)? && !has_unused_log(&directory, &identity) => {
            return Err(StorageError::NotLost { path: directory.root().to_path_buf() });
        }
        _ => Stage::Marked,
    };
    let reason = QuarantineReason::Replaced;
    Quarantine { reason, since_us: now_us, sealed: Sealed::Unknown, stage }.write(&path)
}

/// Whether nothing was ever written into the Raft log, as after a restore: then the directory has acknowledged nothing.
fn has_unused_log(directory: &Directory, identity: &Identity) -> bool {
    let is_unused = |log: RaftLog| log.state() == LogState::default();
    !directory.first_raft_log().exists() && RaftLog::look_at(segments(directory, identity.stamp())).is_ok_and(is_unused)
}

/// How far a server knew its ledger to be sealed when it was quarantined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sealed {
    /// Up to this height, or not at all.
    UpTo(Option<u64>),
    /// Whoever could say it was damaged.
    Unknown,
}

/// How far a rebuild has come, as far as a restart must know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The damaged files are where they were.
    Marked,
    /// They are set aside; what is in their place came from the rebuild.
    Rebuilding,
}

impl Quarantine {
    /// The mark of a directory; `None` when it has none.
    pub(crate) fn read(path: &DiskPath) -> Result<Option<Self>, StorageError> {
        let bytes = match path.read() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(StorageError::io("read", path))?,
        };
        expect_version(path, &bytes, HEAD)?;
        let mark = std::str::from_utf8(&bytes).ok().and_then(Self::decode);
        let none = || StorageError::corrupt(path.display().to_string(), "it is no mark of a quarantine");
        mark.map(Some).ok_or_else(none)
    }

    /// Makes the mark durable, instead of the one before it.
    pub(crate) fn write(&self, path: &DiskPath) -> Result<(), StorageError> {
        let incomplete = partial(path);
        incomplete.remove()?;
        write_private(&incomplete, self.encode().as_bytes())?;
        publish(&incomplete, path)
    }

    fn encode(&self) -> String {
        let sealed = match self.sealed {
            Sealed::UpTo(Some(height)) => height.to_string(),
            Sealed::UpTo(None) => "none".to_owned(),
            Sealed::Unknown => "unknown".to_owned(),
        };
        let stage = match self.stage {
            Stage::Marked => "marked",
            Stage::Rebuilding => "rebuilding",
        };
        let reason = match &self.reason {
            QuarantineReason::OtherRoot { height, root } => format!("other_root {height} {root}"),
            QuarantineReason::Damaged { what } => format!("damaged {}", one_line(what)),
            QuarantineReason::Outdated { what } => format!("outdated {}", one_line(what)),
            QuarantineReason::Replaced => "replaced".to_owned(),
        };
        let body = format!("{HEAD}\nsince_us {}\nsealed {sealed}\nstage {stage}\n{reason}\n", self.since_us);
        let sum = crc32c::crc32c(body.as_bytes());
        format!("{body}crc32c {sum:08x}\n")
    }

    fn decode(text: &str) -> Option<Self> {
        let lines: Vec<&str> = text.lines().collect();
        let &[HEAD, since_us, sealed, stage, reason, _] = lines.as_slice() else {
            return None;
        };
        let mark = Self {
            since_us: since_us.strip_prefix("since_us ")?.parse().ok()?,
            sealed: match sealed.strip_prefix("sealed ")? {
                "none" => Sealed::UpTo(None),
                "unknown" => Sealed::Unknown,
                height => Sealed::UpTo(Some(height.parse().ok()?)),
            },
            stage: match stage.strip_prefix("stage ")? {
                "marked" => Stage::Marked,
                "rebuilding" => Stage::Rebuilding,
                _ => return None,
            },
            reason: match reason.split_once(' ').unwrap_or((reason, "")) {
                ("other_root", tree) => {
                    let (height, root) = tree.split_once(' ')?;
                    QuarantineReason::OtherRoot { height: height.parse().ok()?, root: root.parse().ok()? }
                }
                ("damaged", what) => QuarantineReason::Damaged { what: what.to_owned() },
                ("outdated", what) => QuarantineReason::Outdated { what: what.to_owned() },
                ("replaced", "") => QuarantineReason::Replaced,
                _ => return None,
            },
        };
        (mark.encode() == text).then_some(mark)
    }
}

fn one_line(text: &str) -> String {
    text.replace(['\n', '\r'], " ")
}

const HEAD: &str = "bulla quarantine v1";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flipped::flipped;
    use crate::identity::tests::identity;
    use crate::log_op::LogOp;

    fn marks() -> Vec<Quarantine> {
        let damaged = QuarantineReason::Damaged { what: "row 00 of table assets is corrupt: it is none".into() };
        let other_root = QuarantineReason::OtherRoot { height: 42, root: Hash([7; 32]) };
        vec![
            Quarantine { reason: damaged, since_us: 7, sealed: Sealed::Unknown, stage: Stage::Marked },
            Quarantine {
                reason: other_root.clone(),
                since_us: u64::MAX,
                sealed: Sealed::UpTo(Some(41)),
                stage: Stage::Rebuilding,
            },
            Quarantine { reason: other_root, since_us: 1, sealed: Sealed::UpTo(None), stage: Stage::Marked },
            Quarantine {
                reason: QuarantineReason::Outdated { what: "table 7 was signed".into() },
                since_us: 1,
                sealed: Sealed::UpTo(None),
                stage: Stage::Marked,
            },
            Quarantine {
                reason: QuarantineReason::Replaced,
                since_us: 1,
                sealed: Sealed::Unknown,
                stage: Stage::Marked,
            },
        ]
    }

    #[test]
    fn a_mark_reads_back_as_it_was_written() {
        let home = tempfile::tempdir().unwrap();
        let path = DiskPath::from(home.path()).join("quarantine");
        assert_eq!(Quarantine::read(&path).unwrap(), None);
        for mark in marks() {
            mark.write(&path).unwrap();
            assert_eq!(Quarantine::read(&path).unwrap(), Some(mark));
        }
    }

    #[test]
    fn marks_are_as_they_were_first_written() {
        let first = [
            "bulla quarantine v1\n\
             since_us 7\n\
             sealed unknown\n\
             stage marked\n\
             damaged row 00 of table assets is corrupt: it is none\n\
             crc32c d1616c90\n",
            "bulla quarantine v1\n\
             since_us 18446744073709551615\n\
             sealed 41\n\
             stage rebuilding\n\
             other_root 42 0707070707070707070707070707070707070707070707070707070707070707\n\
             crc32c c477cbb2\n",
            "bulla quarantine v1\n\
             since_us 1\n\
             sealed none\n\
             stage marked\n\
             other_root 42 0707070707070707070707070707070707070707070707070707070707070707\n\
             crc32c 97e8ab52\n",
            "bulla quarantine v1\n\
             since_us 1\n\
             sealed none\n\
             stage marked\n\
             outdated table 7 was signed\n\
             crc32c 63409145\n",
            "bulla quarantine v1\n\
             since_us 1\n\
             sealed unknown\n\
             stage marked\n\
             replaced\n\
             crc32c 408352f7\n",
        ];
        assert_eq!(first.map(|text| Quarantine::decode(text).unwrap()), *marks());
    }

    #[test]
    fn a_mark_of_a_later_release_is_refused_as_such() {
        let home = tempfile::tempdir().unwrap();
        let path = DiskPath::from(home.path()).join("quarantine");
        let body = "bulla quarantine v2\nsince_us 7\n";
        std::fs::write(&*path, format!("{body}crc32c {:08x}\n", crc32c::crc32c(body.as_bytes()))).unwrap();
        let read = Quarantine::read(&path);
        assert!(matches!(read, Err(StorageError::FormatVersion { found: 2, supported: 1, .. })), "{read:?}");
    }

    #[test]
    fn every_flipped_bit_of_a_mark_is_noticed() {
        let home = tempfile::tempdir().unwrap();
        let path = DiskPath::from(home.path()).join("quarantine");
        for mark in marks() {
            for (at, bad) in flipped(mark.encode().as_bytes()) {
                std::fs::write(&*path, &bad).unwrap();
                assert!(matches!(Quarantine::read(&path), Err(StorageError::Corrupt { .. })), "byte {at}");
            }
        }
    }

    #[test]
    fn only_what_was_never_used_or_is_outdated_takes_the_place_of_another() {
        let home = tempfile::tempdir().unwrap();
        let path = DiskPath::from(home.path()).join("quarantine");
        assert!(matches!(replace(home.path(), 6), Err(StorageError::NoIdentity { .. })));
        let identity = identity();
        identity::create(home.path(), &identity).unwrap();
        replace(home.path(), 7).unwrap();
        assert_eq!(Quarantine::read(&path).unwrap().map(|mark| mark.reason), Some(QuarantineReason::Replaced));
        path.remove().unwrap();
        let log = segments(&Directory::new(home.path()), identity.stamp());
        std::fs::create_dir(home.path().join("raft")).unwrap();
        RaftLog::create(&log, Vec::new()).unwrap();
        replace(home.path(), 8).unwrap();
        path.remove().unwrap();
        std::fs::remove_file(home.path().join("raft/0000000001.segment")).unwrap();
        RaftLog::create(&log, vec![LogOp::Vote(vec![1])]).unwrap();
        assert!(matches!(replace(home.path(), 9), Err(StorageError::NotLost { .. })));
        for mark in marks() {
            mark.write(&path).unwrap();
            assert_eq!(replace(home.path(), 9).is_ok(), mark.reason.has_forgotten(), "{}", mark.reason);
        }
    }

    #[test]
    fn what_is_damaged_stays_one_line() {
        let what = "two\nlines".to_owned();
        let reason = QuarantineReason::Damaged { what };
        let mark = Quarantine { reason, since_us: 1, sealed: Sealed::Unknown, stage: Stage::Marked };
        let read = Quarantine::decode(&mark.encode()).unwrap();
        assert_eq!(read.reason, QuarantineReason::Damaged { what: "two lines".to_owned() });
    }
}
