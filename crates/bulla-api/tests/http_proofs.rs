//! What is so, proven to a client that believes nothing else, and shown to people.

mod http_server;

use std::net::SocketAddr;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use bulla_api::http::HttpServer;
use bulla_client::{
    BatchRequest, Client, ClientError, ClientOptions, Named, Stage, TransferRequest, verify_asset_proof,
    verify_certificate,
};
use bulla_ledger::{AssetId, PartyId, State};
use http_server::TestServer;
use serde_json::json;
use tower::ServiceExt;

/// An office with a laptop, which the stores gave to the workshop, and copper, of which she has some; all of it sealed.
async fn office() -> (TestServer, HttpServer, Client) {
    let server = TestServer::start().await;
    server.furnish().await;
    let http = HttpServer::start(server.node.clone(), SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
    let mut options = ClientOptions::new([format!("http://{}", http.address())]);
    options.policy = Some(server.node.policy().clone());
    let client = Client::new(options).unwrap();
    for request in [
        json!({ "asset": "tag:LAPTOP-0042", "from": "central stores", "to": "workshop" }),
        json!({ "act": "issue", "asset": "copper", "to": "central stores", "quantity": "12.5" }),
        json!({ "asset": "copper", "from": "central stores", "to": "workshop", "quantity": "2.25" }),
    ] {
        let request: TransferRequest = serde_json::from_value(request).unwrap();
        client.submit(request, Stage::Sealed).await.unwrap();
    }
    (server, http, client)
}

fn named(name: &str) -> Named {
    Named::from(name)
}

#[tokio::test]
async fn a_client_is_shown_who_holds_what_and_that_nothing_else_is_there() {
    let (_server, http, client) = office().await;
    let workshop = PartyId(client.party(&named("workshop")).await.unwrap().party_id);
    let (_, laptop) = client.asset_proof(&named("tag:LAPTOP-0042"), None).await.unwrap();
    let Some(State::Unique(state)) = laptop.state else { panic!("{laptop:?}") };
    assert_eq!((state.holder, state.owner, state.seq), (workshop, workshop, 1));

    let (_, copper) = client.asset_proof(&named("copper"), Some(&named("workshop"))).await.unwrap();
    let Some(State::Position(position)) = copper.state else { panic!("{copper:?}") };
    assert_eq!((position.party_id, position.seq), (workshop, 0));
    let (_, outstanding) = client.asset_proof(&named("copper"), None).await.unwrap();
    let Some(State::Position(all)) = outstanding.state else { panic!("{outstanding:?}") };
    assert!(all.party_id.is_nil() && all.available > position.available);

    let (_, none) = client.asset_proof(&named("tag:NOWHERE"), None).await.unwrap();
    assert_eq!(none.state, None);
    assert!(none.to_string().starts_with("There is none as of block "), "{none}");
    http.shutdown().await;
}

#[tokio::test]
async fn a_certificate_says_everything_that_happened() {
    let (_server, http, client) = office().await;
    let laptop = client.certificate(&named("tag:LAPTOP-0042"), None).await.unwrap().proven;
    assert_eq!(laptop.custody.records.len(), 2);
    assert!(laptop.to_string().contains(": registered for "), "{laptop}");
    let copper = client.certificate(&named("copper"), Some(&named("central stores"))).await.unwrap().proven;
    assert_eq!(copper.custody.records.len(), 2);
    let refused = client.certificate(&named("tag:NOWHERE"), None).await;
    assert!(matches!(refused, Err(ClientError::Refused(problem)) if problem.code == "unknown_asset"));
    http.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_more_records_than_a_certificate_holds_it_comes_in_parts_and_nothing_is_missing() {
    let (server, http, client) = office().await;
    let issue = json!({ "act": "issue", "asset": "copper", "to": "workshop", "quantity": "0.001" });
    let issue: TransferRequest = serde_json::from_value(issue).unwrap();
    for _ in 0..2 {
        let batch = BatchRequest { atomic: true, transfers: vec![issue.clone(); 5_010] };
        client.submit_batch(batch, Stage::Sealed).await.unwrap();
    }
    let bulla_client::GivenCertificate { text, proven, .. } =
        client.certificate(&named("copper"), Some(&named("workshop"))).await.unwrap();
    assert_eq!((proven.custody.records.len(), text.matches("bulla/certificate@v1\n").count()), (10_021, 2));
    let again = verify_certificate(text.as_bytes(), &server.node.policy()).unwrap();
    assert_eq!(again, proven);
    let first = text.find("\nbulla/certificate@v1\n").unwrap() + 1;
    assert!(verify_certificate(&text.as_bytes()[..first], &server.node.policy()).is_err());

    let path = "/v1/assets/copper/certificate";
    server.get(&format!("{path}.html?party=workshop")).await.refused(422, "certificate_too_large");
    server.get(&format!("{path}?party=workshop&before=2")).await.refused(400, "invalid_query");
    http.shutdown().await;
}

#[tokio::test]
async fn without_a_policy_nothing_is_believed_and_nothing_is_asked() {
    let (_server, http, _) = office().await;
    let client = Client::new(ClientOptions::new([format!("http://{}", http.address())])).unwrap();
    assert!(matches!(client.asset_proof(&named("copper"), None).await, Err(ClientError::NoPolicy)));
    assert!(matches!(client.certificate(&named("copper"), None).await, Err(ClientError::NoPolicy)));
    http.shutdown().await;
}

#[tokio::test]
async fn every_bit_of_a_proof_and_of_a_certificate_counts() {
    let (server, http, client) = office().await;
    let policy = &server.node.policy();
    let (laptop, nowhere) = (named("tag:LAPTOP-0042"), named("tag:NOWHERE"));
    for asset in [&laptop, &nowhere] {
        let (text, proven) = client.asset_proof(asset, None).await.unwrap();
        for changed in flips(&text) {
            let verdict = verify_asset_proof(&changed, policy, proven.asset_id, None);
            assert!(verdict.is_err(), "{}", String::from_utf8_lossy(&changed));
        }
        let other = AssetId::from_bytes([7; 16]);
        assert!(verify_asset_proof(text.as_bytes(), policy, other, None).is_err());
    }
    let text = client.certificate(&laptop, None).await.unwrap().text;
    for changed in flips(&text) {
        assert!(verify_certificate(&changed, policy).is_err(), "{}", String::from_utf8_lossy(&changed));
    }
    let records: Vec<&str> = text.lines().filter(|line| line.starts_with("record ")).collect();
    for record in records {
        let without = text.replacen(&format!("{record}\n"), "", 1);
        assert!(verify_certificate(without.as_bytes(), policy).is_err());
    }
    http.shutdown().await;
}

/// Every text that is this one but for a bit.
fn flips(text: &str) -> impl Iterator<Item = Vec<u8>> {
    (0..text.len() * 8).map(|place| {
        let mut changed = text.as_bytes().to_vec();
        changed[place / 8] ^= 1 << (place % 8);
        changed
    })
}

#[tokio::test]
async fn people_get_a_page_that_needs_nothing_else_and_programs_the_text() {
    let (server, http, _) = office().await;
    let page = server.get("/v1/assets/tag:LAPTOP-0042/certificate.html").await;
    assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
    let html = page.text();
    for shown in ["tag:LAPTOP-0042", "workshop", "<td>register<", "<td>transfer<", "@media print"] {
        assert!(html.contains(shown), "{shown} in {html}");
    }
    for fetched in ["src=", "href=", "url(", "<script"] {
        assert!(!html.contains(fetched), "{fetched} in {html}");
    }
    let request = |accept: &str| {
        let path = "/v1/assets/copper/certificate?party=workshop";
        Request::get(path).header("accept", accept).header("host", "ledger.example:7601").body(Body::empty()).unwrap()
    };
    let html = server.send(request("text/html,application/xhtml+xml;q=0.9,*/*;q=0.8")).await;
    assert!(html.body.starts_with(b"<!doctype html>"));
    // What is read on paper says where the certificate is.
    let address = html.text().split("<code>").find_map(|code| code.strip_prefix("ledger.example:7601")).unwrap();
    let certificate = server.get(address.split_once("</code>").unwrap().0).await;
    assert_eq!(certificate.body, server.send(request("*/*")).await.body);
    let text = server.send(request("*/*")).await;
    assert!(text.body.starts_with(b"bulla/certificate@v1\n"));
    http.shutdown().await;
}

#[tokio::test]
async fn a_part_of_a_certificate_is_never_a_page() {
    let (server, http, _) = office().await;
    let last_leaf = server.get("/v1/assets/tag:LAPTOP-0042").await.json()["last_leaf"].clone();
    let path = format!("/v1/assets/tag:LAPTOP-0042/certificate?before={last_leaf}");
    let part = server.send(Request::get(path).header("accept", "text/html").body(Body::empty()).unwrap()).await;
    assert!(part.body.starts_with(b"bulla/certificate@v1\n"), "{}", part.text());
    http.shutdown().await;
}

#[tokio::test]
async fn certificates_that_nobody_reads_hold_up_certificates_and_nothing_else() {
    let (server, http, _) = office().await;
    let ask = || {
        let path = "/v1/assets/copper/certificate?party=workshop";
        server.router.clone().oneshot(Request::get(path).body(Body::empty()).unwrap())
    };
    let mut unread = Vec::new();
    for _ in 0..16 {
        unread.push(ask().await.unwrap());
    }
    let mut next = Box::pin(ask());
    assert!(tokio::time::timeout(Duration::from_millis(200), &mut next).await.is_err(), "there is room for it");
    assert_eq!(server.get("/checkpoint").await.status, 200);
    unread.pop();
    assert_eq!(next.await.unwrap().status(), 200);
    http.shutdown().await;
}

#[tokio::test]
async fn what_is_not_sealed_is_not_proven_and_what_never_was_is_unknown() {
    let server = TestServer::start_alone().await;
    for path in ["/v1/assets/x/proof", "/v1/assets/x/certificate", "/v1/assets/x/certificate.html"] {
        server.get(path).await.refused(409, "not_sealed");
    }
    let (server, http, _) = office().await;
    server.get("/v1/assets/x/certificate").await.refused(404, "unknown_asset");
    server.get("/v1/assets/copper/certificate?party=nobody").await.refused(404, "unknown_position");
    server.get("/v1/assets/copper/proof?who=nobody").await.refused(400, "invalid_query");
    http.shutdown().await;
}
