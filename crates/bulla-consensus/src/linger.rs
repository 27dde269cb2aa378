//! Lingering: a short entry waits a moment for the callers who were there just before.
//!
//! ```text
//!  at once     a ─────▶ a ─────▶ a ─────▶         whoever is back first goes alone, and the others wait for that round
//!               bcd ──────────▶ bcd ──────────▶
//!  lingering   abcd ──▶ abcd ──▶ abcd ──▶         one round for all
//! ```
//! A round of Raft costs as much as applying some hundred requests, and most callers send the next one when they have their
//! answer. A caller who is alone waits for nobody, and those who have left are waited for once. See decision 78.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::waiting::{Submission, Waiting};

/// An entry of so many bytes gains nothing by waiting for more.
pub(crate) const LONG_ENTRY_BYTES: usize = 96 << 10;

/// Knows for how many submissions an entry waits.
pub(crate) struct Linger {
    time_max: Duration,
    /// How many each short entry has that was under way when the last one went, that one too. Whoever answers an entry holds
    /// its number as well, until then.
    under_way: Vec<Arc<usize>>,
}

impl Linger {
    pub(crate) fn new(time_max: Duration) -> Linger {
        Linger { time_max, under_way: Vec::new() }
    }

    /// Has all in the queue join those that wait; and what comes, until they are as many as expected, are long, or the time is over.
    pub(crate) async fn fill(&self, waiting: &mut Waiting, queue: &mut mpsc::UnboundedReceiver<Submission>) {
        // A timer of no time would still wait for the next millisecond.
        if !self.time_max.is_zero() {
            let _some_have_left = timeout(self.time_max, self.until_enough(waiting, queue)).await;
        }
        while let Ok(submission) = queue.try_recv() {
            waiting.push(submission);
        }
    }

    /// An entry of these goes. It is under way until what is returned is dropped.
    pub(crate) fn went(&mut self, submissions: &[Submission]) -> impl Send + use<> {
        let is_short = submissions.iter().map(|submission| submission.bytes).sum::<usize>() < LONG_ENTRY_BYTES;
        let entry = Arc::new(if is_short { submissions.len() } else { 0 });
        self.under_way.retain(|entry| Arc::strong_count(entry) > 1);
        self.under_way.push(entry.clone());
        entry
    }

    async fn until_enough(&self, waiting: &mut Waiting, queue: &mut mpsc::UnboundedReceiver<Submission>) {
        let expected = self.under_way.iter().map(|entry| **entry).sum();
        while waiting.len() < expected
            && waiting.bytes() < LONG_ENTRY_BYTES
            && let Some(submission) = queue.recv().await
        {
            waiting.push(submission);
        }
    }
}
