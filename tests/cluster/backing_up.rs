//! A backup is made while servers record, and fetches only what it lacks.

use bulla_tests::chaos::Load;
use bulla_tests::embedded::until;
use bulla_tests::http::get;
use bulla_tests::processes::ProcessCluster;
use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_grows_by_the_new_blocks_alone_while_callers_are_answered() {
    let cluster = ProcessCluster::start(PROGRAM, 3).await;
    let load = Load::start(&cluster.urls(), 2, 0).await;
    let mut blocks = 0;
    for _backup in 0..2 {
        let sealed = async || cluster.client().cluster().await.ok()?.sealed_height.filter(|height| *height > blocks);
        until("more blocks are sealed", sealed).await;
        let before = pieces_served(&cluster).await;
        let told = cluster.succeed(&["--json", "backup", "create", "--to", "backup"]).await;
        let has = serde_json::from_str::<Value>(&told).unwrap()["blocks"].as_u64().unwrap();
        assert!(has > blocks, "{told}");
        // A small block is one piece, and an empty one behind it.
        assert_eq!(pieces_served(&cluster).await - before, 2 * (has - blocks));
        blocks = has;
    }
    load.goes_on(10).await;
    load.end().await;
    cluster.succeed(&["backup", "verify", "backup"]).await;
}

/// Pieces of block files, by all servers.
async fn pieces_served(cluster: &ProcessCluster) -> u64 {
    let mut pieces = 0;
    for url in cluster.urls() {
        let metrics = get(&url, "/metrics", &[]).await;
        let counts = metrics.text().lines().filter(|line| line.starts_with("bulla_http_requests_total{"));
        let served = counts.filter(|line| line.contains(r#"route="/v1/backup/{height}/block",status="200""#));
        pieces += served.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum::<u64>();
    }
    pieces
}
