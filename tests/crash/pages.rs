//! What the operating system keeps in memory.

use std::ops::Range;

use bulla_ledger::Transfer;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, store_options};
use bulla_simulation::voters::identities;
use bulla_storage::{Batch, Closing, LogOp, Store, StoreOptions, identity};
use bulla_tests::embedded::{party, plain, record_id};

#[test]
fn a_long_block_leaves_memory_and_a_short_one_stays() {
    let (disk, store) = opened(store_options());
    for (height, numbers, is_long) in BLOCKS {
        store_block(&store, height, numbers);
        store.ledger().forget_pages_if_long(height);
        assert_eq!(disk.dropped() == Some(format!("/data/blocks/{height:010}.block").into()), is_long);
    }
}

#[test]
fn rows_leave_it_with_a_long_block_while_the_server_has_room_for_all_of_them() {
    for (ledger_cache_bytes, has_room) in [(1 << 20, false), (1 << 30, true)] {
        let (disk, store) = opened(StoreOptions { ledger_cache_bytes, ..store_options() });
        for (height, numbers, is_long) in BLOCKS {
            store_block(&store, height, numbers);
            assert_eq!(disk.dropped() == Some("/data/ledger.redb".into()), is_long && has_room);
        }
    }
}

#[test]
fn a_full_segment_leaves_it_and_is_still_read() {
    let (disk, store) = opened(store_options());
    let entry = vec![7; store_options().log_segment_bytes as usize];
    for index in 1..=3 {
        store.raft_log().commit(&[LogOp::Append { index, entry: entry.clone().into() }]).unwrap();
    }
    assert_eq!(disk.dropped(), Some("/data/raft/0000000002.segment".into()));
    assert_eq!(store.raft_log().read(1..2, usize::MAX).unwrap(), [(1, entry.into())]);
}

/// Heights, the numbers of their records, and whether they are long.
const BLOCKS: [(u64, Range<u64>, bool); 2] = [(0, 1..18_000, false), (1, 18_000..38_000, true)];

fn opened(options: StoreOptions) -> (MemoryDisk, Store) {
    let disk = MemoryDisk::new(Contents::default());
    let (home, identity) = (disk.path("/data"), identities("ledger.example", 1).remove(0));
    identity::create(&home, &identity).unwrap();
    (disk, Store::open(&home, &identity, options).unwrap())
}

fn store_block(store: &Store, height: u64, numbers: Range<u64>) {
    let ledger = store.ledger();
    let items = numbers.map(|number| plain(Transfer::enroll(record_id(0, number), party(number)))).collect();
    ledger.apply_requests(1, &[Batch { atomic: false, items }.into()]).unwrap();
    let closing = Closing { closed_us: 1, raft_term: 1, raft_index: height + 1, replay_from: Vec::new() };
    ledger.store(&[ledger.close(height, closing).unwrap()]).unwrap();
}
