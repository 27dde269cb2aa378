//! Tests of what is believed of a data directory that was replaced, whose keys anybody may have: nothing.

use std::sync::Arc;
use std::time::Duration;

use bulla_storage::{Incarnation, Store, StoreOptions};
use bytes::Bytes;
use futures::future::BoxFuture;
use tempfile::TempDir;
use uuid::Uuid;

use crate::admission::{Admission, Doorkeeper};
use crate::blocks_suite::settings;
use crate::envelope::Envelope;
use crate::envelope::tests::made_at;
use crate::fence::{Arrived, Claim, Fence, Purpose};
use crate::log_store_suite::new_identity;
use crate::transport::{Lane, NodeId, Transport, TransportError};

/// Server 1, which knows nobody yet.
fn doorkeeper(directory: &TempDir) -> Doorkeeper {
    let store = Arc::new(Store::open(directory.path(), &new_identity(directory), StoreOptions::default()).unwrap());
    let settings = settings(1, 3);
    let fence = Arc::new(Fence::open(&settings, &store, Arc::new(TheNewOneAnswers)).unwrap());
    Doorkeeper { settings, store, fence, run: None }
}

struct TheNewOneAnswers;

impl Transport for TheNewOneAnswers {
    fn call(&self, _: NodeId, _: Lane, _: Bytes, _: Duration) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async { Ok(Bytes::copy_from_slice(&new().encode())) })
    }
}

/// The first start of the directory that has taken the place of a lost one, as server 2.
fn new() -> Incarnation {
    Incarnation { number: 1, instance_id: made_at(200), run_id: Uuid::nil() }
}

/// What whoever finds the lost one says of itself.
fn found() -> Incarnation {
    Incarnation { number: u64::MAX, instance_id: made_at(100), run_id: Uuid::max() }
}

async fn request(fence: &Arc<Fence>, claimed: Incarnation, meant: Incarnation) -> Arrived {
    fence.arrive(2, Envelope { claimed, meant, purpose: Purpose::Request as u8 }.encode().into()).await
}

#[tokio::test]
async fn it_does_not_come_back_whatever_number_it_names() {
    let directory = TempDir::new().unwrap();
    let fence = doorkeeper(&directory).fence;
    fence.let_in();
    assert_eq!(fence.recognise(2, new(), true).unwrap(), Claim::Newer);
    for found in [found(), Incarnation { instance_id: Uuid::max(), ..found() }] {
        assert_eq!(fence.recognise(2, found, true).unwrap(), Claim::OtherDirectory);
        assert_eq!(request(&fence, found, fence.mine()).await, Arrived::Refused);
        fence.hear(&[(2, found)]).unwrap();
        assert_eq!(fence.known()[&2], new(), "not by hearsay either");
    }
}

#[tokio::test]
async fn it_cannot_tell_a_server_that_another_has_taken_its_place() {
    let directory = TempDir::new().unwrap();
    let fence = doorkeeper(&directory).fence;
    fence.hear(&[(2, new())]).unwrap();
    fence.let_in();
    let later = Incarnation { number: u64::MAX, ..fence.mine() };
    assert_eq!(request(&fence, found(), later).await, Arrived::Refused);
    assert!(fence.is_let_in());
    request(&fence, new(), later).await;
    assert!(!fence.is_let_in(), "the one in its place can");
}

#[tokio::test]
async fn it_gains_nothing_by_being_the_first_to_call_a_new_server() {
    let directory = TempDir::new().unwrap();
    let fence = doorkeeper(&directory).fence;
    request(&fence, found(), fence.mine()).await;
    fence.hear(&[(2, new())]).unwrap();
    fence.let_in();
    assert_eq!(request(&fence, found(), fence.mine()).await, Arrived::Refused);
    assert_eq!(request(&fence, new(), fence.mine()).await, Arrived::Request(Bytes::new()));
}

#[tokio::test]
async fn it_raises_no_alarm_of_a_second_process() {
    let directory = TempDir::new().unwrap();
    let doorkeeper = doorkeeper(&directory);
    let fence = doorkeeper.fence.clone();
    fence.hear(&[(2, new())]).unwrap();
    fence.let_in();
    assert_eq!(doorkeeper.answer(2, found(), Purpose::Replace).await, Admission::OtherDirectory);
    assert_eq!(fence.doubles_refused(), 0);
}
