//! Piggybacking: what is committed is told with the next entry, if one comes soon.
//!
//! ```text
//!  at once      entry 7 ──▶  7 is committed ──▶  entry 8 ──▶  8 is committed ──▶
//!  piggybacked  entry 7 ──▶  entry 8, 7 is committed ──▶ ...a moment... 8 is committed ──▶
//! ```
//! That halves the messages between servers, and no entry waits for the answer to one that had none. A follower shows a record
//! so much later; once a caller of its own has waited for that, it is told at once for a while. See decision 79.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use crate::transport::NodeId;
use crate::types::TypeConfig;

/// A follower that had a caller so long ago is taken to have more.
pub(crate) const CALLERS_STAY: Duration = Duration::from_secs(1);

type Append = AppendEntriesRequest<TypeConfig>;

/// Knows which followers can wait to hear what is committed.
pub(crate) struct Piggyback {
    time_max: Duration,
    /// When each last asked for something on behalf of a caller.
    asked: Mutex<BTreeMap<NodeId, Instant>>,
}

impl Piggyback {
    pub(crate) fn new(time_max: Duration) -> Piggyback {
        Piggyback { time_max, asked: Mutex::default() }
    }

    /// A caller of this follower will wait until it has applied something.
    pub(crate) fn caller_waits_at(&self, follower: NodeId) {
        self.asked().insert(follower, Instant::now());
    }

    /// The appends for a follower, less those without entries that another one follows in time: that one says all that they
    /// do. The last one does not wait, so neither does a heartbeat or a probe, which come alone.
    pub(crate) fn thin_out(
        self: Arc<Self>,
        follower: NodeId,
        appends: impl Stream<Item = Append> + Unpin,
    ) -> impl Stream<Item = Append> {
        stream::unfold((self, appends.fuse()), move |(this, mut appends)| async move {
            let mut append = appends.next().await?;
            let deadline = Instant::now() + this.time_max;
            while append.entries.is_empty()
                && this.can_wait(follower)
                && let Ok(Some(next)) = timeout_at(deadline, appends.next()).await
            {
                append = next;
            }
            Some((append, (this, appends)))
        })
    }

    fn can_wait(&self, follower: NodeId) -> bool {
        // A timer of no time would still wait for the next millisecond.
        !self.time_max.is_zero() && self.asked().get(&follower).is_none_or(|asked| asked.elapsed() >= CALLERS_STAY)
    }

    fn asked(&self) -> MutexGuard<'_, BTreeMap<NodeId, Instant>> {
        self.asked.lock().expect("nobody panics with the times in hand")
    }
}
