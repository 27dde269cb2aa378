//! Three servers in one thread, for tests whose clock waits.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bulla_ledger::{PartyId, RecordId, Transfer};
use bulla_sealing::{ConfigLeaf, ConfigNode, SigningKey};
use bulla_storage::{Answer, Batch, Identity, Item, Store, StoreOptions, identity};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::blocks_suite::settings;
use crate::consensus::Consensus;
use crate::local::LocalNetwork;
use crate::planted::Bug;
use crate::settings::Settings;
use crate::submit_error::SubmitError;
use crate::transport::NodeId;
use crate::workers::Workers;

pub(crate) const SERVERS: NodeId = 3;

/// One of three servers whose disks take as many milliseconds for each piece of work as the numbers say.
pub(crate) struct Server {
    pub(crate) node: Consensus,
    pub(crate) disk_ms: Arc<AtomicU64>,
    _directory: TempDir,
}

/// All of them, and who leads.
pub(crate) async fn start_all(network: &LocalNetwork, election_ms_min: u64) -> (Vec<Server>, NodeId) {
    start_all_with(None, network, election_ms_min).await
}

/// The same with a bug that is planted.
pub(crate) async fn start_all_with(
    bug: Option<Bug>,
    network: &LocalNetwork,
    election_ms_min: u64,
) -> (Vec<Server>, NodeId) {
    start_all_as(bug, network, election_ms_min, |_| {}).await
}

/// The same, and each server's settings are `set` as well.
pub(crate) async fn start_all_as(
    bug: Option<Bug>,
    network: &LocalNetwork,
    election_ms_min: u64,
    set: fn(&mut Settings),
) -> (Vec<Server>, NodeId) {
    let mut servers = Vec::new();
    for node_id in 1..=SERVERS {
        servers.push(start(node_id, bug, network, election_ms_min, set).await);
    }
    let leader = servers[0].node.wait_leader(MINUTE).await.expect("a leader");
    (servers, leader)
}

async fn start(
    node_id: NodeId,
    bug: Option<Bug>,
    network: &LocalNetwork,
    election_ms_min: u64,
    set: fn(&mut Settings),
) -> Server {
    let key = |seed: NodeId| SigningKey::from_bytes(&[seed as u8; 32]);
    let node = |id| ConfigNode { name: format!("node-{id}"), public_key: key(id).verifying_key().to_bytes() };
    let log_key = key(9).verifying_key().to_bytes();
    let identity = Identity {
        node_id,
        node_name: format!("node-{node_id}"),
        instance_id: Uuid::from_u128(node_id.into()),
        genesis: ConfigLeaf::genesis("bulla/test", log_key, (1..=SERVERS).map(node).collect()).unwrap(),
        node_key: key(node_id),
        log_key: key(9),
    };
    let directory = TempDir::new().unwrap();
    identity::create(directory.path(), &identity).unwrap();
    let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
    let disk_ms = Arc::new(AtomicU64::new(1));
    let takes = disk_ms.clone();
    let mut settings = settings(node_id, SERVERS);
    (settings.election_ms_min, settings.election_ms_max) = (election_ms_min, 2 * election_ms_min);
    settings.heartbeat_ms = election_ms_min / 4;
    settings.table_age_ms_max = 200;
    settings.workers =
        Workers::Simulated { disk_time: Arc::new(move || Duration::from_millis(takes.load(Ordering::Relaxed))), bug };
    set(&mut settings);
    let node = Consensus::start(settings, store, network.transport(node_id)).await.unwrap();
    network.attach(node_id, Arc::new(node.clone()));
    Server { node, disk_ms, _directory: directory }
}

pub(crate) async fn enroll(node: &Consensus, number: u128) -> Result<Vec<Answer>, SubmitError> {
    enroll_all(node, number..number + 1).await
}

/// In one batch.
pub(crate) async fn enroll_all(node: &Consensus, numbers: Range<u128>) -> Result<Vec<Answer>, SubmitError> {
    let item = |id| Item { transfer: Transfer::enroll(RecordId(id), PartyId(id)), payload: None };
    node.submit(Batch { atomic: false, items: numbers.map(Uuid::from_u128).map(item).collect() }).await
}

/// Waits until something is so, a minute at most.
pub(crate) async fn until(what: &str, is_so: impl Fn() -> bool) {
    let wait = async {
        while !is_so() {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(MINUTE, wait).await.expect(what);
}

/// Waits until a server has applied all of its log, and all that it has recorded is sealed.
pub(crate) async fn settled(node: &Consensus) {
    until("it comes to rest", || {
        let (open, sealed_height) =
            (node.engine.store.ledger().open_table(), node.engine.progress.borrow().sealed_height);
        let is_sealed = open.records == 0 && sealed_height.is_some_and(|height| height + 1 == open.height);
        is_sealed && node.engine.log_load().unapplied_entries == 0
    })
    .await;
}

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
