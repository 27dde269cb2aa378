//! A data directory, a backup and evidence that the released program wrote work with today's.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use bulla_api::ports::free_port;
use bulla_node::config::{ClusterConfig, Ports};
use bulla_tests::standalone::Shell;
use bulla_tests::sweep::copy;
use serde_json::Value;

use crate::golden;

/// A copy of the files, with the permissions that git does not keep.
fn released() -> Shell {
    let shell = Shell::new(env!("CARGO_BIN_EXE_bulla-under-test"));
    copy(&golden("release-21c9e95"), &shell.path(""));
    for key in ["node.key", "log.key", "tls.key", "http.key"] {
        fs::set_permissions(shell.path("node-1/identity").join(key), fs::Permissions::from_mode(0o600)).unwrap();
    }
    shell
}

/// Whether `now` has every field of `then`, with the same value. Fields may be added.
fn keeps(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(_), Value::Object(then)) => then.iter().all(|(name, then)| keeps(&now[name], then)),
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| keeps(now, then))
        }
        _ => now == then,
    }
}

async fn answers_as_it_did_and_goes_on(shell: &Shell) {
    shell.succeed(&["party", "add", "Newcomer", "--wait", "sealed"]).await;
    for line in fs::read_to_string(shell.path("answers.jsonl")).unwrap().lines() {
        let then: Value = serde_json::from_str(line).unwrap();
        let arguments: Vec<&str> = then["arguments"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
        let now = shell.json(&arguments).await;
        assert!(keeps(&now, &then["answer"]), "{now}\nwas {line}");
    }
}

#[tokio::test]
async fn its_data_directory_verifies_and_serves_everything_that_it_had() {
    let shell = released();
    shell.succeed(&["verify", "--data", "node-1", "--policy", "policy.txt"]).await;
    let _node = shell.serve_data("node-1").await;
    answers_as_it_did_and_goes_on(&shell).await;
    assert!(shell.succeed(&["party", "list"]).await.contains("Only in the Raft log"));
    shell.succeed(&["verify", "--policy", "policy.txt"]).await;
    assert!(shell.json(&["backup", "create", "--to", "backup"]).await["new_blocks"].as_u64() > Some(0));
    shell.succeed(&["backup", "verify", "backup", "--policy", "policy.txt"]).await;
}

#[tokio::test]
async fn its_backup_verifies_and_restores() {
    let shell = released();
    shell.succeed(&["backup", "verify", "backup", "--policy", "policy.txt"]).await;
    let config = ClusterConfig::local("restored".as_ref(), &[Ports { http: shell.port(), peer: free_port().unwrap() }]);
    fs::write(shell.path("cluster.toml"), config.to_toml()).unwrap();
    shell.succeed(&["backup", "restore", "backup", "--all"]).await;
    let _node = shell.serve(&["--node", "1"]).await;
    answers_as_it_did_and_goes_on(&shell).await;
}

#[tokio::test]
async fn its_evidence_verifies() {
    let shell = released();
    for [kind, file] in [["receipt", "receipt.txt"], ["certificate", "certificate.txt"], ["asset", "proof.txt"]] {
        shell.succeed(&[kind, "verify", file, "--policy", "policy.txt", "--asset", "tag:L-1"]).await;
    }
}
