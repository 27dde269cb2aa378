//! What the fence adds to every message, and which data directories may send and be sent one.
//!
//! ```text
//!  message    request | from 40 | to 40, zero when not known | purpose 1
//! ```
//! The id of a directory with a certificate of its own is a UUID of version 7 (RFC 9562) with a mark, and so says when it was made.
//! That bounds the numbers which its starts may have, and one that replaces it begins above them: whoever finds a disk that was
//! replaced can name no start that counts. See decision 63.

use std::ops::Range;

use bulla_storage::Incarnation;
use bytes::{BufMut, Bytes, BytesMut};
use uuid::{Uuid, Version};

/// What the fence adds to a message, in bytes.
pub(crate) const ENVELOPE_BYTES: usize = 2 * Incarnation::LEN + 1;

/// The end of a message.
pub(crate) struct Envelope {
    /// The start that it says it comes from.
    pub(crate) claimed: Incarnation,
    /// The last start of its receiver that the sender knows; zeros if it knows none.
    pub(crate) meant: Incarnation,
    pub(crate) purpose: u8,
}

impl Envelope {
    /// `None` when the message is too short to have one.
    pub(crate) fn of(message: &[u8]) -> Option<Envelope> {
        let (purpose, rest) = message.split_last()?;
        let (rest, meant) = rest.split_last_chunk()?;
        let claimed = Incarnation::decode(rest.last_chunk()?);
        Some(Envelope { claimed, meant: Incarnation::decode(meant), purpose: *purpose })
    }

    /// A request with this at its end. Long ones leave room for it, and are not copied.
    pub(crate) fn around(&self, request: Bytes) -> Bytes {
        let mut message = BytesMut::from(request);
        message.put_slice(&self.claimed.encode());
        message.put_slice(&self.meant.encode());
        message.put_u8(self.purpose);
        message.freeze()
    }
}

/// The data directory that a peer's certificate names, for a [`Transport`](crate::Transport) that has certificates.
///
/// `None` is that of a certificate which names a server only, as those of earlier releases do. It passes for every directory
/// whose id does not say when it was made, and for no other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CertifiedInstance(pub Option<Uuid>);

impl CertifiedInstance {
    /// Whether it is that of the directory with this id.
    pub fn is(self, instance_id: Uuid) -> bool {
        self.0.map_or(made_ms(instance_id).is_none(), |certified| certified == instance_id)
    }

    /// Whether a message may be handed on that came from it: not one that names another directory as its sender.
    pub fn may_send(self, message: &[u8]) -> bool {
        Envelope::of(message).is_none_or(|envelope| self.is(envelope.claimed.instance_id))
    }

    /// Whether it may be sent a message: not one whose sender knows that a later directory has taken its place.
    pub fn may_be_sent(self, message: &[u8]) -> bool {
        Envelope::of(message).is_none_or(|envelope| !is_past(envelope.meant.number, self.0.unwrap_or_default()))
    }
}

/// The id of a data directory that was made at the time of a new UUID of version 7.
pub fn dated_instance_id(now: Uuid) -> Uuid {
    Uuid::from_u128(now.as_u128() | MARK)
}

/// Whether the number of a start is one that only a later directory than this can have.
pub(crate) fn is_past(number: u64, instance_id: Uuid) -> bool {
    number >= own_numbers(instance_id).end
}

/// Those that no earlier directory may have. Directories whose ids say no time share the lowest.
pub(crate) fn own_numbers(instance_id: Uuid) -> Range<u64> {
    let first = |ms: u64| ms.saturating_mul(STARTS_MAX).saturating_add(UNDATED_STARTS_MAX);
    made_ms(instance_id).map_or(0..UNDATED_STARTS_MAX, |ms| first(ms)..first(ms + 1))
}

fn made_ms(instance_id: Uuid) -> Option<u64> {
    let is_dated = instance_id.get_version() == Some(Version::SortRand) && instance_id.as_u128() & MARK == MARK;
    is_dated.then_some((instance_id.as_u128() >> 80) as u64)
}

/// Of a directory that has replaced another: one every ten minutes for twenty years. The numbers last until the year 2500.
const STARTS_MAX: u64 = 1 << 20;
const UNDATED_STARTS_MAX: u64 = 1 << 32;

/// The last bits of an id that says a time. Earlier releases made ids of nothing but chance, of which one in 16 has any version.
const MARK: u128 = 0xffff;

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The id of a directory that was made in this millisecond.
    pub(crate) fn made_at(ms: u64) -> Uuid {
        dated_instance_id(uuid::Builder::from_unix_timestamp_millis(ms, &[9; 10]).into_uuid())
    }

    /// Of version 7 by chance.
    const UNDATED: Uuid = Uuid::from_bytes([0x77; 16]);

    /// For a directory that has taken the place of another.
    fn message(from: Uuid, to: Uuid) -> Bytes {
        let start =
            |instance_id| Incarnation { number: own_numbers(instance_id).start, instance_id, run_id: Uuid::nil() };
        Envelope { claimed: start(from), meant: start(to), purpose: 0 }.around("request".into())
    }

    #[test]
    fn a_certificate_speaks_for_the_directory_that_it_names_and_for_no_other() {
        let speaks_as = |certified| {
            let may = |from| CertifiedInstance(certified).may_send(&message(from, Uuid::nil()));
            [UNDATED, made_at(1), made_at(2)].map(may)
        };
        assert_eq!(speaks_as(Some(made_at(1))), [false, true, false]);
        assert_eq!(speaks_as(None), [true, false, false]);
    }

    #[test]
    fn nothing_is_sent_to_a_directory_that_is_known_to_be_replaced() {
        let is_sent_for = |certified| {
            let may = |known| CertifiedInstance(certified).may_be_sent(&message(made_at(9), known));
            [Uuid::nil(), UNDATED, made_at(1), made_at(2), made_at(3)].map(may)
        };
        assert_eq!(is_sent_for(Some(made_at(2))), [true, true, true, true, false]);
        assert_eq!(is_sent_for(None), [true, true, false, false, false]);
    }
}
