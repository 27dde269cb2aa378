//! A batch as it travels: its requests are laid out once, and judged from those bytes.

use std::collections::BTreeMap;
use std::ops::Range;

use bulla_ledger::{Act, DecodeError, Payload, Transfer};
use bytes::Bytes;

use crate::answer::{Batch, Item};

/// Requests that arrived together, each as [`Transfer::encode`] lays it out. All of them decode.
///
/// ```
/// use bulla_ledger::{PartyId, RecordId, Transfer};
/// use bulla_storage::{Batch, EncodedBatch, Item};
///
/// let transfer = Transfer::enroll(RecordId::from_bytes([9; 16]), PartyId::from_bytes([2; 16]));
/// let arrived = EncodedBatch::new(false, transfer.encode().to_vec().into(), [].into())?;
/// assert_eq!(arrived, Batch { atomic: false, items: vec![Item { transfer, payload: None }] }.into());
/// assert!(EncodedBatch::new(false, vec![0; Transfer::LEN].into(), [].into()).is_err());
/// # Ok::<(), bulla_ledger::DecodeError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedBatch {
    /// As [`Batch::atomic`].
    pub atomic: bool,
    requests: Bytes,
    pub(crate) payloads: BTreeMap<usize, Payload>,
    has_incidents: bool,
}

impl EncodedBatch {
    /// Takes requests as they came, and payloads by the places of their requests, counted from 0. Nothing is copied.
    ///
    /// # Errors
    /// Why the first request that does not decode does not.
    ///
    /// # Panics
    /// When a payload is of no request.
    pub fn new(atomic: bool, requests: Bytes, payloads: BTreeMap<usize, Payload>) -> Result<Self, DecodeError> {
        Self::admit(atomic, requests, payloads, |_| Ok(())).map_err(|(_, error)| error)
    }

    /// As [`EncodedBatch::new`], for who has to `allow` the act of each request too.
    ///
    /// # Errors
    /// The place of the first request that does not decode or is not allowed, and why.
    pub fn admit<E: From<DecodeError>>(
        atomic: bool,
        requests: Bytes,
        payloads: BTreeMap<usize, Payload>,
        allow: impl Fn(Act) -> Result<(), E>,
    ) -> Result<Self, (usize, E)> {
        let mut has_incidents = false;
        for (place, request) in requests.chunks(Transfer::LEN).enumerate() {
            let act = Transfer::decode(request).map_err(|error| (place, error.into()))?.act;
            allow(act).map_err(|error| (place, error))?;
            has_incidents |= act == Act::Incident;
        }
        let batch = Self { atomic, requests, payloads, has_incidents };
        assert!(batch.payloads.keys().all(|place| *place < batch.count()), "each payload is of a request");
        Ok(batch)
    }

    /// How many requests it has.
    pub fn count(&self) -> usize {
        self.requests.len() / Transfer::LEN
    }

    /// The bytes of all requests, [`Transfer::LEN`] for each.
    pub fn requests(&self) -> &[u8] {
        &self.requests
    }

    /// All requests, in order.
    #[inline]
    pub fn transfers(&self) -> impl Iterator<Item = Transfer> {
        self.transfers_at(0..self.count())
    }

    /// Whether a request opens or closes an incident; known without reading any.
    pub fn has_incidents(&self) -> bool {
        self.has_incidents
    }

    /// The payloads that travel with it, by the places of their requests.
    pub fn payloads(&self) -> &BTreeMap<usize, Payload> {
        &self.payloads
    }

    /// The requests at places below the count.
    #[inline]
    pub(crate) fn transfers_at(&self, places: Range<usize>) -> impl Iterator<Item = Transfer> {
        self.requests.as_chunks().0[places].iter().map(decoded)
    }

    /// The request at a place below the count.
    pub(crate) fn transfer(&self, place: usize) -> Transfer {
        decoded(&self.requests.as_chunks().0[place])
    }
}

impl From<Batch> for EncodedBatch {
    fn from(Batch { atomic, items }: Batch) -> Self {
        let has_incidents = items.iter().any(|item| item.transfer.act == Act::Incident);
        let (mut requests, mut payloads) = (Vec::with_capacity(items.len() * Transfer::LEN), BTreeMap::new());
        for (place, Item { transfer, payload }) in items.into_iter().enumerate() {
            requests.extend_from_slice(&transfer.encode());
            payloads.extend(payload.map(|payload| (place, payload)));
        }
        Self { atomic, requests: requests.into(), payloads, has_incidents }
    }
}

#[inline(always)]
fn decoded(request: &[u8; Transfer::LEN]) -> Transfer {
    Transfer::decode(request).expect("it decoded when the batch was made")
}

#[cfg(test)]
mod tests {
    use bulla_ledger::{PartyId, RecordId};

    use super::*;

    #[test]
    fn the_first_request_at_fault_is_named_whether_it_does_not_decode_or_is_not_allowed() {
        let good = Transfer::enroll(RecordId::from_bytes([9; 16]), PartyId::from_bytes([2; 16]));
        let [good, forbidden, garbage] = [good.encode(), Transfer { act: Act::Erase, ..good }.encode(), [0; 128]];
        let allow = |act| if act == Act::Erase { Err(DecodeError::UnknownMagic) } else { Ok(()) };
        let fault =
            |requests: &[[u8; 128]]| EncodedBatch::admit(false, requests.concat().into(), [].into(), allow).err();
        assert_eq!(fault(&[good, good]), None);
        assert_eq!(fault(&[good, forbidden, garbage]), Some((1, DecodeError::UnknownMagic)));
        assert_eq!(fault(&[good, garbage, forbidden]), Some((1, DecodeError::UnknownKind(0))));
    }
}
