//! Purging: what stored blocks hold is superfluous in the Raft log.

use std::sync::Arc;
use std::time::Duration;

use openraft::LogIdOptionExt;
use openraft::async_runtime::watch::WatchReceiver;

use crate::engine::Engine;
use crate::heal::told;
use crate::replay::ReplayFrom;

impl Engine {
    /// Has Raft forget every entry up to the last stored block: what stands there is applied, stored, and never read again.
    /// A follower that still lacks some of it takes blocks instead. The disk knows when this returns; the bytes are still in
    /// the log's files.
    ///
    /// # Errors
    /// Why Raft keeps its entries, for people.
    pub(crate) async fn purge_log(&self) -> Result<(), String> {
        let replay_from = ReplayFrom::of_store(&self.store).map_err(told)?;
        let Some(upto) = replay_from.last_applied else {
            return Ok(());
        };
        self.raft.trigger().snapshot().await.map_err(told)?;
        let wait = || self.raft.wait(Some(PATIENCE));
        let taken = wait().metrics(|metrics| metrics.snapshot >= Some(upto), "the snapshot is taken").await;
        taken.map_err(told)?;
        self.raft.trigger().purge_log(upto.index).await.map_err(told)?;
        let purged = wait().metrics(|metrics| metrics.purged >= Some(upto), "the log is purged").await;
        purged.map_err(told)?;
        self.log_tail.flush().await.map_err(told)
    }
}

/// Has Raft forget what its snapshot holds, but for the entries that are kept for slow followers, until the node stops.
///
/// A leader puts off a purge while it sends those entries. Of two purges that were asked for, Raft keeps the longer one; one
/// that it planned itself would take the place of that, and erased payloads would stay in the log.
pub(crate) async fn keep_log_short(engine: Arc<Engine>) {
    let (mut metrics, mut asked) = (engine.raft.metrics(), 0);
    loop {
        let superfluous =
            metrics.borrow_watched().snapshot.next_index().saturating_sub(engine.settings.lag_entries_max);
        let next = async {
            if superfluous >= asked + PURGED_TOGETHER {
                asked = superfluous;
                engine.raft.trigger().purge_log(superfluous - 1).await.ok()?;
            }
            metrics.changed().await.ok()
        };
        let goes_on = tokio::select! {
            biased;
            () = engine.stopped() => false,
            changed = next => changed.is_some(),
        };
        if !goes_on {
            return;
        }
    }
}

/// The fewest entries for which a purge is worth its write.
const PURGED_TOGETHER: u64 = 16;

/// How long Raft may take to let go of its entries.
const PATIENCE: Duration = Duration::from_secs(60);
