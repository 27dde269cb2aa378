//! Purging: what stored blocks hold is superfluous in the Raft log.

use std::sync::Arc;
use std::time::Duration;

use openraft::LogIdOptionExt;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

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

    /// Whether the first `superfluous` entries stay for now, and `since` when. They do from when a follower that answers needs
    /// blocks until it has those entries too, [`FOLLOWER_WAITED_FOR`] at most. Else the log would begin later by the time it
    /// has the blocks, and it would need more, for as long as anything is recorded.
    fn waits_for_a_follower(&self, superfluous: u64, since: &mut Option<Instant>) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let least = self.answering(&metrics).map(|(_, matched_index)| matched_index.map_or(0, |index| index + 1)).min();
        let Some(least) = least.filter(|least| *least < superfluous) else { return false };
        if least < metrics.purged.next_index() {
            since.get_or_insert_with(Instant::now);
        }
        since.is_some_and(|since| since.elapsed() < FOLLOWER_WAITED_FOR)
    }
}

/// Has Raft forget what its snapshot holds, but for the entries that are kept for slow followers, until the node stops.
///
/// A leader puts off a purge while it sends those entries. Of two purges that were asked for, Raft keeps the longer one; one
/// that it planned itself would take the place of that, and erased payloads would stay in the log.
pub(crate) async fn keep_log_short(engine: Arc<Engine>) {
    let (mut snapshot, mut metrics) = (engine.raft.watch_snapshot_progress(), engine.raft.metrics());
    let (mut asked, mut waits_since) = (0, None);
    loop {
        let superfluous = snapshot.get().next_index().saturating_sub(engine.settings.lag_entries_max);
        let next = async {
            if superfluous >= asked + PURGED_TOGETHER {
                if engine.waits_for_a_follower(superfluous, &mut waits_since) {
                    return metrics.changed().await.ok();
                }
                (asked, waits_since) = (superfluous, None);
                engine.raft.trigger().purge_log(superfluous - 1).await.ok()?;
            }
            snapshot.changed().await.ok()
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

/// The log grows by what is recorded in so long. A follower that takes longer lacks fewer blocks the next time.
const FOLLOWER_WAITED_FOR: Duration = Duration::from_secs(10);

/// The fewest entries for which a purge is worth its write.
const PURGED_TOGETHER: u64 = 16;

/// How long Raft may take to let go of its entries.
const PATIENCE: Duration = Duration::from_secs(60);
