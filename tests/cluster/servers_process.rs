//! An operator adds a server and removes another, as the commands' own help says.

use bulla_tests::embedded::until;
use bulla_tests::http::get;
use bulla_tests::processes::ProcessCluster;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

#[tokio::test(flavor = "multi_thread")]
async fn servers_are_added_and_replaced_when_one_has_left_and_no_configuration_names_it_any_more() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    cluster.succeed(&["party", "add", "Central stores"]).await;
    cluster.succeed(&["cluster", "remove", "node-3"]).await;
    cluster.stop_server(3).await;
    cluster.expect_one_more();
    cluster.reconfigure(|config| config.nodes.retain(|node| node.id != 3));
    for node_id in [1, 2] {
        cluster.stop_server(node_id).await;
        cluster.start_server(node_id).await;
    }
    cluster.succeed(&["keygen", "--add", "4", "--out", "keys"]).await;
    cluster.succeed(&["init", "--node", "4", "--keys", "keys"]).await;
    cluster.start_server(4).await;
    let early = cluster.run(&["cluster", "promote", "node-4"]).await;
    assert!(String::from_utf8_lossy(&early.stderr).contains("add --learner"), "{early:?}");
    cluster.succeed(&["cluster", "add", "node-4", "--learner"]).await;
    assert!(!cluster.succeed(&["policy"]).await.contains("node-4"));
    assert_eq!(cluster.succeed(&["cluster", "remove", "node-4"]).await, "node-4 follows no more, so stop it\n");
    cluster.succeed(&["cluster", "add", "node-4", "--learner"]).await;
    let learner = cluster.address(4).to_string();
    assert_eq!(get(&learner, "/v1/parties", &[]).await.status, 503, "nobody tells a learner that it was sent away");
    cluster.succeed(&["cluster", "promote", "node-4"]).await;
    until("it answers reads", async || (get(&learner, "/v1/parties", &[]).await.status == 200).then_some(())).await;
    assert!(cluster.succeed(&["policy"]).await.contains("node-4"));

    cluster.kill(2).await;
    std::fs::remove_dir_all(&cluster.config().node(2).unwrap().data).unwrap();
    cluster.replace(2).await;
    cluster.start_server(2).await;
    cluster.succeed(&["party", "add", "Ada Byron", "--wait", "sealed"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_adds_a_server_and_removes_another_while_the_others_go_on() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    cluster.succeed(&["party", "add", "Central stores"]).await;
    std::fs::write(cluster.directory().join("founders.txt"), cluster.policy().to_text()).unwrap();
    cluster.expect_one_more();
    for node_id in 1..=3 {
        cluster.stop_server(node_id).await;
        cluster.start_server(node_id).await;
    }
    cluster.succeed(&["keygen", "--add", "4", "--out", "keys"]).await;
    cluster.succeed(&["init", "--node", "4", "--keys", "keys"]).await;
    cluster.start_server(4).await;
    let words = cluster.succeed(&["cluster", "add", "node-4"]).await;
    assert!(words.starts_with("node-4 signs and votes now"), "{words}");
    let words = cluster.succeed(&["cluster", "remove", "node-1"]).await;
    assert!(words.starts_with("node-1 belongs to the ledger no more"), "{words}");
    cluster.stop_server(1).await;

    cluster.succeed(&["party", "add", "Ada Byron"]).await;
    let status = cluster.succeed(&["cluster", "status"]).await;
    let acts = cluster.succeed(&["cluster", "incidents"]).await;
    assert!(acts.contains("asked that it be added") && acts.contains("asked that it be removed"), "{acts}");
    assert!(!status.contains("node-1") && status.contains("node-4"), "{status}");
    let policy = cluster.succeed(&["policy"]).await;
    std::fs::write(cluster.directory().join("policy.txt"), policy).unwrap();
    let url = format!("http://{}", cluster.config().node(2).unwrap().http);
    let words = cluster.succeed(&["verify", "--url", &url, "--policy", "policy.txt"]).await;
    assert_eq!(words.matches("signed by node-2, node-3, node-4").count(), 3, "{words}");
    cluster.stop_server(2).await;
    let words = cluster.succeed(&["verify", "--data", "data/node-2", "--policy", "policy.txt"]).await;
    assert!(words.contains("everything is as it was sealed"), "{words}");

    // Who signs now is written in the files, by whoever wrote them. For those who believe the founders that is not enough.
    std::fs::remove_file(cluster.directory().join("data/node-2/configurations")).unwrap();
    let output = cluster.run(&["verify", "--data", "data/node-2", "--policy", "founders.txt"]).await;
    let words = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(2), "{words}");
    assert!(words.contains("signature_missing"), "{words}");
}
