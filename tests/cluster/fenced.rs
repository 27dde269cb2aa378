//! Servers that have forgotten what they acknowledged, or run twice: none of them helps to lose a record.

use std::fs;
use std::path::Path;
use std::time::Duration;

use bulla_ledger::Transfer;
use bulla_node::{Node, NodeId, QuarantineStatus, StorageError};
use bulla_tests::embedded::{EmbeddedCluster, asset, furnish, height_of, party, plain, record_id, until};

use crate::quarantined::healed;

/// Three servers with a few sealed records, the leader, and the two others.
async fn furnished() -> (EmbeddedCluster, NodeId, [NodeId; 2]) {
    let cluster = EmbeddedCluster::start(3, |options| options.seal.age_ms_max = 300).await;
    let leader = cluster.leader().await;
    furnish(cluster.node(leader), 3, 5).await;
    cluster.sealed_everywhere(0).await;
    let others = [1, 2, 3].into_iter().filter(|node_id| *node_id != leader).collect::<Vec<_>>();
    (cluster, leader, others.try_into().unwrap())
}

/// Hands asset `number` over to party 2 through a server, and waits until all that run have sealed it.
async fn hand_over(cluster: &EmbeddedCluster, through: NodeId, number: u64) {
    let hand_over = plain(Transfer::transfer(record_id(9, number), asset(number), party(1), party(2)));
    let height = height_of(&cluster.node(through).submit(hand_over).await.unwrap());
    cluster.sealed_everywhere(height).await;
}

async fn quarantine(node: &Node, waits_for: &str) -> QuarantineStatus {
    until(&format!("the server waits for {waits_for}"), async || {
        node.quarantine().filter(|quarantine| quarantine.waits_for.contains(waits_for))
    })
    .await
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &target),
            false => drop(fs::copy(entry.path(), target).unwrap()),
        }
    }
}

fn put_back(copy: &Path, data: &Path) {
    fs::remove_dir_all(data).unwrap();
    fs::rename(copy, data).unwrap();
}

/// Puts a copy of a data directory in its place, as whoever moves it to another disk does.
fn move_by_copying(data: &Path) {
    let copied = data.with_extension("copy");
    copy(data, &copied);
    put_back(&copied, data);
}

/// Whether a server acknowledges a record within more time than an election takes.
async fn records(node: &Node) -> bool {
    let enrol = plain(Transfer::enroll(record_id(7, 1), party(7)));
    matches!(tokio::time::timeout(Duration::from_secs(2), node.submit(enrol)).await, Ok(Ok(_)))
}

/// The third server never had the record, and the one that has it is down: with the vote of the one that lost its disk
/// the third would lead, and the record would be gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_disk_is_no_part_of_a_majority_before_it_has_what_it_acknowledged() {
    let (mut cluster, leader, [lost, behind]) = furnished().await;
    cluster.set_cut(behind, true);
    let hand_over = plain(Transfer::transfer(record_id(9, 1), asset(1), party(1), party(2)));
    height_of(&cluster.node(leader).submit(hand_over).await.unwrap());
    for node_id in [leader, lost] {
        cluster.stop_node(node_id).await;
    }
    cluster.lose_disk(lost);
    Node::replace(&cluster.data_dir(lost)).unwrap();
    cluster.set_cut(behind, false);
    cluster.start_node(lost).await;
    quarantine(cluster.node(lost), &format!("node-{leader}")).await;
    assert!(!records(cluster.node(behind)).await, "the two have no majority");

    cluster.start_node(leader).await;
    healed(&cluster, "server_replaced", lost).await;
    for node in cluster.nodes() {
        assert_eq!(node.asset(asset(1)).unwrap().unwrap().holder, party(2));
    }
    // What it signed before is written down again, so a restart finds nothing missing.
    cluster.stop_node(lost).await;
    cluster.start_node(lost).await;
    self::hand_over(&cluster, leader, 2).await;
    assert_eq!(cluster.node(lost).quarantine(), None);
}

/// Something may have been acknowledged by these two alone, and neither of them can say that there was nothing.
#[tokio::test(flavor = "multi_thread")]
async fn two_lost_disks_are_no_majority_with_each_other() {
    let (mut cluster, leader, [other, _]) = furnished().await;
    let lost = [leader, other];
    for node_id in lost {
        cluster.stop_node(node_id).await;
        cluster.lose_disk(node_id);
        Node::replace(&cluster.data_dir(node_id)).unwrap();
    }
    for node_id in lost {
        cluster.start_node(node_id).await;
    }
    for node_id in lost {
        quarantine(cluster.node(node_id), "a majority of servers that have forgotten nothing").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_was_replaced_is_refused_for_ever_and_the_new_one_is_not() {
    let (mut cluster, leader, [server, _]) = furnished().await;
    let (data, old, new) =
        (cluster.data_dir(server), cluster.data_dir(server).with_extension("old"), cluster.data_dir(100));
    cluster.stop_node(server).await;
    copy(&data, &old);
    cluster.lose_disk(server);
    Node::replace(&data).unwrap();
    cluster.start_node(server).await;
    healed(&cluster, "server_replaced", server).await;

    cluster.stop_node(server).await;
    fs::rename(&data, &new).unwrap();
    fs::rename(&old, &data).unwrap();
    for _restart in 0..2 {
        cluster.start_node(server).await;
        let quarantine = quarantine(cluster.node(server), "bulla node replace").await;
        assert!(quarantine.reason.contains("another data directory"), "{}", quarantine.reason);
        let refused = cluster.node(server).asset(asset(1));
        assert!(matches!(refused, Err(StorageError::Quarantined { .. })), "{refused:?}");
        cluster.stop_node(server).await;
    }
    put_back(&new, &data);
    cluster.start_node(server).await;
    hand_over(&cluster, leader, 1).await;
    assert_eq!(cluster.node(server).quarantine(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_copy_of_a_directory_is_noticed_and_rebuilt() {
    let later_start = |_old: &Path, _newest: &Path| {};
    // As if the copy had been made after the last start.
    let signatures = |old: &Path, newest: &Path| {
        fs::copy(newest.join("incarnations"), old.join("incarnations")).unwrap();
    };
    for prepare in [later_start as fn(&Path, &Path), signatures] {
        let (mut cluster, leader, [server, _]) = furnished().await;
        let (data, old) = (cluster.data_dir(server), cluster.data_dir(server).with_extension("old"));
        cluster.stop_node(server).await;
        copy(&data, &old);
        cluster.start_node(server).await;
        hand_over(&cluster, leader, 1).await;
        cluster.stop_node(server).await;
        prepare(&old, &data);
        // As an image of the whole disk would be: it does not know itself for a copy.
        fs::remove_file(old.join("original")).unwrap();
        put_back(&old, &data);
        cluster.start_node(server).await;
        healed(&cluster, "directory_outdated", server).await;
        let leader = cluster.leader().await;
        hand_over(&cluster, leader, 2).await;
    }
}

/// The third server knows of nothing that the copy has not, and the one that has the record is down. Seed 6000000872.
#[tokio::test(flavor = "multi_thread")]
async fn an_old_copy_is_no_majority_with_a_server_that_was_away_since_it_was_made() {
    let (mut cluster, leader, [server, behind]) = furnished().await;
    let (data, old) = (cluster.data_dir(server), cluster.data_dir(server).with_extension("old"));
    cluster.set_cut(behind, true);
    cluster.stop_node(server).await;
    copy(&data, &old);
    cluster.start_node(server).await;
    let transfer = || plain(Transfer::transfer(record_id(9, 1), asset(1), party(1), party(2)));
    until("the two record", async || cluster.node(leader).submit(transfer()).await.ok()).await;
    for node_id in [leader, server] {
        cluster.stop_node(node_id).await;
    }
    put_back(&old, &data);
    cluster.set_cut(behind, false);
    for _start in 0..2 {
        cluster.start_node(server).await;
        assert!(!records(cluster.node(behind)).await, "the two have no majority");
        cluster.stop_node(server).await;
    }

    for node_id in [leader, server] {
        cluster.start_node(node_id).await;
    }
    healed(&cluster, "directory_outdated", server).await;
    hand_over(&cluster, leader, 2).await;
    for node in cluster.nodes() {
        assert_eq!(node.asset(asset(1)).unwrap().unwrap().holder, party(2));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_nobody_has_anything_against_is_rebuilt_unless_a_person_vouches_for_it() {
    let (mut cluster, leader, [server, other]) = furnished().await;
    let data = cluster.data_dir(server);
    for node_id in [server, other] {
        cluster.stop_node(node_id).await;
    }
    move_by_copying(&data);
    fs::remove_file(data.join("original")).unwrap();
    cluster.start_node(server).await;
    until("the two record", async || records(cluster.node(leader)).await.then_some(())).await;
    cluster.start_node(other).await;
    hand_over(&cluster, leader, 1).await;
    assert_eq!(cluster.node(leader).ledger().incident_count().unwrap(), (0, 0));

    cluster.stop_node(server).await;
    move_by_copying(&data);
    cluster.start_node(server).await;
    healed(&cluster, "directory_outdated", server).await;
    hand_over(&cluster, leader, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn directories_that_were_all_copied_are_left_as_they_are_until_a_person_vouches_for_most() {
    let (mut cluster, ..) = furnished().await;
    for node_id in 1..=3 {
        cluster.stop_node(node_id).await;
        move_by_copying(&cluster.data_dir(node_id));
    }
    for node_id in 1..=3 {
        cluster.start_node(node_id).await;
    }
    assert!(!records(cluster.node(1)).await, "all of them may be old");
    for node_id in [1, 2] {
        assert_eq!(cluster.node(node_id).quarantine(), None);
        cluster.stop_node(node_id).await;
        fs::remove_file(cluster.data_dir(node_id).join("original")).unwrap();
        cluster.start_node(node_id).await;
    }
    healed(&cluster, "directory_outdated", 3).await;
    hand_over(&cluster, 1, 1).await;
}

/// With two servers there would be no majority that it could be rebuilt from.
#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_list_of_starts_does_not_make_a_server_an_old_copy() {
    let mut cluster = EmbeddedCluster::start(2, |options| options.seal.age_ms_max = 300).await;
    let leader = cluster.leader().await;
    furnish(cluster.node(leader), 3, 5).await;
    cluster.sealed_everywhere(0).await;
    cluster.stop_node(2).await;
    let path = cluster.data_dir(2).join("incarnations");
    let mut bytes = fs::read(&path).unwrap();
    bytes[40] ^= 1;
    fs::write(&path, bytes).unwrap();
    cluster.start_node(2).await;
    let leader = cluster.leader().await;
    hand_over(&cluster, leader, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_processes_that_run_as_one_server_the_second_is_refused_and_told_of() {
    let (mut cluster, leader, [server, _]) = furnished().await;
    let (data, copied) = (cluster.data_dir(server), cluster.data_dir(server).with_extension("copy"));
    cluster.stop_node(server).await;
    copy(&data, &copied);
    cluster.start_node(server).await;
    hand_over(&cluster, leader, 1).await;

    let second = cluster.open_node(server, copied).await;
    let quarantine = quarantine(&second, "stop one of the two").await;
    assert!(quarantine.reason.contains("another process"), "{}", quarantine.reason);
    healed(&cluster, "server_doubled", server).await;
    assert_eq!(cluster.node(leader).doubles_refused(), 1);
    assert_eq!(
        cluster.node(leader).ledger().incident_count().unwrap(),
        (1, 0),
        "whoever tells of it, and however often"
    );
    hand_over(&cluster, leader, 2).await;
    assert_eq!(cluster.node(server).quarantine(), None, "the first goes on");
    second.shutdown().await;
}
