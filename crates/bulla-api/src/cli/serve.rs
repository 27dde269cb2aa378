//! `bulla serve`: one server of a cluster, from its configuration to its orderly end.

use std::fs;
use std::path::PathBuf;

use bulla_node::config::{Address, ClusterConfig, ClusterNode, ServerConfig};
use bulla_node::{Identity, Node, Recovered, StorageError, identity_files};
use bulla_sealing::ledger_origin;
use clap::Args;
use serde_json::{Value, json};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::exit::chain;
use super::init::find;
use super::standalone::{Standalone, policy_file};
use super::{Exit, Failure, Printer, count};
use crate::logging;
use crate::server::Server;

/// Run a node: a one-node ledger with --data, or one node of a cluster with --node
///
/// It runs until it gets SIGTERM, SIGINT (Ctrl-C) or SIGHUP, and then finishes the requests in progress. It logs to standard
/// error, and says on standard output when it is ready. `RUST_LOG` sets how much it logs, such as `RUST_LOG=debug`.
///
/// Example: bulla serve --data ledger
#[derive(Debug, Args)]
pub(crate) struct Serve {
    /// Run the one-node ledger in this directory, and create it on first start; needs no configuration file
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "node"])]
    data: Option<PathBuf>,
    /// With --data, the address for clients. One that is not a loopback address gets TLS and needs a token: see
    /// `bulla token create --data` [default: 127.0.0.1:7601]
    #[arg(long, value_name = "HOST:PORT", requires = "data", conflicts_with = "node")]
    listen: Option<Address>,
    /// The configuration of the cluster
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Which of its nodes to run, by id or name
    #[arg(long, value_name = "N", required_unless_present = "data")]
    node: Option<String>,
    /// Stop in good order when standard input ends: a parent that dies takes the server with it
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
}

impl Serve {
    pub(crate) async fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        logging::start();
        if let Some(data) = &self.data {
            let alone = Standalone::prepare(data, self.listen.clone().unwrap_or(Address::loopback(PORT)))?;
            let config = ServerConfig::new(alone.config.clone());
            let open = Server::open_alone(&config, alone.node());
            let announce = |server: &Server| {
                let url = if alone.config.has_tls(alone.node()) { reachable_url(alone.node()) } else { server.url() };
                let mut value = ready(server.node(), &url);
                (value["created"], value["policy"]) =
                    (json!(alone.created), json!(policy_file(data).to_string_lossy()));
                printer.show(&value, || alone.welcome(&url));
            };
            return self.serve(open, announce).await;
        }
        let config = ServerConfig::load(&self.config).map_err(|error| Failure::could_not(chain(&error)))?;
        let me = find(&config.cluster, self.node.as_deref().expect("clap requires --node without --data"))?;
        let identity = identity(me, &self)?;
        check_whose(&config.cluster, me, &identity)?;
        let announce = |server: &Server| {
            printer.show(&ready(server.node(), &server.url()), || ready_line(server.node(), &server.url()));
        };
        self.serve(Server::open(&config, me, &identity), announce).await
    }

    async fn serve(
        &self,
        open: impl Future<Output = Result<Server, Failure>>,
        announce: impl FnOnce(&Server),
    ) -> Result<Exit, Failure> {
        // Signals before anything that takes long, so that none is missed.
        let mut signals = stop_signal()?;
        let mut told_to_stop = std::pin::pin!(async {
            tokio::select! {
                () = stopped(&mut signals) => {}
                () = stdin_ends(), if self.until_stdin_ends => {}
            }
        });
        let server = tokio::select! {
            opened = open => opened?,
            // Nothing was promised to anybody yet, and a directory may be left at any point.
            () = &mut told_to_stop => return Ok(Exit::Done),
        };
        logging::flush();
        announce(&server);

        let failed = tokio::select! {
            () = told_to_stop => false,
            () = server.node().stopped() => true,
        };
        tracing::info!(node = server.node().identity().node_name, "shutting down");
        server.end().await;
        match failed {
            true => Err(Failure::could_not(
                "the node stopped by itself because it could not go on safely; the log above says why",
            )),
            false => Ok(Exit::Done),
        }
    }
}

/// Who this server is, from its data directory.
fn identity(me: &ClusterNode, serve: &Serve) -> Result<Identity, Failure> {
    identity_files::load(&me.data).map_err(|error| match &error {
        StorageError::NoIdentity { path } => Failure::could_not(format!(
            "{} holds no identity of a server; run `bulla keygen` once for the whole cluster, then \
             `bulla init --config {} --node {}`, or `bulla node replace` if this server had a directory before",
            path.display(),
            serve.config.display(),
            me.id
        )),
        _ => Failure::could_not(chain(&error)),
    })
}

/// Refuses the directory of another server, or of another ledger, before anything reads its keys as this server's.
fn check_whose(config: &ClusterConfig, me: &ClusterNode, identity: &Identity) -> Result<(), Failure> {
    let (data, genesis) = (me.data.display(), &identity.genesis);
    if identity.node_id != me.id {
        return Err(Failure::could_not(format!(
            "the data directory {data} belongs to node {} ({}), not to node {} ({}); name the right node with --node, \
             or its directory in the configuration",
            identity.node_id, identity.node_name, me.id, me.name
        )));
    }
    match &config.ledger.origin {
        Some(origin) if *origin != genesis.origin && origin != ledger_origin(&genesis.origin) => {
            Err(Failure::could_not(format!(
                "the data directory {data} belongs to ledger {} ({}), not to {origin}; name the right directory, or put \
             the origin back in the configuration",
                genesis.origin, genesis.ledger_id
            )))
        }
        _ => Ok(()),
    }
}

/// What asks a server to stop.
pub(super) struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
    /// `None` when whoever started it wants it to outlive the terminal.
    hangup: Option<Signal>,
}

/// SIGTERM, as service managers send it, SIGINT, as Ctrl-C does, and SIGHUP, as a terminal does that is closed.
pub(super) fn stop_signal() -> Result<StopSignals, Failure> {
    let listen = |kind| signal(kind).map_err(|error| Failure::caused("cannot listen for signals", &error));
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    Ok(StopSignals {
        terminate: listen(SignalKind::terminate())?,
        interrupt: listen(SignalKind::interrupt())?,
        hangup: if ignores_hangup(&status) { None } else { Some(listen(SignalKind::hangup())?) },
    })
}

pub(super) async fn stopped(signals: &mut StopSignals) {
    let hangup = async {
        match &mut signals.hangup {
            Some(hangup) => hangup.recv().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        _ = signals.terminate.recv() => {}
        _ = signals.interrupt.recv() => {}
        _ = hangup => {}
    }
}

/// Whether a process was started to ignore SIGHUP, as `nohup` does; to listen for it would undo that. `status` is its
/// `/proc/self/status`, and one that does not say changes nothing.
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    // SIGHUP is the first of the signals.
    ignored.is_none_or(|mask| mask & 1 == 1)
}

async fn stdin_ends() {
    // Whatever arrives is nobody's business; an error is an end as well.
    let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await;
}

/// Says to programs that requests are answered from now on.
fn ready(node: &Node, url: &str) -> Value {
    let Recovered { blocks, leaves, took } = node.recovered();
    let Identity { node_id, node_name, .. } = node.identity();
    let recovered = json!({ "blocks": blocks, "leaves": leaves, "took_s": took.as_secs_f64() });
    json!({ "ready": true, "node_id": node_id, "name": node_name, "url": url, "ledger_id": node.ledger_id(), "recovered": recovered })
}

/// The same for people.
fn ready_line(node: &Node, url: &str) -> String {
    let Recovered { blocks, took, .. } = node.recovered();
    let (name, ledger_id, took_s) = (&node.identity().node_name, node.ledger_id(), took.as_secs_f64());
    let found = format!("{} found; log, database and newest block checked in {took_s:.1} s", count(blocks, "block"));
    format!("{name} of ledger {ledger_id} is ready on {url}; {found}")
}

/// The URL under a name that the node's certificate has.
fn reachable_url(node: &ClusterNode) -> String {
    match node.http.is_unspecified() {
        true => format!("https://localhost:{}", node.http.port()),
        false => format!("https://{}", node.http),
    }
}

/// The port on which a one-node ledger listens by default.
const PORT: u16 = 7601;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_is_to_outlive_its_terminal_does() {
        assert!(ignores_hangup("Name:\tbulla\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000000000\n"));
        assert!(!ignores_hangup("Name:\tbulla\nSigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n"));
    }
}
