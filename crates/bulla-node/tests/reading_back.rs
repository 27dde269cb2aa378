//! What a server acknowledges can be read from it, whoever leads.

use std::time::Duration;

use bulla_node::ledger::{PartyId, Transfer};
use bulla_node::{Answer, Item, LocalNetwork, Member, Node, NodeOptions, found, identity_files, new_record_id};
use tokio::sync::broadcast::error::RecvError;

/// Longer than anything here takes; only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn whoever_was_answered_by_a_follower_reads_it_there() {
    let directory = tempfile::tempdir().unwrap();
    let members: Vec<Member> = (1..=3).map(|node_id| Member { node_id, name: format!("node-{node_id}") }).collect();
    let network = LocalNetwork::default();
    let mut nodes = Vec::new();
    for identity in found(None, &members).unwrap() {
        let (node_id, data_dir) = (identity.node_id, directory.path().join(&identity.node_name));
        identity_files::create(&data_dir, &identity).unwrap();
        let mut options = NodeOptions { node_id, members: members.clone(), ..NodeOptions::single(data_dir) };
        options.limits.request_ms_max = 120_000;
        let node = Node::open(options, network.transport(node_id)).await.unwrap();
        network.attach(node_id, node.peer_handler());
        nodes.push(node);
    }
    assert!(nodes[0].wait_leader(PATIENCE).await);
    for _ in 0..10 {
        for node in &nodes {
            let record_id = new_record_id();
            let transfer = Transfer::enroll(record_id, PartyId(record_id.0));
            let answer = node.submit(Item { transfer, payload: None }).await.unwrap();
            assert!(matches!(answer, Answer::Recorded { .. }), "{answer:?}");
            assert!(node.ledger().record(record_id).unwrap().is_some());
        }
    }
    for node in &nodes {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watcher_that_is_too_slow_holds_nothing_up_and_reads_on_from_where_it_was() {
    let directory = tempfile::tempdir().unwrap();
    let node = Node::single(directory.path()).await.unwrap();
    let (mut events, next) = (node.watch(), node.ledger().size());
    let record_ids: Vec<_> = (0..1_100).map(|_| new_record_id()).collect();
    for record_id in &record_ids {
        node.submit(Item { transfer: Transfer::enroll(*record_id, PartyId(record_id.0)), payload: None })
            .await
            .unwrap();
    }
    assert!(matches!(events.recv().await, Err(RecvError::Lagged(_))), "it is told that it missed some");
    let missed = (next..node.ledger().size()).filter_map(|leaf_index| node.ledger().record_at(leaf_index).unwrap());
    assert_eq!(missed.map(|record| record.transfer.record_id).collect::<Vec<_>>(), record_ids);
    node.shutdown().await;
}
