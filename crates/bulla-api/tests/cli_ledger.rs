//! The commands on a ledger that runs: what they record, and what they show of it.

mod http_server;

use std::net::SocketAddr;
use std::process::{Command, Output};

use bulla_api::http::HttpServer;
use expect_test::expect;
use http_server::TestServer;
use serde_json::Value;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use uuid::Uuid;

/// An office with a few things, and the program for whoever works there.
struct Office {
    server: TestServer,
    http: HttpServer,
}

impl Office {
    async fn open() -> Office {
        let server = TestServer::start_unsealed().await;
        server.furnish().await;
        Office::of(server).await
    }

    async fn of(server: TestServer) -> Office {
        let http = HttpServer::start(server.node.clone(), SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
        Office { server, http }
    }

    /// Runs a command, without the settings of whoever runs the test.
    fn run(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bulla"));
        for setting in ["BULLA_POLICY", "BULLA_CA", "BULLA_TOKEN"] {
            command.env_remove(setting);
        }
        let command = command.env("BULLA_URL", format!("http://{}", self.http.address()));
        command.args(arguments).current_dir(self.server.data.path()).output().unwrap()
    }

    /// What a command prints that must succeed.
    fn succeed(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.run(arguments);
        assert!(status.success(), "bulla {arguments:?}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    /// Records something, and returns its record id.
    fn record(&self, arguments: &[&str]) -> String {
        let recorded: Value = serde_json::from_str(&self.succeed(&[arguments, &["--json"]].concat())).unwrap();
        recorded["record_id"].as_str().unwrap().to_owned()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_made_known_with_a_payload_is_listed_by_its_name_and_keeps_the_payload() {
    let office = Office::open().await;
    for (what, add) in [
        ("party", &["party", "add", "bob"][..]),
        ("class", &["class", "add", "bob"]),
        ("asset", &["asset", "register", "bob", "--class", "laptops", "--owner", "workshop"]),
    ] {
        let record_id = office.record(&[add, &["--payload", r#"{"email":"bob@example.org"}"#]].concat());
        let list = office.succeed(&[what, "list"]);
        assert!(list.lines().any(|line| line.starts_with("bob ")), "{list}");
        let record = office.succeed(&["record", "show", &record_id, "--payload"]);
        assert!(record.contains(r#"{"name":"bob","email":"bob@example.org"}"#), "{record}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_command_that_is_repeated_is_told_that_nothing_changed() {
    let office = Office::open().await;
    let way = format!("http://{}", lossy_way(office.http.address()).await);
    let told = office.succeed(&["party", "add", "ada", "--url", &way]);
    assert!(told.starts_with("recorded as leaf"), "{told}");

    let again = ["party", "add", "bob", "--record-id", &Uuid::from_u128(7).to_string()];
    assert!(office.succeed(&again).starts_with("recorded as leaf"));
    assert!(office.succeed(&again).starts_with("recorded before, so nothing changed"));
}

/// A way to the server on which the first answer is lost.
async fn lossy_way(server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut caller, mut called) = (listener.accept().await.unwrap().0, TcpStream::connect(server).await.unwrap());
        let ((mut asked, _), (mut answered, mut asking)) = (caller.split(), called.split());
        tokio::select! {
            _ = tokio::io::copy(&mut asked, &mut asking) => {}
            _ = answered.read_u8() => {}
        }
        drop((caller, called));
        while let Ok((mut caller, _)) = listener.accept().await {
            let mut called = TcpStream::connect(server).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut caller, &mut called).await });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_leave_no_blank_where_nobody_gave_a_name() {
    let office = Office::open().await;
    let [party, class, asset] = [1, 2, 3].map(|number| Uuid::from_u128(number).to_string());
    office.record(&["party", "add", &party]);
    office.record(&["class", "add", &class]);
    office.record(&["asset", "register", &asset, "--class", &class, "--owner", &party]);
    let line = |what: &str, id: &str| {
        let list = office.succeed(&[what, "list"]);
        let line = list.lines().find(|line| line.contains(id)).unwrap_or_else(|| panic!("no {id} in:\n{list}"));
        line.split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(line("party", &party)[..2], ["-", party.as_str()]);
    assert_eq!(line("class", &class), ["-", "single", "things", class.as_str()]);
    assert_eq!(line("asset", &asset), [&asset, &class, &party, &party].map(String::as_str));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_party_has_is_only_counted_where_all_of_it_is_shown() {
    let office = Office::open().await;
    office.record(&["asset", "register", "tag:LAPTOP-0043", "--class", "laptops", "--owner", "central stores"]);
    let show = ["party", "show", "central stores"];
    assert!(office.succeed(&show).starts_with("central stores has 2 assets\n"));
    let first = office.succeed(&[&show[..], &["--limit", "1"]].concat());
    assert!(first.starts_with("central stores has, among others\n"), "{first}");
    let (_, after) = first.trim_end().split_once("more: --after ").unwrap();
    let last = office.succeed(&[&show[..], &["--after", after]].concat());
    assert!(last.starts_with("central stores has, among others\n"), "{last}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_gives_the_record_ids_and_a_record_says_what_went_from_whom_to_whom() {
    let office = Office::open().await;
    let lent = ["transfer", "tag:LAPTOP-0042", "--from", "central stores", "--to", "workshop", "--custody"];
    let lent = office.record(&lent);
    let history = office.succeed(&["asset", "history", "tag:LAPTOP-0042"]);
    let lines: Vec<&str> = history.lines().collect();
    assert!(lines[0].ends_with("  RECORD ID") && lines[1].ends_with(&format!("  {lent}")), "{history}");

    let said = |record_id: &str| {
        let record = office.succeed(&["record", "show", record_id]);
        let (first, rest) = record.split_once('\n').unwrap();
        format!("{}\n{rest}", first.split_once(" at leaf ").unwrap().0)
    };
    expect![[r#"
        transfer of custody
        asset    tag:LAPTOP-0042
        from     central stores
        to       workshop
    "#]]
    .assert_eq(&said(&lent));
    expect![[r#"
        issue 12.500
        asset    copper
        to       workshop
    "#]]
    .assert_eq(&said(&office.record(&["asset", "issue", "copper", "--to", "workshop", "--quantity", "12.5"])));
    expect![[r#"
        enroll
        party    canteen
    "#]]
    .assert_eq(&said(&office.record(&["party", "add", "canteen"])));
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_removes_a_server_that_is_not_there_is_told_which_there_are() {
    let office = Office::open().await;
    let Output { status, stderr, .. } = office.run(&["cluster", "remove", "node-9"]);
    assert_eq!(status.code(), Some(2));
    assert_eq!(String::from_utf8(stderr).unwrap(), "bulla: there is no server \"node-9\"; there are node-1\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_adds_a_server_that_runs_and_takes_no_part_is_told_what_it_says() {
    let waiting = TestServer::start_alone().await;
    let waiting = HttpServer::start(waiting.node.clone(), SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
    let office = Office::of(TestServer::start_beside(format!("http://{}", waiting.address())).await).await;
    let Output { status, stderr, .. } = office.run(&["cluster", "add", "node-2"]);
    let words = String::from_utf8(stderr).unwrap();
    assert!(
        status.code() == Some(1) && words.contains("node-2 runs and takes no part: this node reaches no leader"),
        "{words}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_of_a_quantity_says_where_the_transfers_between_parties_are() {
    let office = Office::open().await;
    office.record(&["asset", "issue", "copper", "--to", "workshop", "--quantity", "3"]);
    office.record(&["transfer", "copper", "--from", "workshop", "--to", "central stores", "--quantity", "2"]);
    let history = |more: &[&str]| office.succeed(&[&["asset", "history"][..], more].concat());
    let (all, of_one) = (history(&["copper"]), history(&["copper", "--party", "workshop"]));
    assert!(all.contains("--party") && !all.contains("transfer 2.000"), "{all}");
    assert!(!of_one.contains("--party") && of_one.contains("transfer 2.000"), "{of_one}");
    assert!(!history(&["tag:LAPTOP-0042"]).contains("--party"));
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_gets_a_certificate_is_told_that_a_payload_was_erased() {
    let server = TestServer::start().await;
    server.furnish().await;
    let office = Office::of(server).await;
    let note = serde_json::json!({"act": "amend", "asset": "tag:LAPTOP-0042", "payload": {"patient": "Ada"}});
    let amended = office.server.post("/v1/transfers?wait=sealed", &note).await.recorded();
    std::fs::write(office.server.data.path().join("policy.txt"), office.server.node.policy().to_text()).unwrap();
    let told = || {
        let got = office.run(&["certificate", "get", "tag:LAPTOP-0042", "--policy", "policy.txt"]);
        assert!(got.status.success(), "{got:?}");
        String::from_utf8(got.stderr).unwrap()
    };
    assert_eq!(told(), "");
    office.succeed(&[
        "record",
        "erase",
        amended["record_id"].as_str().unwrap(),
        "--reason",
        "she asked for it",
        "--yes",
    ]);
    assert!(told().starts_with("the server says that the payload of 1 record was erased"), "{}", told());
}
