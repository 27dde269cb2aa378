//! The Raft log: what was committed is there after a restart, in order, and checked.

use std::fs;

use bulla_storage::{LogOp, LogState, StorageError};
use bytes::Bytes;

use crate::node::Node;

fn entry(index: u64) -> LogOp {
    LogOp::Append { index, entry: bytes(index) }
}

fn bytes(index: u64) -> Bytes {
    Bytes::from(vec![index as u8; 100])
}

/// A log with entries 1 to 9.
fn log() -> Node {
    let node = Node::new(1);
    let ops: Vec<LogOp> = (1..10).map(entry).collect();
    node.store().raft_log().commit(&ops).unwrap();
    node
}

fn read(node: &Node, range: std::ops::Range<u64>, bytes_max: usize) -> Vec<u64> {
    let entries = node.store().raft_log().read(range, bytes_max).unwrap();
    for (index, entry) in &entries {
        assert_eq!(*entry, bytes(*index));
    }
    entries.into_iter().map(|(index, _)| index).collect()
}

#[test]
fn a_new_log_is_empty() {
    let mut node = Node::new(1);
    assert_eq!(node.store().raft_log().state(), LogState::default());
    node.reopen();
    assert_eq!(node.store().raft_log().state(), LogState::default());
    assert_eq!(read(&node, 0..u64::MAX, usize::MAX), []);
}

#[test]
fn everything_committed_is_there_after_a_restart() {
    let mut node = log();
    let ops = [LogOp::Vote(b"vote".into()), LogOp::Committed(b"7".into()), LogOp::Vote(b"vote 2".into())];
    node.store().raft_log().commit(&ops).unwrap();
    node.reopen();
    let state = node.store().raft_log().state();
    assert_eq!(state.vote.as_deref(), Some(&b"vote 2"[..]));
    assert_eq!(state.committed.as_deref(), Some(&b"7"[..]));
    assert_eq!((state.first, state.last, state.purged), (Some(1), Some(9), None));
    assert_eq!(read(&node, 0..100, usize::MAX), [1, 2, 3, 4, 5, 6, 7, 8, 9]);
}

#[test]
fn truncating_and_appending_in_one_commit_leaves_the_new_tail() {
    let node = log();
    node.store().raft_log().commit(&[LogOp::TruncateFrom(6), entry(6), entry(7)]).unwrap();
    assert_eq!(read(&node, 5..100, usize::MAX), [5, 6, 7]);
}

#[test]
fn purging_removes_the_front_and_remembers_where() {
    let mut node = log();
    node.store().raft_log().commit(&[LogOp::PurgeTo { index: 4, log_id: b"t1 i4".into() }]).unwrap();
    node.reopen();
    let state = node.store().raft_log().state();
    assert_eq!((state.first, state.purged.as_deref()), (Some(5), Some(&b"t1 i4"[..])));
    assert_eq!(read(&node, 0..7, usize::MAX), [5, 6]);
    let all = LogOp::PurgeTo { index: 20, log_id: b"t2 i20".into() };
    node.store().raft_log().commit(&[all, entry(21)]).unwrap();
    assert_eq!(read(&node, 0..100, usize::MAX), [21]);
}

#[test]
fn an_older_purge_does_not_take_back_a_newer_one() {
    let mut node = log();
    let purge = |index: u64| LogOp::PurgeTo { index, log_id: vec![index as u8] };
    node.store().raft_log().commit(&[purge(6), purge(4)]).unwrap();
    node.reopen();
    let state = node.store().raft_log().state();
    assert_eq!((state.first, state.purged), (Some(7), Some(vec![6])));
}

#[test]
fn a_read_stops_at_its_bytes_but_brings_at_least_one_entry() {
    let node = log();
    assert_eq!(read(&node, 3..9, 250), [3, 4]);
    assert_eq!(read(&node, 3..9, 300), [3, 4, 5]);
    assert_eq!(read(&node, 3..9, 0), [3]);
    assert_eq!(read(&node, 9..9, usize::MAX), []);
    assert_eq!(read(&node, 10..20, usize::MAX), []);
}

#[test]
#[should_panic(expected = "does not follow")]
fn a_hole_is_a_bug_of_the_caller() {
    let node = log();
    let _ = node.store().raft_log().commit(&[entry(11)]);
}

/// A log of entries 1 to 12, of 1 MiB each, and the names of its files.
fn long_log() -> (Node, Vec<String>) {
    let node = Node::new(1);
    for index in 1..=12 {
        let entry = LogOp::Append { index, entry: vec![index as u8; 1 << 20].into() };
        node.store().raft_log().commit(&[entry, LogOp::Vote(vec![index as u8])]).unwrap();
    }
    let files = files(&node);
    assert_eq!(files.len(), 3, "{files:?}");
    (node, files)
}

fn files(node: &Node) -> Vec<String> {
    let names = fs::read_dir(node.file("raft")).unwrap().map(|entry| entry.unwrap().file_name());
    let mut files: Vec<String> = names.map(|name| format!("raft/{}", name.into_string().unwrap())).collect();
    files.sort();
    files
}

#[test]
fn a_log_of_several_files_is_read_back_and_each_goes_when_nothing_in_it_is_needed() {
    let (mut node, all) = long_log();
    let entries = |node: &Node| -> Vec<(u64, u8)> {
        let entries = node.store().raft_log().read(0..100, usize::MAX).unwrap();
        entries.iter().map(|(index, entry)| (*index, entry[entry.len() - 1])).collect()
    };
    let before: Vec<(u64, u8)> = (1..=12).map(|index| (index, index as u8)).collect();
    assert_eq!(entries(&node), before, "also those that are no longer in memory");
    node.reopen();
    assert_eq!(entries(&node), before);
    assert_eq!(node.store().raft_log().state().vote, Some(vec![12]));

    let filling = (13..=16).map(|index| LogOp::Append { index, entry: vec![index as u8; 1 << 20].into() });
    let ops: Vec<LogOp> = std::iter::once(LogOp::PurgeTo { index: 5, log_id: vec![5] }).chain(filling).collect();
    node.store().raft_log().commit(&ops).unwrap();
    node.store().raft_log().commit(&[LogOp::Committed(vec![9])]).unwrap();
    assert!(!files(&node).contains(&all[0]) && files(&node).contains(&all[1]), "{:?}", files(&node));
    node.reopen();
    assert_eq!(entries(&node), (6..=16).map(|index| (index, index as u8)).collect::<Vec<_>>());
    assert_eq!(node.store().raft_log().state().vote, Some(vec![12]), "it was written to a file that is gone");
}

#[test]
fn a_file_that_is_missing_or_lost_its_end_is_noticed_unless_it_is_the_last() {
    for (file, length) in [(0, None), (1, None), (0, Some(0)), (1, Some(1 << 20)), (1, Some((4 << 20) + 64))] {
        let (mut node, all) = long_log();
        let damaged = node.reopen_after(|node| match length {
            None => fs::remove_file(node.file(&all[file])).unwrap(),
            Some(bytes) => fs::File::options().write(true).open(node.file(&all[file])).unwrap().set_len(bytes).unwrap(),
        });
        assert!(matches!(damaged, Err(StorageError::Corrupt { .. })), "file {file}, {length:?} bytes: {damaged:?}");
    }
}

#[test]
fn a_log_whose_end_was_noted_is_refused_or_whole_wherever_a_file_of_it_is_cut() {
    let mut node = log();
    node.store().raft_log().commit(&[entry(10), LogOp::Vote(vec![7])]).unwrap();
    node.store().raft_log().note_end().unwrap();
    let (whole, all) = (node.store().raft_log().state(), files(&node));
    for file in &all {
        let good = fs::read(node.file(file)).unwrap();
        // Frames begin at multiples of 64 bytes.
        for length in (0..good.len()).step_by(32) {
            match node.reopen_after(|node| fs::write(node.file(file), &good[..length]).unwrap()) {
                Ok(()) => assert_eq!(node.store().raft_log().state(), whole, "{file} with {length} bytes"),
                Err(error) => assert!(matches!(error, StorageError::Corrupt { .. }), "{error}"),
            }
        }
        node.reopen_after(|node| fs::write(node.file(file), &good).unwrap()).unwrap();
    }
    node.reopen_after(|node| fs::remove_file(node.file(&all[1])).unwrap()).unwrap();
    assert_eq!(node.store().raft_log().state(), whole);
}

#[test]
fn a_log_goes_on_where_it_was_however_often_its_end_is_noted() {
    let mut node = log();
    for index in 10..14 {
        node.store().raft_log().note_end().unwrap();
        if index % 2 == 0 {
            node.reopen();
        }
        node.store().raft_log().commit(&[entry(index)]).unwrap();
        assert_eq!(files(&node), ["raft/0000000001.segment"]);
    }
    node.reopen();
    assert_eq!(read(&node, 0..100, usize::MAX), Vec::from_iter(1..14));
}

#[test]
fn a_file_is_overwritten_before_it_goes_unless_it_is_known_to_hold_no_payload() {
    let mut node = Node::new(1);
    for index in 0..10 {
        let log = node.store().raft_log();
        let half = [LogOp::Append { index, entry: vec![7; 2 << 20].into() }];
        if index == 6 { log.commit(&half) } else { log.commit_without_payloads(&half) }.unwrap();
        if index == 2 {
            node.reopen();
        }
    }
    // What is open can be read when it has no name any more.
    let open: Vec<_> = files(&node).iter().map(|name| fs::File::open(node.file(name)).unwrap()).collect();
    node.store().raft_log().write_again().unwrap();
    let is_overwritten = |mut file: &fs::File| {
        let mut bytes = Vec::new();
        std::io::copy(&mut file, &mut bytes).unwrap();
        !bytes.contains(&7)
    };
    assert_eq!(open.iter().map(is_overwritten).collect::<Vec<_>>(), [true, true, false, true, false]);
}

fn bytes_of_log(node: &Node) -> u64 {
    files(node).iter().map(|file| node.file(file).metadata().unwrap().len()).sum()
}

#[test]
fn shredding_again_and_again_leaves_the_file_as_long_as_it_was() {
    let node = Node::new(1);
    let log = node.store().raft_log();
    let entry = |index: u64| LogOp::Append { index, entry: vec![index as u8; 200].into() };
    log.commit(&(1..=1_250).map(entry).collect::<Vec<_>>()).unwrap();
    let mut lengths = Vec::new();
    for round in 0..12 {
        lengths.push(bytes_of_log(&node));
        log.write_again().unwrap();
        log.commit(&[entry(1_251 + round)]).unwrap();
    }
    assert!(lengths[11] <= 2 * lengths[1], "{lengths:?}");
}

#[test]
fn entries_are_read_while_all_of_the_log_is_written_again() {
    let (node, _) = long_log();
    let log = node.store().raft_log();
    std::thread::scope(|scope| {
        let again = scope.spawn(|| (0..20).for_each(|_| log.write_again().unwrap()));
        while !again.is_finished() {
            let entries = log.read(0..100, usize::MAX).unwrap();
            assert_eq!(entries.iter().map(|(index, _)| *index).collect::<Vec<_>>(), (1..=12).collect::<Vec<_>>());
        }
    });
}
