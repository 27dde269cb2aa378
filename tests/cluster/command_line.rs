//! Output that cannot be written, paths that are none, and evidence that went through mail.

use std::fs::{self, File};
use std::process::Stdio;

use bulla_tests::embedded::{PATIENCE, until};
use bulla_tests::http::get;
use bulla_tests::standalone::Shell;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

fn full() -> Stdio {
    File::options().write(true).open("/dev/full").unwrap().into()
}

fn closed() -> Stdio {
    std::io::pipe().unwrap().1.into()
}

/// Exit code and standard error.
async fn run_into(shell: &Shell, arguments: &[&str], out: Stdio) -> (Option<i32>, String) {
    let process = shell.command(arguments).stdout(out).stderr(Stdio::piped()).spawn().unwrap();
    let output = process.wait_with_output().await.unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[tokio::test]
async fn output_that_is_lost_is_a_failure_unless_the_reader_left() {
    let shell = Shell::new(PROGRAM);
    for arguments in [&["--help"][..], &["completion", "bash"], &["token", "list", "--data", "ledger"]] {
        let (code, said) = run_into(&shell, arguments, full()).await;
        assert!(code == Some(2) && said.contains("cannot write to standard output"), "{arguments:?}: {code:?} {said}");
        assert_eq!(run_into(&shell, arguments, closed()).await, (Some(0), String::new()), "{arguments:?}");
    }
    let create = ["token", "create", "ada", "--role", "admin", "--data", "ledger", "--out", "ada.token"];
    for (arguments, out) in [(&create[..7], full()), (&create[..7], closed()), (&create, full())] {
        let (code, said) = run_into(&shell, arguments, out).await;
        assert!(code == Some(2) && said.contains("no token was created"), "{code:?} {said}");
    }
    assert_eq!(shell.succeed(&["token", "list", "--data", "ledger"]).await, "no tokens\n");
    assert!(!shell.path("ada.token").exists());
}

#[tokio::test]
async fn a_url_is_no_path_and_a_tilde_is_the_home_directory() {
    let shell = Shell::new(PROGRAM);
    for command in [&["backup", "create", "--to"][..], &["serve", "--data"], &["verify", "--policy"], &["import"]] {
        let said = shell.refused(&[command, &["s3://bucket/x"]].concat()).await;
        assert!(said.contains("this is a URL"), "{said}");
    }
    let mut sample = shell.command(&["sample", "--transfers", "1", "--out=~/sample"]);
    assert!(sample.env("HOME", shell.path("home")).output().await.unwrap().status.success());
    assert!(shell.path("home/sample/assets.csv").exists() && !shell.path("~").exists() && !shell.path("s3:").exists());
}

#[tokio::test]
async fn only_a_receipt_that_was_changed_exits_with_1() {
    let shell = Shell::new(PROGRAM);
    let node = shell.serve_data("ledger").await;
    let added = shell.json(&["party", "add", "Ada Byron", "--wait", "sealed"]).await;
    let id = added["record_id"].as_str().unwrap();
    let receipt = shell.succeed(&["receipt", "get", id, "--policy", "ledger/policy.txt"]).await;
    node.stop().await;
    let policy = fs::read_to_string(shell.path("ledger/policy.txt")).unwrap();
    let verify = async |receipt: &[u8], policy: &[u8]| {
        fs::write(shell.path("receipt"), receipt).and(fs::write(shell.path("policy"), policy)).unwrap();
        shell.run(&["receipt", "verify", "receipt", "--policy", "policy"]).await.status.code().unwrap()
    };

    let resaved: [fn(&str) -> Vec<u8>; 5] = [
        |text| text.replace('\n', "\r\n").into(),
        |text| format!("\u{feff}{text}\n").into(),
        |text| format!("\n{}", text.replace('\n', " \n").trim_end()).into(),
        |text| format!("\u{feff}{text}").replace('\n', "\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for (place, resave) in resaved.iter().enumerate() {
        assert_eq!(verify(&resave(&receipt), &resave(&policy)).await, 0, "form {place}");
    }
    assert_eq!(verify(&receipt.as_bytes()[..receipt.len() / 2], policy.as_bytes()).await, 2);
    // As under the policy of a later membership, a node's signature is missing.
    let (without_node, _) = receipt.trim_end().rsplit_once('\n').unwrap();
    assert_eq!(verify(without_node.as_bytes(), policy.as_bytes()).await, 2);
    assert_eq!(verify(receipt.replace("\nindex 1\n", "\nindex 0\n").as_bytes(), policy.as_bytes()).await, 1);

    File::create(shell.path("huge")).unwrap().set_len(1 << 30).unwrap();
    let said = shell.refused(&["receipt", "verify", "huge", "--policy", "policy"]).await;
    assert!(said.contains("is it the right file?"), "{said}");
}

#[tokio::test]
async fn lost_and_found_does_not_make_a_directory_used() {
    let shell = Shell::new(PROGRAM);
    shell.succeed(&["config", "init", "--nodes", "1"]).await;
    let restored = bulla_node::config::ClusterConfig::load(&shell.path("cluster.toml")).unwrap().nodes.remove(0).data;
    for directory in [shell.path("ledger"), shell.path("backup"), restored] {
        fs::create_dir_all(directory.join("lost+found")).unwrap();
    }
    let node = shell.serve_data("ledger").await;
    shell.succeed(&["party", "add", "Ada Byron", "--wait", "sealed"]).await;
    shell.succeed(&["backup", "create", "--to", "backup"]).await;
    node.stop().await;
    shell.succeed(&["backup", "restore", "backup", "--all"]).await;
}

#[tokio::test]
async fn a_node_whose_log_cannot_be_written_records_and_stops() {
    let (_stalled_reader, stalled) = std::io::pipe().unwrap();
    for log in [full(), closed(), stalled.into()] {
        let shell = Shell::new(PROGRAM);
        let address = format!("127.0.0.1:{}", shell.port());
        let mut serve = shell.command(&["serve", "--data", "ledger", "--listen", &address]);
        let mut node = serve.env("RUST_LOG", "trace").stdout(Stdio::null()).stderr(log).spawn().unwrap();
        let record = async || {
            let party = format!("party {}", uuid::Uuid::now_v7());
            shell.run(&["party", "add", &party]).await.status.success().then_some(())
        };
        until("it records", record).await;
        until("it counts dropped lines", async || {
            record().await?;
            let metrics = get(&address, "/metrics", &[]).await;
            let count = metrics.text().lines().find_map(|line| line.strip_prefix("bulla_log_lines_dropped_total "))?;
            (count != "0").then_some(())
        })
        .await;
        assert_eq!(record().await, Some(()));
        std::process::Command::new("kill").arg(node.id().unwrap().to_string()).status().unwrap();
        assert!(tokio::time::timeout(PATIENCE, node.wait()).await.unwrap().unwrap().success());
    }
}
