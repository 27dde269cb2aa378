//! The token transfers of two real Ethereum blocks, imported into a one-node ledger that is then restarted.

use std::fs;
use std::path::Path;

use bulla_client::{Client, ClientOptions};
use bulla_tests::embedded::until;
use bulla_tests::standalone::Shell;
use bulla_tests::tell::tell;

use crate::PROGRAM;
use crate::books::{Books, State};
use crate::moves::{CSV_HEADER, Move, csv_rows};

/// One line of ethereum-etl's output. Values have up to 103 bits, which `serde_json::Value` would round.
fn moved(line: &str) -> Move {
    let field = |name: &str| {
        let (_, rest) = line.split_once(&format!("\"{name}\": ")).unwrap();
        rest.split([',', '}']).next().unwrap().trim_matches('"').to_owned()
    };
    let party = |name| Some(field(name)).filter(|address| !address[2..].bytes().all(|digit| digit == b'0'));
    Move {
        time: field("item_timestamp"),
        asset: format!("erc20:{}", field("token_address")),
        from: party("from_address"),
        to: party("to_address"),
        units: field("value").parse().unwrap(),
        reference: field("item_id"),
    }
}

#[tokio::test]
async fn every_balance_is_right_after_a_restart_and_the_ledger_verifies() {
    // The data is published by others and is not part of this repository.
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/data/erc-transfers-17173049.json");
    let Ok(lines) = fs::read_to_string(&file) else { return tell(&format!("skipped, for lack of {}", file.display())) };
    let moves: Vec<Move> = lines.lines().map(moved).collect();
    assert_eq!(moves.len(), 291);
    let shell = Shell::new(PROGRAM);
    fs::write(shell.path("transfers.csv"), CSV_HEADER.to_owned() + &csv_rows(&moves)).unwrap();

    let node = shell.serve_data("ledger").await;
    let import =
        shell.run(&["--json", "import", "--format", "transfers-csv", "--opening", "issue", "transfers.csv"]).await;
    let report: serde_json::Value = serde_json::from_slice(&import.stdout).unwrap();
    let impossible = moves.iter().filter(|moved| moved.refusal().is_some()).count();
    assert_eq!([&report["recorded"], &report["refused"]], [291 - impossible, impossible], "{report}");
    node.stop().await;

    let node = shell.serve_data("ledger").await;
    let client = Client::new(ClientOptions::new([node.ready["url"].as_str().unwrap()])).unwrap();
    until("the node leads", async || client.ready().await.ok()).await;
    let ledger_id = node.ready["ledger_id"].as_str().unwrap().parse().unwrap();
    State::of(&client).await.unwrap().assert_is(&Books::of(&moves), ledger_id);
    shell.succeed(&["party", "add", "Auditor", "--wait", "sealed"]).await;
    shell.succeed(&["verify", "--policy", "ledger/policy.txt"]).await;
    let history = shell.json(&["asset", "history", &moves[0].asset]).await;
    let receipt = shell
        .succeed(&[
            "receipt",
            "get",
            history["items"][0]["record_id"].as_str().unwrap(),
            "--policy",
            "ledger/policy.txt",
        ])
        .await;
    node.stop().await;

    fs::write(shell.path("receipt.txt"), receipt).unwrap();
    shell
        .succeed(&["receipt", "verify", "receipt.txt", "--policy", "ledger/policy.txt", "--asset", &moves[0].asset])
        .await;
    shell.succeed(&["verify", "--data", "ledger"]).await;
}
