//! Servers come and go one at a time: from then on others sign, and every copy of the blocks says so.

use std::fs;
use std::sync::Arc;

use bulla_ledger::Transfer;
use bulla_sealing::{ConfigNode, Policy, ServersError, verify_receipt};
use bulla_storage::{
    AttestOutcome, ClosedTable, Incarnation, ReadOnlyStore, ReceiptAnswer, Remedy, ServersOutcome, StagedProof,
    StorageError, Store, incarnation,
};

use crate::catching_up::{everything, fetch, replay_point};
use crate::flipped::flipped;
use crate::node::{Node, asset_id, attestation, identities, opening_items, options, party_id, plain, record_id};
use crate::scrubbing::scrub;

/// The servers with these numbers, as a configuration has them.
fn servers(numbers: &[u8]) -> Vec<ConfigNode> {
    let all = identities(9).remove(0).genesis.nodes;
    numbers.iter().map(|number| all[usize::from(*number) - 1].clone()).collect()
}

fn sign(node: &Node, closed: &Arc<ClosedTable>, signers: &[u8]) -> Vec<AttestOutcome> {
    let attest = |voter: &u8| node.ledger().attest(closed.height(), &attestation(*voter, closed.checkpoint())).unwrap();
    signers.iter().map(attest).collect()
}

/// Node `seed` of three, with blocks 0 to 3. The first two are signed by servers 1 and 2 only; then the third server goes
/// and the fourth comes. Blocks 2 and 3 begin with that, and have a record each.
fn changed(seed: u8) -> Node {
    let node = Node::of(identities(3).remove(usize::from(seed) - 1));
    node.apply(1_000, opening_items());
    let first = node.close_and_store(2_000);
    sign(&node, &first, &[1, 2]);
    node.apply(3_000, vec![plain(Transfer::transfer(record_id(7), asset_id(1), party_id(2), party_id(1)))]);
    let second = node.close_and_store(4_000);
    sign(&node, &second, &[1, 2]);
    // What is refused leaves a table empty, and lets time pass.
    node.apply(4_500, vec![plain(Transfer::transfer(record_id(8), asset_id(1), party_id(1), party_id(1)))]);
    assert_eq!(node.ledger().change_servers(2, servers(&[1, 2])), ServersOutcome::Changed { sealed: Some(1) });
    node.apply(5_000, vec![plain(Transfer::transfer(record_id(8), asset_id(1), party_id(1), party_id(2)))]);
    let third = node.close_and_store(6_000);
    assert_eq!(node.ledger().change_servers(3, servers(&[1, 2, 4])), ServersOutcome::Changed { sealed: Some(1) });
    node.apply(7_000, vec![plain(Transfer::transfer(record_id(9), asset_id(1), party_id(2), party_id(1)))]);
    let fourth = node.close_and_store(8_000);
    sign(&node, &third, &[1, 2]);
    sign(&node, &fourth, &[1, 2]);
    node
}

fn names(node: &Node) -> Vec<String> {
    node.ledger().configuration().nodes.into_iter().map(|node| node.name).collect()
}

#[test]
fn what_waited_for_a_server_that_goes_is_sealed_without_it_and_what_waits_needs_the_one_that_comes() {
    let mut node = changed(1);
    assert_eq!(node.ledger().sealed_height(), Some(1));
    let waiting = |node: &Node| {
        node.ledger().sealing_status().closed.iter().map(|one| one.waiting_for.clone()).collect::<Vec<_>>()
    };
    let four = vec!["node-4".to_owned()];
    assert_eq!(waiting(&node), [four.clone(), four.clone()]);
    assert_eq!(names(&node), ["node-1", "node-2", "node-4"]);
    node.ledger().store_rest().unwrap();
    node.reopen();
    assert_eq!(waiting(&node), [four.clone(), four]);
    assert_eq!(names(&node), ["node-1", "node-2", "node-4"]);

    let tree = |height| node.ledger().checkpoint_from_disk(height).unwrap();
    let sign = |height, voter| node.ledger().attest(height, &attestation(voter, &tree(height))).unwrap();
    assert_eq!(sign(2, 3), AttestOutcome::UnknownNode, "it is not asked any more");
    assert_eq!(sign(2, 4), AttestOutcome::Sealed { upto: 2 });
    assert_eq!(sign(3, 4), AttestOutcome::Sealed { upto: 3 });
    node.ledger().store_rest().unwrap();
    node.reopen();
    let verified = node.ledger().verify_all(&mut |_| {}).unwrap();
    assert_eq!((verified.blocks, verified.sealed_blocks), (4, 4));
}

#[test]
fn a_server_that_comes_back_need_not_sign_again_what_it_signed_whoever_asks() {
    let mut leader = Node::of(identities(3).remove(0));
    leader.apply(1_000, opening_items());
    let first = leader.close_and_store(2_000);
    sign(&leader, &first, &[1, 3]);
    assert_eq!(leader.ledger().change_servers(1, servers(&[1, 2])), ServersOutcome::Changed { sealed: None });
    leader.close_and_store(3_000);
    assert_eq!(leader.ledger().change_servers(2, servers(&[1, 2, 3])), ServersOutcome::Changed { sealed: None });
    leader.close_and_store(4_000);
    let follower = Node::of(identities(3).remove(1));
    follower.ledger().stage_configurations(&leader.ledger().stored_configurations()).unwrap();
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();

    let misses = |node: &Node| node.ledger().sealing_status().closed[0].waiting_for.clone();
    assert_eq!(misses(&leader), ["node-2"]);
    assert_eq!(misses(&follower), ["node-2"]);
    leader.reopen();
    assert_eq!(misses(&leader), ["node-2"]);
    for node in [&leader, &follower] {
        assert_eq!(sign(node, &first, &[2]), [AttestOutcome::Sealed { upto: 0 }]);
    }
}

#[test]
fn a_name_stays_with_its_key_also_when_its_server_has_left() {
    let node = changed(1);
    let [mut third, other] = [3, 9].map(|number| servers(&[number]).remove(0));
    let again =
        |third: &ConfigNode| node.ledger().change_servers(4, [servers(&[1, 2, 4]), vec![third.clone()]].concat());
    let its_key = std::mem::replace(&mut third.public_key, other.public_key);
    assert_eq!(again(&third), ServersOutcome::NameTaken { name: "node-3".into() });
    third.public_key = its_key;
    assert_eq!(again(&third), ServersOutcome::Changed { sealed: Some(1) });
}

#[test]
fn receipts_verify_under_the_servers_of_their_time_and_old_records_under_those_of_now() {
    let node = changed(1);
    let policies: Vec<Policy> =
        node.ledger().configurations().iter().map(|config| Policy::from_config(config).unwrap()).collect();
    let receipt = |leaf_index| match node.ledger().receipt(leaf_index, false).unwrap() {
        ReceiptAnswer::Ready(receipt) => receipt.to_text().unwrap().into_bytes(),
        other => panic!("{other:?}"),
    };
    let old = receipt(4);
    verify_receipt(&old, &policies[1]).expect("the two that were left sealed it");
    assert!(verify_receipt(&old, &policies[2]).is_err(), "the fourth server has signed nothing yet");
    for height in [2, 3] {
        let tree = node.ledger().checkpoint_from_disk(height).unwrap();
        node.ledger().attest(height, &attestation(4, &tree)).unwrap();
    }
    verify_receipt(&old, &policies[1]).expect("for ever");
    verify_receipt(&receipt(4), &policies[2]).expect("proven by those who sign now");
}

#[test]
fn servers_change_only_at_the_beginning_of_a_table_and_by_one() {
    let node = Node::new(3).with_a_block();
    let change = |height, numbers: &[u8]| node.ledger().change_servers(height, servers(numbers));
    assert_eq!(change(1, &[1, 2, 3]), ServersOutcome::Changed { sealed: None }, "they are the servers already");
    assert_eq!(change(0, &[1, 2]), ServersOutcome::NotNow);
    assert_eq!(change(2, &[1, 2]), ServersOutcome::NotNow);
    assert_eq!(change(1, &[1]), ServersOutcome::Refused(ServersError::NotOneAtATime));
    node.apply(3_000, vec![plain(Transfer::transfer(record_id(7), asset_id(1), party_id(2), party_id(1)))]);
    assert_eq!(change(1, &[1, 2]), ServersOutcome::NotNow);
    node.close_and_store(4_000);
    assert_eq!(change(2, &[1, 2]), ServersOutcome::Changed { sealed: None });
    assert_eq!(change(2, &[1, 2, 4]), ServersOutcome::NotNow, "the last change is in the table");
    node.close_and_store(5_000);
    assert_eq!(change(3, &[1]), ServersOutcome::Refused(ServersError::NoMajorityStays { before: 2 }));
}

#[test]
fn a_change_that_no_block_has_yet_comes_again_with_the_log() {
    let mut node = Node::new(3).with_a_block();
    assert_eq!(node.ledger().change_servers(1, servers(&[1, 2])), ServersOutcome::Changed { sealed: None });
    node.reopen();
    assert_eq!(names(&node), ["node-1", "node-2", "node-3"]);
    assert_eq!(node.ledger().change_servers(1, servers(&[1, 2])), ServersOutcome::Changed { sealed: None });
    node.close_and_store(3_000);
    node.reopen();
    assert_eq!(names(&node), ["node-1", "node-2"]);
}

#[test]
fn after_a_crash_those_who_sealed_a_block_are_enough_again_although_another_server_has_come_since() {
    let mut node = Node::new(3);
    node.apply(1_000, opening_items());
    let first = node.close_and_store(2_000);
    assert_eq!(node.ledger().change_servers(1, servers(&[1, 2, 3, 4])), ServersOutcome::Changed { sealed: None });
    let second = node.close(3_000);
    let replayed = |node: &Node| {
        assert_eq!(sign(node, &first, &[1, 2, 3, 4])[3], AttestOutcome::Sealed { upto: 0 });
        let come = node.ledger().change_servers(2, servers(&[1, 2, 3, 4, 5]));
        assert_eq!(come, ServersOutcome::Changed { sealed: Some(0) });
    };
    replayed(&node);
    node.ledger().store(&[second]).unwrap();
    node.reopen();
    assert_eq!(names(&node), ["node-1", "node-2", "node-3", "node-4"]);
    replayed(&node);
}

#[test]
fn a_rebuilt_node_leaves_it_to_the_log_when_a_server_comes_that_it_has_heard_of() {
    let (leader, mut node) = (Node::new(3).with_a_block(), Node::of(identities(3).remove(1)));
    let change = |node: &Node| node.ledger().change_servers(1, servers(&[1, 2, 3, 4]));
    assert_eq!(change(&leader), ServersOutcome::Changed { sealed: None });
    node.reopen_quarantined(Some("a test"));
    fetch(leader.ledger(), node.ledger(), 0, |_, _, _| {});
    node.ledger().adopt(0, replay_point(0, b"")).unwrap();
    node.ledger().believe_configurations(&leader.ledger().configurations()).unwrap();
    assert_eq!(names(&node), ["node-1", "node-2", "node-3", "node-4"], "it knows whom to ask");
    node.store().leave_quarantine().unwrap();
    assert_eq!(names(&node), ["node-1", "node-2", "node-3"]);
    assert_eq!(change(&node), ServersOutcome::Changed { sealed: None });
    assert_eq!(node.close(3_000).header(), leader.close(3_000).header());
}

#[test]
fn a_node_that_missed_the_changes_adopts_them_with_the_blocks() {
    let leader = changed(1);
    let mut follower = Node::of(identities(3).remove(1));
    fetch(leader.ledger(), follower.ledger(), 3, |_, _, _| {});
    let untold = follower.ledger().adopt(3, replay_point(3, b""));
    assert!(matches!(untold, Err(StorageError::BadBlock { .. })), "nobody said who the servers are");

    follower.ledger().stage_configurations(&leader.ledger().configurations()).unwrap();
    fetch(leader.ledger(), follower.ledger(), 3, |_, _, _| {});
    follower.ledger().adopt(3, replay_point(3, b"")).unwrap();
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
    follower.reopen();
    assert_eq!(follower.ledger().configurations(), leader.ledger().configurations());
}

#[test]
fn a_node_adopts_what_was_sealed_by_a_change_that_no_block_has_yet() {
    let leader = Node::of(identities(3).remove(0));
    leader.apply(1_000, opening_items());
    let first = leader.close_and_store(2_000);
    sign(&leader, &first, &[1, 2]);
    let change = |node: &Node| node.ledger().change_servers(1, servers(&[1, 2]));
    assert_eq!(change(&leader), ServersOutcome::Changed { sealed: Some(0) });

    let follower = Node::of(identities(3).remove(1));
    follower.ledger().stage_configurations(&leader.ledger().stored_configurations()).unwrap();
    fetch(leader.ledger(), follower.ledger(), 0, |_, _, _| {});
    follower.ledger().adopt(0, replay_point(0, b"")).unwrap();
    assert_eq!(follower.ledger().sealed_height(), None);
    assert_eq!(change(&follower), ServersOutcome::Changed { sealed: Some(0) }, "it comes with the log");
}

#[test]
fn configurations_that_do_not_follow_are_refused_before_any_block_is_fetched() {
    let (leader, follower) = (changed(1), Node::of(identities(3).remove(1)));
    let mut forged = leader.ledger().configurations();
    forged[2].nodes[0] = servers(&[9]).remove(0);
    let refused = follower.ledger().stage_configurations(&forged);
    assert!(matches!(refused, Err(StorageError::BadBlock { height: 3, .. })), "{refused:?}");
}

#[test]
fn a_node_is_rebuilt_through_the_changes() {
    let (peer, mut node) = (changed(1), changed(2));
    for height in 0..4 {
        let tree = node.ledger().checkpoint_from_disk(height).unwrap();
        node.store().guard().record(height, tree.size, tree.root).unwrap();
    }
    node.reopen_quarantined(Some("a test"));
    node.store().begin_rebuild().unwrap();
    assert_eq!(names(&node), ["node-1", "node-2", "node-4"], "it knows whom to ask without its blocks");
    std::fs::remove_file(node.file("configurations")).unwrap();
    node.reopen_quarantined(None);
    assert_eq!(names(&node), ["node-1", "node-2", "node-3"]);
    node.ledger().stage_configurations(&peer.ledger().configurations()).unwrap();
    fetch(peer.ledger(), node.ledger(), 3, |_, _, _| {});
    let mut log = node.ledger().stored_log().unwrap();
    let proofs: Vec<StagedProof> = (0..4)
        .map(|height| {
            let checked = node.ledger().check_staged(height, &log).unwrap();
            log = checked.log;
            checked.proof
        })
        .collect();
    assert_eq!(proofs, [StagedProof::Sealed, StagedProof::Sealed, StagedProof::Agreed, StagedProof::Agreed]);
    node.ledger().adopt(3, replay_point(3, b"")).unwrap();
    node.store().settle_guard().unwrap();
    node.store().leave_quarantine().unwrap();
    assert_eq!(everything(node.ledger()), everything(peer.ledger()));
}

#[test]
fn a_seal_made_when_a_server_was_removed_is_good_for_one_that_is_rebuilt_and_has_not_heard_of_it() {
    let (peer, mut node) = (changed(1), Node::of(identities(3).remove(1)));
    node.reopen_quarantined(Some("a test"));
    assert_eq!(names(&node), ["node-1", "node-2", "node-3"]);
    fetch(peer.ledger(), node.ledger(), 1, |_, _, _| {});
    let first = node.ledger().check_staged(0, &node.ledger().stored_log().unwrap()).unwrap();
    let second = node.ledger().check_staged(1, &first.log).unwrap();
    assert_eq!((first.proof, second.proof), (StagedProof::Agreed, StagedProof::Agreed));
    node.ledger().adopt(1, replay_point(1, b"")).unwrap();
    assert_eq!(node.ledger().durable().height, Some(1));
}

#[test]
fn a_backup_goes_on_through_the_changes() {
    let (mut node, home) = (Node::new(3).with_a_block(), tempfile::tempdir().unwrap());
    let copy = |node: &Node| {
        let from = ReadOnlyStore::open(node.home.path()).unwrap();
        let backup = Store::open_backup(home.path(), &from.configurations(), options()).unwrap();
        backup.ledger().copy(&from, from.durable().height.unwrap()).unwrap();
        backup.ledger().configurations().len()
    };
    node.reopen_after(|node| assert_eq!(copy(node), 1)).unwrap();
    assert_eq!(node.ledger().change_servers(1, servers(&[1, 2])), ServersOutcome::Changed { sealed: None });
    node.close_and_store(3_000);
    node.reopen_after(|node| assert_eq!(copy(node), 2)).unwrap();
    let verified = ReadOnlyStore::open(home.path()).unwrap().verify_all(&mut |_| {}).unwrap();
    assert_eq!(verified.blocks, 2);
}

#[test]
fn a_scrub_finds_and_mends_what_is_kept_about_the_servers() {
    let node = changed(1);
    incarnation::write(node.store().path(), &[(2, Incarnation::decode(&[7; Incarnation::LEN]))].into()).unwrap();
    assert_eq!(scrub(&node, |_| {}), []);
    for name in ["configurations", "incarnations", "incarnations.again"] {
        let good = fs::read(node.file(name)).unwrap();
        for bad in flipped(&good).step_by(137).map(|(_, bad)| bad).chain([Vec::new(), good.repeat(2)]) {
            fs::write(node.file(name), bad).unwrap();
            let found = scrub(&node, |_| node.store().mend_servers().unwrap());
            assert!(
                matches!(&found[..], [one] if one.remedy == Remedy::Servers && one.what.ends_with(name)),
                "{found:?}"
            );
            assert_eq!(fs::read(node.file(name)).unwrap(), good);
        }
    }
    for name in ["incarnations", "incarnations.again"] {
        fs::write(node.file(name), name).unwrap();
    }
    assert!(matches!(node.store().mend_servers(), Err(StorageError::Corrupt { .. })));
}
