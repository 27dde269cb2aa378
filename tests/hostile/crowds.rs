//! More callers than there is room for, none of whom says a word.

use bulla_client::Stage;
use bulla_tests::hostile::connect;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::{can, skipped};
use futures::future::join_all;
use tokio::net::TcpStream;

use crate::honest::Honest;
use crate::{PROGRAM, address, metric};

const CROWD: u32 = 10_000;

/// What a process has open beside a crowd.
const OTHER_FILES: u32 = 512;

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_silent_callers_keep_nobody_out() {
    let crowd = CROWD.min(descriptors().await - OTHER_FILES);
    if crowd < CROWD {
        skipped(&format!("only {crowd} callers in place of {CROWD}: this user may not have more files open"));
    }
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let mut config = cluster.config().clone();
    (config.limits.connections_max, config.limits.address_connections_max) = (crowd, crowd);
    config.limits.header_ms_max = 600_000;
    cluster.configure(1, &config);
    cluster.start_server(1).await;

    let _crowd = gather(&cluster, crowd).await;
    let connected = metric(&cluster, "bulla_connections").await;
    assert!(connected >= f64::from(crowd - 1), "every place but that of the last honest caller is taken: {connected}");
    for _ in 0..50 {
        Honest::of(&cluster).call(Stage::Recorded).await;
    }
    Honest::of(&cluster).call(Stage::Sealed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_keeps_the_files_that_it_needs_when_callers_would_take_them_all() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    cluster.start_server_through(&["prlimit", "--nofile=300:300"], 1).await;
    let _crowd = gather(&cluster, 600).await;
    for _ in 0..5 {
        // A block file is written and read for each.
        Honest::of(&cluster).call(Stage::Sealed).await;
    }
    assert!(metric(&cluster, "bulla_connections").await < 50.0);
    cluster.stop_server(1).await;
}

/// So many callers who are connected and say nothing. Honest ones come in between.
async fn gather(cluster: &ProcessCluster, callers: u32) -> Vec<TcpStream> {
    let mut crowd = Vec::new();
    while crowd.len() < callers as usize {
        let more = (callers as usize - crowd.len()).min(500);
        let more = join_all((0..more).map(|_| connect(address(cluster)))).await;
        crowd.extend(more.into_iter().map(|caller| caller.expect("a connection")));
        // Who is answered came in after all before, so none of them still waits to be let in.
        Honest::of(cluster).call(Stage::Recorded).await;
    }
    crowd
}

/// As many files as this process may have open, from now on; servers that it starts later may have as many.
async fn descriptors() -> u32 {
    let limits = std::fs::read_to_string("/proc/self/limits").expect("Linux");
    let line = limits.lines().find(|line| line.starts_with("Max open files")).expect("a limit");
    let maximum = line.split_whitespace().nth(4).expect("soft, then hard");
    let (me, limit) = (std::process::id().to_string(), format!("--nofile={maximum}:{maximum}"));
    assert!(can(&["prlimit", "--pid", &me, &limit]).await, "up to the maximum everybody may");
    maximum.parse().unwrap_or(u32::MAX)
}
