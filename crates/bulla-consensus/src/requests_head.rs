//! What a command says of its requests: their time, the batches that they came in, and their payloads.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use bulla_ledger::{Payload, Transfer};
use bulla_storage::EncodedBatch;
use bytes::Bytes;

use crate::wire::WireError;

/// All of some batches but the requests themselves.
#[derive(Encode, Decode)]
pub(crate) struct RequestsHead {
    /// When the leader proposed them, POSIX microseconds.
    pub(crate) time_us: u64,
    batches: Vec<BatchHead>,
    payloads: Vec<ItemPayload>,
}

#[derive(Encode, Decode)]
pub(crate) struct BatchHead {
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

impl RequestsHead {
    pub(crate) fn of<'a>(time_us: u64, batches: impl Iterator<Item = &'a EncodedBatch>) -> Self {
        let (mut heads, mut payloads, mut before) = (Vec::new(), Vec::new(), 0);
        for batch in batches {
            heads.push(BatchHead { atomic: batch.atomic, items: batch.count() as u32 });
            for (place, Payload { salt, bytes }) in batch.payloads() {
                payloads.push(ItemPayload { item: (before + place) as u32, salt: *salt, bytes: bytes.clone() });
            }
            before += batch.count();
        }
        Self { time_us, batches: heads, payloads }
    }

    /// How many requests it is of.
    pub(crate) fn count(&self) -> u64 {
        self.batches.iter().map(|head| u64::from(head.items)).sum()
    }

    /// The batches again, which share the bytes of their `requests`.
    ///
    /// # Errors
    /// When those are more or fewer than it says, one does not decode, or a payload is out of order.
    pub(crate) fn batches(self, mut requests: Bytes) -> Result<Vec<EncodedBatch>, WireError> {
        let promised = self.count();
        if requests.len() as u64 != promised * Transfer::LEN as u64 {
            return Err(WireError::new(WHAT, format!("{promised} promised, {} bytes follow", requests.len())));
        }
        let (mut payloads, mut batches) =
            (self.payloads.into_iter().peekable(), Vec::with_capacity(self.batches.len()));
        let mut first = 0;
        for head in self.batches {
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
}

const WHAT: &str = "requests";

#[cfg(test)]
mod tests {
    use bulla_ledger::{PartyId, RecordId};

    use super::*;

    #[test]
    fn payloads_are_of_requests_that_are_there_each_once_and_in_order() {
        let request = Transfer::enroll(RecordId::from_bytes([1; 16]), PartyId::from_bytes([2; 16])).encode();
        let with_payloads_of = |items: &[u32]| {
            let payloads = items.iter().map(|item| ItemPayload { item: *item, salt: [9; 32], bytes: Vec::new() });
            let batches = [2, 0, 2].map(|items| BatchHead { atomic: false, items }).into();
            RequestsHead { time_us: 77, batches, payloads: payloads.collect() }.batches(request.repeat(4).into())
        };
        let batches = with_payloads_of(&[0, 1, 3]).unwrap();
        let places = batches.iter().map(|batch| Vec::from_iter(batch.payloads().keys().copied()));
        assert_eq!(Vec::from_iter(places), [vec![0, 1], vec![], vec![1]]);
        for items in [&[1, 0][..], &[1, 1], &[2, 1], &[4], &[u32::MAX]] {
            assert!(with_payloads_of(items).is_err(), "{items:?}");
        }
    }
}
