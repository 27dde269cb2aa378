//! Delta encoding of requests: a field that is the same as in the request before is left out.
//!
//! ```text
//!  requests   a b c d e f g h │ i b j k e f g h │ l b j m e f g h       eight fields of 16 bytes each
//!  deltas     ff 0d 09 │ a b c d e f g h │ i j k │ l m                  a mask for each, then the fields that they name
//! ```
//! Bit 0 of a mask is for the first field. No byte of a field is changed, and there is only one encoding: the first request
//! is whole, and no other repeats a field. What a field means is not known here. See decision 77.

use bulla_ledger::Transfer;

use crate::wire::{MESSAGE_BYTES_MAX, WireError};

/// As [`Transfer::encode`] lays it out.
pub(crate) type Request = [u8; Transfer::LEN];

/// Appends the deltas of runs of requests: a byte for each at least, and a byte more than it has at most.
pub(crate) fn encode<'a>(runs: impl Iterator<Item = &'a [Request]> + Clone, out: &mut Vec<u8>) {
    let (first, mut before) = (out.len(), None);
    for run in runs.clone() {
        out.extend(run.iter().map(|request| before.replace(request).map_or(WHOLE, |before| mask(before, request))));
    }
    out.reserve_exact(field_bytes(&out[first..]));
    for (request, at) in runs.flatten().zip(first..) {
        named_by(out[at]).for_each(|field| out.extend_from_slice(&request.as_chunks::<FIELD_BYTES>().0[field]));
    }
}

/// Deltas that have as many fields as their masks name.
pub(crate) struct Deltas<'a> {
    masks: &'a [u8],
    fields: &'a [[u8; FIELD_BYTES]],
}

impl<'a> Deltas<'a> {
    /// Those of `count` requests.
    ///
    /// # Errors
    /// When bytes are missing or left over, or no message could have so many requests whole.
    pub(crate) fn new(count: u64, bytes: &'a [u8]) -> Result<Self, WireError> {
        if count > (MESSAGE_BYTES_MAX / Transfer::LEN) as u64 {
            return Err(WireError::new(WHAT, format!("{count} requests are more than any entry has")));
        }
        match bytes.split_at_checked(count as usize) {
            Some(([first, ..], _)) if *first != WHOLE => Err(WireError::new(WHAT, "the first request is not whole")),
            Some((masks, fields)) if fields.len() == field_bytes(masks) => {
                Ok(Self { masks, fields: fields.as_chunks().0 })
            }
            _ => Err(WireError::new(WHAT, format!("{} bytes are not those of {count} requests", bytes.len()))),
        }
    }

    /// The bytes of all requests.
    ///
    /// # Errors
    /// When a field is repeated.
    pub(crate) fn decode(&self) -> Result<Vec<u8>, WireError> {
        let mut requests = Vec::with_capacity(self.masks.len());
        self.try_for_each(|request| {
            requests.push(*request);
            Ok(())
        })?;
        Ok(requests.into_flattened())
    }

    /// Shows one request after another, and keeps none.
    ///
    /// # Errors
    /// The first of `look`, or when a field is repeated.
    pub(crate) fn try_for_each(
        &self,
        mut look: impl FnMut(&Request) -> Result<(), WireError>,
    ) -> Result<(), WireError> {
        let (mut request, mut fields) = ([0; Transfer::LEN], self.fields.iter());
        for (place, mask) in self.masks.iter().enumerate() {
            for (field, new) in named_by(*mask).zip(&mut fields) {
                if std::mem::replace(&mut request.as_chunks_mut().0[field], *new) == *new && place > 0 {
                    return Err(WireError::new(WHAT, format!("request {place} repeats a field")));
                }
            }
            look(&request)?;
        }
        Ok(())
    }
}

/// The fields in which two requests differ.
fn mask(one: &Request, other: &Request) -> u8 {
    let fields = one.as_chunks::<FIELD_BYTES>().0.iter().zip(other.as_chunks().0);
    fields.rev().fold(0, |mask, (one, other)| mask << 1 | u8::from(one != other))
}

/// The numbers of the fields of a mask, in order.
fn named_by(mut mask: u8) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let field = mask.trailing_zeros() as usize;
        mask &= mask.checked_sub(1)?;
        Some(field)
    })
}

fn field_bytes(masks: &[u8]) -> usize {
    masks.iter().map(|mask| mask.count_ones() as usize).sum::<usize>() * FIELD_BYTES
}

/// An id or a quantity. So what is saved does not depend on how callers make their ids.
const FIELD_BYTES: usize = 16;
const _: () = assert!(FIELD_BYTES * u8::BITS as usize == Transfer::LEN);
const WHOLE: u8 = u8::MAX;
const WHAT: &str = "deltas";

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter stands for a field.
    fn fields(letters: &str) -> Vec<u8> {
        letters.bytes().filter(|letter| *letter != b' ').flat_map(|letter| [letter; FIELD_BYTES]).collect()
    }

    fn encoded(runs: &[&[u8]]) -> Vec<u8> {
        let mut out = Vec::new();
        encode(runs.iter().map(|run| run.as_chunks().0), &mut out);
        out
    }

    fn decoded(count: u64, bytes: &[u8]) -> Result<Vec<u8>, String> {
        Deltas::new(count, bytes).and_then(|deltas| deltas.decode()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_field_is_left_out_that_the_request_before_has_in_whichever_run_that_is() {
        let requests = fields("abcdefgh ibjkefgh lbjmefgh");
        let deltas = [vec![0xff, 0x0d, 0x09], fields("abcdefgh ijk lm")].concat();
        for (one, other) in (0..=3).map(|place| requests.split_at(place * Transfer::LEN)) {
            assert_eq!(encoded(&[one, other]), deltas);
        }
        assert_eq!(decoded(3, &deltas), Ok(requests));
        assert_eq!(decoded(0, &encoded(&[])), Ok(Vec::new()));
    }

    #[test]
    fn requests_read_back_whichever_fields_differ_and_in_whichever_byte() {
        for (mask, byte) in (0..=u8::MAX).flat_map(|mask| (0..FIELD_BYTES).map(move |byte| (mask, byte))) {
            let other = std::array::from_fn(|at| u8::from(at % FIELD_BYTES == byte) & mask >> (at / FIELD_BYTES));
            let requests = [[0; Transfer::LEN], other, other, [0; Transfer::LEN]].concat();
            let deltas = encoded(&[&requests]);
            assert_eq!(deltas[..4], [WHOLE, mask, 0, mask]);
            assert_eq!(decoded(4, &deltas), Ok(requests));
        }
    }

    #[test]
    fn what_the_encoder_would_not_write_is_refused() {
        let why = |masks: &[u8], letters| decoded(masks.len() as u64, &[masks, &fields(letters)].concat()).unwrap_err();
        assert!(why(&[0x7f], "abcdefg").ends_with("the first request is not whole"));
        assert!(why(&[0xff, 0x03], "abcdefgh ib").ends_with("request 1 repeats a field"));
        assert!(why(&[0xff, 0x03], "abcdefgh i").ends_with("146 bytes are not those of 2 requests"));
        assert!(why(&[0xff, 0x03], "abcdefgh ijk").ends_with("178 bytes are not those of 2 requests"));
    }

    #[test]
    fn a_few_bytes_do_not_become_more_than_a_message_may_have() {
        let all_alike = |count: usize| {
            Deltas::new(count as u64, &[vec![WHOLE], vec![0; count - 1], fields("abcdefgh")].concat()).is_ok()
        };
        assert!(all_alike(MESSAGE_BYTES_MAX / Transfer::LEN));
        assert!(!all_alike(MESSAGE_BYTES_MAX / Transfer::LEN + 1));
    }
}
