//! What waits is counted and bounded, and long batches leave room for short ones.

use std::sync::atomic::Ordering;

use bulla_ledger::{AssetId, ClassId, PartyId, RecordId, Transfer};
use bulla_storage::{Answer, Batch, Item};
use futures::future::{join_all, try_join_all};
use uuid::Uuid;

use crate::consensus::Consensus;
use crate::incident::{IncidentReport, NOTICES_MAX};
use crate::local::LocalNetwork;
use crate::settings::Settings;
use crate::submit_error::SubmitError;
use crate::trio::{Server, enroll, enroll_all, settled, start_all, start_all_as, until};

#[tokio::test(start_paused = true)]
async fn a_leader_that_nobody_hears_tells_of_the_entries_that_wait() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 4_000).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    network.set_cut(leader, true);
    enroll(node, 1).await.unwrap_err();
    assert_eq!(node.engine.log_load().unapplied_entries, 2, "the request, and the Close of its table");
}

#[tokio::test(start_paused = true)]
async fn long_batches_that_wait_for_a_slow_disk_leave_room_for_a_single_request() {
    let servers = with_slow_disks().await;
    let leader = &servers[0].node;
    let (long, single) = tokio::join!(biased; join_all((1..=16).map(|batch| long(leader, batch))), enroll(leader, 1));
    single.expect("it finds room");
    assert_eq!(long.iter().filter(|answer| matches!(answer, Err(SubmitError::Overloaded))).count(), 1);
}

#[tokio::test(start_paused = true)]
async fn single_requests_through_a_follower_find_room_at_a_leader_whose_queue_is_full_of_long_batches() {
    let servers = with_slow_disks().await;
    let (leader, follower) = (&servers[0].node, &servers[1].node);
    let (_, beside, singles) = tokio::join!(
        biased;
        join_all((1..=15).map(|batch| long(leader, batch))),
        long(follower, 16),
        // Together they are longer than a short batch.
        try_join_all((1..=200).map(|number| enroll(follower, number))),
    );
    assert!(matches!(beside, Err(SubmitError::Overloaded)), "the queue was not full");
    singles.expect("they find room");
}

#[tokio::test(start_paused = true)]
async fn reports_of_incidents_that_nobody_records_are_counted_and_do_not_pile_up_for_ever() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let node = &servers[leader as usize - 1].node;
    network.set_cut(leader, true);
    for number in 0..NOTICES_MAX + 10 {
        assert_eq!(node.engine.log_load().unrecorded_incidents, number.min(NOTICES_MAX));
        node.report_incident(IncidentReport::over("planted", "node-1", &number.to_be_bytes(), String::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_at_its_bound_refuses_the_new_state_that_a_follower_passes_on_and_nothing_beside_it() {
    let only_the_first = |settings: &mut Settings| settings.states_max = settings.node_id - 1;
    let (servers, leader) = start_all_as(None, &LocalNetwork::default(), 400, only_the_first).await;
    let follower = &servers[1].node;
    settled(&servers[0].node).await;
    servers[leader as usize - 1].node.transfer_leader(1).await.unwrap();
    until("the first leads", || follower.engine.leader() == Some(1)).await;
    let [record, asset, class, party] = [1, 2, 3, 4].map(Uuid::from_u128);
    let transfer = Transfer::register(RecordId(record), AssetId(asset), ClassId(class), PartyId(party));
    let register = follower.submit(Batch { atomic: false, items: vec![Item { transfer, payload: None }] });
    let (refused, beside) = tokio::join!(register, try_join_all((5..25).map(|number| enroll(follower, number))));
    assert_eq!(refused, Err(SubmitError::MemoryFull { states_max: 0 }));
    beside.unwrap();
    assert_eq!(servers[0].node.queue_bytes(), 0);
}

/// Three servers at rest, the leader first.
async fn with_slow_disks() -> Vec<Server> {
    let (mut servers, leader) = start_all(&LocalNetwork::default(), 4_000).await;
    servers.rotate_left(leader as usize - 1);
    settled(&servers[0].node).await;
    servers.iter().for_each(|server| server.disk_ms.store(20, Ordering::Relaxed));
    servers
}

/// Sixteen of these are exactly as long as the queue.
async fn long(node: &Consensus, batch: u128) -> Result<Vec<Answer>, SubmitError> {
    let records = node.engine.settings.queue_bytes_max as u128 / 128 / 16;
    enroll_all(node, batch * records..(batch + 1) * records).await
}
