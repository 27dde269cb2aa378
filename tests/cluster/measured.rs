//! `bulla bench` tells figures of what it has checked.

use bulla_sealing::{ConfigLeaf, Policy, SigningKey};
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
    assert!(each["disk_bytes_per_record"]["blocks"].as_f64() > Some(128.0), "{told:#}");
    // More than what came, for that is in the log and in a block.
    assert!(each["written_bytes_per_transfer"].as_f64() > Some(256.0), "{told:#}");
    let processes = &told["processes"];
    assert_eq!(processes["followers_us_per_transfer"].as_array().map(Vec::len), Some(2), "{told:#}");
    assert!(processes["leader_reads_per_core_s"].as_f64() > Some(0.0), "{told:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_server_leads_and_is_measured_through_its_api() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --embedded --seconds 1 --callers 20 --batch 1 --assets 1024 --parties 100 --rate 500";
    let told = here.succeed(&arguments.split(' ').collect::<Vec<_>>()).await;
    let told: Value = serde_json::from_str(&told).unwrap();
    assert_eq!(told["measured"]["transfers"], 500, "{told:#}");
    assert!(told["processes"]["callers_us_per_transfer"].is_null(), "they are within the leader: {told:#}");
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
async fn an_only_server_comes_back_with_its_disk_alone() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "bench --nodes 1 --transfers 100 --batch 10 --assets 1024 --parties 100 --comeback";
    let words = here.succeed(&arguments.split(' ').collect::<Vec<_>>()).await;
    assert!(words.contains("a server that was killed has all") && !words.contains("empty disk"), "{words}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_runs_is_measured_with_units_in_json() {
    let cluster = ProcessCluster::start(PROGRAM, 1).await;
    let home = tempfile::tempdir().unwrap();
    let page = home.path().join("page.html");
    let url = cluster.urls().remove(0);
    let arguments = "bench --seconds 1 --callers 3 --batch 7 --goods quantity --parties 20 --format json --page";
    let arguments: Vec<&str> = arguments.split(' ').chain(page.to_str()).chain(["--url", &url]).collect();
    let words = cluster.succeed(&arguments).await;
    assert!(words.contains("transfers, each of them where it must be"), "{words}");
    assert!(words.contains("new leaves verify, signed by all servers that they name"), "{words}");
    let page = std::fs::read_to_string(page).unwrap();
    assert!(page.contains(words.trim_end()) && page.matches("<svg").count() == 2, "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_run_tell_what_they_took_and_one_that_took_too_much_has_no_figures() {
    let cluster = ProcessCluster::start(PROGRAM, 3).await;
    let urls = cluster.urls().join(",");
    let arguments = "--json bench --transfers 300 --batch 10 --assets 1024 --parties 20 --limits . --url";
    let arguments: Vec<&str> = arguments.split(' ').chain([urls.as_str()]).collect();
    let told: Value = serde_json::from_str(&cluster.succeed(&arguments).await).unwrap();
    let each = &told["each_server"];
    for kind in ["blocks", "rows", "log"] {
        assert!(each["disk_bytes_per_record"][kind].as_f64() > Some(0.0), "{kind}: {told:#}");
    }
    assert!(each["written_bytes_per_transfer"].as_f64() > Some(256.0), "{told:#}");
    assert!(each["fsyncs"].as_f64() > Some(0.0) && told["machine"]["sealed_per_sync"].as_f64() > Some(0.0), "{told:#}");
    let processes = &told["processes"];
    let followers = processes["followers_us_per_transfer"].as_array().unwrap().len();
    assert_eq!(followers + usize::from(processes["leader_us_per_transfer"].is_object()), 3, "{told:#}");

    let output = cluster.run(&[&arguments[..], &["--memory-max", "1"]].concat()).await;
    assert!(!output.status.success() && !String::from_utf8_lossy(&output.stdout).contains("per_s"), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("MiB of memory, which is more than it may"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_others_have_signed_than_the_policy_names_gets_no_figures() {
    let cluster = ProcessCluster::start(PROGRAM, 1).await;
    let genesis = std::fs::read(cluster.directory().join("keys/node-1/genesis.leaf")).unwrap();
    let mut other = ConfigLeaf::decode(&genesis).unwrap();
    other.nodes[0].public_key = SigningKey::from_bytes(&[7; 32]).verifying_key().to_bytes();
    cluster.succeed(&["party", "add", "Central stores"]).await;
    let url = cluster.urls().remove(0);
    for (policy, is_its_own) in [(cluster.policy(), true), (Policy::from_config(&other).unwrap(), false)] {
        std::fs::write(cluster.directory().join("policy.txt"), policy.to_text()).unwrap();
        let arguments = "--json bench --transfers 300 --batch 10 --assets 1024 --parties 20 --policy policy.txt --url";
        let output = cluster.run(&arguments.split(' ').chain([url.as_str()]).collect::<Vec<_>>()).await;
        let told = serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default();
        assert_eq!(told["leaves_verified"].as_u64() > Some(300), is_its_own, "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("sign"), !is_its_own, "{output:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_measurement_whose_servers_are_gone_says_so_and_does_not_wait_for_seals() {
    let cluster = ProcessCluster::start(PROGRAM, 1).await;
    let client = cluster.client();
    let arguments = "bench --seconds 600 --callers 2 --batch 50 --assets 1024 --parties 100 --url";
    let arguments = format!("{arguments} {}", cluster.urls()[0]);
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

#[tokio::test(flavor = "multi_thread")]
async fn bare_connections_carry_both_formats_and_reads_and_every_transfer_meets_its_fate() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --bare --nodes 1 --transfers 2000 --batch 100 --callers 2 --depth 2 --singles 1 \
                     --readers 1 --rejections 10 --repeats 10 --assets 1024 --parties 100";
    for choices in ["--format json", "--goods quantity", "--question nothing"] {
        let told = here.succeed(&arguments.split(' ').chain(choices.split(' ')).collect::<Vec<_>>()).await;
        let told: Value = serde_json::from_str(&told).unwrap();
        let recorded = told["measured"]["transfers"].as_u64().expect("a count");
        assert!((1_400..1_800).contains(&recorded), "four of five are new: {told:#}");
        assert!(told["measured"]["read_per_s"].as_f64() > Some(0.0), "{told:#}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn gathered_transfers_meet_their_fates_in_both_formats_and_batches_are_not_gathered() {
    let here = ProcessCluster::prepare(PROGRAM, 1).await;
    let arguments = "--json bench --gathered --nodes 1 --transfers 2000 --callers 16 --rejections 10 --repeats 10 \
                     --assets 1024 --parties 100";
    let with = |choices: &'static str| Vec::from_iter(arguments.split(' ').chain(choices.split(' ')));
    for choices in ["--batch 1 --format json", "--batch 1 --goods quantity"] {
        let told: Value = serde_json::from_str(&here.succeed(&with(choices)).await).unwrap();
        let recorded = told["measured"]["transfers"].as_u64().expect("a count");
        assert!((1_400..1_800).contains(&recorded), "four of five are new: {told:#}");
    }
    let refused = here.run(&["bench", "--gathered"]).await;
    assert!(String::from_utf8_lossy(&refused.stderr).contains("give --batch 1"), "{refused:?}");
}
