//! A node that lacks blocks takes them from a peer, and only what is true.

use std::sync::Arc;

use bulla_ledger::Transfer;
use bulla_sealing::leaf_hash;
use bulla_storage::{AttestOutcome, ClosedTable, Lacking, Ledger, ReplayPoint, StorageError};

use crate::node::{Node, asset_id, attestation, identities, opening_items, party_id, plain, record_id, with_payload};

const VOTERS: u8 = 2;

/// Three stored blocks: the first sealed, the second half attested.
fn leader() -> Node {
    let node = Node::new(VOTERS);
    node.apply(1_000, opening_items());
    let first = node.close_and_store(2_000);
    seal(&node, &first);
    node.apply(3_000, vec![plain(Transfer::transfer(record_id(7), asset_id(1), party_id(2), party_id(1)))]);
    let second = node.close_and_store(4_000);
    node.ledger().attest(1, &attestation(1, second.checkpoint())).unwrap();
    node.apply(
        5_000,
        vec![with_payload(Transfer::transfer(record_id(8), asset_id(1), party_id(1), party_id(2)), "[]", 3)],
    );
    node.close_and_store(6_000);
    node
}

fn follower() -> Node {
    Node::of(identities(VOTERS).remove(1))
}

/// Where the log goes on after block `height`: see [`Node::close`].
pub fn replay_point(height: u64, replay_from: &[u8]) -> ReplayPoint {
    ReplayPoint { replay_from: replay_from.to_vec(), raft_term: 1, raft_index: height }
}

fn seal(node: &Node, closed: &Arc<ClosedTable>) {
    for voter in 1..=VOTERS {
        node.ledger().attest(closed.height(), &attestation(voter, closed.checkpoint())).unwrap();
    }
}

/// Fetches all that is lacking, with `change` made to what arrives.
pub fn fetch(from: &Ledger, to: &Ledger, upto: u64, change: impl Fn(u64, &mut Vec<u8>, &mut Vec<u8>)) {
    let Lacking { blocks, sides } = to.lacking(upto).unwrap();
    for height in sides {
        let (mut block, mut offset) = (Vec::new(), 0);
        while offset < from.block_len(height).unwrap() {
            let piece = from.read_block(height, offset, 100).unwrap();
            offset += piece.len() as u64;
            block.extend_from_slice(&piece);
        }
        let mut side = from.side_data(height).unwrap().to_vec();
        change(height, &mut block, &mut side);
        to.stage_side(height, &side).unwrap();
        if blocks.contains(&height) {
            let mut staged = to.stage(height).unwrap();
            for (number, piece) in block.chunks(64).enumerate() {
                staged.write(64 * number as u64, piece).unwrap();
            }
            assert!(!to.is_staged(height));
            staged.finish().unwrap();
            assert!(to.is_staged(height));
        }
    }
}

/// All that blocks decide, in words.
pub fn everything(ledger: &Ledger) -> String {
    let rows = (ledger.assets(None, 10).unwrap(), ledger.parties(None, 10).unwrap(), ledger.classes(None, 10).unwrap());
    let parties = (0..4).map(party_id);
    let holdings: Vec<_> = parties.map(|party| ledger.holdings(party, None, 10).unwrap()).collect();
    let records: Vec<_> = (0..10).map(|number| ledger.record(record_id(number)).unwrap()).collect();
    let payloads: Vec<_> = (0..ledger.size()).map(|leaf| ledger.payload(leaf).unwrap()).collect();
    let proofs: Vec<_> = [1, 2].map(|asset| ledger.asset_proof(asset_id(asset), None).unwrap()).into();
    let blocks: Vec<_> = (0..4).map(|height| ledger.block(height).unwrap()).collect();
    let ends = (ledger.size(), ledger.open_table(), ledger.sealing_status(), ledger.verify_all(&mut |_| {}).unwrap());
    format!("{rows:?} {holdings:?} {records:?} {payloads:?} {blocks:?} {proofs:?} {ends:?}")
}

#[test]
fn an_empty_node_adopts_the_same_rows_roots_and_seals() {
    let (leader, mut follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"from here")).unwrap();
    let expected = everything(leader.ledger());
    assert_eq!(everything(follower.ledger()), expected);
    follower.reopen();
    assert_eq!(everything(follower.ledger()), expected);
    assert_eq!(follower.ledger().durable().replay_from.as_deref(), Some(&b"from here"[..]));
    assert_eq!(follower.ledger().lacking(2).unwrap(), Lacking { blocks: 0..0, sides: 0..0 });
    assert!(!follower.ledger().is_staged(2));
}

#[test]
fn both_go_on_alike_after_adopting() {
    let (leader, follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    for node in [&leader, &follower] {
        node.apply(7_000, vec![plain(Transfer::transfer(record_id(9), asset_id(1), party_id(2), party_id(1)))]);
        let closed = node.close_and_store(8_000);
        let second = node.ledger().checkpoint_from_disk(1).unwrap();
        assert_eq!(node.ledger().attest(1, &attestation(2, &second)).unwrap(), AttestOutcome::Sealed { upto: 1 });
        node.ledger().attest(3, &attestation(1, closed.checkpoint())).unwrap();
    }
    assert_eq!(everything(leader.ledger()), everything(follower.ledger()));
}

#[test]
fn adopting_drops_what_was_not_stored_and_seals_what_was() {
    let (leader, follower) = (leader(), follower());
    follower.apply(1_000, opening_items());
    follower.close_and_store(2_000);
    follower.apply(1_500, opening_items());
    follower.close(9_000);
    follower.apply(9_500, opening_items());
    assert_eq!(follower.ledger().lacking(2).unwrap(), Lacking { blocks: 1..3, sides: 0..3 });
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
    assert_eq!(follower.ledger().sealing_status().sealed_height, Some(0));
}

#[test]
fn a_seal_that_came_before_the_one_below_it_waits_for_its_turn() {
    let (leader, follower) = (leader(), follower());
    let second = leader.ledger().checkpoint_from_disk(1).unwrap();
    let third = leader.ledger().checkpoint_from_disk(2).unwrap();
    let before = leader.ledger().side_data(1).unwrap();
    leader.ledger().attest(1, &attestation(2, &second)).unwrap();
    for voter in 1..=VOTERS {
        leader.ledger().attest(2, &attestation(voter, &third)).unwrap();
    }
    fetch(leader.ledger(), follower.ledger(), 2, |height, _, side| {
        if height == 1 {
            *side = before.to_vec();
        }
    });
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    assert_eq!(follower.ledger().sealing_status().sealed_height, Some(0));
    let sealed = follower.ledger().attest(1, &attestation(2, &second)).unwrap();
    assert_eq!(sealed, AttestOutcome::Sealed { upto: 2 });
    assert_eq!(follower.ledger().checkpoint().unwrap(), leader.ledger().checkpoint().unwrap());
}

#[test]
fn every_changed_byte_of_a_block_is_refused_and_changes_nothing() {
    let (leader, follower) = (leader(), follower());
    let before = everything(follower.ledger());
    for at in (0..leader.ledger().block_len(1).unwrap() as usize).step_by(13) {
        fetch(leader.ledger(), follower.ledger(), 2, |height, block, _| block[at] ^= u8::from(height == 1));
        let adopted = follower.ledger().adopt(2, replay_point(2, b""));
        assert!(matches!(adopted, Err(StorageError::BadBlock { height: 1, .. })), "byte {at}: {adopted:?}");
        assert_eq!(everything(follower.ledger()), before);
        assert!(!follower.ledger().is_staged(0));
    }
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
}

#[test]
fn every_changed_byte_of_side_data_is_refused() {
    let (leader, follower) = (leader(), follower());
    for at in (0..leader.ledger().side_data(0).unwrap().len()).step_by(29) {
        fetch(leader.ledger(), follower.ledger(), 0, |_, _, side| side[at] ^= 1);
        let adopted = follower.ledger().adopt(0, replay_point(0, b""));
        assert!(matches!(adopted, Err(StorageError::BadBlock { height: 0, .. })), "byte {at}: {adopted:?}");
    }
}

/// Sets a flag that no release knows yet in the first record of a block, and makes hashes and checksums fit.
fn of_a_later_release(block: &mut [u8]) {
    let trailer = block.len() - 48;
    let u32_at = |block: &[u8], at: usize| u32::from_be_bytes(block[at..at + 4].try_into().unwrap()) as usize;
    let (leaves, ends) = (64, 64 + u32_at(block, trailer + 4));
    let hashes = ends + 4 * u32_at(block, 12);
    let refused = hashes + 32 * u32_at(block, 12);
    let leaf = leaves + 2..leaves + 2 + usize::from(block[leaves + 1]);
    block[leaf.start + 5] |= 0x80;
    let hash = leaf_hash(&block[leaf]);
    block[hashes..hashes + 32].copy_from_slice(&hash.0);
    for (place, section) in [(8, leaves..ends), (16, hashes..refused)] {
        let sum = crc32c::crc32c(&block[section]);
        block[trailer + place..][..4].copy_from_slice(&sum.to_be_bytes());
    }
    let sum = crc32c::crc32c(&block[trailer..trailer + 36]);
    block[trailer + 36..][..4].copy_from_slice(&sum.to_be_bytes());
}

#[test]
fn a_block_of_a_later_release_waits_for_the_upgrade() {
    let (leader, follower) = (leader(), follower());
    let before = everything(follower.ledger());
    fetch(leader.ledger(), follower.ledger(), 2, |height, block, _| {
        if height == 1 {
            of_a_later_release(block);
        }
    });
    for _attempt in 0..2 {
        let adopted = follower.ledger().adopt(2, replay_point(2, b""));
        assert!(matches!(adopted, Err(StorageError::NewerRelease { height: 1, .. })), "{adopted:?}");
        assert_eq!(everything(follower.ledger()), before);
        assert!((0..3).all(|height| follower.ledger().is_staged(height)), "nobody has a better one");
    }
}

#[test]
fn a_block_of_another_history_is_refused() {
    let (leader, follower, other) = (leader(), follower(), follower());
    other.apply(1_001, opening_items());
    other.close_and_store(2_000);
    other.apply(3_000, vec![plain(Transfer::transfer(record_id(7), asset_id(1), party_id(2), party_id(1)))]);
    other.close_and_store(4_000);
    fetch(leader.ledger(), follower.ledger(), 0, |_, _, _| {});
    follower.ledger().adopt(0, replay_point(0, b"")).unwrap();
    fetch(other.ledger(), follower.ledger(), 1, |_, _, _| {});
    let adopted = follower.ledger().adopt(1, replay_point(1, b""));
    assert!(matches!(adopted, Err(StorageError::BadBlock { .. })), "{adopted:?}");
    assert_eq!(follower.ledger().durable().height, Some(0));
}

#[test]
fn a_replay_point_other_than_the_one_that_the_header_names_is_refused() {
    let (leader, follower) = (leader(), follower());
    for (raft_term, raft_index) in [(1, 1), (1, 3), (2, 2)] {
        fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
        let replay = ReplayPoint { replay_from: b"from here".to_vec(), raft_term, raft_index };
        let adopted = follower.ledger().adopt(2, replay);
        assert!(matches!(adopted, Err(StorageError::BadBlock { height: 2, .. })), "{adopted:?}");
        assert_eq!(follower.ledger().durable().height, None);
    }
}

#[test]
fn a_rehearsal_changes_nothing_and_leaves_what_is_good_to_be_adopted() {
    let (leader, mut follower) = (leader(), follower());
    let before = everything(follower.ledger());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    for restarts in [true, false] {
        follower.ledger().rehearse_adopting(2, &replay_point(2, b""), || false).unwrap();
        assert_eq!(everything(follower.ledger()), before);
        if restarts {
            follower.reopen();
            assert_eq!(everything(follower.ledger()), before);
            assert!((0..3).all(|height| follower.ledger().is_staged(height)), "nothing is fetched again");
        }
    }
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
}

#[test]
fn what_was_rehearsed_is_staged_again_when_something_else_comes_before_it() {
    let something_else: [fn(&Node); 3] = [
        |follower| follower.ledger().end_rehearsal(),
        |follower| {
            follower.apply(1_000, opening_items());
            follower.close_and_store(2_000);
        },
        |follower| {
            let another = follower.ledger().adopt(1, replay_point(2, b""));
            assert!(matches!(another, Err(StorageError::BadBlock { height: 1, .. })), "{another:?}");
            fetch(leader().ledger(), follower.ledger(), 2, |_, _, _| {});
        },
    ];
    let leader = leader();
    for something_else in something_else {
        let follower = follower();
        fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
        follower.ledger().rehearse_adopting(2, &replay_point(2, b""), || false).unwrap();
        something_else(&follower);
        assert!(follower.ledger().is_staged(2));
        follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
        assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
    }
}

#[test]
fn a_rehearsal_with_a_bad_block_fails_and_clears_what_was_staged_and_nothing_else() {
    let (leader, follower) = (leader(), follower());
    follower.apply(1_000, opening_items());
    follower.close(2_000);
    follower.apply(3_000, vec![plain(Transfer::transfer(record_id(7), asset_id(1), party_id(2), party_id(1)))]);
    let before = everything(follower.ledger());
    fetch(leader.ledger(), follower.ledger(), 2, |height, block, _| {
        let middle = block.len() / 2;
        block[middle] ^= u8::from(height == 1);
    });
    let rehearsed = follower.ledger().rehearse_adopting(2, &replay_point(2, b""), || false);
    assert!(matches!(rehearsed, Err(StorageError::BadBlock { height: 1, .. })), "{rehearsed:?}");
    assert_eq!(everything(follower.ledger()), before);
    assert!(!follower.ledger().is_staged(0) && !follower.ledger().is_staged(2));
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
}

/// Blocks may be very many, and whoever records waits meanwhile.
#[test]
fn after_a_bad_block_only_what_may_have_payloads_is_overwritten() {
    let (leader, follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |height, block, _| block[100] ^= u8::from(height == 1));
    let kept = ["0000000002.block", "0000000002.side"].map(|name| {
        let kept = follower.file(&format!("kept-{name}"));
        std::fs::hard_link(follower.file("incoming").join(name), &kept).unwrap();
        kept
    });
    let adopted = follower.ledger().adopt(2, replay_point(2, b""));
    assert!(matches!(adopted, Err(StorageError::BadBlock { height: 1, .. })), "{adopted:?}");
    assert_eq!(std::fs::read_dir(follower.file("incoming")).unwrap().count(), 0);
    let [block, side] = kept.map(|kept| std::fs::read(kept).unwrap());
    assert_eq!(block, leader.ledger().read_block(2, 0, usize::MAX).unwrap());
    assert!(!side.is_empty() && side.iter().all(|byte| *byte == 0));
}

#[test]
fn a_rehearsal_ends_when_the_server_does_and_leaves_what_was_staged() {
    let (leader, follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    let steps = std::cell::Cell::new(0);
    let is_to_end = || steps.replace(steps.get() + 1) == 2;
    let rehearsed = follower.ledger().rehearse_adopting(2, &replay_point(2, b""), is_to_end);
    assert!(matches!(rehearsed, Err(StorageError::Interrupted)), "{rehearsed:?}");
    assert!((0..3).all(|height| follower.ledger().is_staged(height)));
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
}

/// Raft does not bring these blocks again, so nobody else would clear up.
#[test]
fn what_a_kill_left_of_adopted_blocks_is_gone_after_the_next_start() {
    let (leader, mut follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    let incoming = follower.file("incoming");
    let came = std::fs::read_dir(&incoming).unwrap().map(|entry| entry.unwrap().path());
    let came: Vec<_> = came.map(|path| (std::fs::read(&path).unwrap(), path)).collect();
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    let restarted = follower.reopen_after(|_| {
        came.iter().for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
        std::fs::write(incoming.join("0000000003.side"), b"of a block that is still to come").unwrap();
    });
    restarted.unwrap();
    let left: Vec<_> = std::fs::read_dir(&incoming).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left, ["0000000003.side"]);
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
}

#[test]
fn what_was_not_fetched_is_missed() {
    let (leader, follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 1, |_, _, _| {});
    let adopted = follower.ledger().adopt(2, replay_point(2, b""));
    assert!(matches!(adopted, Err(StorageError::BadBlock { height: 2, .. })), "{adopted:?}");
    assert_eq!(follower.ledger().durable().height, None);
}

#[test]
fn a_staged_block_that_was_finished_outlives_a_restart() {
    let (leader, mut follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    let mut unfinished = follower.ledger().stage(3).unwrap();
    unfinished.write(0, b"torn").unwrap();
    follower.reopen();
    assert!(follower.ledger().is_staged(2) && !follower.ledger().is_staged(3));
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
}

/// Only the directory that a block is moved into is made durable, and some file systems keep the other one as it was.
#[test]
fn the_name_that_an_adopted_block_had_on_its_way_is_removed_and_the_block_stays_whole() {
    let (leader, mut follower) = (leader(), follower());
    fetch(leader.ledger(), follower.ledger(), 2, |_, _, _| {});
    follower.ledger().adopt(2, replay_point(2, b"")).unwrap();
    let on_its_way = follower.file("incoming/0000000001.block.partial");
    std::fs::hard_link(follower.file("blocks/0000000001.block"), &on_its_way).unwrap();
    follower.reopen();
    assert!(!on_its_way.exists());
    assert_eq!(everything(follower.ledger()), everything(leader.ledger()));
}

#[test]
fn a_block_that_is_not_stored_is_unknown() {
    let leader = leader();
    leader.close(7_000);
    for height in [3, 4, u64::MAX] {
        assert!(matches!(leader.ledger().block_len(height), Err(StorageError::Unknown { .. })));
        assert!(matches!(leader.ledger().side_data(height), Err(StorageError::Unknown { .. })));
    }
}
