//! What the decoders of this crate accept, written again: a door for tests that feed them anything.
//!
//! Each function gives `None` for bytes that are refused, and else the bytes that the encoder makes of what was read.

use bytes::Bytes;

use crate::admission::Admission;
use crate::command::{self, Content};
use crate::envelope::ENVELOPE_BYTES;
use crate::message::{self, Request};
use crate::replay::ReplayFrom;
use crate::types::Vote;
use crate::{hearsay, wire};

/// An entry of the Raft log.
pub fn log_entry(bytes: &[u8]) -> Option<Vec<u8>> {
    let entry = wire::decode_entry(Bytes::copy_from_slice(bytes)).ok()?;
    Some(wire::encode_entry(&entry).to_vec())
}

/// A command of the ledger.
pub fn command(bytes: &[u8]) -> Option<Vec<u8>> {
    let command = match command::read(&Bytes::copy_from_slice(bytes)).ok()? {
        Content::Requests { time_us, batches } => {
            // It is written in the form that it came in.
            let whole = command::requests(time_us, batches.iter());
            if whole.0 == bytes { whole } else { command::deltas(time_us, batches.iter()) }
        }
        Content::Close { height, closed_us } => command::close(height, closed_us),
        Content::Attest { height, attestation } => command::attest(height, &attestation),
        Content::Servers { height, nodes } => command::servers(height, &nodes),
    };
    Some(command.0.to_vec())
}

/// What a server asks another, with the entries if it brings some.
pub fn peer_request(bytes: &[u8]) -> Option<Vec<u8>> {
    let (request, rest) = message::read_request(&Bytes::copy_from_slice(bytes)).ok()?;
    let mut again = wire::encode(&request).to_vec();
    match request {
        Request::Append { entries, .. } => {
            for entry in message::entries(entries, rest).ok()? {
                let entry = wire::encode_entry(&entry);
                again.extend_from_slice(&(entry.len() as u32).to_be_bytes());
                again.extend_from_slice(&entry);
            }
        }
        _ => again.extend_from_slice(&rest),
    }
    Some(again)
}

/// The term in which whoever sends this message to another server leads; `None` when it does not say that it does.
pub fn term_of_leader(message: &[u8]) -> Option<u64> {
    let request = Bytes::copy_from_slice(&message[..message.len().checked_sub(ENVELOPE_BYTES)?]);
    match message::read_request(&request).ok()?.0 {
        Request::Append { vote, .. } => Some(Vote::from(vote).leader_id.term),
        _ => None,
    }
}

/// What a server answers another.
pub fn peer_reply(bytes: &[u8]) -> Option<Vec<u8>> {
    let (reply, rest) = message::read_reply(&Bytes::copy_from_slice(bytes)).ok()?;
    Some([&wire::encode(&reply)[..], &rest].concat())
}

/// What a server answers another that knocks.
pub fn peer_admission(bytes: &[u8]) -> Option<Vec<u8>> {
    Some(wire::encode(&wire::decode::<Admission>("admission", bytes).ok()?).to_vec())
}

/// What a server answers another that asks who signed when.
pub fn peer_configurations(bytes: &[u8]) -> Option<Vec<u8>> {
    Some(hearsay::answer(&hearsay::told(&Bytes::copy_from_slice(bytes))?).to_vec())
}

/// Where a server goes on from.
pub fn replay_point(bytes: &[u8]) -> Option<Vec<u8>> {
    Some(ReplayFrom::decode(bytes).ok()?.encode())
}
