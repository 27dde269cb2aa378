//! Every record is what the rules make of its request, and every header follows from the leaves before it.

use bulla_client::Replay;
use bulla_ledger::{AssetId, ClassId, PartyId, Record, RecordId, Transfer};
use bulla_sealing::{Checkpoint, Hash, Header, leaf_hash};

use crate::log::{Log, at_once, hashes};

fn id(number: u8) -> RecordId {
    RecordId::from_bytes([number; 16])
}

/// Acts of all kinds. In one block, each stands at the leaf that its id has the number of, but for the one out of order.
fn story() -> Vec<Transfer> {
    let [anna, bert] = [1, 2].map(|number| PartyId::from_bytes([number; 16]));
    let [unique, counted] = [3, 4].map(|number| ClassId::from_bytes([number; 16]));
    let [desk, lamp, sand] = [5, 6, 7].map(|number| AssetId::from_bytes([number; 16]));
    vec![
        Transfer::enroll(id(1), anna),
        Transfer::enroll(id(2), bert),
        Transfer::define(id(3), unique, false, 0),
        Transfer::define(id(4), counted, true, 2),
        Transfer::register(id(5), desk, unique, anna),
        Transfer::register_quantity(id(6), sand, counted),
        Transfer::register(id(7), lamp, unique, anna),
        Transfer::transfer(id(80), desk, anna, bert),
        Transfer::issue(id(9), sand, anna, 70),
        Transfer::send(id(10), sand, anna, bert, 30),
        Transfer::send(id(11), sand, bert, anna, 10),
        Transfer::amend(id(12), lamp, [7; 32]),
        Transfer::erase(id(13), id(12)),
        Transfer::incident(id(14), [8; 32]),
        Transfer::close_incident(id(15), id(14), [9; 32]),
        Transfer::transfer(id(16), desk, bert, anna),
        Transfer::retire(id(17), desk, anna),
    ]
}

fn in_blocks_of(records: usize) -> Log {
    story().chunks(records).fold(Log::new(), Log::block)
}

/// The story in one block, with another record at leaf 16.
fn forged(change: impl FnOnce(&mut Record)) -> Log {
    let mut log = Log::new().block(&story());
    let mut record = Record::decode(&log.leaves[16]).unwrap();
    change(&mut record);
    log.leaves[16] = record.encode().to_vec();
    log
}

/// Rows are looked up for many records at once, which change them for each other; and states are hashed once a block.
#[test]
fn an_honest_log_verifies_wherever_its_blocks_end() {
    for records in 1..=story().len() {
        in_blocks_of(records).replay(0).unwrap();
    }
}

#[test]
fn a_record_that_is_not_what_the_rules_make_of_it_is_named() {
    forged(|record| record.asset_seq += 1).breaks_at(16, "not what the rules make");
    forged(|record| record.time_us -= 1).breaks_at(16, "earlier than the one before");
}

#[test]
fn a_record_id_is_used_once_in_whatever_order_it_came() {
    for used in [1, 80, 9] {
        forged(|record| record.transfer.record_id = id(used)).breaks_at(16, "used a second time");
    }
}

#[test]
fn a_record_about_another_one_is_refused_for_what_became_of_that() {
    use bulla_ledger::Rejection::{AlreadyErased, IncidentClosed, NothingToErase, UnknownRecord};
    for (transfer, rejection) in [
        (Transfer::erase(id(16), id(12)), AlreadyErased),
        (Transfer::erase(id(16), id(1)), NothingToErase),
        (Transfer::erase(id(16), id(9)), NothingToErase),
        (Transfer::erase(id(16), id(17)), UnknownRecord),
        (Transfer::close_incident(id(16), id(14), [9; 32]), IncidentClosed),
    ] {
        forged(|record| record.transfer = transfer).breaks_at(16, &rejection.to_string());
    }
}

#[test]
fn a_header_says_nothing_but_what_follows_from_the_leaves_before_it() {
    let check = |field, change: fn(&mut Header)| in_blocks_of(9).with_last_header(change).breaks_at(19, field);
    check("records_root", |header| header.records_root = OTHER);
    check("log_root", |header| header.log_root = OTHER);
    check("state_root", |header| header.state_root = OTHER);
    check("config", |header| header.config = OTHER);
    check("opened_us", |header| header.opened_us += 1);
    check("closed_us", |header| header.closed_us -= 1);
}

#[test]
fn of_what_was_verified_before_the_last_states_are_held_against_their_root_again() {
    in_blocks_of(9).replay(20).unwrap();
    let other = in_blocks_of(9).with_last_header(|header| header.state_root = OTHER);
    let broken = other.replay(20).unwrap_err();
    assert!(broken.what.contains("state_root"), "{broken}");
    other.replay(21).unwrap();
}

#[test]
fn a_block_ends_where_its_header_is() {
    let Log { policy, leaves, .. } = Log::new().block(&story()[..3]);
    for leaves in [[&leaves[..], &leaves[4..]].concat(), leaves[..4].to_vec()] {
        let broken = at_once(&mut Replay::new(&policy), &leaves).unwrap_err();
        assert_eq!((broken.leaf_index, broken.unknown), (4.min(leaves.len() as u64 - 1), false), "{broken}");
    }
}

#[test]
fn what_was_signed_is_this_log_where_a_block_ends() {
    let log = in_blocks_of(9);
    let mut replay = Replay::new(&log.policy);
    for (size, leaf) in (0..).zip(&log.leaves) {
        let so_far = Checkpoint { size, root: replay.root(), ..log.checkpoint() };
        assert_eq!(replay.finish(&so_far).is_ok(), size == 11, "{size} leaves");
        assert_eq!(replay.root_with(&hashes(&log.leaves[size as usize..])), log.end().root);
        replay.leaf(leaf, leaf_hash(leaf)).unwrap();
    }
    for other in [Checkpoint { root: OTHER, ..log.checkpoint() }, Checkpoint { size: 21, ..log.checkpoint() }] {
        assert!(replay.finish(&other).unwrap_err().what.contains("is not this log's"));
    }
}

const OTHER: Hash = Hash([7; 32]);
