//! A leader sleeps while the others go on, and finds a question waiting when it wakes up.

use bulla_client::{Named, PartyRequest, Stage};
use bulla_tests::embedded::until;
use bulla_tests::http::get;
use bulla_tests::processes::ProcessCluster;
use uuid::Uuid;

use crate::PROGRAM;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_wakes_up_answers_no_linearizable_read_from_before_it_slept() {
    let cluster = ProcessCluster::start(PROGRAM, 3).await;
    let sleeper = cluster.leader().await;
    cluster.signal(sleeper, "STOP").await;
    let other = cluster.client_of_server(sleeper % 3 + 1);
    let party = Uuid::from_u128(7);
    let enroll = PartyRequest { record_id: Some(party), party: Named::Id(party), event_time: None, payload: None };
    until("the others record", async || other.enroll(enroll.clone(), Stage::Recorded).await.ok()).await;

    let address = cluster.address(sleeper).to_string();
    let read = until("it has caught up", async || {
        Some(get(&address, "/v1/parties", &[("bulla-read", "linearizable")]).await).filter(|read| read.status != 503)
    });
    let (read, ()) = tokio::join!(read, cluster.signal(sleeper, "CONT"));
    assert!(read.text().contains(&party.to_string()), "{}: {}", read.status, read.text());
}
