//! Acts that are asked for at the same time share a request, and nothing else: each has its own fate.

mod http_server;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use bulla_client::{Client, ClientError, ClientOptions, CompactAnswer, Gatherer, TransferRequest};
use bulla_ledger::{PartyId, RecordId, Transfer};
use futures::FutureExt;
use futures::future::join_all;
use http_server::{TestServer, record_id};
use serde_json::json;
use tokio::net::TcpListener;
use tower::ServiceExt;

/// What becomes of a request on its way.
#[derive(Clone, Copy)]
enum Mishap {
    AnswerLost,
    TurnedAway,
}

/// A gatherer that tries once, whose first requests meet these mishaps; and how many it has sent.
async fn gatherer(server: &TestServer, mishaps: &'static [Mishap]) -> (Gatherer, impl Fn() -> usize) {
    let (router, requests) = (server.router.clone(), Arc::new(AtomicUsize::new(0)));
    let counted = requests.clone();
    let gateway = Router::new().fallback(async move |request: Request| {
        match mishaps.get(counted.fetch_add(1, Ordering::Relaxed)) {
            None => router.oneshot(request).await,
            Some(Mishap::AnswerLost) => router.oneshot(request).await.map(|_| StatusCode::BAD_GATEWAY.into_response()),
            Some(Mishap::TurnedAway) => Ok(StatusCode::FORBIDDEN.into_response()),
        }
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let options = ClientOptions::new([format!("http://{}", listener.local_addr().unwrap())]);
    tokio::spawn(async move { axum::serve(listener, gateway).await });
    let client = Client::new(ClientOptions { attempts_max: 1, ..options }).unwrap();
    (Gatherer::new(client), move || requests.load(Ordering::Relaxed))
}

fn enroll(party: &str) -> TransferRequest {
    serde_json::from_value(json!({"act": "enroll", "party": party})).unwrap()
}

#[tokio::test]
async fn acts_share_one_request_and_one_that_is_refused_is_told_so_as_if_it_were_alone() {
    let server = TestServer::start_unsealed().await;
    let (gatherer, requests) = gatherer(&server, &[]).await;
    let answers = join_all(["ada", "ada", "bob"].map(|party| gatherer.submit(enroll(party)))).await;
    let [Ok(ada), Err(ClientError::Refused(again)), Ok(bob)] = &answers[..] else { panic!("{answers:?}") };
    assert_eq!((ada.leaf_index + 1, requests()), (bob.leaf_index, 1));
    assert_eq!(json!(again), server.post("/v1/transfers", &json!(enroll("ada"))).await.json());
}

#[tokio::test]
async fn more_acts_than_fit_in_a_request_are_each_told_their_own_leaf() {
    let server = TestServer::start_unsealed().await;
    let (gatherer, requests) = gatherer(&server, &[]).await;
    let transfers = Vec::from_iter((0..1_200).map(|_| Transfer::enroll(RecordId(record_id()), PartyId(record_id()))));
    let answers = join_all(transfers.iter().map(|transfer| gatherer.submit_compact(*transfer))).await;
    for (transfer, answer) in transfers.into_iter().zip(answers) {
        let Ok(CompactAnswer::Recorded { leaf_index, repeated: false, .. }) = answer else { panic!("{answer:?}") };
        assert_eq!(server.node.ledger().record_at(leaf_index).unwrap().unwrap().transfer, transfer);
    }
    assert!((3..20).contains(&requests()), "{} requests", requests());
}

#[tokio::test]
async fn what_a_server_does_not_take_together_is_recorded_one_by_one() {
    let server = TestServer::start_with(|options| options.limits.batch_records_max = 2).await;
    let (gatherer, requests) = gatherer(&server, &[]).await;
    let answers = join_all(["ada", "bob", "cy"].map(|party| gatherer.submit(enroll(party)))).await;
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    assert_eq!(requests(), 1 + 3);
}

#[tokio::test]
async fn an_act_with_a_long_payload_goes_alone() {
    let server = TestServer::start_unsealed().await;
    let (gatherer, requests) = gatherer(&server, &[]).await;
    let payload = serde_json::from_str(&json!({"note": "x".repeat(1_024)}).to_string()).unwrap();
    let acts = [enroll("ada"), TransferRequest { payload, ..enroll("bob") }, enroll("cy")];
    let answers = join_all(acts.map(|act| gatherer.submit(act))).await;
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    assert_eq!(requests(), 2);
}

#[tokio::test]
async fn acts_whose_answer_was_lost_are_recorded_once() {
    let server = TestServer::start_unsealed().await;
    let (gatherer, _) = gatherer(&server, &[Mishap::AnswerLost]).await;
    let before = server.node.ledger().size();
    for answer in join_all(["ada", "bob"].map(|party| gatherer.submit(enroll(party)))).await {
        assert!(answer.unwrap().repeated);
    }
    assert_eq!(server.node.ledger().size(), before + 2);
}

#[tokio::test]
async fn an_act_that_is_turned_away_is_undecided_only_if_its_round_may_have_been_recorded() {
    use Mishap::{AnswerLost, TurnedAway};
    let server = TestServer::start_unsealed().await;
    let (gatherer, _) = gatherer(&server, &[TurnedAway, TurnedAway, AnswerLost, TurnedAway, TurnedAway]).await;
    let never = gatherer.submit(enroll("ada")).await;
    assert!(matches!(never, Err(ClientError::Unintelligible { status: 403, .. })), "{never:?}");
    for answer in join_all(["ada", "bob"].map(|party| gatherer.submit(enroll(party)))).await {
        let Err(ClientError::Undecided { record_ids, .. }) = answer else { panic!("{answer:?}") };
        let [its_own] = record_ids[..] else { panic!("{record_ids:?}") };
        assert!(server.node.ledger().record(RecordId(its_own)).unwrap().is_some());
    }
}

#[tokio::test]
async fn an_act_that_is_given_up_before_its_round_is_not_sent() {
    let server = TestServer::start_unsealed().await;
    let (gatherer, _) = gatherer(&server, &[]).await;
    assert!(gatherer.submit(enroll("ada")).now_or_never().is_none());
    gatherer.submit(enroll("ada")).await.expect("she is not known yet");
}
