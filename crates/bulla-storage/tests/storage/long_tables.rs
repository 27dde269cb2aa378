//! Long tables, one after another, whose record ids are not all in order.

use bulla_ledger::{RecordId, Transfer};
use bulla_storage::Answer;

use crate::node::{Node, asset_id, class_id, party_id, plain, record_id};

#[test]
fn long_tables_with_late_ids_are_stored_as_they_were_applied() {
    let mut node = Node::new(1).with_a_block();
    let (desk, units) = (asset_id(1), asset_id(2));
    let enrol = (3..=7).map(|number| Transfer::enroll(record_id(10 + number), party_id(number)));
    let stock = [
        Transfer::define(record_id(20), class_id(2), true, 0),
        Transfer::register_quantity(record_id(21), units, class_id(2)),
        Transfer::issue(record_id(22), units, party_id(1), 1_000_000),
    ];
    node.apply(3_000, enrol.chain(stock).map(plain).collect());
    for holder in 2..7 {
        // Every other id comes late.
        let id = |number: u128| RecordId::from_bytes((u128::from(holder) << 64 | (number ^ 1)).to_be_bytes());
        let hand_over = Transfer::transfer(id(0), desk, party_id(holder), party_id(holder + 1));
        let sent = (1..20_000).map(|number| Transfer::send(id(number), units, party_id(1), party_id(holder), 1));
        let answers = node.apply(3_000, sent.chain([hand_over]).map(plain).collect());
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Recorded { repeated: false, .. })));
        assert!(node.ledger().open_table().bytes >= 4 << 20, "it is long");
        let closed = node.close_and_store(3_000);
        assert_eq!(&node.ledger().checkpoint_from_disk(closed.height()).unwrap(), closed.checkpoint());
    }
    node.ledger().verify_all(&mut |_| {}).unwrap();
    node.reopen();
    node.ledger().verify_all(&mut |_| {}).unwrap();
}
