//! A server that falls silent, and closes no connection, is not waited for long.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Consensus;
use crate::fetch::fetch_whole;
use crate::local::LocalNetwork;
use crate::message::Part;
use crate::transport::{Lane, NodeId, PeerHandler};
use crate::trio::{MINUTE, enroll, settled, start_all};

#[tokio::test(start_paused = true)]
async fn a_follower_that_lost_its_power_while_it_was_sent_blocks_is_soon_sent_them_again() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 4_000).await;
    let (away, asked) = (leader % 3 + 1, &servers[leader as usize - 1].node);
    let follower = servers[away as usize - 1].node.clone();
    network.attach(away, Arc::new(Mute(follower.clone(), ALL_LANES)));
    for number in 0..20 {
        enroll(asked, number).await.expect("two of three record");
        sleep(Duration::from_secs(1)).await;
    }
    network.attach(away, Arc::new(follower));
    timeout(SOON, settled(asked)).await.expect("all is sealed");
}

#[tokio::test(start_paused = true)]
async fn a_block_is_waited_for_as_long_as_its_sender_lives_and_no_longer() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 4_000).await;
    let (sender, transport) = (&servers[leader as usize - 1], network.transport(leader % 3 + 1));
    settled(&sender.node).await;
    let time_of_fetching = async || {
        let began = Instant::now();
        (fetch_whole(&*transport, leader, 0, Part::Block).await.is_ok(), began.elapsed())
    };

    sender.disk_ms.store(20_000, Ordering::Relaxed);
    let (came, time) = time_of_fetching().await;
    assert!(came && time > SOON, "{came} after {time:?}");

    network.attach(leader, Arc::new(Mute(sender.node.clone(), ALL_LANES)));
    let (came, time) = time_of_fetching().await;
    assert!(!came && time < SOON, "{came} after {time:?}");
}

#[tokio::test(start_paused = true)]
async fn nobody_waits_to_catch_up_with_entries_that_only_a_leader_had_that_is_gone() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let node = |node_id: NodeId| servers[node_id as usize - 1].node.clone();
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    settled(&node(leader)).await;
    followers.into_iter().for_each(|one| network.attach(one, Arc::new(Mute(node(one), &[Lane::Append]))));
    for number in 0..2 {
        enroll(&node(leader), number).await.unwrap_err();
    }
    let leader_goes = async {
        sleep(Duration::from_secs(1)).await;
        network.set_cut(leader, true);
        followers.into_iter().for_each(|one| network.attach(one, Arc::new(node(one))));
    };
    let asked = node(followers[0]);
    let (caught_up, ()) = tokio::join!(asked.engine.catch_up(MINUTE), leader_goes);
    assert_eq!(caught_up, Some(()));
}

/// A server that hears nothing on these lanes.
struct Mute(Consensus, &'static [Lane]);

impl PeerHandler for Mute {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        if self.1.contains(&lane) { Box::pin(pending()) } else { self.0.handle(from, lane, request) }
    }
}

const ALL_LANES: &[Lane] = &[Lane::Control, Lane::Append, Lane::Blocks];
const SOON: Duration = Duration::from_secs(10);
