//! What the decoders of a connection accept, written again: a door for tests that feed them anything.
//!
//! Each function gives `None` for bytes that are refused, and else the bytes that the encoder makes of what was read.

use futures::FutureExt;

use super::HELLO_BODY_BYTES_MAX;
use super::frame::{read_frame, write_frame};
use super::hello::Hello;

/// A frame of a stranger, and whatever follows it.
pub fn frame(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let frame = read_frame(&mut bytes, HELLO_BODY_BYTES_MAX).now_or_never().expect("all of it is there").ok()?;
    let mut again = Vec::new();
    write_frame(&mut again, &frame).now_or_never().and_then(Result::ok).expect("memory takes it at once");
    Some([&again, bytes].concat())
}

/// What an end says of itself.
pub fn hello(bytes: &[u8]) -> Option<Vec<u8>> {
    Some(Hello::decode(bytes).ok()?.encode().to_vec())
}
