//! A ledger whose servers are all lost goes on from a backup: the same tree, other keys, and nothing of before is undone.

use std::path::Path;

use bulla_ledger::Transfer;
use bulla_sealing::{ConfigNode, Policy, RecoveredFrom, SigningKey};
use bulla_storage::{
    Answer, AttestOutcome, Batch, Closing, Identity, ReadOnlyStore, ReceiptAnswer, Remedy, StorageError, Store,
    identity,
};
use tempfile::TempDir;
use uuid::Uuid;

use crate::flipped::flipped;
use crate::node::{
    Node, asset_id, attestation, node_name, opening_items, options, party_id, plain, record_id, with_payload,
};

/// The voter of the epoch after.
const HEIR: u8 = 9;

/// A backup of a node with three blocks, the first of them sealed; and the node.
fn backup() -> (TempDir, Node) {
    let node = Node::new(1).with_a_block();
    node.ledger().attest(0, &attestation(1, &node.ledger().checkpoint_from_disk(0).unwrap())).unwrap();
    for (number, time_us) in [(7, 3_000), (8, 5_000)] {
        let (from, to) = if number == 7 { (2, 1) } else { (1, 2) };
        node.apply(
            time_us,
            vec![plain(Transfer::transfer(record_id(number), asset_id(1), party_id(from), party_id(to)))],
        );
        node.close_and_store(time_us + 1_000);
    }
    let home = tempfile::tempdir().unwrap();
    let backup = Store::open_backup(home.path(), &node.ledger().configurations(), options()).unwrap();
    for height in 0..3 {
        let mut staged = backup.ledger().stage(height).unwrap();
        staged.write(0, &node.ledger().read_block(height, 0, usize::MAX).unwrap()).unwrap();
        staged.finish().unwrap();
        backup.ledger().stage_side(height, &node.ledger().side_data(height).unwrap()).unwrap();
    }
    backup.ledger().take_over(2).unwrap();
    (home, node)
}

/// The server that goes on after a block of a backup.
fn heir(backup: &Path, height: u64) -> Identity {
    let from = ReadOnlyStore::open(backup).unwrap();
    let tree = from.tree(height).unwrap().unwrap();
    let key = |seed: u8| SigningKey::from_bytes(&[seed; 32]);
    let public = |seed: u8| key(seed).verifying_key().to_bytes();
    let nodes = vec![ConfigNode { name: node_name(HEIR), public_key: public(HEIR) }];
    let recovered_from = RecoveredFrom { size: tree.size, root: tree.root };
    let before = from.configurations_upto(height).pop().unwrap();
    Identity {
        node_id: 1,
        node_name: node_name(HEIR),
        instance_id: Uuid::from_u128(7),
        genesis: before.next_epoch(height + 1, recovered_from, public(201), nodes).unwrap(),
        node_key: key(HEIR),
        log_key: key(201),
    }
}

fn restore(backup: &Path, data: &Path, heir: &Identity) -> Result<Store, StorageError> {
    Store::restore(data, heir, &ReadOnlyStore::open(backup).unwrap(), options())
}

/// Closes, stores and seals the open table, and all that waits before it.
fn seal(store: &Store) -> u64 {
    let ledger = store.ledger();
    let height = ledger.open_table().height;
    let closing = Closing { closed_us: 0, raft_term: 1, raft_index: 1, replay_from: b"here".to_vec() };
    ledger.store(&[ledger.close(height, closing).unwrap()]).unwrap();
    for waiting in ledger.sealing_status().closed {
        let signed = attestation(HEIR, &ledger.checkpoint_from_disk(waiting.height).unwrap());
        let outcome = ledger.attest(waiting.height, &signed).unwrap();
        assert_eq!(outcome, AttestOutcome::Sealed { upto: waiting.height });
    }
    height
}

fn receipt(ledger: &bulla_storage::Ledger, leaf_index: u64) -> bulla_sealing::Receipt {
    match ledger.receipt(leaf_index, false).unwrap() {
        ReceiptAnswer::Ready(receipt) => *receipt,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_restored_ledger_goes_on_as_the_same_tree_and_every_receipt_verifies_under_the_keys_of_its_time() {
    let (backup, node) = backup();
    let (heir, data) = (heir(backup.path(), 2), tempfile::tempdir().unwrap());
    identity::create(data.path(), &heir).unwrap();
    let [old_policy, new_policy] = [&node.identity, &heir].map(|one| Policy::from_config(&one.genesis).unwrap());
    let old = receipt(node.ledger(), 5);

    let store = restore(backup.path(), data.path(), &heir).unwrap();
    let ledger = store.ledger();
    assert_eq!((ledger.sealed_height(), ledger.durable().replay_from), (Some(0), None));
    assert_eq!(ledger.checkpoint().unwrap(), None, "nothing is signed with the new keys yet");
    receipt(ledger, 5).verify(&old_policy).unwrap();

    let begins = ledger.size() - 1;
    assert_eq!(ledger.leaf(begins).unwrap().unwrap(), heir.genesis.encode());
    assert_eq!(heir.genesis.recovered_from.map(|from| from.size), Some(begins));
    let hand_over = Transfer::transfer(record_id(9), asset_id(1), party_id(2), party_id(1));
    ledger.apply_requests(9_000, &[Batch { atomic: false, items: vec![plain(hand_over)] }.into()]).unwrap();
    assert_eq!(seal(&store), 3);
    store.ledger().store_rest().unwrap();
    drop(store);

    let store = Store::open(data.path(), &heir, options()).unwrap();
    // The old one as it was kept, the same record proven anew, one that only the new server sealed, and a new one.
    old.verify(&old_policy).unwrap();
    for leaf_index in [5, 7, begins + 1] {
        let receipt = receipt(store.ledger(), leaf_index);
        receipt.verify(&new_policy).unwrap();
        assert!(receipt.verify(&old_policy).is_err());
    }
    assert_eq!(store.ledger().verify_all(&mut |_| {}).unwrap().blocks, 4);
}

#[test]
fn a_restoration_names_the_records_whose_erase_notices_it_left_out() {
    let node = Node::new(1).with_a_block();
    let erase = |number| vec![plain(Transfer::erase(record_id(number), record_id(4)))];
    node.apply(3_000, erase(7));
    node.close_and_store(4_000);
    let home = node.into_home();
    let backup = ReadOnlyStore::open(home.path()).unwrap();
    assert_eq!(backup.erased_after(0).unwrap(), [record_id(4)]);
    assert_eq!(backup.erased_after(1).unwrap(), []);
    drop(backup);

    let (heir, data) = (heir(home.path(), 0), tempfile::tempdir().unwrap());
    identity::create(data.path(), &heir).unwrap();
    let store = restore(home.path(), data.path(), &heir).unwrap();
    let apply =
        |items| store.ledger().apply_requests(9_000, &[Batch { atomic: false, items }.into()]).unwrap().remove(0);
    // Who asks again has no way to know the salt of the first time.
    let retry = || apply(vec![with_payload(opening_items()[3].transfer, r#"{"name":"desk"}"#, 8)]);
    assert!(matches!(retry()[..], [Answer::Rejected { .. }]), "what was said is gone, and nothing says why");
    assert!(matches!(apply(erase(8))[..], [Answer::Recorded { repeated: false, .. }]));
    assert!(matches!(retry()[..], [Answer::Recorded { repeated: true, .. }]));
}

#[test]
fn a_ledger_can_be_lost_twice_and_go_on_from_an_earlier_block() {
    let (first, _) = backup();
    let (one, data) = (heir(first.path(), 1), tempfile::tempdir().unwrap());
    identity::create(data.path(), &one).unwrap();
    let store = restore(first.path(), data.path(), &one).unwrap();
    seal(&store);
    drop(store);

    let second = tempfile::tempdir().unwrap();
    let from = ReadOnlyStore::open(data.path()).unwrap();
    let backup = Store::open_backup(second.path(), &from.configurations(), options()).unwrap();
    backup.ledger().copy(&from, 2).unwrap();
    drop((backup, from));
    let (other, data) = (heir(second.path(), 2), tempfile::tempdir().unwrap());
    identity::create(data.path(), &other).unwrap();
    let store = restore(second.path(), data.path(), &other).unwrap();
    assert_eq!(seal(&store), 3);
    assert_eq!(store.ledger().configurations().len(), 3);
    assert_eq!(store.ledger().verify_all(&mut |_| {}).unwrap().blocks, 4);
}

/// Two configurations came after that block: neither is followed, and neither stands in the way.
#[test]
fn a_ledger_goes_on_from_before_all_changes_of_its_servers() {
    let (mut home, _) = backup();
    for height in [1, 2] {
        let (heir, data) = (heir(home.path(), height), tempfile::tempdir().unwrap());
        identity::create(data.path(), &heir).unwrap();
        seal(&restore(home.path(), data.path(), &heir).unwrap());
        home = data;
    }
    let (heir, data) = (heir(home.path(), 0), tempfile::tempdir().unwrap());
    identity::create(data.path(), &heir).unwrap();
    let store = restore(home.path(), data.path(), &heir).unwrap();
    assert_eq!(seal(&store), 1);
    assert_eq!(store.ledger().configurations().len(), 2);
}

#[test]
fn a_directory_opens_only_once_its_blocks_are_there_and_only_those_that_its_keys_go_on_from() {
    let (home, _) = backup();
    let (heir, data) = (heir(home.path(), 2), tempfile::tempdir().unwrap());
    identity::create(data.path(), &heir).unwrap();
    let open = || Store::open(data.path(), &heir, options());
    assert!(matches!(open(), Err(StorageError::NotRestored { .. })));

    let mut forked = heir.clone();
    forked.genesis.recovered_from = Some(RecoveredFrom { root: bulla_sealing::Hash([1; 32]), size: 11 });
    let elsewhere = tempfile::tempdir().unwrap();
    identity::create(elsewhere.path(), &forked).unwrap();
    let refused = restore(home.path(), elsewhere.path(), &forked);
    assert!(matches!(refused, Err(StorageError::Corrupt { .. })), "{refused:?}");
    assert!(matches!(Store::open(elsewhere.path(), &forked, options()), Err(StorageError::NotRestored { .. })));

    drop(restore(home.path(), data.path(), &heir).unwrap());
    drop(open().unwrap());
    drop(restore(home.path(), data.path(), &heir).unwrap());
}

#[test]
fn a_scrub_finds_every_flipped_bit_of_the_configurations_of_before() {
    let (backup, _node) = backup();
    let (heir, data) = (heir(backup.path(), 2), tempfile::tempdir().unwrap());
    identity::create(data.path(), &heir).unwrap();
    let store = restore(backup.path(), data.path(), &heir).unwrap();
    let of_identity = || store.scrub().step(&store).unwrap().findings;
    assert_eq!(of_identity(), []);
    let path = data.path().join("identity/earlier.leaves");
    for (at, bad) in flipped(&std::fs::read(&path).unwrap()) {
        std::fs::write(&path, bad).unwrap();
        let found = of_identity();
        assert!(matches!(&found[..], [one] if one.remedy == Remedy::Operator), "byte {at}: {found:?}");
    }
}
