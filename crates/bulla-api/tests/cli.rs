//! The program as a shell sees it: exit codes, and sentences that say what to do.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use bulla_api::ports::free_ports;
use bulla_client::{Client, ClientOptions, PartyRequest, Stage};
use bulla_node::config::ClusterConfig;
use expect_test::{Expect, expect};
use tokio::io::AsyncBufReadExt as _;

/// Runs the program in `directory`, without the settings of whoever runs the test.
fn bulla(directory: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_bulla"))
        .args(arguments)
        .current_dir(directory)
        .env_remove("BULLA_URL")
        .env_remove("BULLA_POLICY")
        .env_remove("BULLA_CA")
        .env_remove("BULLA_TOKEN")
        .env("TMPDIR", directory)
        .output()
        .unwrap()
}

/// The exit code, what was printed, and what was complained about.
fn check(directory: &Path, arguments: &[&str], expected: &Expect) {
    let output = bulla(directory, arguments);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let code = output.status.code().unwrap();
    expected.assert_eq(&format!("exit {code}\n{}{}", text(&output.stdout), text(&output.stderr)));
}

const SERVERS: &str = "
    [[node]]
    id = 1
    name = \"north\"
    http = \"127.0.0.1:17611\"
    peer = \"127.0.0.1:17711\"
    data = \"north\"
";

#[test]
fn wrong_usage_exits_2_and_says_so() {
    let directory = tempfile::tempdir().unwrap();
    for arguments in [&["nonsense"][..], &["transfer", "tag:A"], &["init"], &["party", "add", "x", "--payload", "[]"]] {
        let output = bulla(directory.path(), arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(!output.stderr.is_empty() && output.stdout.is_empty());
    }
}

#[test]
fn settings_of_the_environment_are_followed_and_never_shown_as_usage() {
    let directory = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bulla"));
        let command = command.args(arguments).current_dir(directory.path());
        let output = command.env("BULLA_URL", "nowhere,http://127.0.0.1:1").env("BULLA_POLICY", "none").output();
        String::from_utf8(output.unwrap().stderr).unwrap()
    };
    assert!(run(&["cluster", "status"]).contains("\"nowhere\" is no URL"));
    assert!(run(&["receipt", "verify", "receipt"]).contains("cannot read the policy none"));
    assert!(run(&["asset", "show"]).contains("Usage: bulla asset show <ASSET>"));
    // Whoever does not know how to go on gets the help.
    assert!(run(&[]).contains("Exit codes:"));
}

#[test]
fn a_cluster_that_does_not_answer_exits_3() {
    let directory = tempfile::tempdir().unwrap();
    // Nobody serves on port 1.
    let arguments = ["party", "list", "--url", "http://127.0.0.1:1"];
    let output = bulla(directory.path(), &arguments);
    assert_eq!(output.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&output.stderr).contains("is the cluster running"));
    // A program that asked for JSON gets it, whatever happened.
    let output = bulla(directory.path(), &[&arguments[..], &["--json"]].concat());
    let error: serde_json::Value = serde_json::from_slice(&output.stderr).unwrap();
    assert_eq!((error["exit"].as_u64(), error["code"].as_str()), (Some(3), None));
    assert!(error["error"].as_str().unwrap().contains("is the cluster running") && output.stdout.is_empty());
}

#[test]
fn whoever_gets_no_answer_to_a_write_is_told_the_record_id_to_repeat_it_with() {
    let directory = tempfile::tempdir().unwrap();
    // It takes each request, and is gone before it answers.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || listener.incoming().for_each(|stream| drop(stream.unwrap().read(&mut [0; 4_096]))));
    let arguments = ["party", "add", "ada", "--url", &url];
    let repeat = "it may have been recorded; repeat with --record-id ";
    let output = bulla(directory.path(), &arguments);
    assert_eq!(output.status.code(), Some(3));
    let told = String::from_utf8(output.stderr).unwrap();
    let (_, record_id) = told.trim_end().split_once(repeat).unwrap_or_else(|| panic!("{told}"));
    uuid::Uuid::parse_str(record_id).unwrap();

    let output = bulla(directory.path(), &[&arguments[..], &["--json", "--record-id", record_id]].concat());
    let error: serde_json::Value = serde_json::from_slice(&output.stderr).unwrap();
    assert!(error["error"].as_str().unwrap().ends_with(&format!("{repeat}{record_id}")), "{error}");

    let never_sent = bulla(directory.path(), &["party", "add", "ada", "--url", "http://127.0.0.1:1"]);
    assert!(!String::from_utf8(never_sent.stderr).unwrap().contains(repeat), "nobody took it");
}

#[test]
fn what_cannot_be_right_is_refused_before_any_server_is_asked() {
    let directory = tempfile::tempdir().unwrap();
    check(
        directory.path(),
        &["party", "list", "--url", "ftp://127.0.0.1:1"],
        &expect![[r#"
        exit 2
        bulla: "ftp://127.0.0.1:1" is no URL of a server: those begin with http:// or https://, such as http://127.0.0.1:7601
    "#]],
    );
    check(
        directory.path(),
        &["asset", "amend", "tag:A"],
        &expect![[r#"
        exit 2
        bulla: an amendment says something: give it with --payload JSON
    "#]],
    );
    check(
        directory.path(),
        &["party", "add", "bob", "--payload", "bob@example.org"],
        &expect![[r#"
        exit 2
        error: invalid value 'bob@example.org' for '--payload <JSON>': a payload is a JSON object, such as {"note": "two scratches"}

        For more information, try '--help'.
    "#]],
    );
    check(
        directory.path(),
        &["redeem", "gold", "--from", "ada", "--quantity", "-5"],
        &expect![[r#"
        exit 2
        error: invalid value '-5' for '--quantity <QUANTITY>': a quantity is decimal digits with at most one point inside, such as 12 or 12.5

        For more information, try '--help'.
    "#]],
    );
}

#[test]
fn a_server_without_an_identity_says_what_to_run() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cluster.toml"), SERVERS).unwrap();
    check(
        directory.path(),
        &["serve", "--node", "north"],
        &expect![[r#"
        exit 2
        bulla: north holds no identity of a server; run `bulla keygen` once for the whole cluster, then `bulla init --config cluster.toml --node 1`, or `bulla node replace` if this server had a directory before
    "#]],
    );
    check(
        directory.path(),
        &["serve", "--node", "2"],
        &expect![[r#"
        exit 2
        bulla: the configuration has no node 2; it has 1 (north)
    "#]],
    );
}

#[test]
fn keys_are_made_once_and_installed_once() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cluster.toml"), SERVERS).unwrap();
    assert_eq!(bulla(directory.path(), &["keygen"]).status.code(), Some(0));
    check(
        directory.path(),
        &["keygen"],
        &expect![[r#"
        exit 2
        bulla: keys/node-1 exists, and keys are never overwritten; name another one, or move this one away
    "#]],
    );
    check(
        directory.path(),
        &["init", "--all"],
        &expect![[r#"
        exit 0
        north is ready for north; start it with `bulla serve --config cluster.toml --node 1`
    "#]],
    );
    check(
        directory.path(),
        &["init", "--node", "1"],
        &expect![[r#"
        exit 2
        bulla: north/identity already holds the keys of this node; start the node with `bulla serve`
    "#]],
    );
    // Preparing all of them goes on where it was cut off.
    check(
        directory.path(),
        &["--json", "init", "--all"],
        &expect![[r#"
        exit 0
        [{"data":"north","node_id":1}]
    "#]],
    );
    assert_eq!(bulla(directory.path(), &["policy", "--data", "north"]).status.code(), Some(0));
}

/// A directory with one server that can be started.
fn prepared() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let config = ClusterConfig::local(directory.path(), &free_ports(1).unwrap());
    std::fs::write(directory.path().join("cluster.toml"), config.to_toml()).unwrap();
    for arguments in [&["keygen"][..], &["init", "--all"]] {
        assert_eq!(bulla(directory.path(), arguments).status.code(), Some(0));
    }
    directory
}

#[tokio::test]
async fn a_server_that_is_still_opening_stops_when_it_is_told_to() {
    let directory = prepared();
    // Whoever opens a pipe to write to it waits until somebody reads: so it would be with a disk that does not answer.
    let lock = directory.path().join("node-1/lock");
    let _there_is_none = std::fs::remove_file(&lock);
    assert!(Command::new("mkfifo").arg(&lock).status().unwrap().success());
    let mut server = tokio::process::Command::new(env!("CARGO_BIN_EXE_bulla"));
    let server = server.args(["serve", "--node", "1"]).current_dir(directory.path()).kill_on_drop(true);
    let mut server = server.stderr(Stdio::null()).spawn().unwrap();
    let process = server.id().unwrap().to_string();
    let stops = async {
        while !catches_sigterm(&process) {
            tokio::task::yield_now().await;
        }
        assert!(Command::new("kill").args(["-TERM", &process]).status().unwrap().success());
        server.wait().await.unwrap()
    };
    let ended =
        tokio::time::timeout(Duration::from_secs(60), stops).await.expect("it does not open the directory first");
    assert_eq!(ended.code(), Some(0));
}

/// Whether SIGTERM, the fifteenth signal, would no more just end this process.
fn catches_sigterm(process: &str) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    u64::from_str_radix(caught.trim(), 16).unwrap() & 1 << 14 != 0
}

#[test]
fn a_server_whose_terminal_is_closed_stops_in_good_order() {
    let directory = prepared();
    // Whoever runs the tests under `nohup` has it ignore the signal otherwise.
    let mut server = Command::new("env");
    let server = server.args(["--default-signal=HUP", env!("CARGO_BIN_EXE_bulla"), "serve", "--node", "1"]);
    let mut server = server.current_dir(directory.path()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut ready = String::new();
    BufReader::new(server.stdout.take().unwrap()).read_line(&mut ready).unwrap();
    assert!(ready.contains("is ready"), "{ready}");
    assert!(Command::new("kill").args(["-HUP", &server.id().to_string()]).status().unwrap().success());
    assert_eq!(server.wait().unwrap().code(), Some(0));
}

#[tokio::test]
async fn a_server_says_what_it_found_when_it_starts() {
    let directory = prepared();
    let start = async || {
        let mut server = tokio::process::Command::new(env!("CARGO_BIN_EXE_bulla"));
        let server = server.args(["--json", "serve", "--node", "1"]).current_dir(directory.path()).kill_on_drop(true);
        let mut server = server.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let ready = tokio::io::BufReader::new(server.stdout.as_mut().unwrap()).lines().next_line().await.unwrap();
        (server, serde_json::from_str::<serde_json::Value>(&ready.unwrap()).unwrap())
    };
    let (mut server, ready) = start().await;
    let client = Client::new(ClientOptions::new([ready["url"].as_str().unwrap().to_owned()])).unwrap();
    let party = PartyRequest { record_id: None, party: "canteen".into(), event_time: None, payload: None };
    let sealed = client.enroll(party, Stage::Sealed).await.unwrap();
    server.kill().await.unwrap();

    let (_server, ready) = start().await;
    let found = &ready["recovered"];
    // The header of its block is the last leaf.
    assert_eq!([&found["blocks"], &found["leaves"]], [sealed.height + 1, sealed.leaf_index + 2], "{ready}");
    assert!(found["took_s"].as_f64() > Some(0.0), "{ready}");
}

#[test]
fn a_directory_without_a_backup_is_told_as_that() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cluster.toml"), SERVERS).unwrap();
    std::fs::create_dir(directory.path().join("empty")).unwrap();
    check(
        directory.path(),
        &["backup", "verify", "nowhere"],
        &expect![[r#"
        exit 2
        bulla: there is no backup in nowhere; name the directory that `bulla backup create --to DIR` made
    "#]],
    );
    check(
        directory.path(),
        &["backup", "restore", "empty", "--all"],
        &expect![[r#"
        exit 2
        bulla: there is no backup in empty; name the directory that `bulla backup create --to DIR` made
    "#]],
    );
}

#[test]
fn a_receipt_is_verified_without_any_server_and_a_changed_one_exits_1() {
    let directory = tempfile::tempdir().unwrap();
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../bulla-sealing/tests/golden");
    let policy = format!("{golden}/policy");
    let receipt = std::fs::read_to_string(format!("{golden}/receipt.tlog-proof")).unwrap();
    let run = |text: &str| {
        std::fs::write(directory.path().join("receipt"), text).unwrap();
        bulla(directory.path(), &["receipt", "verify", "receipt", "--policy", &policy]).status.code()
    };
    assert_eq!(run(&receipt), Some(0));
    assert_eq!(run(&receipt.replacen("index ", "index 1", 1)), Some(1));
    std::fs::write(directory.path().join("receipt"), &receipt).unwrap();
    let of_desk =
        ["receipt", "verify", "receipt", "--policy", &policy, "--asset", "00000000-0000-0002-0000-000000000001"];
    assert_eq!(bulla(directory.path(), &of_desk).status.code(), Some(1), "it is of another record");
    check(
        directory.path(),
        &["receipt", "verify", "receipt"],
        &expect![[r#"
        exit 2
        bulla: this needs a policy, the keys to believe: get one from the operator and give it with --policy FILE
    "#]],
    );
    check(
        directory.path(),
        &["receipt", "verify", "nowhere", "--policy", &policy],
        &expect![[r#"
        exit 2
        bulla: cannot read nowhere: No such file or directory (os error 2)
    "#]],
    );
}

#[test]
fn who_misses_the_signature_of_a_server_that_came_later_is_told_of_the_earlier_policy() {
    let directory = tempfile::tempdir().unwrap();
    let golden = |name: &str| {
        let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../bulla-sealing/tests/golden");
        std::fs::read_to_string(format!("{golden}/{name}")).unwrap()
    };
    let (before, receipt) = (golden("policy"), golden("receipt.tlog-proof"));
    let now = before.replace("all alpha beta gamma", "all alpha beta gamma walter");
    let (_, checkpoint) = receipt.split_once("\n\n").unwrap();
    let ledger_id = "30faf156-73d8-819f-8488-25070151baab";
    let seen = serde_json::json!({ "ledger_id": ledger_id, "newest": checkpoint, "servers": {} }).to_string();
    for (name, text) in [("before", &before), ("now", &now), ("receipt", &receipt), ("seen", &seen)] {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    check(
        directory.path(),
        &["receipt", "verify", "receipt", "--policy", "now"],
        &expect![[r#"
        exit 2
        bulla: receipt proves nothing: the checkpoint does not satisfy the policy: not sealed by all: the signatures of walter are missing; if servers were added or removed since, ask a server for a new one, or give the policy from when it was sealed
    "#]],
    );
    // Nobody serves on port 1, and what was seen is read before anybody is asked.
    let verify = ["verify", "--state", "seen", "--policy", "now", "--url", "http://127.0.0.1:1"];
    check(
        directory.path(),
        &verify,
        &expect![[r#"
        exit 2
        bulla: the state file seen cannot be used: not sealed by all: the signatures of walter are missing; if servers were added or removed since, give the policy from before that with --earlier-policy; without the file nobody would notice a history that was taken back, so find out what happened to it before you name a new one
    "#]],
    );
    let output = bulla(directory.path(), &[&verify[..], &["--earlier-policy", "before"]].concat());
    assert!(String::from_utf8_lossy(&output.stdout).contains("unreachable"), "the state file is of use");
}

#[test]
fn a_certificate_is_verified_without_any_server_and_a_changed_one_exits_1() {
    let directory = tempfile::tempdir().unwrap();
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden/data-directory-v1");
    let policy = format!("{golden}/policy.txt");
    let certificate = std::fs::read_to_string(format!("{golden}/certificate.txt")).unwrap();
    let run = |text: &str| {
        std::fs::write(directory.path().join("certificate"), text).unwrap();
        let output = bulla(directory.path(), &["certificate", "verify", "certificate", "--policy", &policy]);
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (exit, words) = run(&certificate);
    assert_eq!(exit, Some(0));
    assert!(words.starts_with("proven: This is so as of block "), "{words}");
    assert!(words.contains(": registered for "), "{words}");
    let newest = certificate.lines().find(|line| line.starts_with("record ")).unwrap();
    assert_eq!(run(&certificate.replacen(&format!("{newest}\n"), "", 1)).0, Some(1));
    assert_eq!(run(&certificate.replacen("@v1", "@v2", 1)).0, Some(2));
}

#[test]
fn a_certificate_of_another_asset_than_the_one_named_exits_1() {
    let directory = tempfile::tempdir().unwrap();
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden/data-directory-v1");
    std::fs::copy(format!("{golden}/certificate.txt"), directory.path().join("certificate")).unwrap();
    let policy = format!("{golden}/policy.txt");
    let verify = ["certificate", "verify", "certificate", "--policy", &policy, "--asset"];
    let desk = "00000000-0000-0002-0000-000000000001";
    assert_eq!(bulla(directory.path(), &[&verify[..], &[desk]].concat()).status.code(), Some(0));
    check(
        directory.path(),
        &[&verify[..], &["tag:LAPTOP-0042"]].concat(),
        &expect![[r#"
        exit 1
        bulla: certificate is the certificate of asset 00000000-0000-0002-0000-000000000001, not of what --asset and --party name
    "#]],
    );
}

/// It would read as if that party had it.
#[test]
fn a_party_is_refused_where_the_certificate_is_of_a_single_thing() {
    let directory = tempfile::tempdir().unwrap();
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden/data-directory-v1");
    std::fs::copy(format!("{golden}/certificate.txt"), directory.path().join("certificate")).unwrap();
    let policy = format!("{golden}/policy.txt");
    let desk = "00000000-0000-0002-0000-000000000001";
    check(
        directory.path(),
        &["certificate", "verify", "certificate", "--policy", &policy, "--asset", desk, "--party", "thief"],
        &expect![[r#"
        exit 1
        bulla: the asset is a single thing, with an owner and a holder, and no party has a quantity of it; ask without a party
    "#]],
    );
}

#[test]
fn a_sample_is_the_same_for_the_same_seed() {
    let directory = tempfile::tempdir().unwrap();
    let files = |out: &str, seed: &str| {
        let arguments = ["sample", "--assets", "20", "--transfers", "50", "--seed", seed, "--out", out];
        assert_eq!(bulla(directory.path(), &arguments).status.code(), Some(0));
        ["assets.csv", "transfers.csv"].map(|name| std::fs::read(directory.path().join(out).join(name)).unwrap())
    };
    assert_eq!(files("a", "1"), files("b", "1"));
    assert_ne!(files("a", "1"), files("c", "2"));
}

#[test]
fn a_file_that_cannot_be_imported_exits_2() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("assets.csv"), "Serial,Company\n1,Acme\n").unwrap();
    check(
        directory.path(),
        &["import", "--format", "snipe-it", "assets.csv"],
        &expect![[r#"
        exit 2
        bulla: cannot import assets.csv: its header has no column "Asset Tag"
    "#]],
    );
    check(
        directory.path(),
        &["import", "--format", "ndjson", "nowhere"],
        &expect![[r#"
        exit 2
        bulla: cannot import nowhere: No such file or directory (os error 2)
    "#]],
    );
}

#[test]
fn the_demo_ends_well_and_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let output = bulla(directory.path(), &["demo", "--assets", "12", "--transfers", "60", "--json"]);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(summary["rows_recorded_during_the_loss"], 12);
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn every_tampering_of_the_drill_is_noticed_by_somebody_and_healed() {
    let directory = tempfile::tempdir().unwrap();
    let output = bulla(directory.path(), &["drill", "tamper", "--json"]);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let tamperings = summary["tamperings"].as_array().unwrap();
    // No checksum tells, and nothing else that the server could have put right itself.
    let gives_away = [
        ("record", "its leaves do not lead to the root that every server signed"),
        ("state_row", "the rows of assets and positions are not what was sealed"),
        ("lookup_row", "it is not what its block says"),
        ("log_entry", "computed another root for table"),
        ("swap_blocks", "its leaves do not lead to the root that every server signed"),
    ];
    assert_eq!(tamperings.len(), gives_away.len());
    for (one, (name, how)) in tamperings.iter().zip(gives_away) {
        assert_eq!(one["tampering"], name);
        assert!(one["how"].as_str().unwrap().contains(how), "{one}");
        assert!(!one["noticed_by"].as_str().unwrap().is_empty());
        assert!(one["noticed_after_s"].as_f64().unwrap() <= one["healed_after_s"].as_f64().unwrap());
    }
    assert!(summary["leaves_verified"].as_u64().unwrap() > 0);
    assert_eq!(summary["scrub_pause_ms"], 500, "the times say little without it");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn completion_scripts_know_the_commands() {
    let directory = tempfile::tempdir().unwrap();
    let output = bulla(directory.path(), &["completion", "bash"]);
    assert!(String::from_utf8_lossy(&output.stdout).contains("receipt"));
}
