//! Servers whose disks have no room for what they lack, or have changed what was written on them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use bulla_consensus::{LocalNetwork, Member, NodeId, Workers};
use bulla_ledger::Transfer;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, Trouble, store_options};
use bulla_simulation::settings::settings;
use bulla_simulation::voters::identities;
use bulla_storage::disk::{Access, Disk};
use bulla_storage::{Batch, QuarantineReason, Store, StoreOptions, identity};
use bulla_tests::embedded::{party, plain, record_id, until};

const HOME: &str = "/data";

/// Three servers, each on a disk that does what a test tells it to.
struct Cluster {
    network: LocalNetwork,
    disks: Vec<MemoryDisk>,
    servers: BTreeMap<NodeId, (Member, Arc<Store>)>,
    /// Parties that are enrolled.
    enrolled: u64,
}

impl Cluster {
    async fn start() -> Cluster {
        let found = |identity| {
            let disk = MemoryDisk::new(Contents::default());
            identity::create(disk.path(HOME), &identity).unwrap();
            disk
        };
        let disks = identities("ledger.example/disks", 3).into_iter().map(found).collect();
        let mut cluster = Cluster { network: LocalNetwork::default(), disks, servers: BTreeMap::new(), enrolled: 0 };
        for node_id in 1..=3 {
            cluster.start_server(node_id, |_, _| {}).await;
        }
        cluster
    }

    /// Starts a server, once something has happened to what it has opened.
    async fn start_server(&mut self, node_id: NodeId, happens: impl FnOnce(&Store, &MemoryDisk)) {
        let disk = &self.disks[node_id as usize - 1];
        let identity = identity::load(disk.path(HOME)).unwrap();
        // The whole log is one file, as that of a quiet ledger is for days.
        let options = StoreOptions { log_segment_bytes: 4 << 20, ..store_options() };
        let store = Arc::new(Store::open_or_rebuild(disk.path(HOME), &identity, options, 1_000).unwrap());
        happens(&store, disk);
        let clock = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros() as u64;
        let settings = settings(node_id, 3, Arc::new(clock), Workers::Threads);
        let member = Member::open(settings, store.clone(), self.network.transport(node_id)).await.unwrap();
        self.network.attach(node_id, member.peer_handler());
        self.servers.insert(node_id, (member, store));
    }

    async fn stop_server(&mut self, node_id: NodeId) {
        self.network.detach(node_id);
        let (member, store) = self.servers.remove(&node_id).unwrap();
        member.shutdown().await;
        drop(member);
        until("nobody uses its store any more", async || (Arc::strong_count(&store) == 1).then_some(())).await;
    }

    fn member(&self, node_id: NodeId) -> &Member {
        &self.servers[&node_id].0
    }

    fn store(&self, node_id: NodeId) -> &Store {
        &self.servers[&node_id].1
    }

    async fn leader(&self) -> NodeId {
        let (any, _) = self.servers.values().next().unwrap();
        until("a server leads", async || any.leader().await).await
    }

    async fn enroll(&mut self, through: NodeId) {
        self.enrolled += 1;
        let enroll = plain(Transfer::enroll(record_id(0, self.enrolled), party(self.enrolled)));
        let batch = Batch { atomic: true, items: vec![enroll] };
        until("it is recorded", async || self.member(through).submit(batch.clone()).await.ok()).await;
    }

    /// Waits until a server has every block that another one has now.
    async fn has_all_of(&self, node_id: NodeId, other: NodeId) {
        let stored = self.store(other).ledger().durable().height;
        until("it has all blocks of the other one", async || {
            (self.store(node_id).ledger().durable().height >= stored).then_some(())
        })
        .await;
    }

    /// Three servers that have stored something.
    async fn furnished() -> Cluster {
        let mut cluster = Cluster::start().await;
        let leader = cluster.leader().await;
        cluster.enroll(leader).await;
        until("all have stored it", async || {
            cluster.servers.values().all(|(_, store)| store.ledger().durable().height.is_some()).then_some(())
        })
        .await;
        cluster
    }

    /// Waits until a server that was quarantined takes part again.
    async fn is_rebuilt(&self, node_id: NodeId) {
        until("it takes part again", async || self.member(node_id).quarantine().is_none().then_some(())).await;
    }
}

fn quarantine(store: &Store) {
    store.enter_quarantine(QuarantineReason::Damaged { what: "a test".into() }, 1_000).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_room_for_the_blocks_that_it_lacks_goes_on_voting() {
    let mut cluster = Cluster::furnished().await;
    let leader = cluster.leader().await;
    let [behind, other] = [1, 2, 3].into_iter().filter(|id| *id != leader).collect::<Vec<_>>()[..] else {
        panic!("three servers")
    };
    cluster.network.set_cut(behind, true);
    let is_forgotten = |cluster: &Cluster| {
        let lacks = cluster.store(behind).raft_log().state().last;
        [leader, other].iter().all(|id| cluster.store(*id).raft_log().state().first > lacks)
    };
    while !is_forgotten(&cluster) {
        cluster.enroll(leader).await;
    }
    let had = cluster.store(behind).ledger().durable().height;
    let disk = cluster.disks[behind as usize - 1].clone();
    disk.set_trouble(Some(Trouble::NearlyFull));
    cluster.network.set_cut(behind, false);
    cluster.network.set_cut(leader, true);
    until("the other one leads with its vote", async || {
        (cluster.member(other).leader().await == Some(other)).then_some(())
    })
    .await;
    assert_eq!(cluster.store(behind).ledger().durable().height, had);
    assert!(!cluster.member(behind).has_stopped());

    disk.set_trouble(None);
    cluster.has_all_of(behind, other).await;
    cluster.enroll(behind).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_that_met_a_full_disk_goes_on_when_there_is_room() {
    let mut cluster = Cluster::furnished().await;
    for changes in [0, 10, 40] {
        cluster.stop_server(3).await;
        let fill = |store: &Store, disk: &MemoryDisk| {
            quarantine(store);
            disk.set_trouble(Some(Trouble::Full(changes)));
        };
        cluster.start_server(3, fill).await;
        let member = cluster.member(3);
        until("it stops, or waits for room", async || {
            let waits_for = member.quarantine().map(|told| told.waits_for).unwrap_or_default();
            let waits = waits_for == "room on its disk" || waits_for.starts_with("its disk: ");
            (waits || member.has_stopped()).then_some(())
        })
        .await;
        cluster.disks[2].set_trouble(None);
        until("it is rebuilt, or has stopped", async || {
            let member = cluster.member(3);
            (member.has_stopped() || member.quarantine().is_none()).then_some(())
        })
        .await;
        if cluster.member(3).has_stopped() {
            // As a service manager does.
            cluster.stop_server(3).await;
            cluster.start_server(3, |_, _| {}).await;
        }
        cluster.is_rebuilt(3).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_rebuilt_for_a_damaged_log_entry_starts_again() {
    let mut cluster = Cluster::furnished().await;
    cluster.stop_server(3).await;
    let damage = |store: &Store, disk: &MemoryDisk| {
        quarantine(store);
        let log = disk.open(Path::new("/data/raft/0000000001.segment"), Access::Write).unwrap();
        let (middle, mut byte) = (log.len().unwrap() / 2, [0]);
        log.read(middle, &mut byte).unwrap();
        log.write(middle, &[!byte[0]]).unwrap();
    };
    cluster.start_server(3, damage).await;
    cluster.is_rebuilt(3).await;
    cluster.stop_server(3).await;
    cluster.start_server(3, |_, _| {}).await;
    let leader = cluster.leader().await;
    cluster.enroll(leader).await;
    cluster.has_all_of(3, leader).await;
}
