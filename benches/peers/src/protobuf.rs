//! As much of Protocol Buffers as puts take: fields of bytes, and numbers (<https://protobuf.dev/programming-guides/encoding/>).

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

/// A message of fields of bytes, each with its number.
pub fn message(fields: impl IntoIterator<Item = (u64, impl AsRef<[u8]>)>) -> Vec<u8> {
    let mut message = Vec::new();
    for (number, bytes) in fields {
        for mut varint in [number << 3 | BYTES, bytes.as_ref().len() as u64] {
            while varint >= 0x80 {
                message.push(varint as u8 | 0x80);
                varint >>= 7;
            }
            message.push(varint as u8);
        }
        message.extend_from_slice(bytes.as_ref());
    }
    message
}

/// The first field with this number; `None` also when one of another kind stands before it.
pub fn field(mut message: &[u8], wanted: u64) -> Option<Value<'_>> {
    loop {
        let (tag, number) = (varint(&mut message)?, varint(&mut message)?);
        let value = match tag & 7 {
            NUMBER => Value::Number(number),
            BYTES => Value::Bytes(message.split_off(..usize::try_from(number).ok()?)?),
            _ => return None,
        };
        if tag >> 3 == wanted {
            return Some(value);
        }
    }
}

fn varint(message: &mut &[u8]) -> Option<u64> {
    let last = message.iter().position(|byte| *byte < 0x80)?;
    Some(message.split_off(..=last)?.iter().rev().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7F)))
}

const NUMBER: u64 = 0;
const BYTES: u64 = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_of_the_guide_are_written_and_read() {
        assert_eq!(message([(2, "testing")]), b"\x12\x07testing");
        let both = b"\x12\x07testing\x08\x96\x01";
        let found = [1, 2, 3].map(|number| field(both, number));
        assert_eq!(found, [Some(Value::Number(150)), Some(Value::Bytes(b"testing")), None]);
    }

    #[test]
    fn a_long_field_has_a_length_of_two_bytes() {
        let message = message([(1, [7; 150])]);
        assert_eq!(message[..4], [0x0a, 0x96, 0x01, 7]);
        assert_eq!(field(&message, 1), Some(Value::Bytes(&[7; 150])));
        assert_eq!(field(&message[..100], 1), None);
    }
}
