//! What the other servers say of themselves whenever they answer a leader or a candidate: what time it is there, whether
//! their disks have room and are quick, and what they can read.
//!
//! Times in the log never decrease. One that is far ahead would stay there until that time has come, and be the time of
//! every record meanwhile. So a server whose clock is wrong does not tell the time while it leads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use crate::settings::Clock;
use crate::transport::NodeId;

/// How far the time that a leader tells may be from that of most servers, in microseconds. Less than what the others allow
/// before they sign.
const OFF_US_MAX: u64 = 60_000_000;

/// A server that has not answered for longer may be down. Heartbeats are far more frequent.
const LATELY: Duration = Duration::from_secs(5);

/// What a server says of itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Word {
    /// POSIX microseconds.
    pub(crate) time_us: u64,
    /// Whether its disk has room for new records.
    pub(crate) has_room: bool,
    /// Whether its disk was slow lately.
    pub(crate) is_slow: bool,
    /// Whether its release reads requests as deltas.
    pub(crate) reads_deltas: bool,
}

pub(crate) struct Heard {
    me: NodeId,
    clock: Clock,
    /// The last word of each other server, and when it was heard here.
    words: Mutex<BTreeMap<NodeId, (Word, Instant)>>,
    is_off: AtomicBool,
}

impl Heard {
    pub(crate) fn new(me: NodeId, clock: Clock) -> Heard {
        Heard { me, clock, words: Mutex::default(), is_off: AtomicBool::new(false) }
    }

    /// Notes what a server said with an answer. Those of before say nothing, and are taken to be right and to have room.
    pub(crate) fn hear(&self, from: NodeId, word: Option<Word>) {
        let word = word.unwrap_or_else(|| Word {
            time_us: (self.clock)(),
            has_room: true,
            is_slow: false,
            reads_deltas: false,
        });
        self.words.lock().expect(NO_PANIC).insert(from, (word, Instant::now()));
    }

    /// The last word of another server; `None` when it has not answered lately.
    pub(crate) fn lately(&self, node_id: NodeId) -> Option<Word> {
        let words = self.words.lock().expect(NO_PANIC);
        words.get(&node_id).filter(|(_, at)| at.elapsed() <= LATELY).map(|(word, _)| *word)
    }

    /// The time to write into the log, in POSIX microseconds: this server's, unless it is far from that of most `voters`.
    pub(crate) fn time(&self, voters: &BTreeSet<NodeId>) -> u64 {
        let mine = (self.clock)();
        let mut known = vec![mine];
        {
            let words = self.words.lock().expect(NO_PANIC);
            let others = words.iter().filter(|(from, _)| **from != self.me && voters.contains(from));
            known.extend(others.map(|(_, (word, at))| word.time_us.saturating_add(at.elapsed().as_micros() as u64)));
        }
        let believed = believed(known, voters.len());
        let time = mine.clamp(believed.saturating_sub(OFF_US_MAX), believed.saturating_add(OFF_US_MAX));
        let is_off = time != mine;
        if self.is_off.swap(is_off, Ordering::Relaxed) != is_off {
            match is_off {
                true => tracing::error!(
                    ahead_s = (i128::from(mine) - i128::from(believed)) / 1_000_000,
                    "the clocks of the servers differ, and records get the time of the others; set the clocks right"
                ),
                false => tracing::info!("the clocks of the servers agree again"),
            }
        }
        time
    }
}

/// The latest time that is not too late although half of all clocks were far ahead: a time that is too early does no lasting
/// harm. With an odd number of servers, and all of them heard, it is the one in the middle; with two, the earlier one.
pub(crate) fn believed(mut known: Vec<u64>, voters: usize) -> u64 {
    known.sort_unstable();
    known[known.len().saturating_sub(1 + voters / 2)]
}

const NO_PANIC: &str = "no panic while words are held";

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const HOUR_US: u64 = 3_600_000_000;
    const NOW_US: u64 = 1_700_000_000_000_000;

    fn at(time_us: u64) -> Option<Word> {
        Some(Word { time_us, has_room: true, is_slow: false, reads_deltas: false })
    }

    /// What the first of so many servers writes into the log when its clock shows `mine`.
    fn time(mine: u64, others: &[u64], voters: u64) -> u64 {
        let heard = Heard::new(1, Arc::new(move || mine));
        others.iter().zip(2..).for_each(|(time_us, from)| heard.hear(from, at(*time_us)));
        heard.time(&(1..=voters).collect())
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_most_others_contradict_does_not_tell_the_time() {
        let (early, late) = (NOW_US - HOUR_US, NOW_US + HOUR_US);
        assert_eq!(time(late, &[], 1), late, "a server alone has only its own");
        assert_eq!(time(NOW_US + 1_000, &[NOW_US, NOW_US - 1_000], 3), NOW_US + 1_000, "clocks differ a little");
        assert_eq!(time(late, &[NOW_US, NOW_US], 3), NOW_US + OFF_US_MAX);
        assert_eq!(time(early, &[NOW_US, NOW_US], 3), NOW_US - OFF_US_MAX);
        assert_eq!(time(NOW_US, &[late, NOW_US], 3), NOW_US, "one other is wrong");
        assert_eq!(time(NOW_US, &[early, NOW_US], 3), NOW_US);
    }

    #[tokio::test(start_paused = true)]
    async fn no_time_is_told_that_may_be_too_late_when_some_servers_are_not_heard() {
        let late = NOW_US + HOUR_US;
        assert_eq!(time(late, &[NOW_US], 2), NOW_US + OFF_US_MAX);
        assert_eq!(time(late, &[NOW_US], 3), NOW_US + OFF_US_MAX);
        assert_eq!(time(late, &[late, NOW_US], 5), NOW_US + OFF_US_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn what_was_heard_goes_on_and_counts_for_voters_only() {
        let heard = Heard::new(1, Arc::new(|| NOW_US + HOUR_US));
        (2..=3).for_each(|from| heard.hear(from, at(NOW_US)));
        tokio::time::advance(Duration::from_secs(3_600)).await;
        assert_eq!(heard.time(&BTreeSet::from([1, 2, 3])), NOW_US + HOUR_US);
        (2..=3).for_each(|from| heard.hear(from, at(NOW_US)));
        assert_eq!(heard.time(&BTreeSet::from([1])), NOW_US + HOUR_US);
    }
}
