//! What callers were told, and what must be true of it whatever happened meanwhile.

use std::time::{Duration, Instant};

use bulla_client::{Client, RecordAnswer};
use futures::stream::{StreamExt, iter};
use uuid::Uuid;

use crate::embedded::until;
use crate::processes::ProcessCluster;

/// A call that was answered with the place of its record.
#[derive(Clone, Copy, Debug)]
pub struct Answered {
    /// Of the record.
    pub record_id: Uuid,
    /// Where it was said to stand.
    pub leaf_index: u64,
    /// Before the first attempt.
    pub sent: Instant,
    /// When that was said.
    pub answered: Instant,
}

/// How callers fared while something went wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fared {
    /// How long that was.
    pub lasted: Duration,
    /// The longest time in which nobody was answered.
    pub silence: Duration,
    /// How long 99 of 100 calls took at most.
    pub p99: Duration,
}

/// All of them.
pub struct History(pub Vec<Answered>);

impl History {
    /// How callers fared between two moments, of which they were answered in.
    ///
    /// # Panics
    /// When nobody was answered.
    pub fn fared(&self, began: Instant, ended: Instant) -> Fared {
        let calls = || self.0.iter().filter(|call| (began..=ended).contains(&call.answered));
        let mut took: Vec<Duration> = calls().map(|call| call.answered - call.sent).collect();
        took.sort();
        let mut answered: Vec<Instant> = [began].into_iter().chain(calls().map(|call| call.answered)).collect();
        answered.sort();
        let silences = answered.windows(2).map(|pair| pair[1] - pair[0]);
        Fared {
            lasted: ended - began,
            silence: silences.max().expect("somebody was answered"),
            p99: took[(took.len() - 1) * 99 / 100],
        }
    }

    /// All that was acknowledged stands at every server where it was said, in an order that fits the clock; all of it is
    /// sealed, receipts prove it, and every record of the ledger follows from those before it by the rules.
    ///
    /// # Panics
    /// When that is not so.
    pub async fn check_everywhere(mut self, cluster: &ProcessCluster) {
        self.check_order();
        let last = *self.0.last().expect("there were calls");
        for node in &cluster.config().nodes {
            let server = cluster.client_of_server(node.id);
            self.check_at(&server).await;
            let sealed = async || server.receipt(last.record_id, false).await.ok();
            until("the last record is sealed at every server", sealed).await;
        }
        self.check_receipts(cluster).await;
        std::fs::write(cluster.directory().join("policy.txt"), cluster.policy().to_text()).expect("a file");
        cluster.succeed(&["verify", "--full", "--policy", "policy.txt"]).await;
    }

    /// Each record has a place of its own, and none stands before another that was answered before it was sent.
    ///
    /// # Panics
    /// When that is not so, naming the two.
    fn check_order(&mut self) {
        self.0.sort_by_key(|call| call.leaf_index);
        for pair in self.0.windows(2) {
            assert_ne!(pair[0].leaf_index, pair[1].leaf_index, "two records in one place: {pair:?}");
        }
        let mut latest: Option<Answered> = None;
        for call in &self.0 {
            if let Some(before) = latest {
                assert!(call.answered >= before.sent, "{before:?} stands before {call:?}, which was answered earlier");
            }
            latest = latest.into_iter().chain([*call]).max_by_key(|call| call.sent);
        }
    }

    /// A server has every record in the place that was told.
    ///
    /// # Panics
    /// When one is missing for long, or stands elsewhere.
    async fn check_at(&self, server: &Client) {
        let check = async |call: &Answered| {
            let found =
                until("a server has what was acknowledged", async || server.record(call.record_id, false).await.ok());
            match found.await {
                RecordAnswer::Recorded(record) => assert_eq!(record.leaf_index, call.leaf_index, "{call:?}"),
                other => panic!("{call:?} became {other:?}"),
            }
        };
        iter(&self.0).for_each_concurrent(READERS, check).await;
    }

    /// Receipts verify, and prove the place that was told. The servers give them in turn.
    ///
    /// # Panics
    /// When one does not.
    async fn check_receipts(&self, cluster: &ProcessCluster) {
        let servers: Vec<Client> =
            cluster.config().nodes.iter().map(|node| cluster.client_of_server(node.id)).collect();
        let check = async |(call, server): (&Answered, &Client)| {
            let proven = server.receipt(call.record_id, false).await;
            let proven = proven.unwrap_or_else(|error| panic!("{call:?} has no receipt: {error:?}"));
            assert_eq!(proven.verified.leaf_index, call.leaf_index, "{call:?}");
        };
        iter(self.0.iter().zip(servers.iter().cycle())).for_each_concurrent(READERS, check).await;
    }
}

/// Records that are asked for at the same time.
const READERS: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    /// The moments between which each call was made, in the order of the places that were told.
    fn check(calls: &[(u64, u64, u64)]) {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let answered = |&(leaf_index, sent, answered): &(u64, u64, u64)| Answered {
            record_id: Uuid::new_v4(),
            leaf_index,
            sent: at(sent),
            answered: at(answered),
        };
        History(calls.iter().map(answered).collect()).check_order();
    }

    #[test]
    fn calls_that_overlap_may_stand_in_any_order() {
        check(&[(7, 0, 16), (3, 5, 20), (5, 15, 30)]);
    }

    #[test]
    #[should_panic(expected = "two records in one place")]
    fn two_records_in_one_place_are_told_whoever_was_sent_last() {
        check(&[(1, 50, 60), (2, 10, 60), (2, 20, 60)]);
    }

    #[test]
    #[should_panic(expected = "which was answered earlier")]
    fn a_record_that_stands_behind_what_was_sent_after_its_answer_is_told() {
        check(&[(1, 50, 60), (2, 10, 20)]);
    }
}
