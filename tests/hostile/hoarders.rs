//! Callers who send nearly all of a long body and no more, so that the server has to keep it.

use std::net::SocketAddr;

use bulla_client::Stage;
use bulla_tests::embedded::until;
use bulla_tests::hostile::{connect, post};
use bulla_tests::processes::ProcessCluster;
use futures::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::honest::Honest;
use crate::{PROGRAM, metric};

const BODY: usize = 4 << 20;
const SET_ASIDE: u64 = 8 * BODY as u64;
/// Together they send 1 GiB.
const HOARDERS: usize = 256;
/// Half of what it would take to keep all of that. It is up to some 170 MiB, as it happens: the allocator keeps for a second what
/// those had who were refused.
const TAKEN_MAX: u64 = (HOARDERS * BODY / 2) as u64;

#[tokio::test(flavor = "multi_thread")]
async fn a_server_does_not_keep_all_that_hoarders_send_and_has_room_again_when_they_are_gone() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    cluster.reconfigure(|config| {
        (config.limits.bodies_bytes_max, config.limits.body_bytes_max) = (SET_ASIDE, BODY as u32);
        config.limits.body_ms_max = 600_000;
    });
    cluster.start_server(1).await;
    Honest::of(&cluster).call(Stage::Sealed).await;
    let (server, before, body) = (cluster.address(1), cluster.memory_bytes(1), vec![b' '; BODY]);

    let hoarders = join_all((0..HOARDERS).map(|_| send(server, &body[1..]))).await;
    Honest::of(&cluster).call(Stage::Sealed).await;
    assert!(metric(&cluster, "bulla_long_bodies_bytes").await > 0.0, "some of them are waited for");
    let taken = cluster.memory_bytes(1) - before;
    assert!(taken <= TAKEN_MAX, "they have taken {taken} bytes");

    drop(hoarders);
    until("they are gone", async || (metric(&cluster, "bulla_long_bodies_bytes").await == 0.0).then_some(())).await;
    let mut status = [0; 12];
    send(server, &body).await.read_exact(&mut status).await.expect("an answer");
    assert_eq!(&status, b"HTTP/1.1 400", "all of a long body is read again, and blanks are no JSON");
}

/// Announces a body of `BODY` bytes, and sends these of it unless it is cut off.
async fn send(server: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut stream = connect(server).await.expect("a connection");
    stream.write_all(post(BODY).as_bytes()).await.expect("a head has room");
    let _refused = stream.write_all(bytes).await;
    stream
}
