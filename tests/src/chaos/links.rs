//! The network between the servers: what one sends another goes through here, and can be slow or not arrive.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How the bytes that one server sends another fare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// They arrive.
    Open,
    /// Each piece of them arrives so much later.
    Slow(Duration),
    /// One piece in ten is lost, and comes when it is sent again; with one in a hundred the connection is lost.
    Lossy,
    /// They wait until the way is open again, as what is lost is sent again and again.
    Cut,
}

/// From a server to another.
type Way = (u64, u64);

/// A proxy for each server and each of its peers. All of them end with it.
pub struct Links {
    flows: Arc<BTreeMap<Way, watch::Sender<Flow>>>,
    /// Where a server reaches a peer.
    entrances: BTreeMap<Way, SocketAddr>,
    _proxies: JoinSet<()>,
}

impl Links {
    /// Joins servers that listen at these addresses, and reach this process `at` that one.
    pub async fn between(servers: &BTreeMap<u64, SocketAddr>, at: Ipv4Addr) -> Links {
        let ways = servers.keys().flat_map(|from| servers.keys().map(move |to| (*from, *to)));
        let ways: Vec<Way> = ways.filter(|(from, to)| from != to).collect();
        let flows: BTreeMap<Way, _> = ways.iter().map(|way| (*way, watch::Sender::new(Flow::Open))).collect();
        let (flows, mut entrances, mut proxies) = (Arc::new(flows), BTreeMap::new(), JoinSet::new());
        for way in ways {
            let listener = TcpListener::bind((at, 0)).await.expect("a free port");
            entrances.insert(way, listener.local_addr().expect("an address"));
            proxies.spawn(proxy(listener, servers[&way.1], way, flows.clone()));
        }
        Links { flows, entrances, _proxies: proxies }
    }

    /// Where `from` reaches `to`.
    pub fn entrance(&self, from: u64, to: u64) -> SocketAddr {
        self.entrances[&(from, to)]
    }

    /// Changes how what `from` sends to `to` fares, whoever made the connection.
    pub fn set(&self, from: u64, to: u64, flow: Flow) {
        self.flows[&(from, to)].send_replace(flow);
    }

    /// Changes it for all.
    pub fn set_all(&self, flow: Flow) {
        for way in self.flows.values() {
            way.send_replace(flow);
        }
    }
}

async fn proxy(listener: TcpListener, target: SocketAddr, way: Way, flows: Arc<BTreeMap<Way, watch::Sender<Flow>>>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Ok((caller, _)) = listener.accept() => {
                let (there, back) = (flows[&way].subscribe(), flows[&(way.1, way.0)].subscribe());
                connections.spawn(join(caller, target, there, back));
            }
            Some(_ended) = connections.join_next() => {}
        }
    }
}

/// Carries bytes both ways until either end hangs up.
async fn join(
    caller: TcpStream,
    target: SocketAddr,
    mut there: watch::Receiver<Flow>,
    mut back: watch::Receiver<Flow>,
) {
    if !arrives(&mut there).await || !arrives(&mut back).await {
        return;
    }
    let Ok(answerer) = TcpStream::connect(target).await else {
        return;
    };
    for end in [&caller, &answerer] {
        // One that has gone already ends below.
        let _ = end.set_nodelay(true);
    }
    let ((from_caller, to_caller), (from_answerer, to_answerer)) = (caller.into_split(), answerer.into_split());
    tokio::select! {
        () = carry(from_caller, to_answerer, there) => {}
        () = carry(from_answerer, to_caller, back) => {}
    }
}

async fn carry(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, mut flow: watch::Receiver<Flow>) {
    let mut piece = vec![0; 64 << 10];
    for number in 1_u64.. {
        let Ok(length @ 1..) = from.read(&mut piece).await else { return };
        if *flow.borrow() == Flow::Lossy && number % 10 == 0 {
            if number % 100 == 0 {
                return;
            }
            tokio::time::sleep(SENT_AGAIN_AFTER).await;
        }
        if !arrives(&mut flow).await || to.write_all(&piece[..length]).await.is_err() {
            return;
        }
    }
}

/// Waits for as long as a piece takes; false once there are no links any more.
async fn arrives(flow: &mut watch::Receiver<Flow>) -> bool {
    let Ok(flow) = flow.wait_for(|flow| *flow != Flow::Cut).await.map(|flow| *flow) else {
        return false;
    };
    if let Flow::Slow(later) = flow {
        tokio::time::sleep(later).await;
    }
    true
}

/// The least that Linux waits for an acknowledgement.
const SENT_AGAIN_AFTER: Duration = Duration::from_millis(200);
