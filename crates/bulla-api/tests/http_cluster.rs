//! Three servers: any of them takes writes, and says so when none can.

mod http_server;

use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use bulla_node::{LocalNetwork, Member, MemberChange, MemberStep, Node, NodeId, NodeOptions, found, identity_files};
use bulla_sealing::{Fate, VerifiedPromise, verify_promise};
use http_server::{Answer, TestServer};
use serde_json::{Value, json};

/// Long enough that no wait of a test ends by it, unless the test fails.
const PATIENCE: Duration = Duration::from_secs(60);

struct Cluster {
    network: LocalNetwork,
    servers: Vec<TestServer>,
}

impl Cluster {
    async fn start(change: impl Fn(&mut NodeOptions)) -> Cluster {
        let network = LocalNetwork::default();
        let members: Vec<Member> = (1..=3).map(|node_id| Member { node_id, name: format!("node-{node_id}") }).collect();
        let mut servers = Vec::new();
        for identity in found(None, &members).unwrap() {
            let data = tempfile::tempdir().unwrap();
            identity_files::create(data.path(), &identity).unwrap();
            let mut options = NodeOptions::single(data.path());
            (options.node_id, options.members) = (identity.node_id, members.clone());
            options.seal.age_ms_max = 50;
            change(&mut options);
            let node = Node::open(options, network.transport(identity.node_id)).await.unwrap();
            network.attach(identity.node_id, node.peer_handler());
            servers.push(TestServer { router: bulla_api::http::router(node.clone()), node, data });
        }
        for server in &servers {
            assert!(server.node.wait_leader(PATIENCE).await, "no leader was elected");
        }
        Cluster { network, servers }
    }

    /// The server that leads, as the servers see it now, and one that does not.
    async fn roles(&self) -> (&TestServer, &TestServer) {
        let leader: NodeId = loop {
            if let Some(leader) = self.servers[0].node.status().await.leader {
                break leader;
            }
            assert!(self.servers[0].node.wait_leader(PATIENCE).await);
        };
        let leads = |server: &&TestServer| server.node.options().node_id == leader;
        (self.servers.iter().find(leads).unwrap(), self.servers.iter().find(|server| !leads(server)).unwrap())
    }

    async fn follower(&self) -> &TestServer {
        self.roles().await.1
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_takes_writes_and_knows_what_its_leader_acknowledged() {
    let cluster = Cluster::start(|_| {}).await;
    let follower = cluster.follower().await;
    follower.furnish().await;
    let issue = json!({"act": "issue", "asset": "copper", "to": "workshop", "quantity": "1.5"});
    follower.post("/v1/transfers", &issue).await.recorded();
    let sealed = follower.post("/v1/parties?wait=sealed", &json!({"party": "canteen"})).await.recorded();
    assert_eq!(sealed["stage"], "sealed");
    let receipt = follower.get(&format!("/v1/records/{}/receipt", sealed["record_id"].as_str().unwrap())).await;
    bulla_sealing::verify_receipt(&receipt.body, &follower.node.policy()).unwrap();

    let view = follower.get("/v1/cluster").await.recorded();
    let roles: Vec<&Value> = view["members"].as_array().unwrap().iter().map(|member| &member["role"]).collect();
    assert_eq!(roles.iter().filter(|role| **role == "leader").count(), 1, "{view}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_a_write_is_refused_for_the_time_being() {
    let cluster = Cluster::start(|options| options.limits.request_ms_max = 500).await;
    let follower = cluster.follower().await;
    for server in &cluster.servers {
        cluster.network.set_cut(server.node.options().node_id, true);
    }
    let enroll = json!({"record_id": http_server::record_id(), "party": "canteen"});
    let answer = follower.post("/v1/parties", &enroll).await;
    assert_eq!(answer.status, 503, "{}", answer.text());
    let code = answer.json()["code"].as_str().unwrap().to_owned();
    assert!(answer.refused(503, &code).retryable);

    // Who gave no id learns the one that was made: without it, sent again, it could be done twice.
    let problem = follower.post("/v1/parties", &json!({"party": "office"})).await.json();
    assert_eq!((&problem["status"], &problem["retryable"]), (&json!(503), &json!(false)), "{problem}");
    let made = problem["record_ids"][0].as_str().unwrap().to_owned();
    // Nobody here can say that there is no such record.
    follower.get(&format!("/v1/records/{made}")).await.refused(503, "not_ready");

    // The same request succeeds, once, when the servers see each other again.
    for server in &cluster.servers {
        cluster.network.set_cut(server.node.options().node_id, false);
    }
    for request in [enroll, json!({"party": "office", "record_id": made})] {
        let answered = async {
            loop {
                let answer = follower.post("/v1/parties", &request).await;
                if answer.status == 200 {
                    return answer.json();
                }
                assert_eq!(answer.status, 503, "{}", answer.text());
            }
        };
        let recorded = tokio::time::timeout(PATIENCE, answered).await.unwrap();
        assert_eq!(recorded["record_id"], request["record_id"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_records_through_a_follower_reads_it_there_at_once() {
    let cluster = Cluster::start(|_| {}).await;
    let follower = cluster.follower().await;
    for number in 0..50 {
        let party = format!("party-{number}");
        follower.post("/v1/parties", &json!({ "party": party })).await.recorded();
        assert_eq!(follower.get(&format!("/v1/parties/{party}")).await.status, 200, "{party}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_server_denies_what_another_one_has_recorded() {
    let cluster = Cluster::start(|_| {}).await;
    let (leader, follower) = cluster.roles().await;
    for number in 0..50 {
        let party = format!("party-{number}");
        let recorded = leader.post("/v1/parties", &json!({ "party": party })).await.recorded();
        let record = format!("/v1/records/{}", recorded["record_id"].as_str().unwrap());
        for server in &cluster.servers {
            for path in [format!("/v1/parties/{party}/holdings"), record.clone(), format!("{record}/receipt")] {
                assert_ne!(server.get(&path).await.status, 404, "{path}");
            }
        }
    }
    let unknown = format!("/v1/records/{}", http_server::record_id());
    follower.get(&unknown).await.refused(404, "unknown_record");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_was_cut_off_does_not_deny_what_the_others_recorded_since() {
    let cluster = Cluster::start(|options| options.seal.age_ms_max = 3_600_000).await;
    let (leader, follower) = cluster.roles().await;
    // Then nothing is on its way any more, for which it would wait.
    for server in &cluster.servers {
        assert!(server.node.wait_sealed(0, PATIENCE).await);
    }
    cluster.network.set_cut(leader.node.options().node_id, true);
    let recorded = follower.post("/v1/parties", &json!({"party": "canteen"})).await.recorded();
    let path = format!("/v1/records/{}", recorded["record_id"].as_str().unwrap());
    leader.get(&path).await.refused(503, "not_ready");
    leader.get(&format!("{path}/promise")).await.refused(503, "not_ready");
}

/// Asks for a kind of read.
async fn read(server: &TestServer, kind: &str, path: &str) -> Answer {
    server.send(Request::get(path).header("Bulla-Read", kind).body(Body::empty()).unwrap()).await
}

/// What a linearizable read gives, once the server can make one.
async fn newest(server: &TestServer, path: &str) -> Value {
    let answered = async {
        loop {
            match read(server, "linearizable", path).await {
                answer if answer.status == 503 => tokio::task::yield_now().await,
                answer => return answer.recorded(),
            }
        }
    };
    tokio::time::timeout(PATIENCE, answered).await.expect("it is not behind for long")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_linearizable_read_has_all_that_was_acknowledged_or_is_refused_also_by_a_leader_that_was_cut_off() {
    let cluster = Cluster::start(|_| {}).await;
    let (leader, follower) = cluster.roles().await;
    leader.furnish().await;
    let path = "/v1/assets/copper/positions";
    let issue = json!({"act": "issue", "asset": "copper", "to": "workshop", "quantity": "1.5"});
    leader.post("/v1/transfers", &issue).await.recorded();
    let before = newest(follower, path).await;

    cluster.network.set_cut(leader.node.options().node_id, true);
    follower.post("/v1/transfers", &issue).await.recorded();
    let after = newest(follower, path).await;
    assert_ne!(before, after);
    assert_eq!(leader.get(path).await.recorded(), before, "a plain read is of the server's own copy");
    assert_eq!(read(leader, "local", path).await.recorded(), before);
    for path in [path, "/v1/assets/copper", "/v1/parties"] {
        read(leader, "linearizable", path).await.refused(503, "not_ready");
    }
    read(leader, "linearisable", path).await.refused(400, "unknown_read");
    for path in ["/livez", "/v1/cluster"] {
        assert_eq!(read(leader, "linearizable", path).await.status, 200, "{path} is about the server");
    }

    cluster.network.set_cut(leader.node.options().node_id, false);
    assert_eq!(newest(leader, path).await, after);
}

/// An import would issue it once more.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_behind_does_not_say_that_nobody_has_any_of_an_asset() {
    let cluster = Cluster::start(|_| {}).await;
    let (leader, follower) = cluster.roles().await;
    follower.furnish().await;
    let nobody_has_any = async { while follower.get("/v1/assets/copper/positions").await.status != 200 {} };
    tokio::time::timeout(PATIENCE, nobody_has_any).await.expect("it is not behind for long");
    cluster.network.set_cut(follower.node.options().node_id, true);
    let tin = json!({"act": "register", "asset": "tin", "class": "metals in kg"});
    leader.post("/v1/transfers", &tin).await.recorded();
    for asset in ["copper", "tin"] {
        let issue = json!({"act": "issue", "asset": asset, "to": "workshop", "quantity": "1.5"});
        leader.post("/v1/transfers", &issue).await.recorded();
        follower.get(&format!("/v1/assets/{asset}/positions")).await.refused(503, "not_ready");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_server_says_that_a_party_has_nothing_before_it_asked_the_leader() {
    let cluster = Cluster::start(|_| {}).await;
    let (leader, follower) = cluster.roles().await;
    follower.furnish().await;
    let lists = ["/v1/parties/workshop/holdings", "/v1/assets/copper/history?party=workshop"];
    for list in lists {
        let is_empty = async { while follower.get(list).await.status != 200 {} };
        tokio::time::timeout(PATIENCE, is_empty).await.expect("it is not behind for long");
    }
    cluster.network.set_cut(follower.node.options().node_id, true);
    let issue = json!({"act": "issue", "asset": "copper", "to": "workshop", "quantity": "1.5"});
    leader.post("/v1/transfers", &issue).await.recorded();
    for list in lists {
        follower.get(list).await.refused(503, "not_ready");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_server_promises_in_its_own_name_what_it_has_applied() {
    let cluster = Cluster::start(|options| options.seal.age_ms_max = 3_600_000).await;
    let follower = cluster.follower().await;
    let policy = follower.node.policy().clone();
    let recorded = follower.post("/v1/parties?promise=true", &json!({"party": "canteen"})).await.recorded();
    let path = format!("/v1/records/{}/promise", recorded["record_id"].as_str().unwrap());
    let mut promises = vec![recorded["promise"].as_str().unwrap().to_owned()];
    for server in &cluster.servers {
        let answer = server.get(&path).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        promises.push(answer.text().to_owned());
    }
    let given: Vec<VerifiedPromise> =
        promises.iter().map(|text| verify_promise(text.as_bytes(), &policy).unwrap()).collect();
    let names: Vec<&str> = given.iter().map(|promise| promise.node_name.as_str()).collect();
    assert_eq!(names, [follower.node.identity().node_name.as_str(), "node-1", "node-2", "node-3"]);
    for promise in &given {
        assert_eq!(promise.promise.leaf_index, recorded["leaf_index"]);
        assert_eq!(promise.promise.table_id.to_string(), recorded["table_id"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn promises_are_given_to_those_who_ask_and_kept_by_receipts() {
    let cluster = Cluster::start(|_| {}).await;
    let follower = cluster.follower().await;
    let policy = follower.node.policy().clone();
    let transfers = json!([{"act": "enroll", "party": "canteen"}, {"act": "enroll", "party": "canteen"}]);
    let batch = json!({"transfers": transfers});
    let unasked = follower.post("/v1/transfers", &json!({"transfers": [{"act": "enroll", "party": "office"}]})).await;
    assert!(unasked.recorded()["results"][0]["recorded"].get("promise").is_none());
    let results = follower.post("/v1/transfers?promise=true&wait=sealed", &batch).await.recorded();
    let recorded = &results["results"][0]["recorded"];
    let promise = verify_promise(recorded["promise"].as_str().unwrap().as_bytes(), &policy).unwrap();
    assert!(results["results"][1]["problem"].is_object(), "{results}");

    let id = recorded["record_id"].as_str().unwrap();
    let receipt = follower.get(&format!("/v1/records/{id}/receipt")).await;
    let receipt = bulla_sealing::verify_receipt(&receipt.body, &policy).unwrap();
    assert_eq!(promise.held_against(&receipt), Fate::Kept);
    let later = follower.get(&format!("/v1/records/{id}/promise")).await;
    assert_eq!(verify_promise(&later.body, &policy).unwrap().held_against(&receipt), Fate::Kept);

    let unknown = follower.get(&format!("/v1/records/{}/promise", http_server::record_id())).await;
    unknown.refused(404, "unknown_record");
}

/// It would show for ever who held something then, and payloads that were erased since.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_was_removed_answers_no_reads_until_it_is_added_again() {
    let cluster = Cluster::start(|_| {}).await;
    let (stays, goes) = cluster.roles().await;
    let node_id = goes.node.options().node_id;
    let recorded = goes.post("/v1/parties?wait=sealed", &json!({"party": "canteen"})).await.recorded();
    let record = format!("/v1/records/{}?payload=true", recorded["record_id"].as_str().unwrap());
    let change = async |change| {
        until("it is done", async || stays.node.change_member(change).await == Ok(MemberStep::Done)).await;
    };
    // It learns it from the log, or from the others when it is back.
    for is_away in [false, true] {
        cluster.network.set_cut(node_id, is_away);
        change(MemberChange::Remove(node_id)).await;
        cluster.network.set_cut(node_id, false);
        until("it refuses", async || goes.get(&record).await.status != 200).await;
        for path in [&record, "/v1/parties", "/v1/backup/0/side", "/readyz"] {
            assert!(goes.get(path).await.refused(503, "removed").retryable, "another server answers {path}");
        }
        for path in ["/livez", "/metrics", "/v1/cluster"] {
            assert_eq!(goes.get(path).await.status, 200, "{path} is about the server");
        }
        change(MemberChange::Add(node_id)).await;
        until("it has all that the others have", async || goes.node.catch_up(PATIENCE).await).await;
        goes.get(&record).await.recorded();
    }
}

async fn until(claim: &str, holds: impl AsyncFn() -> bool) {
    let held = async {
        let mut looks = tokio::time::interval(Duration::from_millis(10));
        while !holds().await {
            looks.tick().await;
        }
    };
    tokio::time::timeout(PATIENCE, held).await.unwrap_or_else(|_| panic!("it never came true that {claim}"));
}
