//! What a node answers to callers who retry, send too much, or ask for what is not theirs.

use std::fs;

use bulla_tests::embedded::until;
use bulla_tests::http::get;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::standalone::Shell;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use uuid::Uuid;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

/// Sends all of the request before it reads, as Python's and Node's clients do.
async fn post(shell: &Shell, path: &str, body: Value) -> Value {
    let (mut stream, body) = (TcpStream::connect(("127.0.0.1", shell.port())).await.unwrap(), body.to_string());
    let head = "host: localhost\r\nconnection: close\r\ncontent-type: application/json";
    let request = format!("POST {path} HTTP/1.1\r\n{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
}

#[tokio::test]
async fn refusals_arrive_are_short_and_name_their_cause() {
    let shell = Shell::new(PROGRAM);
    let _node = shell.serve_data("ledger").await;
    let enroll = async |party: &str| post(&shell, "/v1/parties", json!({ "party": party })).await;
    assert_eq!(enroll(&"a".repeat(8 << 20)).await["code"], "body_too_large");
    let unknown = post(&shell, "/v1/parties", json!({ "ä".repeat(1 << 20): 1 })).await;
    assert!(unknown["code"] == "invalid_request" && unknown.to_string().len() < 2_000);

    for name in ["Ada\u{a0}Byron", "\u{410}da", ".."] {
        assert_eq!(enroll(name).await["code"], "bad_name", "{name:?}");
    }
    let party = enroll("مهدی\u{200c}پور").await;
    let erase = async |record: &Value, body| {
        post(&shell, &format!("/v1/records/{}/erase", record["record_id"].as_str().unwrap()), body).await
    };
    let notice = erase(&party, json!({ "reason": "asked for" })).await;
    assert_eq!(erase(&notice, json!({})).await["code"], "notice_kept");
}

#[tokio::test]
async fn a_retry_gets_the_first_answer_and_is_told_so() {
    let shell = Shell::new(PROGRAM);
    let _node = shell.serve_data("ledger").await;
    post(&shell, "/v1/classes", json!({ "class": "laptop", "kind": "unique" })).await;
    let register =
        json!({ "record_id": Uuid::now_v7(), "act": "register", "asset": "a", "class": "laptop", "to": "Ada" });
    let repeats = |answer: Value| {
        assert_eq!(answer["code"], "unknown_party");
        answer["detail"].as_str().unwrap().contains("repeats the earlier answer")
    };
    assert!(!repeats(post(&shell, "/v1/transfers", register.clone()).await));
    assert!(repeats(post(&shell, "/v1/transfers", register.clone()).await));
    post(&shell, "/v1/parties", json!({ "party": "Ada" })).await;
    assert!(repeats(
        post(&shell, "/v1/transfers", json!({ "transfers": [register] })).await["results"][0]["problem"].clone()
    ));

    let batch = json!({ "transfers": [
        { "record_id": Uuid::now_v7(), "act": "register", "asset": "w", "class": "laptop" },
        { "record_id": Uuid::now_v7(), "act": "register", "asset": "w", "class": "laptop", "to": "Ada" },
        { "record_id": Uuid::now_v7(), "act": "amend", "asset": "w", "payload": { "colour": "red" } },
    ] });
    for is_retry in [false, true] {
        let results = &post(&shell, "/v1/transfers", batch.clone()).await["results"];
        assert_eq!(results[0]["problem"]["code"], "wrong_asset_kind", "{results}");
        assert_eq!([1, 2].map(|at| &results[at]["recorded"]["repeated"]), [is_retry; 2], "{results}");
    }
}

#[tokio::test]
async fn metrics_and_conditional_requests_are_as_their_clients_expect() {
    let shell = Shell::new(PROGRAM);
    let node = shell.serve_data("ledger").await;
    let url = node.ready["url"].as_str().unwrap();
    let metrics = get(url, "/metrics", &[]).await;
    let refused = r#"bulla_http_requests_total{method="POST",route="/v1/transfers",status="507"} 0"#;
    for line in [refused, "bulla_build_info{version=", "bulla_cpu_seconds_total ", "bulla_thread_cpu_seconds_total{"] {
        assert!(metrics.text().lines().any(|found| found.starts_with(line)), "{line}");
    }
    let tag = get(url, "/policy", &[]).await.headers["etag"].clone();
    for (known, status) in [(&tag[..], 304), (&tag[2..], 304), ("*", 304), ("\"other\"", 200)] {
        assert_eq!(get(url, "/policy", &[("if-none-match", known)]).await.status, status, "{known}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_need_the_role_that_the_configuration_names() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let file = cluster.directory().join("cluster.toml");
    let config = fs::read_to_string(&file).unwrap();
    let configure =
        |line: &str| fs::write(&file, format!("{config}\n[access]\ntokens = 'tokens.toml'\n{line}")).unwrap();
    configure("");
    let mut tokens = vec![String::new()];
    for role in ["reader", "auditor", "admin"] {
        tokens.push(cluster.succeed(&["token", "create", role, "--role", role]).await.trim().to_owned());
    }
    let settings = [
        ("entries = 'reader'", [401, 200, 200]),
        ("entries = 'auditor'", [401, 403, 200]),
        ("entries = 'public'", [200; 3]),
        ("", [200; 3]),
    ];
    for (line, statuses) in settings {
        configure(line);
        cluster.start_server(1).await;
        let url = &cluster.urls()[0];
        let admin = format!("BULLA_TOKEN={}", tokens[3]);
        let added =
            cluster.run_as(&["env", &admin], &["party", "add", &format!("with {line}."), "--wait", "sealed"]).await;
        assert!(added.status.success(), "{added:?}");
        for (token, status) in tokens.iter().zip(statuses) {
            let answer = get(url, "/tile/entries/000.p/1", &[("authorization", &format!("Bearer {token}"))]).await;
            assert_eq!(answer.status, status, "{line}");
            assert_eq!(answer.headers["cache-control"].contains("public"), statuses[0] == 200, "{line}");
        }
        fs::write(cluster.directory().join("policy"), cluster.policy().to_text()).unwrap();
        let verified = cluster.run_as(&["env", &admin], &["verify", "--policy", "policy"]).await;
        assert!(verified.status.success(), "{verified:?}");
        for public in ["/tile/0/000.p/1", "/checkpoint"] {
            assert_eq!(get(url, public, &[]).await.status, 200, "{public}");
        }
        assert_eq!(cluster.log(1).contains("gives every record to anybody"), line.is_empty());
        cluster.stop_server(1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_directory_was_moved_by_copying_names_the_remedy() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    cluster.succeed(&["party", "add", "Ada Byron", "--wait", "sealed"]).await;
    for node_id in 1..=3 {
        cluster.stop_server(node_id).await;
    }
    let data = cluster.config().nodes[0].data.clone();
    fs::rename(&data, data.with_extension("old")).unwrap();
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .arg(data.with_extension("old"))
            .arg(&data)
            .status()
            .unwrap()
            .success()
    );
    cluster.start_server(1).await;
    let ready = until("it is not ready", async || {
        Some(get(&cluster.urls()[0], "/readyz", &[]).await).filter(|it| it.status == 503)
    })
    .await;
    for said in [ready.text(), &cluster.succeed(&["cluster", "status"]).await] {
        assert!(said.contains("is a copy") && said.contains("remove the file `original`"), "{said}");
    }
}
