//! Blocks that are brought before it is their turn: how many, at what cost, and what becomes of them when one fails.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bulla_storage::{Store, StoreOptions, identity, replace};
use bytes::Bytes;
use futures::future::BoxFuture;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::{Duration, Instant, sleep};

use crate::blocks_suite::{identity_of, record, seal, settings};
use crate::consensus::Consensus;
use crate::envelope::ENVELOPE_BYTES;
use crate::fence::Fence;
use crate::message::{self, Part, Reply, Request};
use crate::rebuild::Rebuild;
use crate::settings::Settings;
use crate::transport::{Lane, NoPeers, NodeId, PeerHandler, Transport, TransportError};
use crate::wire;
use crate::workers::Workers;

const BLOCKS: u64 = 20;

/// A server that never answers.
const SILENT: NodeId = 4;

#[tokio::test(start_paused = true)]
async fn three_blocks_are_on_their_way_at_once_and_no_more() {
    let sender = Emptied::new().await.refill(1, |_, request| is_run(request)).await.expect("all come");
    assert_eq!((sender.most_at_once.load(Relaxed), sender.answered.load(Relaxed)), (3, 2 * BLOCKS));
}

#[tokio::test(start_paused = true)]
async fn small_blocks_come_in_one_run_and_cost_one_fsync_each() {
    let server = Emptied::new().await;
    let before = server.store.ledger().fsyncs();
    let sender = server.refill(1, |_, _| false).await.expect("all come");
    // One more is redb's, when its new file first grows.
    assert_eq!((sender.answered.load(Relaxed), server.store.ledger().fsyncs() - before), (1, BLOCKS + 1));
}

#[tokio::test(start_paused = true)]
async fn what_came_ahead_of_a_block_that_did_not_is_not_staged_and_comes_again() {
    let server = Emptied::new().await;
    let without_the_sixth =
        |_, request: &Request| is_run(request) || matches!(request, Request::Length { height: 5, part: Part::Block });
    assert!(server.refill(1, without_the_sixth).await.is_none());
    let staged = Vec::from_iter((0..BLOCKS).filter(|height| server.store.ledger().is_staged(*height)));
    assert_eq!(staged, [0, 1, 2, 3, 4]);

    let sender = server.refill(1, |_, request| is_run(request)).await.expect("the rest come");
    assert_eq!(sender.answered.load(Relaxed), 2 * (BLOCKS - 5));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_sends_no_blocks_is_soon_asked_no_more() {
    let refuses = |to, request: &Request| {
        assert!(to == 1 || !matches!(request, Request::Length { height: 3.., .. }), "{request:?}");
        to != 1
    };
    assert!(Emptied::new().await.refill(3, refuses).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_blocks_on_their_way_wait_for_a_silent_sender_together() {
    let (server, began) = (Emptied::new().await, Instant::now());
    assert!(server.refill(SILENT, |_, _| false).await.is_some());
    assert_eq!(began.elapsed().as_secs(), 2 * 7, "once for those, and once when it is asked again");
}

fn is_run(request: &Request) -> bool {
    matches!(request, Request::Run { .. })
}

/// Server 2 with a new disk, and a peer that has all blocks sealed.
struct Emptied {
    store: Arc<Store>,
    peer: Consensus,
    _directories: [TempDir; 2],
}

impl Emptied {
    async fn new() -> Emptied {
        let [theirs, own] = [1, 2].map(|node_id| {
            let directory = TempDir::new().unwrap();
            identity::create(directory.path(), &identity_of(node_id)).unwrap();
            directory
        });
        let full = Store::open(theirs.path(), &identity_of(1), StoreOptions::default()).unwrap();
        record(&full, BLOCKS);
        seal(&full, BLOCKS);
        let peer = Consensus::start(simulated(1), Arc::new(full), Arc::new(NoPeers)).await.unwrap();
        replace(own.path(), 1).unwrap();
        let store = Store::open_or_rebuild(own.path(), &identity_of(2), StoreOptions::default(), 1).unwrap();
        Emptied { store: Arc::new(store), peer, _directories: [theirs, own] }
    }

    /// One attempt; who sent the blocks, if they all came.
    async fn refill(&self, first: NodeId, refuses: fn(NodeId, &Request) -> bool) -> Option<Arc<Sender>> {
        let [answered, at_once, most_at_once] = Default::default();
        let sender = Arc::new(Sender { node: self.peer.clone(), refuses, answered, at_once, most_at_once });
        let (settings, told) = (&simulated(2), &watch::Sender::new(None));
        let fence = &Arc::new(Fence::open(settings, &self.store, sender.clone()).unwrap());
        fence.let_in();
        let adoption = self.store.ledger().begin_adopting(BLOCKS - 1).unwrap().expect("it lacks them");
        let rebuild = Rebuild { settings, store: self.store.clone(), fence, told };
        let adoption = rebuild.fetch_and_fold(first, adoption).await.ok()?;
        assert_eq!(adoption.log().root(), self.peer.engine.store.ledger().stored_log().unwrap().root());
        Some(sender)
    }
}

fn simulated(node_id: NodeId) -> Settings {
    let workers = Workers::Simulated { disk_time: Arc::new(|| Duration::from_millis(1)), bug: None };
    Settings { workers, ..settings(node_id, 2) }
}

/// Answers for every server, and takes long over what is asked about block files, which it counts.
struct Sender {
    node: Consensus,
    refuses: fn(NodeId, &Request) -> bool,
    answered: AtomicU64,
    at_once: AtomicU64,
    most_at_once: AtomicU64,
}

impl Transport for Sender {
    fn call(&self, to: NodeId, lane: Lane, sent: Bytes, ttl: Duration) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            if to == SILENT {
                sleep(ttl).await;
                return Err(TransportError::TimedOut);
            }
            let sent = sent.slice(..sent.len() - ENVELOPE_BYTES);
            let (request, _) = message::read_request(&sent).unwrap();
            if (self.refuses)(to, &request) {
                return Ok(wire::encode(&Reply::Failed("refused".to_owned())));
            }
            if let Request::Run { part, .. } | Request::Length { part, .. } | Request::Piece { part, .. } = request
                && part == Part::Block
            {
                self.most_at_once.fetch_max(self.at_once.fetch_add(1, Relaxed) + 1, Relaxed);
                sleep(Duration::from_millis(100)).await;
                self.at_once.fetch_sub(1, Relaxed);
                self.answered.fetch_add(1, Relaxed);
            }
            Ok(self.node.handle(2, lane, sent).await)
        })
    }
}
