//! Leadership goes to the server that an operator names, and nobody who records notices.

use std::time::Duration;

use bulla_client::PageQuery;
use bulla_node::{HandOverError, NodeOptions};
use bulla_tests::embedded::{EmbeddedCluster, PATIENCE, furnish, until};
use bulla_tests::processes::ProcessCluster;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

/// So that on a busy machine too nobody leads by chance.
fn patient(options: &mut NodeOptions) {
    options.raft.heartbeat_ms = 100;
    options.raft.election_ms_min = 2_000;
    options.raft.election_ms_max = 4_000;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_is_handed_to_the_server_that_was_named() {
    let cluster = EmbeddedCluster::start(3, patient).await;
    cluster.leader().await;
    // Each in turn, asked of another one each time: of the one that leads, and of one that does not.
    for (to, asked) in [(1, 2), (2, 1), (3, 1), (1, 1), (1, 2)] {
        let handed_over = async || cluster.node(asked).transfer_leader(to).await.ok();
        until("the server that was named leads", handed_over).await;
        assert_eq!(cluster.leader().await, to, "asked of {asked}");
    }
    furnish(cluster.node(2), 2, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_cannot_lead_is_not_asked_to() {
    let mut cluster = EmbeddedCluster::start(3, patient).await;
    let leader = cluster.leader().await;
    let (absent, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    assert_eq!(cluster.node(other).transfer_leader(9).await, Err(HandOverError::UnknownServer(9)));

    cluster.stop_node(absent).await;
    let silent = HandOverError::Silent { name: format!("node-{absent}") };
    until("the leader misses the server", async || {
        (cluster.node(other).transfer_leader(absent).await.as_ref() == Err(&silent)).then_some(())
    })
    .await;
    assert_eq!(cluster.leader().await, leader, "and leads on");

    cluster.stop_node(leader).await;
    until("one of three leads nobody", async || {
        (cluster.node(other).transfer_leader(other).await == Err(HandOverError::NoLeader)).then_some(())
    })
    .await;
}

/// The others may have elected another one, and record more.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_does_not_take_the_word_of_a_leader_that_most_servers_do_not_hear() {
    let cluster = EmbeddedCluster::start(5, patient).await;
    let leader = cluster.leader().await;
    let [follower, others @ ..] = [1, 2, 3, 4].map(|distance| (leader + distance - 1) % 5 + 1);
    assert!(cluster.node(follower).catch_up(PATIENCE).await);
    others.iter().for_each(|node_id| cluster.set_cut(*node_id, true));
    assert!(!cluster.node(follower).catch_up(Duration::from_secs(1)).await);
    assert!(!cluster.node(leader).catch_up(Duration::from_secs(1)).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_has_another_server_lead_by_one_command() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let client = cluster.client();
    let leader = until("a leader is known", async || client.cluster().await.ok()?.leader).await;
    let named = leader % 3 + 1;
    let name = format!("node-{named}");
    let words = cluster.succeed(&["cluster", "transfer-leader", &name]).await;
    assert_eq!(words, format!("{name} leads now\n"));
    until("every server says so", async || (client.cluster().await.ok()?.leader == Some(named)).then_some(())).await;
    until("the ledger says who asked for it", async || {
        let incidents = client.incidents(&PageQuery::default()).await.ok()?.items;
        incidents
            .into_iter()
            .filter_map(|one| one.told)
            .find(|told| told.incident == "leader_named" && told.server == name)
    })
    .await;

    let (code, words) = refused(&cluster, "node-7").await;
    assert!(code == Some(2) && words.contains("there are node-1, node-2, node-3"), "{words}");
    cluster.kill(leader).await;
    until("the command says that a server which is down cannot lead", async || {
        let (code, words) = refused(&cluster, &leader.to_string()).await;
        (code == Some(1) && words.contains("does not answer, so it cannot lead")).then_some(())
    })
    .await;
}

/// Tries to have a server lead: the exit code, and what was said.
async fn refused(cluster: &ProcessCluster, server: &str) -> (Option<i32>, String) {
    let output = cluster.run(&["cluster", "transfer-leader", server]).await;
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}
