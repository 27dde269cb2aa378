//! `bulla serve --data` runs a one-node ledger without any set-up, and `bulla config init` grows it into a cluster.

use std::fs;
use std::process::Stdio;

use bulla_api::ports::free_port;
use bulla_node::Node;
use bulla_tests::standalone::Shell;
use tokio::io::{AsyncBufReadExt, BufReader};

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

/// Enrolls a party, and keeps the receipt in a file of its name.
async fn enroll(shell: &Shell, name: &str) {
    let record = shell.json(&["party", "add", name, "--wait", "sealed"]).await;
    fs::write(shell.path("now.txt"), shell.succeed(&["policy"]).await).unwrap();
    let receipt =
        shell.succeed(&["receipt", "get", record["record_id"].as_str().unwrap(), "--policy", "now.txt"]).await;
    fs::write(shell.path(name), receipt).unwrap();
}

/// Runs the commands that `bulla config init` printed, on free ports, and returns the nodes that they started.
async fn follow(shell: &Shell, printed: &str) -> Vec<bulla_tests::standalone::Serving> {
    let mut config = fs::read_to_string(shell.path("cluster.toml")).unwrap();
    for port in [7601, 7602, 7603, 7701, 7702, 7703] {
        let free = if port == 7601 { shell.port() } else { free_port().unwrap() };
        config = config.replace(&format!(":{port}\""), &format!(":{free}\""));
    }
    fs::write(shell.path("cluster.toml"), config).unwrap();
    let mut nodes = Vec::new();
    for line in printed.lines().filter_map(|line| line.strip_prefix("  bulla ")) {
        match &line.split(' ').collect::<Vec<_>>()[..] {
            ["serve", arguments @ ..] => nodes.push(shell.serve(arguments).await),
            arguments => drop(shell.succeed(arguments).await),
        }
    }
    nodes
}

#[tokio::test]
async fn a_ledger_is_created_on_first_start_and_reopened_afterwards() {
    let shell = Shell::new(PROGRAM);
    let node = shell.serve_data("ledger").await;
    let first = node.ready.clone();
    assert_eq!((first["created"].as_bool(), first["policy"].as_str()), (Some(true), Some("ledger/policy.txt")));
    enroll(&shell, "Ada").await;
    let other_port = format!("127.0.0.1:{}", free_port().unwrap());
    let second = shell.refused(&["serve", "--data", "ledger", "--listen", &other_port]).await;
    assert!(second.contains("in use by another process"), "{second}");
    node.stop().await;

    shell.succeed(&["receipt", "verify", "Ada", "--policy", "ledger/policy.txt"]).await;
    let node = shell.serve_data("ledger").await;
    assert_eq!((&node.ready["ledger_id"], node.ready["created"].as_bool()), (&first["ledger_id"], Some(false)));
    assert!(shell.succeed(&["party", "list"]).await.contains("Ada"));
}

#[tokio::test]
async fn the_commands_that_it_prints_work_when_pasted_into_a_shell() {
    let shell = Shell::new(PROGRAM);
    let listen = format!("127.0.0.1:{}", shell.port());
    let mut serve = shell.command(&["serve", "--data", "Ada's ledger", "--listen", &listen]);
    let mut node = serve.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let (mut lines, mut script) = (BufReader::new(node.stdout.take().unwrap()).lines(), String::new());
    while !script.contains("bulla party") {
        let line = lines.next_line().await.unwrap().expect("it names a command");
        script.extend(line.strip_prefix("  ").map(|command| format!("{command}\n")));
    }
    let script = format!("bulla() {{ '{PROGRAM}' \"$@\"; }}\n{script}");
    let pasted = tokio::process::Command::new("sh").args(["-ec", &script]).current_dir("/").output().await.unwrap();
    assert!(pasted.status.success(), "{script}{pasted:?}");
    assert!(shell.succeed(&["party", "list"]).await.contains("Ada Byron"));
}

#[tokio::test]
async fn an_address_that_is_not_loopback_needs_a_token_and_gets_tls() {
    let shell = Shell::new(PROGRAM);
    let listen = ["--data", "ledger", "--listen", &format!("0.0.0.0:{}", shell.port())];
    let refused = shell.refused(&[&["serve"], &listen[..]].concat()).await;
    assert!(refused.contains("`bulla token create admin --role admin --data ledger`"), "{refused}");
    assert!(!shell.path("ledger").exists());

    shell.succeed(&["token", "create", "admin", "--role", "admin", "--data", "ledger", "--out", "token"]).await;
    let node = shell.serve(&listen).await;
    let url = format!("https://127.0.0.1:{}", shell.port());
    assert_eq!(node.ready["url"], format!("https://localhost:{}", shell.port()));
    let add = ["party", "add", "Ada", "--url", &url, "--ca", "ledger/identity/ca.crt"];
    assert!(shell.refused(&add).await.contains("token_missing"));
    shell.succeed(&[&add[..], &["--token-file", "token"]].concat()).await;
}

#[tokio::test]
async fn a_directory_that_holds_something_else_is_refused_and_left_alone() {
    let shell = Shell::new(PROGRAM);
    fs::create_dir(shell.path("home")).unwrap();
    fs::write(shell.path("home/notes.txt"), "mine").unwrap();
    assert!(shell.refused(&["serve", "--data", "home"]).await.contains("holds \"notes.txt\" and no ledger"));
    assert!(shell.refused(&["serve", "--data", "home/notes.txt"]).await.contains("as a data directory"));
    assert_eq!(fs::read_dir(shell.path("home")).unwrap().count(), 1);

    let node = shell.serve_data("ledger").await;
    enroll(&shell, "Ada").await;
    shell.succeed(&["backup", "create", "--to", "backup"]).await;
    node.stop().await;
    assert!(shell.refused(&["serve", "--data", "backup"]).await.contains("is a backup"));
}

#[tokio::test]
async fn a_first_start_that_was_interrupted_is_completed_by_the_next() {
    let shell = Shell::new(PROGRAM);
    for leftover in ["ledger/lost+found", "ledger/identity.partial"] {
        fs::create_dir_all(shell.path(leftover)).unwrap();
    }
    let ledger_id = shell.serve_data("ledger").await.ready["ledger_id"].clone();
    // As a crash leaves it while the keys are written, and while they are installed.
    for removed in [&["http.key", "http.crt", "tls.key", "tls.crt", "ca.crt"][..], &["ca.crt"]] {
        removed.iter().for_each(|name| fs::remove_file(shell.path("ledger/identity").join(name)).unwrap());
        if removed.len() > 1 {
            fs::rename(shell.path("ledger/keys"), shell.path("ledger/keys.partial")).unwrap();
        }
        let node = shell.serve_data("ledger").await;
        assert_eq!(node.ready["ledger_id"], ledger_id);
        node.stop().await;
        let authority = |directory: &str| fs::read(shell.path(directory).join("ca.crt")).unwrap();
        assert_eq!(authority("ledger/keys"), authority("ledger/identity"));
    }
}

#[tokio::test]
async fn one_node_grows_into_three_with_its_data() {
    for is_embedded_first in [false, true] {
        let shell = Shell::new(PROGRAM);
        if is_embedded_first {
            Node::single(shell.path("ledger")).await.unwrap().shutdown().await;
        }
        let node = shell.serve_data("ledger").await;
        enroll(&shell, "Ada").await;
        node.stop().await;

        let nodes = follow(&shell, &shell.succeed(&["config", "init", "--nodes", "3", "--data", "ledger"]).await).await;
        enroll(&shell, "Bob").await;
        let policy = shell.succeed(&["policy", "--data", "ledger"]).await;
        assert!(policy.contains("node-1 node-2 node-3"), "{policy}");
        fs::write(shell.path("policy.txt"), policy).unwrap();
        shell.succeed(&["verify", "--policy", "policy.txt"]).await;
        shell.succeed(&["receipt", "verify", "Bob", "--policy", "policy.txt"]).await;
        shell.succeed(&["receipt", "verify", "Ada", "--policy", "ledger/policy.txt"]).await;

        let [first, _second, third] = <[_; 3]>::try_from(nodes).ok().expect("three nodes");
        first.stop().await;
        let url = third.ready["url"].as_str().unwrap();
        shell.succeed(&["party", "add", "Cy", "--url", url]).await;
        let parties = shell.succeed(&["party", "list", "--url", url]).await;
        assert!(["Ada", "Bob", "Cy"].iter().all(|name| parties.contains(name)), "{parties}");
        assert!(shell.refused(&["serve", "--data", "ledger"]).await.contains("--config FILE --node 1"));
    }
}

#[tokio::test]
async fn a_generated_configuration_starts_a_cluster_and_is_never_overwritten() {
    let shell = Shell::new(PROGRAM);
    assert!(shell.refused(&["config", "init", "--nodes", "4"]).await.contains("--nodes 3 or --nodes 5"));
    assert!(shell.refused(&["config", "init", "--data", "nowhere"]).await.contains("no ledger in nowhere"));
    let nodes = follow(&shell, &shell.succeed(&["config", "init", "--nodes", "3"]).await).await;
    assert_eq!(nodes.len(), 3);
    enroll(&shell, "Ada").await;
    assert!(shell.refused(&["config", "init"]).await.contains("cluster.toml exists"));
}
