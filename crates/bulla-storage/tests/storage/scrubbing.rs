//! A scrub finds every kind of damage, says how it is mended, and what was mended is as it was.

use std::fs;
use std::os::unix::fs::FileExt;

use bulla_ledger::{PartyId, RecordId, Transfer};
use bulla_storage::{Batch, Finding, LogOp, Remedy, ScrubMark, ScrubStep, StorageError, tamper};

use crate::forged::{forge, raw_rows, rewrite_row, write_raw};
use crate::node::{
    LOG, Node, asset_id, attestation, identities, opening_items, party_id, plain, record_id, with_payload,
};

const VOTERS: u8 = 2;
const BLOCKS: u64 = 6;

/// Made to a closed directory.
type Change<'a> = &'a dyn Fn(&Node);

fn id(kind: u64, number: u64) -> [u8; 16] {
    (u128::from(kind) << 64 | u128::from(number)).to_be_bytes()
}

/// A voter with a ledger of every kind of row: payloads, refusals, a complete tile, seals up to the last block.
fn node(voter: usize) -> Node {
    let node = Node::of(identities(VOTERS).remove(voter));
    for height in 0..BLOCKS {
        match height {
            0 => drop(node.apply(1_000, opening_items())),
            1 => {
                let enroll = |number| {
                    plain(Transfer::enroll(RecordId::from_bytes(id(1, number)), PartyId::from_bytes(id(2, number))))
                };
                let batch = Batch { atomic: true, items: (0..300).map(enroll).collect() };
                node.ledger().apply_requests(2_000, &[batch.into()]).unwrap();
            }
            _ => {
                let (from, to) = if height.is_multiple_of(2) { (2, 1) } else { (1, 2) };
                let number = 20 + height as u8;
                let transfer = Transfer::transfer(record_id(number), asset_id(1), party_id(from), party_id(to));
                node.apply(3_000 + height, vec![with_payload(transfer, r#"{"note":"moved"}"#, number)]);
            }
        }
        let closed = node.close_and_store(10_000 + height);
        node.store().guard().record(height, closed.checkpoint().size, closed.checkpoint().root).unwrap();
        (1..=VOTERS).for_each(|voter| drop(node.ledger().attest(height, &attestation(voter, closed.checkpoint()))));
    }
    // All rows are where they can be damaged.
    node.ledger().store_rest().unwrap();
    node
}

/// A whole pass, with `mend` called as soon as something is found.
pub(crate) fn scrub(node: &Node, mut mend: impl FnMut(&Finding)) -> Vec<Finding> {
    let mut scrub = node.store().scrub();
    let mut found = Vec::new();
    while let Some(ScrubStep { findings, .. }) = scrub.step(node.store()) {
        findings.iter().for_each(&mut mend);
        found.extend(findings);
    }
    found
}

/// What the remedy of a finding says, with what a peer has.
fn mend(node: &Node, peer: &Node, finding: &Finding) -> Result<(), StorageError> {
    match &finding.remedy {
        Remedy::Fetch { height } => {
            let mut staged = node.ledger().stage(*height)?;
            staged.write(0, &peer.ledger().read_block(*height, 0, usize::MAX)?)?;
            staged.finish()?;
            node.ledger().replace_block(*height)
        }
        Remedy::Side { height, rows } => {
            node.ledger().mend_from_side(*height, rows, &peer.ledger().side_data(*height)?)
        }
        Remedy::Rewrite(fixes) => node.ledger().rewrite(fixes),
        Remedy::Guard { height } => node.store().mend_guard(*height),
        Remedy::WriteAgain => node.store().raft_log().write_again(),
        other => panic!("{other:?} is not done here: {finding:?}"),
    }
}

/// What is wrong is noticed by a verification as well, and mended.
fn mended(node: &mut Node, peer: &Node, case: &str) -> Vec<Finding> {
    let verified = node.ledger().verify_all(&mut |_| {});
    assert!(matches!(verified, Err(StorageError::Corrupt { .. })), "{case}: {verified:?}");
    mended_on_disk(node, peer, case)
}

/// What is wrong, perhaps on the disk only, is found and mended with what the peer has; then nothing is wrong any more.
fn mended_on_disk(node: &mut Node, peer: &Node, case: &str) -> Vec<Finding> {
    let found = scrub(node, |finding| mend(node, peer, finding).unwrap_or_else(|error| panic!("{case}: {error}")));
    assert!(!found.is_empty(), "{case} was not found");
    assert_eq!(scrub(node, |_| {}), [], "{case}: after {found:?}");
    node.reopen();
    node.ledger().verify_all(&mut |_| {}).unwrap_or_else(|error| panic!("{case}: {error}"));
    for height in 0..BLOCKS {
        assert_eq!(file(node, height), file(peer, height), "{case}: block {height}");
    }
    let signed = |node: &Node| fs::read(node.file("guard.log")).unwrap();
    assert_eq!(signed(node), signed(peer), "{case}: what this node signed");
    found
}

fn path(height: u64) -> String {
    format!("blocks/{height:010}.block")
}

fn file(node: &Node, height: u64) -> Vec<u8> {
    fs::read(node.file(&path(height))).unwrap()
}

#[test]
fn a_sound_directory_has_no_findings_and_all_of_it_is_read() {
    let mut node = node(0);
    assert_eq!(scrub(&node, |_| {}), []);
    node.reopen();
    assert_eq!(scrub(&node, |_| {}), []);
    let mut scrub = node.store().scrub();
    while scrub.step(node.store()).is_some() {}
    let blocks: usize = (0..BLOCKS).map(|height| file(&node, height).len()).sum();
    assert!(scrub.bytes_done() > blocks as u64 && scrub.bytes_total() > blocks as u64);
    assert_eq!(scrub.step(node.store()).map(|step| step.bytes), None);
}

#[test]
fn what_is_recorded_stored_and_sealed_during_a_pass_is_no_finding() {
    let node = node(0);
    let mut scrub = node.store().scrub();
    let mut height = BLOCKS;
    while let Some(step) = scrub.step(node.store()) {
        assert_eq!(step.findings, []);
        if height < BLOCKS + 20 {
            let party = PartyId::from_bytes(id(3, height));
            node.apply(50_000 + height, vec![plain(Transfer::enroll(RecordId::from_bytes(id(4, height)), party))]);
            let closed = node.close_and_store(50_000 + height);
            (1..=VOTERS).for_each(|voter| drop(node.ledger().attest(height, &attestation(voter, closed.checkpoint()))));
            height += 1;
        }
    }
}

#[test]
fn every_changed_byte_of_a_block_file_is_found_and_mended_from_a_peer() {
    let (node, peer) = (node(0), node(1));
    let good = file(&peer, 2);
    for at in (0..good.len()).step_by(11) {
        let mut bad = good.clone();
        bad[at] ^= 0x20;
        fs::write(node.file(&path(2)), &bad).unwrap();
        let found = scrub(&node, |finding| mend(&node, &peer, finding).unwrap());
        assert!(
            matches!(&found[..], [Finding { height: Some(2), remedy: Remedy::Fetch { height: 2 }, .. }]),
            "{found:?}"
        );
        assert_eq!(file(&node, 2), good, "byte {at}");
    }
    assert_eq!(scrub(&node, |_| {}), []);
}

#[test]
fn a_block_file_cut_short_grown_emptied_or_gone_is_found_and_mended() {
    let (mut node, peer) = (node(0), node(1));
    let good = file(&peer, 1);
    for bad in [&good[..good.len() / 2], &[], &[good.as_slice(), &[0]].concat()] {
        fs::write(node.file(&path(1)), bad).unwrap();
        mended(&mut node, &peer, "a file of another length");
    }
    fs::remove_file(node.file(&path(1))).unwrap();
    mended(&mut node, &peer, "a missing file");
}

#[test]
fn a_block_replaced_with_every_checksum_in_order_is_found_and_mended() {
    let (mut node, peer) = (node(0), node(1));
    let change = |leaf: &mut [u8]| *leaf.last_mut().unwrap() ^= 1;
    // Sealed ones, and the last one, that is not.
    for height in [0, 1, BLOCKS - 1] {
        fs::write(node.file(&path(height)), forge(&file(&peer, height), 0, change)).unwrap();
        mended(&mut node, &peer, "a forged leaf");
    }
    let record = RecordId::from_bytes(id(1, 7));
    node.reopen_after(|node| drop(tamper::change_record(node.home.path(), record, party_id(9)).unwrap())).unwrap();
    let found = mended(&mut node, &peer, "a forged record, block, manifest, subtrees and line of the guard");
    assert_eq!(found[0].remedy, Remedy::Fetch { height: 1 });
    assert!(found.iter().any(|finding| finding.remedy == Remedy::Guard { height: 1 }), "{found:?}");
    // The second is longer than the others, so that what stands between them moves as well.
    for (one, other) in [(0, 1), (1, 2), (1, 3), (2, 3)] {
        node.reopen_after(|node| drop(tamper::swap_blocks(node.home.path(), one, other).unwrap())).unwrap();
        let found = mended(&mut node, &peer, &format!("blocks {one} and {other}, which changed places"));
        assert_eq!(found[0].remedy, Remedy::Fetch { height: one }, "{found:?}");
    }
}

#[test]
fn a_row_that_is_damaged_removed_changed_or_added_is_found_and_mended() {
    let (mut node, peer) = (node(0), node(1));
    let tables = [
        "manifest",
        "block_of_leaf",
        "block_of_table",
        "subtrees",
        "recorded",
        "priors",
        "parties",
        "classes",
        "holdings",
    ];
    for table in tables {
        let mut rows = Vec::new();
        node.reopen_after(|node| rows = raw_rows(node, table)).unwrap();
        let (key, stored) = rows[0].clone();
        let mut flipped = stored.clone();
        *flipped.last_mut().unwrap() ^= 1;
        let mut other_key = key.clone();
        *other_key.last_mut().unwrap() ^= 0x55;
        let mut changed = stored[..stored.len() - 4].to_vec();
        if let Some(byte) = changed.last_mut() {
            *byte ^= 1;
        }
        let cases: [(&str, Change<'_>); 4] = [
            ("damaged", &|node| write_raw(node, table, &key, Some(&flipped))),
            ("removed", &|node| write_raw(node, table, &key, None)),
            ("changed", &|node| rewrite_row(node, table, &key, Some(&changed))),
            ("added", &|node| rewrite_row(node, table, &other_key, Some(&stored[..stored.len() - 4]))),
        ];
        for (case, change) in cases {
            // A holding has no value that could change.
            if (table, case) == ("holdings", "changed") {
                continue;
            }
            node.reopen_after(change).unwrap_or_else(|error| panic!("{table} {case}: {error}"));
            let found = mended(&mut node, &peer, &format!("{table} {case}"));
            // A manifest row that names another file could be right: the peer's file tells.
            let by_peer = (table, case) == ("manifest", "changed");
            assert!(
                by_peer || found.iter().all(|finding| matches!(finding.remedy, Remedy::Rewrite(_))),
                "{table} {case}: {found:?}"
            );
            let mut after = Vec::new();
            node.reopen_after(|node| after = raw_rows(node, table)).unwrap();
            assert!(after == rows, "{table} {case}: the rows are those they were");
        }
    }
}

/// Flips a bit of the last byte of `what` wherever it stands in a file that is in use.
fn flip_in_place(node: &Node, name: &str, what: &[u8]) {
    let bytes = fs::read(node.file(name)).unwrap();
    let file = fs::File::options().write(true).open(node.file(name)).unwrap();
    let places: Vec<usize> = (0..=bytes.len() - what.len()).filter(|at| bytes[*at..].starts_with(what)).collect();
    assert!(!places.is_empty(), "it stands in {name}");
    for end in places.iter().map(|at| at + what.len() - 1) {
        file.write_all_at(&[bytes[end] ^ 1], end as u64).unwrap();
    }
}

#[test]
fn what_the_disk_has_lost_is_found_and_mended_though_memory_still_has_it() {
    let (mut node, peer) = (node(0), node(1));
    for table in ["manifest", "subtrees", "recorded", "priors", "assets", "parties", "holdings", "payloads", "seals"] {
        let mut rows = Vec::new();
        node.reopen_after(|node| rows = raw_rows(node, table)).unwrap();
        assert_eq!(scrub(&node, |_| {}), [], "and everything is in memory");
        node.store().each_row(|_, _, _| {}).unwrap();
        let (key, stored) = rows.swap_remove(0);
        flip_in_place(&node, "ledger.redb", if table == "holdings" { &key } else { &stored });
        node.store().each_row(|_, _, _| {}).unwrap_or_else(|error| panic!("memory has table {table}: {error}"));
        let found = mended_on_disk(&mut node, &peer, table);
        assert!(found.iter().all(|finding| finding.remedy != Remedy::Rebuild), "{table}: {found:?}");
    }

    let entry = |index: u64| LogOp::Append { index, entry: format!("what entry {index} says").into_bytes().into() };
    node.store().raft_log().commit(&(1..=20).map(entry).collect::<Vec<_>>()).unwrap();
    node.store().raft_log().commit(&[LogOp::Vote(b"the vote".to_vec())]).unwrap();
    // What is written again is written to the next segment.
    for (what, segment) in [(&b"what entry 15 says"[..], LOG), (b"the vote", "raft/0000000002.segment")] {
        node.store().each_row(|_, _, _| {}).unwrap();
        flip_in_place(&node, segment, what);
        let found = mended_on_disk(&mut node, &peer, "the Raft log");
        assert!(matches!(&found[..], [Finding { remedy: Remedy::WriteAgain, .. }]), "{found:?}");
    }
}

#[test]
fn the_first_page_of_a_database_is_written_again_when_the_disk_has_lost_it() {
    let (mut node, peer) = (node(0), node(1));
    let first = fs::read(node.file("ledger.redb")).unwrap()[..320].to_vec();
    flip_in_place(&node, "ledger.redb", &first[..192]);
    flip_in_place(&node, "ledger.redb", &first[192..]);
    mended_on_disk(&mut node, &peer, "ledger.redb");
}

#[test]
fn an_interrupted_pass_goes_on_with_the_next_block_and_knows_what_it_knew() {
    let (mut node, peer) = (node(0), node(1));
    let mut interrupted = node.store().scrub();
    let mut places = vec![interrupted.place()];
    while places.len() < 5 {
        assert_eq!(interrupted.step(node.store()).unwrap().findings, []);
        places.push(interrupted.place());
        places.dedup();
    }
    let mark = ScrubMark { ended_us: 7, place: interrupted.place() };
    node.store().keep_scrub_mark(&mark).unwrap();
    // Blocks 1 and 5 are damaged, and a record id is there that nobody has spent.
    let mut rows = Vec::new();
    node.reopen_after(|node| rows = raw_rows(node, "recorded")).unwrap();
    let (key, stored) = rows.pop().unwrap();
    let other_key: Vec<u8> = key.iter().map(|byte| byte ^ 0x55).collect();
    node.reopen_after(|node| rewrite_row(node, "recorded", &other_key, Some(&stored[..stored.len() - 4]))).unwrap();
    for height in [1, 5] {
        let mut bad = file(&peer, height);
        bad[200] ^= 1;
        fs::write(node.file(&path(height)), &bad).unwrap();
    }

    assert_eq!(node.store().scrub_mark(), Some(mark));
    let mut resumed = node.store().scrub_from(mark.place.unwrap());
    let done: u64 = (0..4).map(|height| file(&peer, height).len() as u64).sum();
    assert_eq!(resumed.bytes_done(), done, "four blocks were done");
    let mut found = Vec::new();
    while let Some(step) = resumed.step(node.store()) {
        step.findings.iter().for_each(|finding| mend(&node, &peer, finding).unwrap());
        found.extend(step.findings);
    }
    let heights: Vec<_> = found.iter().map(|finding| finding.height).collect();
    assert_eq!(heights, [Some(5), None], "{found:?}");
    mended(&mut node, &peer, "block 1, in a pass from the beginning");
}

#[test]
fn a_seal_that_is_damaged_gone_or_of_another_block_comes_back_from_a_peer() {
    let (mut node, peer) = (node(0), node(1));
    let mut rows = Vec::new();
    node.reopen_after(|node| rows = raw_rows(node, "seals")).unwrap();
    let (key, stored) = rows[1].clone();
    let mut flipped = stored.clone();
    flipped[30] ^= 1;
    let of_another = &rows[2].1[..rows[2].1.len() - 4];
    let cases: [(&str, Change<'_>); 3] = [
        ("damaged", &|node| write_raw(node, "seals", &key, Some(&flipped))),
        ("removed", &|node| write_raw(node, "seals", &key, None)),
        ("that of another", &|node| rewrite_row(node, "seals", &key, Some(of_another))),
    ];
    for (case, change) in cases {
        node.reopen_after(change).unwrap();
        let found = mended(&mut node, &peer, case);
        assert!(matches!(&found[..], [Finding { remedy: Remedy::Side { height: 1, .. }, .. }]), "{case}: {found:?}");
        let mut after = Vec::new();
        node.reopen_after(|node| after = raw_rows(node, "seals")).unwrap();
        assert!(after == rows, "{case}");
    }
}

#[test]
fn seals_that_are_gone_to_the_newest_are_made_again_of_what_a_peer_has() {
    let (mut node, peer) = (node(0), node(1));
    let sealed = node.ledger().sealed_height();
    node.ledger().store_rest().unwrap();
    node.reopen_after(|node| drop(tamper::forget_seals(node.home.path(), 2).unwrap())).unwrap();
    assert_eq!(node.ledger().sealed_height(), Some(1));
    assert_eq!(scrub(&node, |_| {}), [], "nothing here tells them from seals to come");
    assert!(!node.ledger().count_signatures(3, &peer.ledger().side_data(2).unwrap()).unwrap(), "of another block");
    for height in 2..=sealed.unwrap() {
        assert!(node.ledger().count_signatures(height, &peer.ledger().side_data(height).unwrap()).unwrap());
    }
    assert_eq!(node.ledger().sealed_height(), sealed);
    assert_eq!(node.ledger().checkpoint().unwrap(), peer.ledger().checkpoint().unwrap());
}

#[test]
fn a_payload_that_its_record_does_not_commit_to_comes_back_from_a_peer() {
    let (mut node, peer) = (node(0), node(1));
    let mut rows = Vec::new();
    node.reopen_after(|node| rows = raw_rows(node, "payloads")).unwrap();
    let (key, stored) = rows[1].clone();
    let mut changed = stored[..stored.len() - 4].to_vec();
    changed[40] ^= 1;
    let mut flipped = stored.clone();
    flipped[40] ^= 1;
    node.reopen_after(|node| rewrite_row(node, "payloads", &key, Some(&changed))).unwrap();
    mended(&mut node, &peer, "another payload");
    node.reopen_after(|node| write_raw(node, "payloads", &key, Some(&flipped))).unwrap();
    mended(&mut node, &peer, "a damaged payload");
    let leaf_of_no_payload = 1_u64.to_be_bytes();
    node.reopen_after(|node| rewrite_row(node, "payloads", &leaf_of_no_payload, Some(&changed))).unwrap();
    mended(&mut node, &peer, "a payload that nothing commits to");
    let mut after = Vec::new();
    node.reopen_after(|node| after = raw_rows(node, "payloads")).unwrap();
    assert!(after == rows);
}

#[test]
fn a_peer_that_sends_something_else_is_refused_and_the_damage_stays_found() {
    let (node, peer, other) = (node(0), node(1), Node::of(identities(VOTERS).remove(1)));
    other.apply(1_001, opening_items());
    other.close_and_store(10_000);
    let mut bad = file(&peer, 0);
    bad[400] ^= 1;
    fs::write(node.file(&path(0)), &bad).unwrap();
    let offer = |bytes: &[u8]| {
        let mut staged = node.ledger().stage(0).unwrap();
        staged.write(0, bytes).unwrap();
        staged.finish().unwrap();
        node.ledger().replace_block(0)
    };
    let change = |leaf: &mut [u8]| leaf[50] ^= 1;
    for wrong in [&bad, &file(&other, 0), &file(&peer, 1), &forge(&file(&peer, 0), 3, change), &Vec::new()] {
        let refused = offer(wrong);
        assert!(matches!(refused, Err(StorageError::BadBlock { height: 0, .. })), "{refused:?}");
        assert_eq!(file(&node, 0), bad);
        assert!(!node.ledger().is_staged(0));
    }
    let found = scrub(&node, |_| {});
    assert!(matches!(&found[..], [Finding { remedy: Remedy::Fetch { height: 0 }, .. }]), "{found:?}");
    offer(&file(&peer, 0)).unwrap();
    assert_eq!(scrub(&node, |_| {}), []);
}

#[test]
fn damaged_files_are_kept_as_evidence_each_once_and_not_without_end() {
    let (node, peer) = (node(0), node(1));
    let good = file(&peer, 0);
    for at in (100..140).chain(100..140) {
        let mut bad = good.clone();
        bad[at] ^= 1;
        fs::write(node.file(&path(0)), &bad).unwrap();
        scrub(&node, |finding| mend(&node, &peer, finding).unwrap());
    }
    let kept: Vec<_> = fs::read_dir(node.file("damaged")).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(kept.len(), 16);
    assert!(kept.iter().all(|path| fs::read(path).unwrap() != good));
}

#[test]
fn while_a_block_is_damaged_the_others_are_still_scrubbed() {
    let (node, peer) = (node(0), node(1));
    for height in [1, 3] {
        let mut bad = file(&peer, height);
        bad[200] ^= 1;
        fs::write(node.file(&path(height)), &bad).unwrap();
    }
    let found = scrub(&node, |_| {});
    let heights: Vec<_> = found.iter().map(|finding| finding.height).collect();
    assert_eq!(heights, [Some(1), Some(3)], "{found:?}");
}

#[test]
fn a_damaged_entry_of_the_log_is_told_from_one_that_is_superfluous() {
    let node = node(0);
    let appended: Vec<_> = (1..=20).map(|index| LogOp::Append { index, entry: vec![index as u8; 50].into() }).collect();
    node.store().raft_log().commit(&appended).unwrap();
    // So much that memory has no entry any more but the last ones. The last stored block was closed by entry 5.
    let filling = LogOp::Append { index: 21, entry: vec![0; 1 << 20].into() };
    node.store().raft_log().commit(&[filling]).unwrap();
    for (index, expected) in [(1_u8, Remedy::Purge), (3, Remedy::Purge), (9, Remedy::Rebuild)] {
        flip_in_place(&node, LOG, &[index; 50]);
        let found = scrub(&node, |_| {});
        assert_eq!(found.iter().map(|finding| &finding.remedy).collect::<Vec<_>>(), [&expected], "entry {index}");
        flip_in_place(&node, LOG, &[&[index; 49][..], &[index ^ 1]].concat());
    }
    assert_eq!(scrub(&node, |_| {}), []);
}

#[test]
fn a_segment_of_the_log_that_lost_its_end_is_noticed_before_a_start_refuses_it() {
    let node = node(0);
    for index in 1..=6 {
        let entry = LogOp::Append { index, entry: vec![index as u8; 1 << 20].into() };
        node.store().raft_log().commit(&[entry]).unwrap();
    }
    assert!(node.file("raft/0000000002.segment").exists());
    assert_eq!(scrub(&node, |_| {}), []);
    let first = fs::File::options().write(true).open(node.file(LOG)).unwrap();
    first.set_len(first.metadata().unwrap().len() - 10).unwrap();
    let found = scrub(&node, |_| {});
    assert!(matches!(&found[..], [Finding { detail, .. }] if detail.contains("its end is missing")), "{found:?}");
}

#[test]
fn what_no_program_should_put_right_is_for_the_operator() {
    let node = node(0);
    // Nobody else has signed it, so nobody else knows.
    let closed = node.close_and_store(20_000);
    node.store().guard().record(BLOCKS, closed.checkpoint().size, bulla_sealing::Hash([9; 32])).unwrap();
    let key = node.file("identity/node.key");
    let good = fs::read(&key).unwrap();
    fs::write(&key, &good[1..]).unwrap();
    let found = scrub(&node, |_| {});
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found.iter().all(|finding| finding.remedy == Remedy::Operator), "{found:?}");
}
