//! A file of the log grows in steps while little is written at once, and the zeros in it are no part of the log.

use std::collections::BTreeSet;
use std::fs;

use bulla_storage::{LogOp, StoreOptions};

use crate::node::{LOG, Node};

/// Appends an entry of so many bytes; how long the first file is then.
fn append(node: &Node, bytes: usize) -> u64 {
    let log = node.store().raft_log();
    let index = log.state().last.map_or(1, |last| last + 1);
    log.commit(&[LogOp::Append { index, entry: vec![7; bytes].into() }]).unwrap();
    node.file(LOG).metadata().unwrap().len()
}

/// Whether the first file ends with more zeros than a frame may.
fn has_zeros(node: &Node) -> bool {
    fs::read(node.file(LOG)).unwrap().ends_with(&[0; 64])
}

#[test]
fn short_commits_make_a_file_longer_once_for_each_step_and_long_ones_by_themselves() {
    let (node, step) = (Node::new(1), StoreOptions::default().log_growth_bytes);
    let lengths: BTreeSet<u64> = (0..40).map(|_| append(&node, step as usize / 16)).collect();
    assert_eq!(lengths, [step, 2 * step, 3 * step].into());
    append(&node, step as usize);
    assert!(!has_zeros(&node));
}

#[test]
fn a_log_that_was_left_with_zeros_goes_on_behind_its_last_entry() {
    let mut node = Node::new(1);
    for last in 1..=3 {
        append(&node, 100);
        assert!(has_zeros(&node));
        node.reopen();
        assert_eq!(node.store().raft_log().read(0..9, usize::MAX).unwrap().len(), last);
    }
}

#[test]
fn a_file_has_no_zeros_once_its_end_is_noted_or_it_is_full() {
    let node = Node::new(1);
    append(&node, 100);
    node.store().raft_log().note_end().unwrap();
    assert!(!has_zeros(&node));

    append(&node, StoreOptions::default().log_segment_bytes as usize - 5_000);
    while !node.file("raft/0000000002.segment").exists() {
        append(&node, 1_000);
    }
    assert!(!has_zeros(&node));
}
