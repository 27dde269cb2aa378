//! `bulla bench` tells figures of what it has checked.

use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;
use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

#[tokio::test(flavor = "multi_thread")]
async fn a_measurement_of_servers_of_its_own_tells_rates_latencies_and_what_they_cost() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --nodes 3 --seconds 1 --callers 2 --batch 50 --assets 1024 --parties 100 --rate 1000";
    let choices = ["--readers", "2", "--choice", "zipfian", "--ids", "random"];
    let told = here.succeed(&arguments.split(' ').chain(choices).collect::<Vec<_>>()).await;
    let told: Value = serde_json::from_str(&told).unwrap();
    let measured = &told["measured"];
    assert_eq!(measured["transfers"], 1_000, "{told:#}");
    let [recorded_ms, sealed_ms] =
        ["recorded_ms", "sealed_ms"].map(|stage| measured[stage]["p50"].as_f64().expect("a median"));
    assert!(0.0 < recorded_ms && recorded_ms <= sealed_ms, "{told:#}");
    let between_ms = measured["sealed_after_recorded_ms"]["p50"].as_f64().expect("a median");
    assert!(0.0 < between_ms && between_ms <= sealed_ms, "{told:#}");
    assert!(measured["read_per_s"].as_f64() > Some(0.0), "{told:#}");
    let each = &told["each_server"];
    assert!(each["disk_bytes"]["blocks"].as_u64() > Some(0), "{told:#}");
    // More than what came, for that is in the log and in a block.
    assert!(each["written_bytes_per_transfer"].as_f64() > Some(256.0), "{told:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_server_leads_and_is_measured_through_its_api() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --embedded --seconds 1 --callers 20 --batch 1 --assets 1024 --parties 100 --rate 500";
    let told = here.succeed(&arguments.split(' ').collect::<Vec<_>>()).await;
    let told: Value = serde_json::from_str(&told).unwrap();
    assert_eq!(told["measured"]["transfers"], 500, "{told:#}");
    assert!(told["each_server"]["disk_bytes"]["blocks"].as_u64() > Some(0), "{told:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn so_many_transfers_are_sent_and_a_server_comes_back_with_its_disk_and_without() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --transfers 1234 --callers 3 --batch 100 --assets 1024 --parties 100 --comeback";
    let told = here.succeed(&arguments.split(' ').collect::<Vec<_>>()).await;
    let told: Value = serde_json::from_str(&told).unwrap();
    assert_eq!(told["measured"]["transfers"], 1_234, "{told:#}");
    let comeback = &told["comeback"];
    assert!(comeback["leaves"].as_u64() > Some(1_234 + 1_024 + 100), "{told:#}");
    assert!(comeback["started_ms"].as_u64() > Some(0) && comeback["caught_up_ms"].as_u64() > Some(0), "{told:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_runs_is_measured_with_units_in_json() {
    let cluster = ProcessCluster::start(PROGRAM, 1).await;
    let home = tempfile::tempdir().unwrap();
    let page = home.path().join("page.html");
    let arguments =
        "bench --running --seconds 1 --callers 3 --batch 7 --goods quantity --parties 20 --format json --page";
    let arguments: Vec<&str> = arguments.split(' ').chain(page.to_str()).collect();
    let words = cluster.succeed(&arguments).await;
    assert!(words.contains("transfers, each of them where it must be"), "{words}");
    let page = std::fs::read_to_string(page).unwrap();
    assert!(page.contains(words.trim_end()) && page.matches("<svg").count() == 2, "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_measurement_whose_servers_are_gone_says_so_and_does_not_wait_for_seals() {
    let cluster = ProcessCluster::start(PROGRAM, 1).await;
    let client = cluster.client();
    let arguments = "bench --running --seconds 600 --callers 2 --batch 50 --assets 1024 --parties 100";
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let gone = async {
        // More than there is before anything is moved.
        until("transfers are recorded", async || (client.cluster().await.ok()?.recorded_size > 2_000).then_some(()))
            .await;
        cluster.signal(1, "KILL").await;
    };
    let (output, ()) = tokio::join!(cluster.run(&arguments), gone);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && errors.contains("no server answered"), "{errors}");
}
