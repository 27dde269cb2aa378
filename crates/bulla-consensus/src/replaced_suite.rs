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
use crate::envelope::tests::made_at;
use crate::envelope::{Envelope, own_numbers};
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
    Incarnation { number: own_numbers(made_at(200)).start + 1, instance_id: made_at(200), run_id: Uuid::nil() }
}

/// What whoever finds the lost one says of itself: as much as it may.
fn found() -> Incarnation {
    Incarnation { number: own_numbers(made_at(199)).end - 1, instance_id: made_at(199), run_id: Uuid::max() }
}

async fn request(fence: &Arc<Fence>, claimed: Incarnation, meant: Incarnation) -> Arrived {
    fence.arrive(2, Envelope { claimed, meant, purpose: Purpose::Request as u8 }.around(Bytes::new())).await
}

#[tokio::test]
async fn it_does_not_come_back_whatever_number_it_names() {
    let directory = TempDir::new().unwrap();
    let fence = doorkeeper(&directory).fence;
    fence.let_in();
    assert_eq!(fence.recognise(2, new(), true).unwrap(), Claim::Newer);
    for found in
        [found(), Incarnation { number: u64::MAX, ..found() }, Incarnation { instance_id: Uuid::max(), ..found() }]
    {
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
    for number in [found().number, u64::MAX] {
        request(&fence, Incarnation { number, ..found() }, fence.mine()).await;
    }
    fence.hear(&[(2, new())]).unwrap();
    fence.let_in();
    assert_eq!(request(&fence, found(), fence.mine()).await, Arrived::Refused);
    assert_eq!(request(&fence, new(), fence.mine()).await, Arrived::Request(Bytes::new()));
}

#[tokio::test]
async fn it_is_one_alarm_however_many_starts_it_thinks_of() {
    let directory = TempDir::new().unwrap();
    let Doorkeeper { settings, store, fence, .. } = doorkeeper(&directory);
    fence.hear(&[(2, new())]).unwrap();
    fence.let_in();
    for run in 1..=3 {
        let doorkeeper =
            Doorkeeper { settings: settings.clone(), store: store.clone(), fence: fence.clone(), run: None };
        let found = Incarnation { run_id: Uuid::from_u128(run), ..found() };
        assert_eq!(doorkeeper.answer(2, found, Purpose::Replace).await, Admission::Doubled);
    }
    assert_eq!(fence.doubles_refused(), 1);
}

#[tokio::test]
async fn a_later_directory_that_was_only_set_up_has_replaced_nothing() {
    let directory = TempDir::new().unwrap();
    let fence = doorkeeper(&directory).fence;
    fence.let_in();
    let (real, empty) = (Incarnation { number: 7, ..found() }, Incarnation { number: 1, ..new() });
    fence.hear(&[(2, empty), (2, real), (2, empty)]).unwrap();
    assert_eq!(request(&fence, empty, fence.mine()).await, Arrived::Refused);
    assert_eq!(request(&fence, real, fence.mine()).await, Arrived::Request(Bytes::new()));
}
