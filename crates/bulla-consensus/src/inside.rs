//! What Raft holds in one server, as plain numbers: a door for the simulation, which holds Raft to its own promises.

use std::collections::BTreeSet;
use std::ops::Range;

use bulla_sealing::Attestation;
use bulla_storage::Store;
use bytes::Bytes;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;

use crate::command::{self, Content};
use crate::member::Member;
use crate::transport::NodeId;
use crate::types::{LogId, Payload};
use crate::wire;

/// Names an entry of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// Its Raft index.
    pub index: u64,
    /// The term of the leader that made it.
    pub term: u64,
}

/// What Raft says of itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RaftState {
    /// The term of its vote.
    pub term: u64,
    /// Whom it voted for in that term, or follows.
    pub voted_for: NodeId,
    /// Whether that one is known to have won.
    pub has_won: bool,
    /// Whether it leads itself.
    pub leads: bool,
    /// The index of the last entry that was purged.
    pub purged: Option<u64>,
    /// That of the last entry in a snapshot.
    pub snapshot: Option<u64>,
    /// That of the last entry of all.
    pub last: Option<u64>,
    /// The last entry that was applied.
    pub applied: Option<EntryId>,
    /// The last entry that is known to be committed.
    pub committed: Option<EntryId>,
}

/// `None` while Raft does not run, or has not said anything yet.
pub fn state(member: &Member) -> Option<RaftState> {
    let metrics = member.run()?.engine.raft.metrics();
    let metrics = metrics.borrow_watched();
    let index = |log_id: Option<LogId>| log_id.map(|log_id| log_id.index);
    (metrics.running_state.is_ok() && metrics.last_log_index.is_some()).then(|| RaftState {
        term: metrics.vote.leader_id.term,
        voted_for: metrics.vote.leader_id.voted_for,
        has_won: metrics.vote.committed,
        leads: metrics.state == ServerState::Leader && metrics.current_term == metrics.vote.leader_id.term,
        purged: index(metrics.purged),
        snapshot: index(metrics.snapshot),
        last: metrics.last_log_index,
        applied: metrics.last_applied.map(id),
        committed: metrics.local_committed.map(id),
    })
}

/// The sets of voters that a server goes by, and those that it went by before the newest change.
pub fn voters(member: &Member) -> Vec<BTreeSet<NodeId>> {
    let Some(run) = member.run() else { return Vec::new() };
    let metrics = run.engine.raft.metrics();
    let metrics = metrics.borrow_watched();
    let both = [&metrics.membership_config, &metrics.committed_membership_config];
    both.iter().flat_map(|stored| stored.membership().get_joint_config().clone()).collect()
}

/// The durable entries of a range with their bytes; `None` when they cannot be read.
pub fn entries(store: &Store, range: Range<u64>) -> Option<Vec<(EntryId, Bytes)>> {
    let entries = store.raft_log().read(range, usize::MAX).ok()?.into_iter();
    entries.map(|(_, bytes)| Some((id(wire::decode_entry(bytes.clone()).ok()?.log_id), bytes))).collect()
}

/// The attestation that the bytes of an entry bring, if they bring one, and the height that it is of.
pub fn attestation(entry: Bytes) -> Option<(u64, Attestation)> {
    let Payload::Normal(command) = wire::decode_entry(entry).ok()?.payload else { return None };
    match command::read(&command.0).ok()? {
        Content::Attest { height, attestation } => Some((height, attestation)),
        _ => None,
    }
}

fn id(log_id: LogId) -> EntryId {
    EntryId { index: log_id.index, term: *log_id.leader_id }
}
