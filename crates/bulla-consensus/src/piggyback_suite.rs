//! When a follower hears what is committed, and with how many messages.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::{Duration, Instant, sleep};

use crate::consensus::Consensus;
use crate::local::LocalNetwork;
use crate::piggyback::CALLERS_STAY;
use crate::settings::Settings;
use crate::transport::{Lane, NodeId, PeerHandler};
use crate::trio::{MINUTE, Server, enroll, settled, start_all_as, until};

const WAIT_MS: u64 = 50;
const WAIT: Duration = Duration::from_millis(WAIT_MS);

/// Two of three servers, whose tables stay open and whose heartbeats are rare.
struct Pair {
    leader: Consensus,
    follower: Arc<Counting>,
    _servers: Vec<Server>,
}

/// A server that counts the appends which come to it, without the heartbeats.
struct Counting {
    node: Consensus,
    appends: AtomicU64,
}

impl PeerHandler for Counting {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        self.appends.fetch_add(u64::from(lane == Lane::Append), Ordering::Relaxed);
        self.node.handle(from, lane, request)
    }
}

impl Pair {
    async fn start<const LINGER_MS_MAX: u64>() -> Pair {
        let set =
            |settings: &mut Settings| (settings.linger_ms_max, settings.table_age_ms_max) = (LINGER_MS_MAX, 10_000);
        let network = LocalNetwork::default();
        let (servers, leader) = start_all_as(None, &network, 4_000, set).await;
        let node = |id: NodeId| servers[id as usize - 1].node.clone();
        settled(&node(leader)).await;
        sleep(2 * CALLERS_STAY).await;
        let follower = Arc::new(Counting { node: node(leader % 3 + 1), appends: AtomicU64::new(0) });
        network.attach(leader % 3 + 1, follower.clone());
        Pair { leader: node(leader), follower, _servers: servers }
    }

    /// The leader records one after another, each after a short pause; with how many appends the follower shows all.
    async fn appends_for(&self, numbers: Range<u128>) -> u64 {
        self.follower.appends.store(0, Ordering::Relaxed);
        for number in numbers {
            sleep(WAIT / 10).await;
            enroll(&self.leader, number).await.unwrap();
        }
        self.all_is_shown().await;
        sleep(2 * WAIT).await;
        self.follower.appends.load(Ordering::Relaxed)
    }

    async fn all_is_shown(&self) {
        let size = |node: &Consensus| node.engine.store.ledger().size();
        until("the follower shows all", || size(&self.follower.node) == size(&self.leader)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn entries_that_follow_each_other_take_one_append_each_where_they_would_take_two() {
    assert_eq!(Pair::start::<WAIT_MS>().await.appends_for(1..21).await, 20 + 1);
    assert_eq!(Pair::start::<0>().await.appends_for(1..21).await, 2 * 20);
}

#[tokio::test(start_paused = true)]
async fn the_last_record_is_shown_by_a_follower_when_the_time_is_over() {
    let pair = Pair::start::<WAIT_MS>().await;
    for number in 1..=3 {
        enroll(&pair.leader, number).await.unwrap();
        let answered = Instant::now();
        pair.all_is_shown().await;
        assert!(answered.elapsed() <= WAIT + WAIT / 10, "{:?}", answered.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_is_told_at_once_for_as_long_as_callers_record_there() {
    let pair = Pair::start::<WAIT_MS>().await;
    let began = Instant::now();
    for number in 1..=5 {
        enroll(&pair.follower.node, number).await.unwrap();
    }
    assert!(began.elapsed() < WAIT, "{:?}", began.elapsed());

    sleep(CALLERS_STAY).await;
    assert_eq!(pair.appends_for(11..31).await, 20 + 1);
}

#[tokio::test(start_paused = true)]
async fn of_reads_that_catch_up_at_a_follower_only_the_first_waits() {
    let pair = Pair::start::<WAIT_MS>().await;
    let began = Instant::now();
    for number in 1..=5 {
        enroll(&pair.leader, number).await.unwrap();
        pair.follower.node.engine.catch_up(MINUTE).await.unwrap();
    }
    assert!(began.elapsed() < 2 * WAIT, "{:?}", began.elapsed());
}
