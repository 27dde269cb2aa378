//! A clock that is wrong.

use bulla_client::{PartyRequest, Stage};
use bulla_tests::chaos::hour_behind;
use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::skipped;

use crate::PROGRAM;

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_clock_is_an_hour_behind_is_named_and_signs_once_it_is_right_and_recording_goes_on() {
    let hour_behind = match hour_behind().await {
        Ok(through) => through,
        Err(why) => return skipped(&why),
    };
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let client = cluster.client();
    let enroll = async |party: &str| {
        let party = PartyRequest { record_id: None, party: party.into(), event_time: None, payload: None };
        client.enroll(party, Stage::Recorded).await.expect("a record")
    };
    let before = enroll("Ada Byron").await;
    let late = (cluster.leader().await % 3) + 1;
    cluster.stop_server(late).await;
    cluster.start_server_through(&hour_behind.each_ref().map(String::as_str), late).await;

    let recorded = enroll("Grace Hopper").await;
    assert!(recorded.time >= before.time, "{recorded:?} after {before:?}");
    until("sealing waits for that server alone", async || {
        let status = client.cluster().await.ok()?;
        let table = status.unsealed.into_iter().find(|table| table.height == recorded.height)?;
        (table.waiting_for == [format!("node-{late}")]).then_some(())
    })
    .await;
    until("the status says why", async || {
        let members = client.cluster().await.ok()?.members;
        let health = members.into_iter().find(|member| member.node_id == late)?.health?;
        (-3_660..=-3_540).contains(&health.clock_ahead_s).then_some(())
    })
    .await;
    until("its log says why", async || cluster.log(late).contains("set the clocks right").then_some(())).await;

    cluster.stop_server(late).await;
    cluster.start_server(late).await;
    until("the record is sealed", async || client.receipt(recorded.record_id, false).await.ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealing_goes_on_after_all_clocks_were_a_year_ahead_and_the_status_says_so() {
    let mut year_ahead = match hour_behind().await {
        Ok(through) => through,
        Err(why) => return skipped(&why),
    };
    year_ahead[2] = "FAKETIME=+1y".to_owned();
    let mut cluster = ProcessCluster::prepare(PROGRAM, 3).await;
    for node_id in 1..=3 {
        cluster.start_server_through(&year_ahead.each_ref().map(String::as_str), node_id).await;
    }
    cluster.succeed(&["party", "add", "Ada Byron"]).await;
    for node_id in 1..=3 {
        cluster.stop_server(node_id).await;
    }
    for node_id in 1..=3 {
        cluster.start_server(node_id).await;
    }
    cluster.succeed(&["party", "add", "Grace Hopper", "--wait", "sealed"]).await;
    let status = cluster.succeed(&["cluster", "status"]).await;
    assert!(status.contains("WARNING: the ledger's time"), "{status}");
    let metrics = bulla_tests::http::get(&cluster.urls()[0], "/metrics", &[]).await;
    let line = metrics.text().lines().find(|line| line.starts_with("bulla_ledger_time_ahead_seconds")).unwrap();
    assert!(line.rsplit(' ').next().unwrap().parse::<f64>().unwrap() > 360.0 * 86_400.0, "{line}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_node_does_not_believe_a_jump_of_a_year() {
    let mut through = match hour_behind().await {
        Ok(through) => through.to_vec(),
        Err(why) => return skipped(&why),
    };
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let offset = cluster.directory().join("offset");
    std::fs::write(&offset, "+0").unwrap();
    through[2] = format!("FAKETIME_TIMESTAMP_FILE={}", offset.display());
    through.push("FAKETIME_NO_CACHE=1".to_owned());
    cluster.start_server_through(&through.iter().map(String::as_str).collect::<Vec<_>>(), 1).await;
    let client = cluster.client();
    let enroll = async |party: &str| {
        let party = PartyRequest { record_id: None, party: party.into(), event_time: None, payload: None };
        client.enroll(party, Stage::Recorded).await.expect("a record").time.micros
    };
    let before_us = enroll("Ada Byron").await;
    std::fs::write(offset.with_extension("new"), "+1y").unwrap();
    std::fs::rename(offset.with_extension("new"), &offset).unwrap();
    assert!(enroll("Grace Hopper").await < before_us + 3_600_000_000);
    assert_eq!(client.cluster_report().await.unwrap().warnings[0].code, "clock_jumped");
}
