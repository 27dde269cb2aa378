//! What every route shares: the node, and how to read it without holding up the others.

use std::sync::Arc;
use std::time::Duration;

use bulla_node::config::LimitsSection;
use bulla_node::{Ledger, Node};

use super::errors::{ApiError, Cause};
use super::remembered::Remembered;
use super::room::Room;
use super::servers::Changing;
use crate::access::Access;
use crate::timestamped::Timestamps;
use crate::witnessed::Witnesses;

/// The node behind the routes.
pub(crate) type App = Arc<Shared>;

/// What that is made of.
pub(crate) struct Shared {
    pub(crate) node: Node,
    pub(crate) witnesses: Witnesses,
    pub(crate) timestamps: Timestamps,
    pub(crate) access: Access,
    pub(crate) room: Room,
    pub(crate) remembered: Remembered,
    pub(crate) changing: Changing,
}

/// How much a read has to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// It looks up a few rows.
    Short,
    /// More than that, or as much as its caller likes.
    Long,
}

impl Shared {
    pub(crate) fn limits(&self) -> &LimitsSection {
        &self.node.options().limits
    }

    /// The longest that a request waits for any one thing, except sealing.
    pub(crate) fn request_time(&self) -> Duration {
        Duration::from_millis(u64::from(self.limits().request_ms_max))
    }

    /// As [`Shared::read`]; but a short one is done right here, unless too many others are: decision 51.
    ///
    /// # Errors
    /// As [`Shared::read`].
    pub(crate) async fn read_of<T, R>(&self, length: Length, read: R) -> Result<T, ApiError>
    where
        T: Send + 'static,
        R: FnOnce(&Node, &Ledger) -> Result<T, ApiError> + Send + 'static,
    {
        if length == Length::Short
            && let Some(_reading) = self.room.read_here()
        {
            return read(&self.node, self.node.ledger());
        }
        Box::pin(self.read(read)).await
    }

    /// Runs `read` on a thread of its own: it may wait for the disk.
    ///
    /// # Errors
    /// Its own, or that too many others read.
    pub(crate) async fn read<T, R>(&self, read: R) -> Result<T, ApiError>
    where
        T: Send + 'static,
        R: FnOnce(&Node, &Ledger) -> Result<T, ApiError> + Send + 'static,
    {
        let reading = self.room.read(self.request_time()).await?;
        let node = self.node.clone();
        let read = move || {
            // It reads to its end, although whoever asked may have left.
            let _reading = reading;
            read(&node, node.ledger())
        };
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| Cause::Internal(format!("a read ended early: {error}")))?
    }
}
