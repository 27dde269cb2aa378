//! What is done to the Raft log, and what it then holds.

use bytes::Bytes;

use crate::log_frame::{Item, Kind};

/// A change of the log. A slice of them takes place as one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogOp {
    /// Adds the entry after the last one. The first entry of an empty log may have any index.
    Append {
        /// Its Raft log index.
        index: u64,
        /// Its bytes.
        entry: Bytes,
    },
    /// Removes the entry at this index and all after it.
    TruncateFrom(u64),
    /// Removes the entry at `index` and all before it.
    PurgeTo {
        /// Raft log index.
        index: u64,
        /// Its whole log id, opaque.
        log_id: Vec<u8>,
    },
    /// Replaces the vote.
    Vote(Vec<u8>),
    /// Replaces the committed log id.
    Committed(Vec<u8>),
}

/// What the log holds.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LogState {
    /// The last vote written.
    pub vote: Option<Vec<u8>>,
    /// The last committed log id written.
    pub committed: Option<Vec<u8>>,
    /// The log id of the last purge.
    pub purged: Option<Vec<u8>>,
    /// Index of the first entry.
    pub first: Option<u64>,
    /// Index of the last entry.
    pub last: Option<u64>,
}

impl LogOp {
    pub(crate) fn item(&self) -> Item<'_> {
        let (kind, index, bytes): (_, _, &[u8]) = match self {
            Self::Append { index, entry } => (Kind::Append, *index, entry),
            Self::TruncateFrom(index) => (Kind::Truncate, *index, &[]),
            Self::PurgeTo { index, log_id } => (Kind::Purge, *index, log_id),
            Self::Vote(vote) => (Kind::Vote, 0, vote),
            Self::Committed(log_id) => (Kind::Committed, 0, log_id),
        };
        Item { kind, index, bytes }
    }
}
