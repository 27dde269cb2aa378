//! One server of a cluster, whole: its node, the other servers that call it, and clients over HTTP.
//!
//! ```text
//!   cluster.toml, <data>/identity ──▶ peers over TLS ──▶ Node ──▶ HTTP ──▶ clients
//!                                     peers end ◀── Node ends ◀── HTTP ends ◀──┘
//! ```

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bulla_node::config::{Address, ClusterConfig, ClusterNode, EntriesAccess, ServerConfig};
use bulla_node::{Identity, NoPeers, Node, NodeOptions, Transport};
use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::access::{Access, Role, end_of};
use crate::administered::follow_tokens;
use crate::cli::{Failure, chain};
use crate::http::{HttpServer, router_with};
use crate::keygen::{check_private, load_peer_security};
use crate::peer::{LocalNode, PeerSecurity, TcpTransport, serve_peers};
use crate::timestamped::Timestamps;
use crate::witnessed::Witnesses;

/// A running server.
pub(crate) struct Server {
    node: Node,
    http: HttpServer,
    scheme: &'static str,
    /// `None` for a one-node ledger without a configuration file.
    peers: Option<Peers>,
    /// Those who show to witnesses and authorities what is sealed, and who has changes of the tokens recorded.
    following: [JoinSet<()>; 3],
}

impl Server {
    /// Starts the server `me`, whose data directory has this identity.
    ///
    /// # Errors
    /// When it cannot run as the configuration has it; the message says what to do.
    pub(crate) async fn open(all: &ServerConfig, me: &ClusterNode, identity: &Identity) -> Result<Server, Failure> {
        let config = &all.cluster;
        let security = security(config, me, identity)?;
        let access = Access { peers_end: security.certificate().and_then(end_of), ..access(all, me)? };

        let http = Port::take(&me.http, "clients").await?;
        let peers = Port::take(&me.peer, "the other servers").await?;
        let (node, peers) = open(config, me, identity.into(), security, peers).await?;
        Server::serve(config, me, node, access, http, Some(peers))
    }

    /// Starts the only node of a ledger, without a port for peers.
    ///
    /// # Errors
    /// As [`Server::open`].
    pub(crate) async fn open_alone(all: &ServerConfig, me: &ClusterNode) -> Result<Server, Failure> {
        let (config, access) = (&all.cluster, access(all, me)?);
        let http = Port::take(&me.http, "clients").await?;
        let node = open_node(config, me, Arc::new(NoPeers)).await?;
        Server::serve(config, me, node, access, http, None)
    }

    fn serve(
        config: &ClusterConfig,
        me: &ClusterNode,
        node: Node,
        access: Access,
        http: Port<'_>,
        peers: Option<Peers>,
    ) -> Result<Server, Failure> {
        let failed = |error: &(dyn std::error::Error + 'static)| Failure::could_not(chain(error));
        let witnesses = Witnesses::open(&config.witnesses, &me.data, &node.policy()).map_err(|error| failed(&error))?;
        let timestamps = Timestamps::open(config.timestamp.as_ref(), &me.data).map_err(|error| failed(&error))?;
        node.add_annex(Arc::new(witnesses.clone()));
        node.add_annex(Arc::new(timestamps.clone()));
        let following = [witnesses.follow(&node), timestamps.follow(&node), follow_tokens(&node, &access)];
        let router = router_with(node.clone(), witnesses, timestamps, access.clone());
        let http = HttpServer::serve_router(router, config.limits.clone(), access, http.listen()?)
            .map_err(|error| Failure::caused("cannot serve HTTP", &error))?;
        let scheme = if config.has_tls(me) { "https" } else { "http" };
        Ok(Server { node, http, scheme, peers, following })
    }

    pub(crate) fn node(&self) -> &Node {
        &self.node
    }

    /// Where clients reach it.
    pub(crate) fn url(&self) -> String {
        format!("{}://{}", self.scheme, self.http.address())
    }

    /// Finishes what it was asked, and stops.
    pub(crate) async fn end(mut self) {
        self.http.shutdown().await;
        for tasks in &mut self.following {
            tasks.shutdown().await;
        }
        self.node.shutdown().await;
        if let Some(peers) = self.peers {
            peers.end().await;
        }
    }
}

fn security(config: &ClusterConfig, me: &ClusterNode, identity: &Identity) -> Result<PeerSecurity, Failure> {
    if config.peer.insecure {
        return Ok(PeerSecurity::Insecure);
    }
    load_peer_security(&me.data, identity).map_err(|error| Failure::could_not(chain(&error)))
}

/// Who may call, unless others may read the keys with which this server signs: then nothing that it says proves anything.
fn access(config: &ServerConfig, me: &ClusterNode) -> Result<Access, Failure> {
    let opened = check_private(&me.data).and_then(|()| Access::open(&config.cluster, me));
    let access = opened.map_err(|error| Failure::could_not(chain(&error)))?;
    if access.tokens.is_none() && !me.http.is_loopback() {
        tracing::warn!(address = %me.http, "whoever reaches this server may do everything, as the configuration has it");
    }
    if access.tokens.is_some() && config.entries.is_none() {
        tracing::warn!(
            "/tile/entries/ gives every record to anybody, without a token; write `entries = \"reader\"` under [access], or \
             `entries = \"public\"` if that is meant"
        );
    }
    let entries = match config.entries {
        None | Some(EntriesAccess::Public) => None,
        Some(EntriesAccess::Reader) => Some(Role::Reader),
        Some(_) => Some(Role::Auditor),
    };
    Ok(Access { entries, ..access })
}

/// A port that is taken, but for programs that share it (SO_REUSEADDR): of those the first one that listens gets it. Whoever
/// calls is refused, and goes to another server, until somebody listens.
struct Port<'a> {
    address: &'a Address,
    /// For whom it is.
    whom: &'static str,
    socket: TcpSocket,
}

impl Port<'_> {
    async fn take<'a>(address: &'a Address, whom: &'static str) -> Result<Port<'a>, Failure> {
        let socket = bind(address).await.map_err(|error| cannot_listen(address, whom, &error))?;
        Ok(Port { address, whom, socket })
    }

    fn listen(self) -> Result<TcpListener, Failure> {
        let Port { address, whom, socket } = self;
        socket.listen(NOT_YET_ACCEPTED_MAX).map_err(|error| cannot_listen(address, whom, &error))
    }
}

fn cannot_listen(address: &Address, whom: &str, error: &io::Error) -> Failure {
    let todo = match error.kind() {
        io::ErrorKind::AddrInUse => "another program uses this port; stop it, or choose another port",
        io::ErrorKind::AddrNotAvailable => "this machine has no such address; name one that it has",
        io::ErrorKind::PermissionDenied => "this user may not use this port; take one above 1023",
        _ => "correct the address",
    };
    Failure::could_not(format!("cannot listen on {address} for {whom} ({error}): {todo}"))
}

async fn bind(address: &Address) -> io::Result<TcpSocket> {
    let mut bound = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in lookup_host((address.host(), address.port())).await? {
        bound = bind_to(address);
        if bound.is_ok() {
            break;
        }
    }
    bound
}

fn bind_to(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// How many callers the system keeps until they are accepted, if it may have as many. Whoever is one too many asks again
/// after a second, so a crowd that comes at once must not fill it.
const NOT_YET_ACCEPTED_MAX: u32 = 4_096;

/// The half of the peer transport that answers, until it is told to end.
struct Peers {
    stop: watch::Sender<bool>,
    task: tokio::task::JoinHandle<()>,
}

impl Peers {
    async fn end(self) {
        let _ = self.stop.send(true);
        let _ = self.task.await;
    }
}

async fn open_node(config: &ClusterConfig, me: &ClusterNode, transport: Arc<dyn Transport>) -> Result<Node, Failure> {
    let options = NodeOptions::of_cluster(config, me.id).expect("the node is one of the configuration");
    Node::open(options, transport).await.map_err(|error| Failure::could_not(chain(&error)))
}

async fn open(
    config: &ClusterConfig,
    me: &ClusterNode,
    local: LocalNode,
    security: PeerSecurity,
    port: Port<'_>,
) -> Result<(Node, Peers), Failure> {
    let others = config.nodes.iter().filter(|node| node.id != me.id);
    let others: Vec<_> = others.map(|node| (node.id, node.peer.clone())).collect();
    let ids = others.iter().map(|(id, _)| *id).collect();
    let transport =
        TcpTransport::new(local, others, security.clone()).map_err(|error| Failure::could_not(chain(&error)))?;
    let node = open_node(config, me, Arc::new(transport)).await?;
    let listener = port.listen()?;

    let (stop, mut stopping) = watch::channel(false);
    let handler = node.peer_handler();
    let task = tokio::spawn(async move {
        let stopping = async move {
            // An error means that the sender is gone, which is the end as well.
            let _ = stopping.wait_for(|stop| *stop).await;
        };
        if let Err(error) = serve_peers(listener, local, ids, handler, security, stopping).await {
            tracing::error!(%error, "peers cannot be served");
        }
    });
    Ok((node, Peers { stop, task }))
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;
    use crate::keygen;
    use crate::ports::free_ports;

    #[tokio::test]
    async fn a_server_that_is_still_opening_refuses_callers_at_once() {
        let directory = tempfile::tempdir().unwrap();
        let config = ClusterConfig::local(directory.path(), &free_ports(1).unwrap());
        let (me, keys) = (&config.nodes[0], directory.path().join("keys"));
        keygen::generate(&config, &keys).unwrap();
        let identity = keygen::install(&keys, me).unwrap();
        let call = || [&me.http, &me.peer].map(|address| TcpStream::connect((address.host(), address.port())).is_ok());

        let all = ServerConfig::new(config.clone());
        let mut opens = Box::pin(Server::open(&all, me, &identity));
        // It has begun to open its data directory, and goes on only when it is polled again.
        assert!(futures::poll!(&mut opens).is_pending());
        let other = TcpSocket::new_v4().unwrap();
        assert!(other.bind(SocketAddr::from(([127, 0, 0, 1], me.peer.port()))).is_err(), "the port is its own");
        assert_eq!(call(), [false, false]);
        let server = opens.await.unwrap();
        assert_eq!(call(), [true, true]);
        server.end().await;
    }
}
