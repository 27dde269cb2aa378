//! Blocks between two servers: asked for at any moment, by hand, as a peer would.

use std::fs;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bulla_ledger::{PartyId, RecordId, Transfer};
use bulla_sealing::{ConfigLeaf, ConfigNode, SigningKey, cosign};
use bulla_storage::{Batch, Closing, Finding, Identity, Item, Remedy, Store, StoreOptions, identity};
use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::raft::AppendEntriesRequest;
use tempfile::TempDir;
use tokio::sync::{Notify, watch};
use uuid::Uuid;

use crate::consensus::Consensus;
use crate::event::Event;
use crate::local::LocalNetwork;
use crate::message::{self, Part, Reply, Request};
use crate::replay::ReplayFrom;
use crate::settings::Settings;
use crate::transport::{Lane, NodeId, PeerHandler};
use crate::trio::MINUTE;
use crate::types::{Entry, Payload, SnapshotManifest, SnapshotMeta, Vote};
use crate::wire;
use crate::workers::Workers;

/// Two voters of one ledger on one network. They never hold an election of their own accord.
struct Pair {
    directories: [TempDir; 2],
    network: LocalNetwork,
}

impl Pair {
    fn new() -> Pair {
        let pair =
            Pair { directories: [TempDir::new().unwrap(), TempDir::new().unwrap()], network: LocalNetwork::default() };
        for node_id in [1, 2] {
            identity::create(pair.directory(node_id).path(), &identity_of(node_id)).unwrap();
        }
        pair
    }

    fn directory(&self, node_id: NodeId) -> &TempDir {
        &self.directories[node_id as usize - 1]
    }

    fn open(&self, node_id: NodeId) -> Arc<Store> {
        let options = StoreOptions::default();
        Arc::new(Store::open(self.directory(node_id).path(), &identity_of(node_id), options).unwrap())
    }

    async fn start(&self, node_id: NodeId, store: Arc<Store>) -> Consensus {
        let transport = self.network.transport(node_id);
        let node = Consensus::start(settings(node_id, 2), store, transport).await.unwrap();
        self.network.attach(node_id, Arc::new(node.clone()));
        node
    }
}

pub(crate) fn identity_of(node_id: NodeId) -> Identity {
    let key = |seed: u64| SigningKey::from_bytes(&[seed as u8; 32]);
    let node = |id| ConfigNode { name: format!("node-{id}"), public_key: key(id).verifying_key().to_bytes() };
    let log_key = key(9).verifying_key().to_bytes();
    Identity {
        node_id,
        node_name: format!("node-{node_id}"),
        instance_id: Uuid::from_u128(node_id.into()),
        genesis: ConfigLeaf::genesis("bulla/test", log_key, vec![node(1), node(2)]).unwrap(),
        node_key: key(node_id),
        log_key: key(9),
    }
}

/// Of one of the first `voters` servers.
pub(crate) fn settings(node_id: NodeId, voters: NodeId) -> Settings {
    Settings {
        node_id,
        servers: (1..=voters).map(|node_id| (node_id, format!("node-{node_id}"))).collect(),
        table_records_max: 1_000,
        table_records_enough: 100,
        table_age_ms_enough: 0,
        table_bytes_max: 1 << 20,
        table_age_ms_max: 1_000,
        batch_records_max: 1_000,
        batch_bytes_max: 1 << 20,
        queue_bytes_max: 1 << 20,
        states_max: u64::MAX,
        submit_ms_max: 1_000,
        heartbeat_ms: 1_000,
        election_ms_min: 600_000,
        election_ms_max: 700_000,
        entry_bytes_max: 1 << 20,
        in_flight_entries_max: 4,
        linger_ms_max: 0,
        append_entries_max: 64,
        append_bytes_max: 1 << 20,
        lag_entries_max: 4,
        snapshot_ms_max: 60_000,
        erase_ms_max: 3_600_000,
        scrub_bytes_per_s: 0,
        scrub_pause_ms: 1_000,
        clock: Arc::new(|| 1_000_000),
        workers: Workers::default(),
    }
}

/// The state of Raft after the Close of a block.
fn replay_from(height: u64) -> ReplayFrom {
    ReplayFrom { last_applied: Some(wire::log_id(1, height + 1)), membership: Default::default() }
}

/// Stores blocks of ten enrolments each, as if they had been agreed upon.
pub(crate) fn record(store: &Store, blocks: u64) {
    for height in 0..blocks {
        let items = (1..=10).map(|number| {
            let id = Uuid::from_u64_pair(height, number);
            Item { transfer: Transfer::enroll(RecordId(id), PartyId(id)), payload: None }
        });
        let batch = Batch { atomic: true, items: items.collect() };
        store.ledger().apply_requests(100 + height, &[batch.into()]).unwrap();
        let closing = Closing {
            closed_us: 100 + height,
            raft_term: 1,
            raft_index: height + 1,
            replay_from: replay_from(height).encode(),
        };
        let closed = store.ledger().close(height, closing).unwrap();
        store.ledger().store(&[closed]).unwrap();
    }
}

/// Has both voters sign the first blocks.
pub(crate) fn seal(store: &Store, blocks: u64) {
    for height in 0..blocks {
        let checkpoint = store.ledger().checkpoint_from_disk(height).unwrap();
        for Identity { node_key, node_name, .. } in [1, 2].map(identity_of) {
            store.ledger().attest(height, &cosign(&node_key, &node_name, &checkpoint, 7)).unwrap();
        }
    }
}

async fn ask(of: &Consensus, from: NodeId, request: &Request) -> (Reply, Bytes) {
    let answer = of.handle(from, Lane::Blocks, wire::encode(request)).await;
    message::read_reply(&answer).unwrap()
}

/// The first server's promise of the blocks up to a height.
fn snapshot(upto_height: u64) -> Request {
    let ReplayFrom { last_applied, membership } = replay_from(upto_height);
    let replay_from = replay_from(upto_height).encode().into();
    let manifest = SnapshotManifest { upto_height, replay_from, configurations: [].into() };
    let meta = SnapshotMeta { last_log_id: last_applied, last_membership: membership };
    Request::snapshot(&Vote::new_committed(5, 1), &meta, &manifest)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_is_sent_while_another_is_adopted_takes_nothing_from_it() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 40);
    let _sender = pair.start(1, store).await;
    let receiver = pair.start(2, pair.open(2)).await;

    let mut asked = tokio::task::JoinSet::new();
    for upto_height in [9, 19, 29, 39] {
        let receiver = receiver.clone();
        asked.spawn(async move { ask(&receiver, 1, &snapshot(upto_height)).await.0 });
    }
    for reply in asked.join_all().await {
        assert!(matches!(reply, Reply::Snapshot { .. }), "{reply:?}");
    }
    assert!(!receiver.has_stopped());
    assert_eq!(receiver.engine.store.ledger().durable().height, Some(39));
}

/// As in the seed 867390047561970: the leader has not heard that its entries came, and has purged them.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_log_is_ahead_of_a_snapshot_goes_on_with_its_log() {
    let pair = Pair::new();
    let receiver = pair.start(2, pair.open(2)).await;
    let append = async |prev_log_id, entries, leader_commit| {
        let rpc = AppendEntriesRequest { vote: Vote::new_committed(5, 1), prev_log_id, entries, leader_commit };
        receiver.handle(1, Lane::Append, message::append(&rpc)).await
    };

    let blank = |index| Entry { log_id: wire::log_id(1, index), payload: Payload::Blank };
    append(None, (0..=5).map(blank).collect(), None).await;
    let (reply, _) = ask(&receiver, 1, &snapshot(1)).await;
    assert!(matches!(reply, Reply::Snapshot { .. }), "no block is needed, and nobody has one: {reply:?}");

    let last = Some(wire::log_id(1, 5));
    append(last, vec![], last).await;
    receiver.engine.raft.wait(Some(MINUTE)).applied_index(Some(5), "all of its log").await.unwrap();
}

/// The leader of term 3 reached this server alone; that of term 5 has committed what the one of term 1 had left.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_takes_the_place_of_a_shorter_log_of_a_later_term() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 10);
    let _sender = pair.start(1, store).await;
    let receiver = pair.start(2, pair.open(2)).await;
    let append = async |term, prev_log_id, entries, leader_commit| {
        let rpc = AppendEntriesRequest { vote: Vote::new_committed(term, 1), prev_log_id, entries, leader_commit };
        receiver.handle(1, Lane::Append, message::append(&rpc)).await
    };

    let blank = |term, index| Entry { log_id: wire::log_id(term, index), payload: Payload::Blank };
    append(3, None, vec![blank(1, 0), blank(1, 1), blank(3, 2), blank(3, 3)], None).await;
    assert_eq!(receiver.engine.log_tail.end().last_index, Some(3));
    let (reply, _) = ask(&receiver, 1, &snapshot(9)).await;
    assert!(matches!(reply, Reply::Snapshot { .. }), "{reply:?}");
    let covered = replay_from(9).last_applied;
    assert_eq!(receiver.engine.log_tail.end().last_index, covered.map(|log_id| log_id.index));

    let next = covered.unwrap().index + 1;
    append(5, covered, vec![blank(5, next)], Some(wire::log_id(5, next))).await;
    receiver.engine.raft.wait(Some(MINUTE)).applied_index(Some(next), "what follows").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_watches_is_told_of_every_seal_also_of_blocks_that_came_whole() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 2);
    seal(&store, 2);
    let _sender = pair.start(1, store).await;
    let receiver = pair.start(2, pair.open(2)).await;
    let mut events = receiver.engine.events.subscribe();
    let (reply, _) = ask(&receiver, 1, &snapshot(1)).await;
    assert!(matches!(reply, Reply::Snapshot { .. }), "{reply:?}");
    let mut told: Vec<Event> = std::iter::from_fn(|| events.try_recv().ok()).collect();
    told.retain(|event| !matches!(event, Event::Leader { .. }));
    let size = receiver.engine.store.ledger().size();
    assert_eq!(told, [Event::Sealed { height: 0 }, Event::Sealed { height: 1 }, Event::Recorded { size }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn side_data_that_changes_while_it_is_sent_arrives_as_it_was_at_first() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 2);
    let sender = pair.start(1, store).await;
    let ledger = sender.engine.store.ledger();
    let before = ledger.side_data(1).unwrap();

    let (length, _) = ask(&sender, 2, &Request::Length { height: 1, part: Part::Side }).await;
    assert_eq!(length, Reply::Length(before.len() as u64));
    let checkpoint = ledger.checkpoint_from_disk(1).unwrap();
    let Identity { node_key, node_name, .. } = identity_of(2);
    ledger.attest(1, &cosign(&node_key, &node_name, &checkpoint, 7)).unwrap();
    assert_ne!(ledger.side_data(1).unwrap(), before);

    let mut arrived = Vec::new();
    while arrived.len() < before.len() {
        let request = Request::Piece { height: 1, part: Part::Side, offset: arrived.len() as u64, length: 10 };
        arrived.extend_from_slice(&ask(&sender, 2, &request).await.1);
    }
    assert_eq!(arrived, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_block_is_not_sent() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 2);
    let path = pair.directory(1).path().join("blocks/0000000000.block");
    let mut bytes = fs::read(&path).unwrap();
    bytes[500] ^= 1;
    fs::write(&path, bytes).unwrap();

    let sender = pair.start(1, store).await;
    let receiver = pair.start(2, pair.open(2)).await;
    let (length, _) = ask(&sender, 2, &Request::Length { height: 0, part: Part::Block }).await;
    assert!(matches!(length, Reply::Failed(why) if why.contains("corrupt")));
    assert!(matches!(ask(&receiver, 1, &snapshot(1)).await.0, Reply::Failed(_)));
    assert!(!receiver.has_stopped(), "another sender may have a better one");
}

/// A server that sends blocks with one byte changed.
struct Liar(Consensus);

impl PeerHandler for Liar {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        let honest = self.0.handle(from, lane, request);
        Box::pin(async move {
            let answer = honest.await;
            match message::read_reply(&answer) {
                Ok((Reply::Piece, piece)) => {
                    let mut piece = piece.to_vec();
                    let middle = piece.len() / 2;
                    piece[middle] ^= 1;
                    message::piece(&piece)
                }
                Ok((Reply::Run(mut parts), _)) => {
                    for part in &mut parts {
                        let middle = part.len() / 2;
                        part[middle] ^= 1;
                    }
                    wire::encode(&Reply::Run(parts))
                }
                _ => answer,
            }
        })
    }
}

/// A server that counts what it is asked, and may be of a release that knows no runs.
struct Counting {
    node: Consensus,
    knows_runs: bool,
    asked: AtomicU64,
}

impl PeerHandler for Counting {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        self.asked.fetch_add(u64::from(lane == Lane::Blocks), Ordering::Relaxed);
        match message::read_request(&request) {
            Ok((Request::Run { .. }, _)) if !self.knows_runs => {
                self.node.handle(from, lane, Bytes::from_static(&[1, 99]))
            }
            _ => self.node.handle(from, lane, request),
        }
    }
}

/// How many requests and fsyncs it takes a server to get so many small blocks.
async fn cost_of_fetching(blocks: u64, knows_runs: bool) -> (u64, u64) {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, blocks);
    let sender = Arc::new(Counting { node: pair.start(1, store).await, knows_runs, asked: AtomicU64::new(0) });
    pair.network.attach(1, sender.clone());
    let receiver = pair.start(2, pair.open(2)).await;
    let ledger = receiver.engine.store.ledger();
    let (before, alone) = (ledger.fsyncs(), Arc::new(receiver.engine.pulling.clone().lock_owned().await));
    let replay_from = replay_from(blocks - 1).encode().into();
    let manifest = SnapshotManifest { upto_height: blocks - 1, replay_from, configurations: [].into() };
    receiver.engine.pull_good_blocks(1, &manifest, &alone).await.unwrap();
    (sender.asked.load(Ordering::Relaxed), ledger.fsyncs() - before)
}

#[tokio::test(flavor = "multi_thread")]
async fn small_blocks_come_many_in_a_message_and_cost_one_fsync_each() {
    let (requests, fsyncs) = cost_of_fetching(300, true).await;
    assert_eq!(requests, 4, "two runs of blocks, and two of their side data");
    assert!((300..330).contains(&fsyncs), "{fsyncs} fsyncs");
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_come_one_by_one_from_a_release_that_knows_no_runs() {
    assert_eq!(cost_of_fetching(5, false).await.0, 5 * 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_one_server_sends_bad_is_fetched_from_another_and_stops_nobody() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 3);
    let sender = pair.start(1, store).await;
    pair.network.attach(1, Arc::new(Liar(sender.clone())));
    let transport = pair.network.transport(2);
    let receiver = Consensus::start(settings(2, 3), pair.open(2), transport).await.unwrap();

    let (refused, _) = ask(&receiver, 1, &snapshot(2)).await;
    assert!(matches!(refused, Reply::Failed(_)), "{refused:?}");
    assert!(!receiver.has_stopped());
    assert_eq!(receiver.engine.store.ledger().durable().height, None);

    pair.network.attach(3, Arc::new(sender.clone()));
    let (adopted, _) = ask(&receiver, 1, &snapshot(2)).await;
    assert!(matches!(adopted, Reply::Snapshot { .. }), "{adopted:?}");
    assert_eq!(receiver.engine.store.ledger().durable().height, Some(2));
    receiver.shutdown().await;
    sender.shutdown().await;
}

/// A server that is reached and never answers; says when it was asked.
#[derive(Default)]
struct Silent(Arc<Notify>);

impl PeerHandler for Silent {
    fn handle(&self, _from: NodeId, _lane: Lane, _request: Bytes) -> BoxFuture<'static, Bytes> {
        self.0.notify_one();
        Box::pin(std::future::pending())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_of_a_leader_that_fell_silent_are_waited_for_until_another_leads() {
    let pair = Pair::new();
    pair.network.attach(1, Arc::new(Silent::default()));
    let receiver = pair.start(2, pair.open(2)).await;
    let asked = tokio::spawn({
        let receiver = receiver.clone();
        async move { ask(&receiver, 1, &snapshot(2)).await.0 }
    });
    while receiver.engine.pulling.try_lock().is_ok() {
        tokio::task::yield_now().await;
    }
    while !asked.is_finished() {
        // Raft, which knows no leader here, may say so at any moment.
        receiver.engine.leaders.send_replace(Some(3));
        tokio::task::yield_now().await;
    }
    let reply = asked.await.unwrap();
    assert!(matches!(&reply, Reply::Failed(why) if why.contains("another server leads")), "{reply:?}");
}

/// What the last leader sent would be refused once all of it is folded in, and what the next one sends would have to wait.
#[tokio::test]
async fn a_follower_that_folds_in_blocks_gives_way_to_the_next_leader() {
    let pair = Pair::new();
    let store = pair.open(1);
    record(&store, 3);
    let _sender = pair.start(1, store).await;
    let last_came = pair.directory(2).path().join("incoming/0000000002.side");
    let leaders = Arc::new(OnceLock::<watch::Sender<Option<NodeId>>>::new());
    let known = leaders.clone();
    let mut settings = settings(2, 2);
    settings.workers = Workers::Simulated {
        // The next work after the last of them came is to fold them in.
        disk_time: Arc::new(move || {
            if let Some(leaders) = known.get().filter(|_| last_came.exists()) {
                leaders.send_replace(Some(3));
            }
            Duration::ZERO
        }),
        bug: None,
    };
    let receiver = Consensus::start(settings, pair.open(2), pair.network.transport(2)).await.unwrap();
    leaders.set(receiver.engine.leaders.clone()).unwrap();
    let (reply, _) = ask(&receiver, 1, &snapshot(2)).await;
    assert!(matches!(reply, Reply::Failed(_)), "{reply:?}");
    assert!(receiver.engine.store.ledger().is_staged(2), "the next leader need not send it again");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_falls_silent_while_it_helps_to_heal_holds_up_no_leader() {
    let pair = Pair::new();
    let silent = Silent::default();
    let asked = silent.0.clone();
    pair.network.attach(1, Arc::new(silent));
    let receiver = pair.start(2, pair.open(2)).await;
    let healing = tokio::spawn({
        let engine = receiver.engine.clone();
        let remedy = Remedy::Fetch { height: 0 };
        let finding =
            Finding { what: "block 0".into(), detail: "a test".into(), height: Some(0), remedy: remedy.clone() };
        async move { engine.heal(&remedy, &finding).await }
    });
    asked.notified().await;
    assert!(receiver.engine.pulling.try_lock().is_ok(), "a leader can send blocks");
    healing.abort();
}
