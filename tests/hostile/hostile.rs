//! Every kind of hostile caller at once.

use std::collections::{BTreeMap, BTreeSet};

use bulla_client::Stage;
use bulla_tests::embedded::until;
use bulla_tests::hostile::Hostile;
use bulla_tests::processes::ProcessCluster;
use expect_test::expect;
use tokio::task::JoinSet;

use crate::honest::Honest;
use crate::{PROGRAM, metric};

#[tokio::test(flavor = "multi_thread")]
async fn hostile_callers_are_answered_or_cut_off_while_all_others_are_served() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let mut config = cluster.config().clone();
    (config.limits.header_ms_max, config.limits.body_ms_max) = (1_000, 5_000);
    // What is too long arrives well before it is late.
    config.limits.body_bytes_max = 1 << 20;
    cluster.configure(1, &config);
    cluster.start_server(1).await;

    let server = cluster.address(1);
    let mut calls = JoinSet::new();
    for hostile in Hostile::ALL.repeat(5) {
        calls.spawn(async move { (format!("{hostile:?}"), hostile.call(server).await) });
    }
    let calls = tokio::spawn(calls.join_all());
    let honest = Honest::of(&cluster);
    while !calls.is_finished() {
        honest.call(Stage::Recorded).await;
    }
    honest.call(Stage::Sealed).await;

    let mut statuses: BTreeMap<String, BTreeSet<Vec<u16>>> = BTreeMap::new();
    for (hostile, heard) in calls.await.expect("they end") {
        statuses.entry(hostile).or_default().insert(heard);
    }
    let told: String = statuses.iter().map(|(hostile, heard)| format!("{hostile}: {heard:?}\n")).collect();
    expect![[r#"
        Deaf: {[]}
        DeepBody: {[422]}
        Garbage: {[200, 400]}
        HalfClosed: {[]}
        LongBatch: {[413]}
        LongBody: {[413]}
        LongHead: {[431]}
        Silent: {[]}
        SlowBody: {[408]}
        SlowHead: {[]}
    "#]]
    .assert_eq(&told);

    until("nothing of them is left", async || {
        let (connections, bodies) =
            (metric(&cluster, "bulla_connections").await, metric(&cluster, "bulla_long_bodies_bytes").await);
        (connections <= 2.0 && bodies == 0.0).then_some(())
    })
    .await;
}
