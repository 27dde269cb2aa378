//! Five servers, of which any two may be lost.

use bulla_client::{Client, ClientError, ClientOptions, PartyRequest, Stage};
use bulla_tests::chaos::{ENOUGH, Load};

use crate::apart;

#[tokio::test]
async fn five_servers_go_on_without_two_and_acknowledge_nothing_without_three() {
    let mut cluster = apart(5).await;
    let mut config = cluster.config().clone();
    config.limits.request_ms_max = 1_000;
    for node_id in 1..=5 {
        cluster.configure(node_id, &config);
        cluster.start_server(node_id).await;
    }
    let load = Load::start(&cluster.urls(), 4, 0).await;
    let leader = cluster.leader().await;
    let followers: Vec<u64> = (1..=5).filter(|node_id| *node_id != leader).collect();
    cluster.kill(leader).await;
    cluster.kill(followers[0]).await;
    load.goes_on(ENOUGH).await;

    cluster.kill(followers[1]).await;
    for node_id in &followers[2..] {
        let url = cluster.address(*node_id).to_string();
        let options = ClientOptions { attempts_max: 1, ..ClientOptions::new([format!("http://{url}")]) };
        let client = Client::new(options).expect("an endpoint");
        let party = PartyRequest { record_id: None, party: "Nobody".into(), event_time: None, payload: None };
        match client.enroll(party, Stage::Recorded).await {
            Err(ClientError::Undecided { source, .. }) => match *source {
                ClientError::Refused(problem) => assert!(problem.status == 503 && problem.retryable, "{problem}"),
                other => panic!("two servers of five answered {other}"),
            },
            other => panic!("two servers of five answered {other:?}"),
        }
    }
    for node_id in [leader, followers[0], followers[1]] {
        cluster.start_server(node_id).await;
    }
    load.goes_on(ENOUGH).await;
    load.end().await.check_everywhere(&cluster).await;
}
