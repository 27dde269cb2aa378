//! etcd: three members on this machine, and clients that put keys, alone or many in a transaction.

mod gateway;

use std::path::Path;
use std::time::Duration;

use futures::future::try_join_all;
use serde_json::json;
use tokio::process::Command;
use tokio::time::sleep;

use crate::failure::Failure;
use crate::figures::Figures;
use crate::grpc::Connection;
use crate::process::{self, Servers};
use crate::protobuf::message;
use crate::puts::Puts;
use gateway::ask;

/// Starts the members, and has clients put for so many seconds.
///
/// # Errors
/// When a member ends, refuses a put, or does not have every key in the end.
pub async fn run(program: &Path, work: Puts, seconds: u64) -> Result<Figures, Failure> {
    let mut servers = Servers::new()?;
    let [clients @ .., peer_0, peer_1, peer_2] = process::free_ports::<6>()?;
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let members = [("a", peer_0), ("b", peer_1), ("c", peer_2)];
    let all = members.map(|(name, peer)| format!("{name}={}", url(peer))).join(",");
    for ((name, peer), client) in members.into_iter().zip(clients) {
        let mut member = Command::new(program);
        member.args(["--name", name, "--initial-cluster", &all]);
        member.arg("--data-dir").arg(servers.directory().join(name));
        member.args(["--listen-client-urls", &url(client), "--advertise-client-urls", &url(client)]);
        member.args(["--listen-peer-urls", &url(peer), "--initial-advertise-peer-urls", &url(peer)]);
        servers.start(&mut member)?;
    }
    let figures = servers.during(measure(&clients, work, Duration::from_secs(seconds))).await?;
    servers.end().await?;
    Ok(figures)
}

async fn measure(ports: &[u16], work: Puts, time: Duration) -> Result<Figures, Failure> {
    // Whom a follower is asked, it asks the leader.
    let leader = leader(ports).await;
    let connections = try_join_all((0..work.clients.div_ceil(SHARED_BY)).map(|_| Connection::open(leader))).await?;
    let (figures, requests) = work.send(&connections, request, time).await?;

    let everything = json!({ "key": "AA==", "range_end": "AA==", "count_only": true });
    let count = ask(leader, "/v3/kv/range", &everything).await?["count"].as_str().and_then(|count| count.parse().ok());
    match count == Some(requests * work.batch) {
        true => Ok(figures),
        false => Err(Failure(format!("etcd has {count:?} keys after {} puts", requests * work.batch))),
    }
}

/// A `PutRequest`; or a `TxnRequest` without conditions, whose field `success` has a `RequestOp` for each put.
fn request(mut pairs: Vec<Vec<u8>>) -> (&'static str, Vec<u8>) {
    match pairs.len() {
        1 => ("/etcdserverpb.KV/Put", pairs.remove(0)),
        _ => ("/etcdserverpb.KV/Txn", message(pairs.iter().map(|pair| (2, message([(2, pair)]))))),
    }
}

/// The port of the member that leads, as soon as one does.
async fn leader(ports: &[u16]) -> u16 {
    loop {
        for port in ports {
            // Members that are still starting do not answer.
            if let Ok(status) = ask(*port, "/v3/maintenance/status", &json!({})).await
                && status["leader"].is_string()
                && status["leader"] == status["header"]["member_id"]
            {
                return *port;
            }
        }
        sleep(Duration::from_millis(50)).await;
    }
}

/// Clients that share a connection: with more connections, or fewer, etcd was slower.
const SHARED_BY: u64 = 64;
