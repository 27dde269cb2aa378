//! A leader writes deltas only while all other servers say that they read them.

use std::sync::Arc;

use bulla_ledger::Transfer;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::consensus::Consensus;
use crate::heard::Word;
use crate::local::LocalNetwork;
use crate::message::{self, Reply};
use crate::transport::{Lane, NodeId, PeerHandler};
use crate::trio::{SERVERS, enroll_all, settled, start_all, until};

/// A server that says of itself what releases before deltas did.
struct Earlier(Consensus);

impl PeerHandler for Earlier {
    fn handle(&self, from: NodeId, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(self.0.handle(from, lane, request).map(|answer| match message::read_reply(&answer) {
            Ok((reply @ (Reply::Append(_) | Reply::Vote { .. }), rest)) => {
                message::reply(&reply, Word { reads_deltas: false, ..message::word(&rest).unwrap() })
            }
            _ => answer,
        }))
    }
}

/// Records a batch; whether its entry, the longest of those that are new, is shorter than its requests.
async fn writes_deltas(leader: &Consensus, turn: u128) -> bool {
    let next_index = || leader.engine.log_tail.end().last_index.unwrap() + 1;
    let first = next_index();
    enroll_all(leader, 8 * turn..8 * turn + 8).await.unwrap();
    let (log, end) = (leader.engine.store.raft_log(), next_index());
    until("the entry is written", || log.state().last >= Some(end - 1)).await;
    log.read(first..end, usize::MAX).unwrap().iter().map(|(_, entry)| entry.len()).max().unwrap() < 8 * Transfer::LEN
}

#[tokio::test(start_paused = true)]
async fn requests_stay_whole_while_a_server_is_of_an_earlier_release_or_silent() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 1_000).await;
    let (node, other) = (|node_id: NodeId| &servers[node_id as usize - 1].node, leader % SERVERS + 1);
    let heard = |said| {
        until("it is heard", move || node(leader).engine.heard.lately(other).map(|word| word.reads_deltas) == said)
    };
    settled(node(leader)).await;

    network.attach(other, Arc::new(Earlier(node(other).clone())));
    heard(Some(false)).await;
    assert!(!writes_deltas(node(leader), 1).await, "one is not upgraded yet");
    network.attach(other, Arc::new(node(other).clone()));
    heard(Some(true)).await;
    assert!(writes_deltas(node(leader), 2).await, "all are");
    network.set_cut(other, true);
    heard(None).await;
    assert!(!writes_deltas(node(leader), 3).await, "one is silent");
    network.set_cut(other, false);
    heard(Some(true)).await;
    assert!(writes_deltas(node(leader), 4).await, "it is back");

    // So all have made the same records of both forms.
    settled(node(leader)).await;
    for server in &servers {
        server.node.shutdown().await;
    }
}
