//! Telling a peer that takes long from one that is gone.
//!
//! Blocks may take minutes. Whoever loses its power or is cut off meanwhile closes no connection, and would be waited for to
//! the end of that time, however soon it is back. Nothing is sealed so long.

use std::time::Duration;

use tokio::time::sleep;

use crate::message::Request;
use crate::transport::{Lane, NodeId, Transport, TransportError};
use crate::wire;

/// How long it is between an answer and the next question.
pub(crate) const LOOK_AGAIN: Duration = Duration::from_secs(2);

/// Resolves when a peer does not answer a short question `within` so long, on the lane of blocks.
pub(crate) async fn falls_silent(transport: &dyn Transport, peer: NodeId, within: Duration) -> TransportError {
    loop {
        match transport.call(peer, Lane::Blocks, wire::encode(&Request::About), within).await {
            Ok(_whatever_it_says) => sleep(LOOK_AGAIN).await,
            Err(silent) => return silent,
        }
    }
}
