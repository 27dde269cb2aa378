//! Everything is lost but a backup, or all servers but one: the ledger goes on, and what was proven stays so.

use std::fs;
use std::io::Write;
use std::process::{Command, Output, Stdio};

use bulla_client::{Client, ClientOptions, EraseRequest, PartyRequest, RecordAnswer, Recorded, Stage};
use bulla_sealing::Policy;
use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;
use uuid::Uuid;

use crate::erasing::{SECRET, holds_secret};

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");
const SERVERS: std::ops::RangeInclusive<u64> = 1..=3;

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_whose_servers_are_all_destroyed_goes_on_from_its_backup_and_old_receipts_verify() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let client = cluster.client();
    write(&cluster, "old-policy", &cluster.policy().to_text());
    let first = enroll(&client, 1).await;
    write(&cluster, "old-receipt", &receipt(&client, first.record_id).await);
    cluster.succeed(&["backup", "create", "--to", "backup", "--policy", "old-policy"]).await;
    for number in 2..20 {
        enroll(&client, number).await;
    }
    let last = enroll(&client, 20).await;
    receipt(&client, last.record_id).await;
    cluster.succeed(&["verify", "--policy", "old-policy", "--state", "seen"]).await;
    // A server that runs, and the directory of one, are never taken for a place to write to or to copy from.
    let restore = ["backup", "restore", "backup", "--all", "--keys", "new-keys"];
    assert_eq!(cluster.run(&restore).await.status.code(), Some(2));
    let data = cluster.config().node(1).unwrap().data.display().to_string();
    assert_eq!(cluster.run(&["backup", "create", "--to", "other", "--data", &data]).await.status.code(), Some(2));
    assert!(!cluster.directory().join("new-keys").exists() && !cluster.directory().join("other").exists());
    let told = cluster.succeed(&["backup", "create", "--to", "backup"]).await;
    assert!(told.contains("its newest block is of "), "{told}");
    let lost = enroll(&client, 30).await;
    receipt(&client, lost.record_id).await;
    cluster.succeed(&["verify", "--policy", "old-policy", "--state", "seen-more"]).await;
    let promised = first.record_id.to_string();
    cluster.succeed(&["promise", "get", &promised, "--policy", "old-policy", "--out", "promise"]).await;

    destroy(&mut cluster).await;
    let told = cluster.succeed(&["backup", "verify", "backup"]).await;
    assert!(told.contains("the newest block with all signatures is of "), "{told}");
    let block = cluster.directory().join("backup/blocks/0000000000.block");
    let good = fs::read(&block).unwrap();
    let mut damaged = good.clone();
    damaged[100] ^= 1;
    fs::write(&block, damaged).unwrap();
    let found = cluster.run(&["backup", "verify", "backup"]).await;
    let words = String::from_utf8_lossy(&[found.stdout, found.stderr].concat()).into_owned();
    assert!(found.status.code() == Some(1) && words.contains("0000000000.block"), "{words}");
    assert!(words.contains("make another one with `bulla backup create --to NEW`"), "{words}");
    assert_eq!(cluster.run(&restore).await.status.code(), Some(1));
    assert!(!cluster.directory().join("new-keys").exists(), "nothing is written before all is verified");
    fs::write(&block, good).unwrap();
    cluster.succeed(&restore).await;
    cluster.succeed(&restore).await;
    let client = start_again(&mut cluster).await;
    for (number, before) in [(1, &first), (20, &last)] {
        let again = enroll(&client, number).await;
        assert_eq!((again.leaf_index, again.repeated), (before.leaf_index, true));
    }
    let later = enroll(&client, 21).await;
    for record_id in [first.record_id, later.record_id] {
        write(&cluster, "new-receipt", &receipt(&client, record_id).await);
        cluster.succeed(&["receipt", "verify", "new-receipt", "--policy", "new-policy"]).await;
        let under_old = cluster.run(&["receipt", "verify", "new-receipt", "--policy", "old-policy"]).await;
        assert!(!under_old.status.success(), "the old servers signed none of it");
    }
    cluster.succeed(&["receipt", "verify", "old-receipt", "--policy", "old-policy"]).await;

    // Whoever watched the ledger before follows it across the epoch, leaf by leaf.
    let follow = ["verify", "--policy", "new-policy", "--earlier-policy", "old-policy", "--state", "seen", "--full"];
    cluster.succeed(&follow).await;
    // And whoever has seen what is lost now is told that, and why.
    let more = ["verify", "--policy", "new-policy", "--earlier-policy", "old-policy", "--state", "seen-more"];
    let missed = cluster.run(&more).await;
    let words = String::from_utf8_lossy(&missed.stdout).into_owned();
    assert!(missed.status.code() == Some(1) && words.contains("lost_by_restore"), "{words}");

    // A promise outlives the keys that signed it.
    write(&cluster, "new-receipt", &receipt(&client, first.record_id).await);
    let kept = ["promise", "verify", "promise", "--receipt", "new-receipt", "--policy", "new-policy"];
    assert_eq!(cluster.run(&kept).await.status.code(), Some(2), "no server of now promised it");
    let told = cluster.succeed(&[&kept[..], &["--earlier-policy", "old-policy"]].concat()).await;
    assert!(told.contains("kept: "), "{told}");

    let kept = cluster.run(&["backup", "create", "--to", "backup"]).await;
    let words = String::from_utf8_lossy(&kept.stderr).into_owned();
    assert!(kept.status.code() == Some(2) && words.contains("begin a new directory"), "{words}");
    cluster.succeed(&["backup", "create", "--to", "second-backup", "--policy", "new-policy"]).await;
    cluster.succeed(&["backup", "verify", "second-backup"]).await;
    // Whoever asks for a ledger by its keys gets no copy of one with others.
    let refused = cluster.run(&["backup", "create", "--to", "third-backup", "--policy", "old-policy"]).await;
    let words = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.status.code() == Some(2) && words.contains("nothing was copied"), "{words}");
    assert!(!cluster.directory().join("third-backup").exists());
    fs::remove_dir_all(cluster.directory().join("backup")).unwrap();

    // A server that loses its disk now needs what was before the epoch, and then everything since.
    cluster.kill(3).await;
    fs::remove_dir_all(&cluster.config().node(3).unwrap().data).unwrap();
    cluster.succeed(&["backup", "restore", "second-backup", "--node", "3", "--keys", "new-keys/node-3"]).await;
    cluster.succeed(&["node", "replace", "3", "--keys", "new-keys/node-3"]).await;
    cluster.start_server(3).await;
    let last = enroll(&client, 22).await;
    let policy = fs::read_to_string(cluster.directory().join("new-policy")).unwrap();
    let server = client_of(vec![cluster.urls().remove(2)], &policy);
    until("it has the seal of a new record", async || server.receipt(last.record_id, false).await.ok()).await;
    for node_id in SERVERS {
        cluster.stop_server(node_id).await;
        let data = cluster.config().node(node_id).unwrap().data.display().to_string();
        cluster.succeed(&["verify", "--data", &data]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_acknowledged_outlives_the_loss_of_a_majority_once_the_words_are_typed() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let sealed = enroll(&cluster.client(), 1).await;
    receipt(&cluster.client(), sealed.record_id).await;
    // From now on nothing is sealed, and two servers have whatever is acknowledged.
    cluster.kill(3).await;
    let mut recorded = Vec::new();
    for number in 2..12 {
        recorded.push(enroll(&cluster.client(), number).await);
    }
    cluster.kill(2).await;
    cluster.kill(1).await;
    let data = cluster.config().node(1).unwrap().data.clone();
    fs::rename(&data, cluster.directory().join("left")).unwrap();
    destroy(&mut cluster).await;

    let told = cluster.succeed(&["recover", "--data", "left"]).await;
    assert!(told.contains("will be lost") && told.contains("Nothing was done"), "{told}");
    assert!(told.contains("its log up to term ") && told.contains("highest term"), "{told}");
    assert_eq!(recover(&cluster, "yes").status.code(), Some(2));
    assert!(!cluster.directory().join("backup").exists());
    let recovered = recover(&cluster, "the other servers are gone");
    assert!(recovered.status.success(), "{}", String::from_utf8_lossy(&recovered.stderr));

    cluster.succeed(&["backup", "restore", "backup", "--all", "--keys", "new-keys"]).await;
    let client = start_again(&mut cluster).await;
    for before in recorded.iter().chain([&sealed]) {
        receipt(&client, before.record_id).await;
        let record = client.record(before.record_id, false).await.unwrap();
        assert!(matches!(record, RecordAnswer::Recorded(record) if record.leaf_index == before.leaf_index));
    }
    assert!(!enroll(&client, 12).await.repeated);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_was_restored_grows_by_a_server_that_begins_with_the_backup() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let first = enroll(&cluster.client(), 1).await;
    receipt(&cluster.client(), first.record_id).await;
    cluster.succeed(&["backup", "create", "--to", "backup"]).await;
    destroy(&mut cluster).await;
    cluster.succeed(&["backup", "restore", "backup", "--all", "--keys", "new-keys"]).await;
    cluster.expect_one_more();
    start_again(&mut cluster).await;

    let words = cluster.succeed(&["keygen", "--add", "4", "--out", "new-keys"]).await;
    assert!(words.contains("next, there: bulla backup restore"), "{words}");
    cluster.succeed(&["backup", "restore", "backup", "--node", "4", "--keys", "new-keys"]).await;
    cluster.start_server(4).await;
    let words = cluster.succeed(&["cluster", "add", "node-4"]).await;
    assert!(words.starts_with("node-4 signs and votes now"), "{words}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_is_made_again_forgets_what_was_erased() {
    let mut cluster = ProcessCluster::start(PROGRAM, 1).await;
    let client = cluster.client();
    let request = PartyRequest {
        record_id: Some(Uuid::from_u64_pair(7, 1)),
        party: "party 1".into(),
        event_time: None,
        payload: Some(serde_json::from_str(SECRET).unwrap()),
    };
    let recorded = until("it is recorded", async || client.enroll(request.clone(), Stage::Recorded).await.ok()).await;
    receipt(&client, recorded.record_id).await;
    cluster.succeed(&["backup", "create", "--to", "backup"]).await;
    let backup = cluster.directory().join("backup");
    assert!(holds_secret(&backup));
    let notice = client.erase(recorded.record_id, EraseRequest::default(), Stage::Recorded).await.unwrap();
    receipt(&client, notice.record_id).await;
    cluster.succeed(&["backup", "create", "--to", "backup"]).await;
    assert!(!holds_secret(&backup));

    // Going on from before the notice, the ledger has neither what was said nor the word that it was erased.
    cluster.kill(1).await;
    fs::remove_dir_all(&cluster.config().node(1).unwrap().data).unwrap();
    let height = recorded.height.to_string();
    let told =
        cluster.succeed(&["backup", "restore", "backup", "--all", "--keys", "new-keys", "--height", &height]).await;
    assert!(told.contains(&format!("bulla record erase {}", recorded.record_id)), "{told}");
}

/// Types `words` when `bulla recover` asks for them.
fn recover(cluster: &ProcessCluster, words: &str) -> Output {
    let mut command = Command::new(PROGRAM)
        .args(["recover", "--data", "left", "--to", "backup", "--force"])
        .current_dir(cluster.directory())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    writeln!(command.stdin.take().unwrap(), "{words}").unwrap();
    command.wait_with_output().unwrap()
}

/// Ends what still runs of the servers, and removes their directories and keys.
async fn destroy(cluster: &mut ProcessCluster) {
    for node_id in SERVERS {
        cluster.kill_if_running(node_id).await;
        let data = &cluster.config().node(node_id).unwrap().data;
        if data.exists() {
            fs::remove_dir_all(data).unwrap();
        }
    }
    fs::remove_dir_all(cluster.directory().join("keys")).unwrap();
}

/// Starts the restored servers; a client that believes them, by their new policy.
async fn start_again(cluster: &mut ProcessCluster) -> Client {
    for node_id in SERVERS {
        cluster.start_server(node_id).await;
    }
    let data = cluster.config().node(2).unwrap().data.display().to_string();
    let policy = cluster.succeed(&["policy", "--data", &data]).await;
    write(cluster, "new-policy", &policy);
    client_of(cluster.urls(), &policy)
}

fn client_of(urls: Vec<String>, policy: &str) -> Client {
    let mut options = ClientOptions::new(urls);
    options.policy = Some(Policy::parse(policy).unwrap());
    Client::new(options).unwrap()
}

/// Enrolls a party, under a record id that is the same each time.
async fn enroll(client: &Client, number: u64) -> Recorded {
    let request = PartyRequest {
        record_id: Some(Uuid::from_u64_pair(7, number)),
        party: format!("party {number}").as_str().into(),
        event_time: None,
        payload: None,
    };
    until("it is recorded", async || client.enroll(request.clone(), Stage::Recorded).await.ok()).await
}

async fn receipt(client: &Client, record_id: Uuid) -> String {
    until("it is sealed", async || client.receipt(record_id, false).await.ok()).await.text
}

fn write(cluster: &ProcessCluster, name: &str, text: &str) {
    fs::write(cluster.directory().join(name), text).unwrap();
}
