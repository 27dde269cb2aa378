//! More callers than there is room for, none of whom says a word.

use bulla_client::Stage;
use bulla_tests::hostile::gather;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::{most_files, skipped};
use tokio::net::TcpStream;

use crate::honest::Honest;
use crate::{PROGRAM, metric};

const CROWD: u32 = 10_000;

/// Two after every 500 of the crowd, and two for metrics. Each may take a place: a client connects again if its last connection
/// is not free yet, and the server may not have heard yet that it hung up.
const HONEST_REQUESTS: f64 = (2 * CROWD / 500 + 2) as f64;

/// What a process has open beside a crowd.
const OTHER_FILES: u32 = 512;

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_silent_callers_keep_nobody_out() {
    let crowd = CROWD.min(most_files().await - OTHER_FILES);
    if crowd < CROWD {
        skipped(&format!("only {crowd} callers in place of {CROWD}: this user may not have more files open"));
    }
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let mut config = cluster.config().clone();
    (config.limits.connections_max, config.limits.address_connections_max) = (crowd, crowd);
    config.limits.header_ms_max = 600_000;
    cluster.configure(1, &config);
    cluster.start_server(1).await;

    let _crowd = crowd_of(&cluster, crowd).await;
    let connected = metric(&cluster, "bulla_connections").await;
    let sent_away = metric(&cluster, "bulla_connections_sent_away_total").await;
    assert!(connected + sent_away > f64::from(crowd), "all were let in: {connected}, and {sent_away} who gave way");
    assert!((1.0..=HONEST_REQUESTS).contains(&sent_away), "they gave way to honest callers only: {sent_away}");
    for _ in 0..50 {
        Honest::of(&cluster).call(Stage::Recorded).await;
    }
    Honest::of(&cluster).call(Stage::Sealed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_keeps_the_files_that_it_needs_when_callers_would_take_them_all() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    cluster.start_server_through(&["prlimit", "--nofile=300:300"], 1).await;
    let _crowd = crowd_of(&cluster, 600).await;
    for _ in 0..5 {
        // A block file is written and read for each.
        Honest::of(&cluster).call(Stage::Sealed).await;
    }
    assert!(metric(&cluster, "bulla_connections").await < 50.0);
    cluster.stop_server(1).await;
}

/// So many callers who are connected and say nothing. Honest ones come in between.
async fn crowd_of(cluster: &ProcessCluster, callers: u32) -> Vec<TcpStream> {
    gather(cluster.address(1), callers, async || drop(Honest::of(cluster).call(Stage::Recorded).await)).await
}
