//! The commands of the replicated ledger: record requests, close the open table, attest to a table.
//!
//! ```text
//! requests   version | head: time, batches, payloads | request 128 bytes | request 128 bytes | ...
//! close      version | head: height, closed_us
//! attest     version | head: height, node name, size, root, time, signature
//! servers    version | head: height, name and public key of each
//! ```
//!
//! The requests stand at the end, in the frozen layout of the ledger. From the door to the logs of all servers they are only copied.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use bulla_ledger::{Payload, Transfer};
use bulla_sealing::{Attestation, ConfigNode, Hash};
use bulla_storage::EncodedBatch;
use bytes::{BufMut, Bytes, BytesMut};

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
    Requests { time_us: u64, batches: Vec<BatchHead>, payloads: Vec<ItemPayload> },
    Close { height: u64, closed_us: u64 },
    Attest { height: u64, node_name: String, size: u64, root: [u8; 32], time_s: u64, signature: [u8; 64] },
    Servers { height: u64, nodes: Vec<(String, [u8; 32])> },
}

/// What a [`Head`] begins with, as far as it takes to find the requests and to count the payloads.
#[derive(Decode)]
enum HeadStart {
    Requests { _time_us: u64, batches: Vec<BatchHead>, payloads: u64 },
    Close,
    Attest,
    Servers,
}

#[derive(Encode, Decode)]
struct BatchHead {
    atomic: bool,
    items: u32,
}

#[derive(Encode, Decode)]
struct ItemPayload {
    /// Which of the requests, counted over all batches from 0.
    item: u32,
    salt: [u8; 32],
    bytes: Vec<u8>,
}

const WHAT: &str = "command";

/// Lays out the command that records `batches`.
pub(crate) fn requests<'a>(time_us: u64, batches: impl Iterator<Item = &'a EncodedBatch> + Clone) -> Command {
    let (mut heads, mut payloads, mut before) = (Vec::new(), Vec::new(), 0);
    for batch in batches.clone() {
        heads.push(BatchHead { atomic: batch.atomic, items: batch.count() as u32 });
        for (place, Payload { salt, bytes }) in batch.payloads() {
            payloads.push(ItemPayload { item: (before + place) as u32, salt: *salt, bytes: bytes.clone() });
        }
        before += batch.count();
    }
    let head = wire::encode(&Head::Requests { time_us, batches: heads, payloads });
    let mut out = BytesMut::with_capacity(head.len() + before * Transfer::LEN);
    out.put_slice(&head);
    batches.for_each(|batch| out.put_slice(batch.requests()));
    Command(out.freeze())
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
        Head::Requests { time_us, batches, payloads } => {
            Ok(Content::Requests { time_us, batches: read_batches(&batches, payloads, bytes.slice_ref(rest))? })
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
/// payloads are not read, and nothing is kept.
///
/// # Errors
/// What it does not know: the command, an act or a flag.
pub(crate) fn check_known(bytes: &Bytes) -> Result<(), WireError> {
    let HeadStart::Requests { batches, .. } = wire::decode_prefix(WHAT, bytes)?.0 else {
        return read(bytes).map(drop);
    };
    let count: usize = batches.iter().map(|head| head.items as usize).sum();
    let requests = bytes.slice(bytes.len().saturating_sub(count.saturating_mul(Transfer::LEN))..);
    EncodedBatch::new(false, requests, [].into()).map(drop).map_err(|error| WireError::new(WHAT, error))
}

/// Whether a payload comes with the command, or nobody can tell.
pub(crate) fn may_have_payloads(Command(bytes): &Command) -> bool {
    matches!(wire::decode_prefix(WHAT, bytes), Err(_) | Ok((HeadStart::Requests { payloads: 1.., .. }, _)))
}

fn read_batches(
    heads: &[BatchHead],
    payloads: Vec<ItemPayload>,
    mut requests: Bytes,
) -> Result<Vec<EncodedBatch>, WireError> {
    let promised: u64 = heads.iter().map(|head| u64::from(head.items)).sum();
    if requests.len() as u64 != promised * Transfer::LEN as u64 {
        return Err(WireError::new(WHAT, format!("{promised} requests promised, {} bytes follow", requests.len())));
    }
    let (mut payloads, mut batches) = (payloads.into_iter().peekable(), Vec::with_capacity(heads.len()));
    let mut first = 0;
    for head in heads {
        let (mut own, mut next, end) = (BTreeMap::new(), first, first + head.items as usize);
        while let Some(payload) = payloads.next_if(|payload| (next..end).contains(&(payload.item as usize))) {
            own.insert(payload.item as usize - first, Payload { salt: payload.salt, bytes: payload.bytes });
            next = payload.item as usize + 1;
        }
        let batch = EncodedBatch::new(head.atomic, requests.split_to((end - first) * Transfer::LEN), own);
        batches.push(batch.map_err(|error| WireError::new(WHAT, error))?);
        first = end;
    }
    match payloads.next() {
        None => Ok(batches),
        Some(payload) => Err(WireError::new(WHAT, format!("a payload for request {} out of order", payload.item))),
    }
}

#[cfg(test)]
mod tests {
    use bulla_ledger::{PartyId, RecordId};
    use bulla_storage::{Batch, Item};
    use uuid::Uuid;

    use super::*;

    fn enroll(number: u128, payload: Option<&str>) -> Item {
        let payload = payload.map(|text| Payload { salt: [9; 32], bytes: text.as_bytes().to_vec() });
        let mut transfer = Transfer::enroll(RecordId(Uuid::from_u128(number)), PartyId(Uuid::from_u128(number + 1)));
        transfer.payload_commit = payload.as_ref().map(Payload::commit);
        Item { transfer, payload }
    }

    #[test]
    fn requests_read_back_in_their_batches_with_their_payloads() {
        let batches = [
            Batch { atomic: true, items: vec![enroll(1, None), enroll(3, Some("{\"name\":\"stores\"}"))] },
            Batch { atomic: false, items: vec![] },
            Batch { atomic: false, items: vec![enroll(5, Some("{}"))] },
        ]
        .map(EncodedBatch::from);
        let command = requests(77, batches.iter());
        check_known(&command.0).unwrap();
        let Content::Requests { time_us, batches: read } = read(&command.0).unwrap() else { panic!("not requests") };
        assert_eq!(time_us, 77);
        assert_eq!(read, batches);
    }

    #[test]
    fn a_command_cut_off_at_any_byte_is_refused_and_never_misread() {
        let command =
            requests(77, [Batch { atomic: false, items: vec![enroll(1, Some("{}")), enroll(3, None)] }.into()].iter());
        for length in 0..command.0.len() {
            assert!(read(&command.0.slice(..length)).is_err(), "cut off after {length} bytes");
        }
    }

    #[test]
    fn payloads_are_of_requests_that_are_there_each_once_and_in_order() {
        let with_payloads_of = |items: &[u32]| {
            let payloads = items.iter().map(|item| ItemPayload { item: *item, salt: [9; 32], bytes: Vec::new() });
            let batches = [2, 0, 2].map(|items| BatchHead { atomic: false, items }).into();
            let head = wire::encode(&Head::Requests { time_us: 77, batches, payloads: payloads.collect() });
            read(&[&head[..], &enroll(1, None).transfer.encode().repeat(4)].concat().into())
        };
        let Ok(Content::Requests { batches, .. }) = with_payloads_of(&[0, 1, 3]) else { panic!("not requests") };
        let places = batches.iter().map(|batch| Vec::from_iter(batch.payloads().keys().copied()));
        assert_eq!(Vec::from_iter(places), [vec![0, 1], vec![], vec![1]]);
        for items in [&[1, 0][..], &[1, 1], &[2, 1], &[4], &[u32::MAX]] {
            assert!(with_payloads_of(items).is_err(), "{items:?}");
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
        assert!(may_have_payloads(&requests(77, [batch(None), batch(Some(""))].iter())));
        assert!(may_have_payloads(&Command(Bytes::from_static(b"of a later release"))));
        for command in [requests(77, [batch(None), batch(None)].iter()), close(8, 99), servers(8, &[])] {
            assert!(!may_have_payloads(&command));
        }
    }
}
