//! What a single request does not cost: nobody is woken whom it does not concern (decision 86), and its future is small (87).

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};

use bulla_storage::{Batch, Store, StoreOptions};
use tempfile::TempDir;

use crate::blocks_suite::settings;
use crate::consensus::Consensus;
use crate::log_store_suite::new_identity;
use crate::settings::Settings;
use crate::transport::NoPeers;
use crate::trio::enroll;

#[tokio::test]
async fn an_entry_wakes_nobody_who_waits_for_another_leader_or_for_the_end() {
    let directory = TempDir::new().unwrap();
    let node = start(&directory).await;
    enroll(&node, 1).await.unwrap();
    let (leaders, mut stopped, woken) =
        (node.engine.leaders.subscribe(), pin!(node.stopped()), Arc::new(Woken::default()));
    assert!(stopped.as_mut().poll(&mut Context::from_waker(&Waker::from(woken.clone()))).is_pending());

    enroll(&node, 2).await.unwrap();
    assert_eq!((leaders.has_changed().unwrap(), woken.0.load(Relaxed)), (false, false));

    // As after a failure: Raft ends, and nobody has told the node to stop.
    node.engine.raft.shutdown().await.unwrap();
    assert!(woken.0.load(Relaxed));
    stopped.await;
    node.shutdown().await;
}

#[tokio::test]
async fn a_caller_waits_in_less_than_a_kibibyte() {
    let directory = TempDir::new().unwrap();
    let node = start(&directory).await;
    let bytes = size_of_val(&node.submit(Batch { atomic: false, items: Vec::new() }));
    assert!(bytes < 1_024, "{bytes}");
    node.shutdown().await;
}

async fn start(directory: &TempDir) -> Consensus {
    let store = Store::open(directory.path(), &new_identity(directory), StoreOptions::default()).unwrap();
    let settings = Settings { submit_ms_max: 60_000, ..settings(1, 1) };
    Consensus::start(settings, Arc::new(store), Arc::new(NoPeers)).await.unwrap()
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}
