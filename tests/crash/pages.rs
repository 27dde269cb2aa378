//! Which blocks the operating system keeps in memory.

use std::path::PathBuf;

use bulla_ledger::Transfer;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, store_options};
use bulla_simulation::voters::identities;
use bulla_storage::{Batch, Closing, Store, identity};
use bulla_tests::embedded::{party, plain, record_id};

#[test]
fn a_long_block_leaves_memory_and_a_short_one_stays() {
    let disk = MemoryDisk::new(Contents::default());
    let (home, identity) = (disk.path("/data"), identities("ledger.example", 1).remove(0));
    identity::create(&home, &identity).unwrap();
    let store = Store::open(&home, &identity, store_options()).unwrap();
    let ledger = store.ledger();
    for (height, numbers, is_long) in [(0, 1..18_000, false), (1, 18_000..38_000, true)] {
        let items = numbers.map(|number| plain(Transfer::enroll(record_id(0, number), party(number)))).collect();
        ledger.apply_requests(1, &[Batch { atomic: false, items }.into()]).unwrap();
        let closing = Closing { closed_us: 1, raft_term: 1, raft_index: height + 1, replay_from: Vec::new() };
        ledger.store(&[ledger.close(height, closing).unwrap()]).unwrap();
        ledger.forget_pages_if_long(height);
        assert_eq!(disk.dropped() == Some(PathBuf::from(format!("/data/blocks/{height:010}.block"))), is_long);
    }
}
