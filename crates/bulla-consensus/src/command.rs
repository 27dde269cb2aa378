//! The commands of the replicated ledger: record requests, close the open table, attest to a table.
//!
//! ```text
//! requests   version | head: time, batches, payloads | request 128 bytes | request 128 bytes | ...
//! close      version | head: height, closed_us
//! attest     version | head: height, node name, size, root, time, signature
//! servers    version | head: height, name and public key of each
//! deltas     version | head as that of requests | see `delta.rs`
//! ```
//!
//! The requests stand at the end, in the frozen layout of the ledger. From the door to the logs of all servers their fields are only copied.

use bincode::{Decode, Encode};
use bulla_ledger::Transfer;
use bulla_sealing::{Attestation, ConfigNode, Hash};
use bulla_storage::EncodedBatch;
use bytes::Bytes;

use crate::delta::{self, Deltas, Request};
use crate::requests_head::{BatchHead, RequestsHead};
use crate::types::Command;
use crate::wire::{self, WireError};

/// What a [`Command`]'s bytes say.
#[derive(Debug, Clone)]
pub(crate) enum Content {
    /// Record these batches, at the time at which the leader proposed them.
    Requests { time_us: u64, batches: Vec<EncodedBatch> },
    /// Close the table of this height, if it is the open one.
    Close { height: u64, closed_us: u64 },
    /// A voter's word that it has stored the table of this height and computed this root for it.
    Attest { height: u64, attestation: Attestation },
    /// Have these servers sign from the table of this height on, if it is the open one and empty.
    Servers { height: u64, nodes: Vec<ConfigNode> },
}

#[derive(Encode, Decode)]
enum Head {
    Requests(RequestsHead),
    Close { height: u64, closed_us: u64 },
    Attest { height: u64, node_name: String, size: u64, root: [u8; 32], time_s: u64, signature: [u8; 64] },
    Servers { height: u64, nodes: Vec<(String, [u8; 32])> },
    Deltas(RequestsHead),
}

/// What a [`Head`] begins with, as far as it takes to count the payloads.
#[derive(Decode)]
enum HeadStart {
    Requests { _time_us: u64, _batches: Vec<BatchHead>, payloads: u64 },
    Close,
    Attest,
    Servers,
    Deltas { _time_us: u64, _batches: Vec<BatchHead>, payloads: u64 },
}

const WHAT: &str = "command";

/// Lays out the command that records `batches`, as every release reads it.
pub(crate) fn requests<'a>(time_us: u64, batches: impl Iterator<Item = &'a EncodedBatch> + Clone) -> Command {
    let head = wire::encode(&Head::Requests(RequestsHead::of(time_us, batches.clone())));
    let mut parts = vec![&head[..]];
    batches.for_each(|batch| parts.push(batch.requests()));
    Command(parts.concat().into())
}

/// The same in some half of the bytes, for servers that have said that they read it.
pub(crate) fn deltas<'a>(time_us: u64, batches: impl Iterator<Item = &'a EncodedBatch> + Clone) -> Command {
    let mut out = Vec::from(wire::encode(&Head::Deltas(RequestsHead::of(time_us, batches.clone()))));
    delta::encode(batches.map(|batch| batch.requests().as_chunks().0), &mut out);
    Command(out.into())
}

/// Lays out the command that closes the table of `height`.
pub(crate) fn close(height: u64, closed_us: u64) -> Command {
    Command(wire::encode(&Head::Close { height, closed_us }))
}

/// Lays out the command that carries a voter's attestation.
pub(crate) fn attest(height: u64, attestation: &Attestation) -> Command {
    Command(wire::encode(&Head::Attest {
        height,
        node_name: attestation.node_name.clone(),
        size: attestation.size,
        root: attestation.root.0,
        time_s: attestation.time_s,
        signature: attestation.signature,
    }))
}

/// Lays out the command that has these servers sign from the table of `height` on.
pub(crate) fn servers(height: u64, nodes: &[ConfigNode]) -> Command {
    let nodes = nodes.iter().map(|node| (node.name.clone(), node.public_key)).collect();
    Command(wire::encode(&Head::Servers { height, nodes }))
}

/// Reads a command. Every node that reads the same bytes gets the same content or the same error.
pub(crate) fn read(bytes: &Bytes) -> Result<Content, WireError> {
    let (head, rest) = wire::decode_prefix(WHAT, bytes)?;
    match head {
        Head::Requests(head) => {
            Ok(Content::Requests { time_us: head.time_us, batches: head.batches(bytes.slice_ref(rest))? })
        }
        Head::Deltas(head) => {
            let requests = Deltas::new(head.count(), rest)?.decode()?;
            Ok(Content::Requests { time_us: head.time_us, batches: head.batches(requests.into())? })
        }
        _ if !rest.is_empty() => Err(WireError::new(WHAT, "bytes left over")),
        Head::Close { height, closed_us } => Ok(Content::Close { height, closed_us }),
        Head::Attest { height, node_name, size, root, time_s, signature } => {
            let attestation = Attestation { node_name, size, root: Hash(root), time_s, signature };
            Ok(Content::Attest { height, attestation })
        }
        Head::Servers { height, nodes } => {
            let node = |(name, public_key)| ConfigNode { name, public_key };
            Ok(Content::Servers { height, nodes: nodes.into_iter().map(node).collect() })
        }
    }
}

/// Whether this release knows what the command asks for. Every follower looks at every command before it is in the log, so
/// deltas are not put together for that.
///
/// # Errors
/// What it does not know: the command, an act or a flag.
pub(crate) fn check_known(bytes: &Bytes) -> Result<(), WireError> {
    let check = |request: &Request| Transfer::decode(request).map(drop).map_err(|error| WireError::new(WHAT, error));
    match wire::decode_prefix(WHAT, bytes)? {
        (Head::Requests(head), rest) => head.batches(bytes.slice_ref(rest)).map(drop),
        (Head::Deltas(head), rest) => Deltas::new(head.count(), rest)?.try_for_each(check),
        _ => read(bytes).map(drop),
    }
}

/// Whether a payload comes with the command, or nobody can tell.
pub(crate) fn may_have_payloads(Command(bytes): &Command) -> bool {
    match wire::decode_prefix(WHAT, bytes) {
        Ok((HeadStart::Requests { payloads, .. } | HeadStart::Deltas { payloads, .. }, _)) => payloads > 0,
        Ok((HeadStart::Close | HeadStart::Attest | HeadStart::Servers, _)) => false,
        Err(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use bulla_ledger::{PartyId, Payload, RecordId};
    use bulla_storage::{Batch, Item};
    use uuid::Uuid;

    use super::*;

    fn enroll(number: u128, payload: Option<&str>) -> Item {
        let payload = payload.map(|text| Payload { salt: [9; 32], bytes: text.as_bytes().to_vec() });
        let mut transfer = Transfer::enroll(RecordId(Uuid::from_u128(number)), PartyId(Uuid::from_u128(number + 1)));
        transfer.payload_commit = payload.as_ref().map(Payload::commit);
        Item { transfer, payload }
    }

    fn both_forms(batches: &[EncodedBatch]) -> [Command; 2] {
        [requests(77, batches.iter()), deltas(77, batches.iter())]
    }

    #[test]
    fn requests_read_back_in_their_batches_with_their_payloads() {
        let batches = [
            Batch { atomic: true, items: vec![enroll(1, None), enroll(3, Some("{\"name\":\"stores\"}"))] },
            Batch { atomic: false, items: vec![] },
            Batch { atomic: false, items: vec![enroll(5, Some("{}"))] },
        ]
        .map(EncodedBatch::from);
        for command in both_forms(&batches) {
            check_known(&command.0).unwrap();
            let Ok(Content::Requests { time_us: 77, batches: read }) = read(&command.0) else { panic!("not requests") };
            assert_eq!(read, batches);
        }
    }

    #[test]
    fn a_command_cut_off_at_any_byte_is_refused_and_never_misread() {
        let batch = Batch { atomic: false, items: vec![enroll(1, Some("{}")), enroll(3, None)] };
        for Command(bytes) in both_forms(&[batch.into()]) {
            for length in 0..bytes.len() {
                assert!(read(&bytes.slice(..length)).is_err(), "cut off after {length} bytes");
            }
        }
    }

    #[test]
    fn attestations_closes_and_servers_read_back_as_they_were_written() {
        let attestation =
            Attestation { node_name: "north".into(), size: 9, root: Hash([7; 32]), time_s: 5, signature: [3; 64] };
        for command in [attest(4, &attestation), close(8, 99), servers(8, &[])] {
            check_known(&command.0).unwrap();
        }
        let Content::Attest { height: 4, attestation: read_back } = read(&attest(4, &attestation).0).unwrap() else {
            panic!("not an attestation of height 4")
        };
        assert_eq!(read_back, attestation);
        assert!(matches!(read(&close(8, 99).0).unwrap(), Content::Close { height: 8, closed_us: 99 }));
        let nodes = vec![ConfigNode { name: "north".into(), public_key: [4; 32] }];
        let Content::Servers { height: 8, nodes: read_back } = read(&servers(8, &nodes).0).unwrap() else {
            panic!("not the servers of height 8")
        };
        assert_eq!(read_back, nodes);
    }

    #[test]
    fn only_a_command_that_is_known_to_have_no_payload_passes_for_one() {
        let batch = |payload| Batch { atomic: false, items: vec![enroll(1, None), enroll(3, payload)] }.into();
        assert!(both_forms(&[batch(None), batch(Some(""))]).iter().all(may_have_payloads));
        assert!(may_have_payloads(&Command(Bytes::from_static(b"of a later release"))));
        for command in [both_forms(&[batch(None), batch(None)]), [close(8, 99), servers(8, &[])]].concat() {
            assert!(!may_have_payloads(&command));
        }
    }
}
