//! More is asked of a server than it can record.

mod http_server;

use futures::future::join_all;
use http_server::{TestServer, record_id};
use serde_json::json;

/// On one thread, so that all of the requests are there before the first is recorded.
#[tokio::test]
async fn a_full_queue_is_shown_and_refuses_for_the_time_being_and_then_has_room_again() {
    let server = TestServer::start_with(|options| {
        (options.limits.batch_bytes_max, options.raft.entry_bytes_max) = (QUEUE_BYTES, QUEUE_BYTES);
        options.limits.queue_bytes_max = QUEUE_BYTES.into();
    })
    .await;
    let enroll = |_| json!({"record_id": record_id(), "party": record_id()});
    let requests: Vec<_> = (0..QUEUE_BYTES / 100).map(enroll).collect();
    let sent = join_all(requests.iter().map(|request| server.post("/v1/parties", request)));
    let (answers, metrics) = tokio::join!(biased; tokio::task::unconstrained(sent), server.get("/metrics"));

    let waiting = metrics.text().lines().find(|line| line.starts_with("bulla_queue_bytes{")).unwrap();
    assert!(!waiting.ends_with(" 0"), "{waiting}");
    let refused: Vec<_> = requests.iter().zip(&answers).filter(|(_, answer)| answer.status != 200).collect();
    assert!((1..requests.len()).contains(&refused.len()), "{} were refused", refused.len());
    for (request, answer) in refused {
        assert!(answer.refused(429, "overloaded").retryable);
        assert_eq!(answer.header("retry-after"), "1");
        server.post("/v1/parties", request).await.recorded();
    }
}

#[tokio::test]
async fn a_server_with_as_many_states_as_it_may_have_shows_that_and_says_what_to_do() {
    let server = TestServer::start_with(|options| options.storage.states_max = 1).await;
    server.furnish().await;
    server.post("/v1/parties?wait=sealed", &json!({"party": "anybody"})).await.recorded();
    let another = json!({"record_id": record_id(), "asset": "tag:another", "class": "laptops", "owner": "anybody"});
    let problem = server.post("/v1/assets", &another).await.refused(507, "memory_full");
    assert!(problem.detail.contains("raises `states_max`"), "{problem:?}");
    let metrics = server.get("/metrics").await;
    assert!(metrics.text().contains("bulla_states{node=\"1\"} "), "{}", metrics.text());
}

/// The least that it can be.
const QUEUE_BYTES: u32 = 65_792;
