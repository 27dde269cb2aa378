//! How long this server's disk takes for the log, by its own measurement, and that a slow one does not lead.
//!
//! Raft goes on without the leader's own disk while most others are quick, and with it when one of those is lost: then every
//! record waits for it. Tables are stored and signed late in any case.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::engine::Engine;
use crate::proposer::UNSTORED_TABLES_MAX;

/// A write of the log that takes as long, with its fsync, is slow.
const SLOW: Duration = Duration::from_millis(500);

/// How long a slow write counts.
const LATELY: Duration = Duration::from_secs(60);

/// With so many of them another server is to lead. Any disk has one now and then.
const TOO_MANY: usize = 3;

/// When the slow writes ended that still count: 120 at most.
#[derive(Default)]
pub(crate) struct Pace(Mutex<VecDeque<Instant>>);

/// How the log of a server keeps up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogLoad {
    /// Bytes of the entries that wait to be written.
    pub unwritten_bytes: usize,
    /// Writes within the last minute that took half a second or more.
    pub slow_writes: usize,
    /// Entries of the log that are not applied yet.
    pub unapplied_entries: u64,
    /// Tables that are closed, and in memory only.
    pub unstored_tables: u64,
    /// Reports of incidents that wait behind the one that is being recorded; at most 65,536.
    pub unrecorded_incidents: usize,
}

impl Pace {
    /// Notes a write that has just ended.
    pub(crate) fn wrote(&self, began: Instant) {
        if began.elapsed() < SLOW {
            return;
        }
        if self.slow_writes() == 0 {
            tracing::warn!(took = ?began.elapsed(), "this server's disk is slow");
        }
        self.0.lock().expect(NO_PANIC).push_back(Instant::now());
    }

    pub(crate) fn slow_writes(&self) -> usize {
        let mut ended = self.0.lock().expect(NO_PANIC);
        while ended.pop_front_if(|ended| ended.elapsed() > LATELY).is_some() {}
        ended.len()
    }
}

/// Has another server lead whenever this one does, its disk is slow, and that one's has not been lately; until the node stops. So
/// where all disks are slow nothing changes, and nobody is handed back what it gave up.
pub(crate) async fn give_way_when_slow(engine: Arc<Engine>) {
    let look = async {
        loop {
            sleep(SLOW).await;
            // While recording waits for tables to be stored, nothing more is written to the log.
            let too_many = if engine.progress.borrow().unstored() > UNSTORED_TABLES_MAX { 1 } else { TOO_MANY };
            if engine.log_tail.slow_writes() >= too_many
                && let Some(successor) = engine.successor().filter(|successor| successor.is_fit)
            {
                tracing::error!("this server's disk is slow, so another server leads");
                engine.hand_over_to(successor.node_id).await;
            }
        }
    };
    tokio::select! {
        biased;
        () = engine.stopped() => {}
        () = look => {}
    }
}

const NO_PANIC: &str = "no panic while times are held";

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_write_counts_for_a_minute_if_it_took_half_a_second() {
        let pace = Pace::default();
        for (took_ms, slow_writes) in [(499, 0), (500, 1), (2_000, 2), (58_000, 3), (1, 2)] {
            let began = Instant::now();
            advance(Duration::from_millis(took_ms)).await;
            pace.wrote(began);
            assert_eq!(pace.slow_writes(), slow_writes, "after one of {took_ms} ms");
        }
    }
}
