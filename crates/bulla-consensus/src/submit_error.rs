//! Why a batch got no answers.

use crate::transport::NodeId;

/// Why a batch got no answers. Answers that say no are not errors: they are
/// [`Answer::Rejected`](bulla_storage::Answer::Rejected).
///
/// The batch may be recorded all the same where [`SubmitError::may_be_recorded`] says so. So it is sent again with the same
/// record ids, and does not take effect twice: here, after a pause, when it was [`Unavailable`](SubmitError::Unavailable),
/// [`Overloaded`](SubmitError::Overloaded) or [`DiskFull`](SubmitError::DiskFull); at another server when this one has
/// [`Stopped`](SubmitError::Stopped) or is [`Quarantined`](SubmitError::Quarantined); in parts when it was too large;
/// and without what is new when it was [`MemoryFull`](SubmitError::MemoryFull).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// No leader with a majority answered in time.
    #[error("no leader with a majority of servers could record this in time; send it again with the same record ids")]
    Unavailable {
        /// The leader as far as it is known.
        leader: Option<NodeId>,
    },
    /// More is waiting than this node is willing to hold.
    #[error("too much is waiting to be recorded; send it again in a moment")]
    Overloaded,
    /// The disks of most servers have no more free than their reserve.
    #[error(
        "the disks of most servers are nearly full (of bytes or of inodes), and what is recorded must still find room; free some space, then send it again"
    )]
    DiskFull,
    /// The batch would add a unique asset or a position, and this node or the leader has as many in memory as it may.
    #[error(
        "this would add an asset or a position, and the server is to hold no more than {states_max}; those that are there can \
         be moved; for more, its operator sees to memory on all servers and raises `states_max`"
    )]
    MemoryFull {
        /// Unique assets and positions allowed.
        states_max: u64,
    },
    /// The batch has more requests than are allowed.
    #[error("a batch holds at most {records_max} requests, this one has {records}; send it in parts")]
    TooManyRecords {
        /// Requests in the batch.
        records: usize,
        /// Requests allowed.
        records_max: usize,
    },
    /// The batch is too long, payloads included.
    #[error("a batch holds at most {bytes_max} bytes, payloads included, this one has {bytes}; send it in parts")]
    TooManyBytes {
        /// Bytes of the batch.
        bytes: usize,
        /// Bytes allowed.
        bytes_max: usize,
    },
    /// The node's ledger is being rebuilt from its peers.
    #[error("this node is quarantined and rebuilds its ledger from its peers; send it to another one")]
    Quarantined,
    /// The node is stopping, or has stopped after a failure that its log names.
    #[error("this node has stopped; send it to another one, or start this one again")]
    Stopped,
}

impl SubmitError {
    /// Whether the requests may have been recorded although there is no answer. Else they were not.
    pub fn may_be_recorded(&self) -> bool {
        matches!(self, SubmitError::Unavailable { .. } | SubmitError::Quarantined | SubmitError::Stopped)
    }
}
