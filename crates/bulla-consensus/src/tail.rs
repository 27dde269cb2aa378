//! The tail of a log: what one server holds after its last stored block, made a block by itself, once there is no majority
//! any more that could decide on it.

use std::io;

use bulla_storage::{Closing, Ledger, ReadOnlyStore};

use crate::command::{self, Content};
use crate::replay::ReplayFrom;
use crate::types::{LogId, Payload};
use crate::wire;

/// Applies to `into`, which has the blocks of `from`, what the Raft log of `from` holds after them, and stores it. Returns
/// how many requests that were.
///
/// Entries that were never committed are applied too: nobody can tell them any more from those that were acknowledged.
/// Signatures are left out; whoever goes on with the ledger signs anew.
///
/// # Errors
/// When the log or the ledger does not check, or the disk fails.
pub fn take_tail(from: &ReadOnlyStore, into: &Ledger) -> io::Result<u64> {
    let Some(log) = from.raft_log() else { return Ok(0) };
    let stored = from.durable().replay_from.map(|bytes| ReplayFrom::decode(&bytes)).transpose()?;
    let mut next = stored.and_then(|stored| stored.last_applied).map_or(0, |log_id| log_id.index + 1);
    let (mut last, mut requests) = (None, 0);
    loop {
        let entries = log.read(next..u64::MAX, PIECE_BYTES).map_err(io::Error::other)?;
        if entries.is_empty() {
            break;
        }
        for (index, bytes) in entries {
            let entry = wire::decode_entry(bytes)?;
            if let Payload::Normal(command) = &entry.payload {
                requests += apply(into, &entry.log_id, command::read(&command.0)?)?;
            }
            (next, last) = (index + 1, Some(entry.log_id));
        }
    }
    match last {
        Some(log_id) if requests > 0 => close(into, &log_id, into.open_table().height, 0).map(|()| requests),
        _ => Ok(requests),
    }
}

fn apply(into: &Ledger, log_id: &LogId, content: Content) -> io::Result<u64> {
    match content {
        Content::Requests { time_us, batches } => {
            into.apply_requests(time_us, &batches).map_err(io::Error::other)?;
            Ok(batches.iter().map(|batch| batch.count() as u64).sum())
        }
        Content::Close { height, closed_us } => close(into, log_id, height, closed_us).map(|()| 0),
        Content::Servers { height, nodes } => {
            into.change_servers(height, nodes);
            Ok(0)
        }
        Content::Attest { .. } => Ok(0),
    }
}

fn close(into: &Ledger, log_id: &LogId, height: u64, closed_us: u64) -> io::Result<()> {
    let (raft_term, raft_index) = (*log_id.leader_id, log_id.index);
    // Nobody replays the log again.
    let closing = Closing { closed_us, raft_term, raft_index, replay_from: Vec::new() };
    match into.close(height, closing) {
        Some(table) => into.store(&[table]).map(drop).map_err(io::Error::other),
        None => Ok(()),
    }
}

const PIECE_BYTES: usize = 16 << 20;
