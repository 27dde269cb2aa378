//! An erased payload leaves every file of every server: Raft logs, ledgers, and whatever else stands there.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use bulla_ledger::{Payload, RecordId, Transfer};
use bulla_node::{Answer, Item, Node, NodeOptions, ReceiptAnswer};
use bulla_tests::embedded::{EmbeddedCluster, asset, furnish, height_of, party, plain, record_id, until};
use bulla_tests::files;

pub const SECRET: &str = r#"{"name":"the patient's name"}"#;
const SALT: [u8; 32] = *b"a salt that no other record has.";

fn soon(options: &mut NodeOptions) {
    options.storage.erase_ms_max = 1_000;
}

fn after_an_hour(options: &mut NodeOptions) {
    options.storage.erase_ms_max = 3_600_000;
}

fn secret() -> Item {
    let payload = Payload { salt: SALT, bytes: SECRET.into() };
    let transfer = Transfer::amend(record_id(9, 1), asset(1), payload.commit());
    Item { transfer, payload: Some(payload) }
}

fn erase() -> Item {
    Item { transfer: Transfer::erase(record_id(9, 2), record_id(9, 1)), payload: None }
}

/// Whether any file of a directory holds the payload or its salt.
pub fn holds_secret(directory: &Path) -> bool {
    files::hold(directory, SECRET.as_bytes()) || files::hold(directory, &SALT)
}

/// Waits until a server has destroyed what it was told to.
async fn shredded(node: &Node) {
    until("the payload is erased and destroyed", async || {
        let notice = node.ledger().record(record_id(9, 2)).unwrap()?;
        let stored = node.ledger().durable().height >= Some(notice.height);
        (stored && node.ledger().shred_due().unwrap().is_none()).then_some(())
    })
    .await;
}

fn notice_height(node: &Node) -> u64 {
    node.ledger().record(record_id(9, 2)).unwrap().expect("the notice is recorded").height
}

fn leaf_of(node: &Node, record_id: RecordId) -> u64 {
    match node.ledger().record(record_id).unwrap().unwrap().entry {
        bulla_node::Entry::Recorded(record) => record.leaf_index,
        refused => panic!("{refused:?}"),
    }
}

/// The record is still proven, with and without what it said, and the server's files are right.
fn check_proofs(node: &Node) {
    for with_payload in [false, true] {
        match node.ledger().receipt(leaf_of(node, record_id(9, 1)), with_payload).unwrap() {
            ReceiptAnswer::Ready(receipt) => assert_eq!(receipt.verify(&node.policy()).unwrap().payload, None),
            other => panic!("{other:?}"),
        }
    }
    node.ledger().verify_all(&mut |_| {}).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_payload_is_in_no_file_of_any_server_and_every_proof_stays() {
    let cluster = EmbeddedCluster::start(3, soon).await;
    let leader = cluster.leader().await;
    furnish(cluster.node(leader), 2, 1).await;
    let recorded = cluster.node(leader).submit(secret()).await.unwrap();
    cluster.sealed_everywhere(height_of(&recorded)).await;
    for node_id in 1..=3 {
        assert!(holds_secret(&cluster.data_dir(node_id)), "server {node_id} has the payload");
    }
    let ReceiptAnswer::Ready(old) =
        cluster.node(leader).ledger().receipt(leaf_of(cluster.node(leader), record_id(9, 1)), true).unwrap()
    else {
        panic!("no receipt")
    };

    let erased = cluster.node(leader).submit(erase()).await.unwrap();
    cluster.sealed_everywhere(height_of(&erased)).await;
    for node in cluster.nodes() {
        shredded(node).await;
        check_proofs(node);
    }
    for node_id in 1..=3 {
        assert!(!holds_secret(&cluster.data_dir(node_id)), "server {node_id} has destroyed it");
    }
    // Whoever kept a receipt can still show what was said.
    assert_eq!(old.verify(&cluster.node(leader).policy()).unwrap().payload.as_deref(), Some(SECRET.as_bytes()));
    // A retry is the same record, and brings nothing back.
    let again = cluster.node(leader).submit(secret()).await.unwrap();
    assert!(matches!(again, Answer::Recorded { repeated: true, .. }));
    for node_id in 1..=3 {
        assert!(!holds_secret(&cluster.data_dir(node_id)), "server {node_id} was not given it again");
    }
}

/// Nobody can ask for it to be erased: no record has it.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_said_with_a_refused_request_leaves_the_log_in_time() {
    let cluster = EmbeddedCluster::start(3, soon).await;
    let leader = cluster.leader().await;
    furnish(cluster.node(leader), 2, 1).await;
    let (amend, spent) = (secret().transfer, record_id(0, 1));
    // The first refusal comes into a block. Of the second nothing stays, so no block would come by itself.
    for transfer in [Transfer { asset_id: asset(9), ..amend }, Transfer { record_id: spent, ..amend }] {
        let refused = cluster.node(leader).submit(Item { transfer, ..secret() }).await.unwrap();
        assert!(matches!(refused, Answer::Rejected { .. }), "{refused:?}");
        until("no server has what was said", async || {
            (1..=3).all(|node_id| !holds_secret(&cluster.data_dir(node_id))).then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_after_a_refusal_keeps_nothing_of_what_was_said() {
    let mut cluster = EmbeddedCluster::start(1, after_an_hour).await;
    cluster.leader().await;
    furnish(cluster.node(1), 2, 1).await;
    let transfer = Transfer { asset_id: asset(9), ..secret().transfer };
    cluster.node(1).submit(Item { transfer, ..secret() }).await.unwrap();
    // So that the log is not replayed from before the refusal.
    let later = cluster.node(1).submit(plain(Transfer::enroll(record_id(0, 3), party(3)))).await.unwrap();
    cluster.sealed_everywhere(height_of(&later)).await;
    assert!(holds_secret(&cluster.data_dir(1)));
    cluster.stop_node(1).await;
    cluster.retune(soon);
    cluster.start_node(1).await;
    until("it has gone", async || (!holds_secret(&cluster.data_dir(1))).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_was_down_meanwhile_destroys_its_copy_when_it_is_back() {
    let mut cluster = EmbeddedCluster::start(3, soon).await;
    let leader = cluster.leader().await;
    furnish(cluster.node(leader), 2, 1).await;
    let recorded = cluster.node(leader).submit(secret()).await.unwrap();
    cluster.sealed_everywhere(height_of(&recorded)).await;
    let away = if leader == 3 { 1 } else { 3 };
    cluster.stop_node(away).await;
    cluster.node(leader).submit(erase()).await.unwrap();
    for node in cluster.nodes() {
        shredded(node).await;
    }
    assert!(holds_secret(&cluster.data_dir(away)));
    cluster.start_node(away).await;
    shredded(cluster.node(away)).await;
    assert!(!holds_secret(&cluster.data_dir(away)));
    cluster.sealed_everywhere(notice_height(cluster.node(away))).await;
    check_proofs(cluster.node(away));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_between_notice_and_shred_forgets_nothing() {
    let mut cluster = EmbeddedCluster::start(1, after_an_hour).await;
    cluster.leader().await;
    furnish(cluster.node(1), 2, 1).await;
    let recorded = cluster.node(1).submit(secret()).await.unwrap();
    cluster.sealed_everywhere(height_of(&recorded)).await;
    let erased = cluster.node(1).submit(erase()).await.unwrap();
    cluster.sealed_everywhere(height_of(&erased)).await;
    until("the notice is stored", async || cluster.node(1).ledger().shred_due().unwrap()).await;
    assert!(holds_secret(&cluster.data_dir(1)), "others may join in for an hour");
    let status = until("it says what it has to destroy", async || cluster.node(1).erasure_status()).await;
    assert_eq!((status.due_us - status.since_us, status.problem), (3_600_000_000, None));
    cluster.stop_node(1).await;
    assert!(holds_secret(&cluster.data_dir(1)));
    cluster.start_node(1).await;
    shredded(cluster.node(1)).await;
    assert!(!holds_secret(&cluster.data_dir(1)));
    until("nothing is left to destroy", async || cluster.node(1).erasure_status().is_none().then_some(())).await;
}

/// Free pages are told from the others by a check of all of those, so none is overwritten in a file that is damaged.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_finds_its_ledger_damaged_when_it_shreds_is_rebuilt_without_the_payload() {
    let cluster = EmbeddedCluster::start(3, |options| {
        soon(options);
        options.scrub.bytes_per_s_max = 0;
    })
    .await;
    let (leader, damaged) = (cluster.leader().await, cluster.follower().await);
    furnish(cluster.node(leader), 2, 1).await;
    // So long that its pages hold nothing else, and are never written again.
    let other = Payload { salt: [1; 32], bytes: format!(r#"{{"note":"{}"}}"#, "rots".repeat(3_000)).into() };
    let transfer = Transfer::amend(record_id(9, 3), asset(1), other.commit());
    cluster.node(leader).submit(Item { transfer, payload: Some(other) }).await.unwrap();
    let recorded = cluster.node(leader).submit(secret()).await.unwrap();
    cluster.sealed_everywhere(height_of(&recorded)).await;
    let path = cluster.data_dir(damaged).join("ledger.redb");
    let (bytes, file) = (fs::read(&path).unwrap(), File::options().write(true).open(&path).unwrap());
    for (at, _) in (0..).zip(bytes.windows(8)).filter(|(_, eight)| eight == b"\":\"rotsr") {
        file.write_all_at(b"!", at + 4).unwrap();
    }

    cluster.node(leader).submit(erase()).await.unwrap();
    let aside = cluster.data_dir(damaged).join("set-aside");
    until("its ledger is set aside", async || aside.exists().then_some(())).await;
    let later = cluster.node(leader).submit(plain(Transfer::enroll(record_id(0, 3), party(3)))).await.unwrap();
    cluster.sealed_everywhere(height_of(&later)).await;
    shredded(cluster.node(damaged)).await;
    assert!(!holds_secret(&cluster.data_dir(damaged)), "neither in its new ledger nor in the one that was set aside");
    check_proofs(cluster.node(damaged));
}
