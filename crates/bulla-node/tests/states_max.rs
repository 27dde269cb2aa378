//! A node takes no more assets and positions than it is to have in memory, and goes on with those that it has.

use std::path::Path;
use std::time::Duration;

use bulla_node::ledger::{AssetId, ClassId, PartyId, Transfer};
use bulla_node::{Answer, Batch, Item, Node, NodeOptions, SubmitError, new_record_id as id};

const ANNA: PartyId = PartyId::from_bytes([1; 16]);
const BERT: PartyId = PartyId::from_bytes([2; 16]);
const CARL: PartyId = PartyId::from_bytes([3; 16]);
const THINGS: ClassId = ClassId::from_bytes([4; 16]);
const UNITS: ClassId = ClassId::from_bytes([5; 16]);
const DESK: AssetId = AssetId::from_bytes([6; 16]);
const LAMP: AssetId = AssetId::from_bytes([7; 16]);
const NAILS: AssetId = AssetId::from_bytes([8; 16]);

/// The desk, the nails that are outstanding, Anna's and Bert's.
const STATES: u64 = 4;

#[tokio::test]
async fn only_what_would_add_a_state_is_refused_also_after_a_start_and_until_the_bound_is_raised() {
    let directory = tempfile::tempdir().unwrap();
    let node = open(directory.path(), STATES).await;
    let desk = Transfer::register(id(), DESK, THINGS, ANNA);
    let furniture = [
        Transfer::enroll(id(), ANNA),
        Transfer::enroll(id(), BERT),
        Transfer::define(id(), THINGS, false, 0),
        Transfer::define(id(), UNITS, true, 0),
        desk,
        Transfer::register_quantity(id(), NAILS, UNITS),
        Transfer::issue(id(), NAILS, ANNA, 100),
        Transfer::send(id(), NAILS, ANNA, BERT, 10),
    ];
    let height = record(&node, &furniture).await.unwrap();
    assert!(node.wait_sealed(height, Duration::from_secs(60)).await);
    assert_eq!(node.ledger().state_count(), STATES);

    let moves = [
        desk,
        Transfer::enroll(id(), CARL),
        Transfer::transfer(id(), DESK, ANNA, CARL),
        Transfer::issue(id(), NAILS, BERT, 5),
        Transfer::send(id(), NAILS, BERT, ANNA, 1),
    ];
    record(&node, &moves).await.unwrap();
    let new = [
        Transfer::register(id(), LAMP, THINGS, ANNA),
        Transfer::register_quantity(id(), AssetId::from_bytes([9; 16]), UNITS),
        Transfer::issue(id(), NAILS, CARL, 1),
        Transfer::send(id(), NAILS, ANNA, CARL, 1),
    ];
    let are_refused = async |node: &Node| {
        let beside = Transfer::send(id(), NAILS, ANNA, BERT, 1);
        for one in new {
            assert_eq!(record(node, &[beside, one]).await, Err(SubmitError::MemoryFull { states_max: STATES }));
        }
        assert_eq!(node.ledger().record(beside.record_id).unwrap(), None);
        node.shutdown().await;
    };
    are_refused(&node).await;
    drop(node);
    are_refused(&open(directory.path(), STATES).await).await;

    let node = open(directory.path(), 10).await;
    record(&node, &new).await.unwrap();
    node.shutdown().await;
}

async fn open(directory: &Path, states_max: u64) -> Node {
    let mut options = NodeOptions::single(directory);
    (options.storage.states_max, options.seal.age_ms_max, options.limits.request_ms_max) = (states_max, 10, 60_000);
    Node::single(options).await.unwrap()
}

/// The height of the last of them. None is rejected.
async fn record(node: &Node, transfers: &[Transfer]) -> Result<u64, SubmitError> {
    let items = transfers.iter().map(|transfer| Item { transfer: *transfer, payload: None }).collect();
    match node.submit_batch(Batch { atomic: true, items }).await?.pop() {
        Some(Answer::Recorded { height, .. }) => Ok(height),
        other => panic!("{other:?}"),
    }
}
