//! `bulla serve`: one server of a cluster, from its configuration to its orderly end.

use std::fs;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

use bulla_node::config::{ClusterConfig, ClusterNode};
use bulla_node::{Identity, Node, Recovered, StorageError, identity_files};
use bulla_sealing::ledger_origin;
use clap::Args;
use serde_json::json;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tracing_subscriber::EnvFilter;

use super::exit::chain;
use super::init::find;
use super::keygen::load;
use super::{Exit, Failure, Printer, count};
use crate::server::Server;

/// Run one server of a cluster
///
/// It runs until it gets SIGTERM, SIGINT (Ctrl-C) or SIGHUP, and then finishes what it was asked. It logs to standard error and
/// prints one line to standard output when it is ready. `RUST_LOG` sets how much it logs, such as `RUST_LOG=debug`.
#[derive(Debug, Args)]
pub(crate) struct Serve {
    /// The configuration of the cluster
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Which of its servers to run, by id or name
    #[arg(long, value_name = "N")]
    node: String,
    /// Stop in good order when standard input ends: a parent that dies takes the server with it
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
}

impl Serve {
    pub(crate) async fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        log_to_standard_error();
        let config = load(&self.config)?;
        let me = find(&config, &self.node)?;
        let identity = identity(me, &self)?;
        check_whose(&config, me, &identity)?;
        // Signals before anything that takes long, so that none is missed.
        let mut signals = stop_signal()?;
        let mut told_to_stop = std::pin::pin!(async {
            tokio::select! {
                () = stopped(&mut signals) => {}
                () = stdin_ends(), if self.until_stdin_ends => {}
            }
        });
        let server = tokio::select! {
            opened = Server::open(&config, me, &identity) => opened?,
            // Nothing was promised to anybody yet, and a directory may be left at any point.
            () = &mut told_to_stop => return Ok(Exit::Done),
        };
        ready(server.node(), me, &server.url(), printer);

        let failed = tokio::select! {
            () = told_to_stop => false,
            () = server.node().stopped() => true,
        };
        tracing::info!(node = me.name, "shutting down");
        server.end().await;
        match failed {
            true => Err(Failure::could_not(
                "the node stopped by itself because it could not go on safely; the log above says why",
            )),
            false => Ok(Exit::Done),
        }
    }
}

pub(super) fn log_to_standard_error() {
    // Raft would warn of a server that is down many times a second; that is said once.
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info,openraft=error"));
    // A second call finds the first one's subscriber, which is as good.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(io::stderr().is_terminal())
        .with_writer(io::stderr)
        .try_init();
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

/// The one line that says that requests are answered from now on.
fn ready(node: &Node, me: &ClusterNode, url: &str, printer: &Printer) {
    let Recovered { blocks, leaves, took } = node.recovered();
    let (ledger_id, took_s) = (node.ledger_id(), took.as_secs_f64());
    let recovered = json!({ "blocks": blocks, "leaves": leaves, "took_s": took_s });
    let value = json!({ "ready": true, "node_id": me.id, "name": me.name, "url": url, "ledger_id": ledger_id, "recovered": recovered });
    printer.show(&value, || {
        let found =
            format!("{} found; log, database and newest block checked in {took_s:.1} s", count(blocks, "block"));
        format!("{} of ledger {ledger_id} is ready on {url}; {found}", me.name)
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_is_to_outlive_its_terminal_does() {
        assert!(ignores_hangup("Name:\tbulla\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000000000\n"));
        assert!(!ignores_hangup("Name:\tbulla\nSigIgn:\t0000000000001000\nSigCgt:\t0000000000000001\n"));
    }
}
