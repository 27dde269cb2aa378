//! The way of a full table through one server, step by step, without Raft and without a network.

use std::cell::LazyCell;
use std::hint::black_box;
use std::time::Duration;

use bulla_benches::{Workload, height_of};
use bulla_ledger::{Facts, Place, ReferenceLedger, decide};
use bulla_node::{NodeOptions, found, identity_files};
use bulla_storage::{Closing, EncodedBatch, Item, LogOp, Store, StoreOptions};
use criterion::Criterion;

use super::cpu::{bench, elapsed, timed};

const ASSETS: u64 = 10_000;
const BATCH: usize = 8_190;
const TABLE: usize = 8 * BATCH;
const STEPS: [&str; 7] = [
    "encoded",
    "appended to the log",
    "checked",
    "decoded and applied",
    "closed",
    "stored",
    "hashed again, to be signed",
];

pub fn measure(criterion: &mut Criterion) {
    let (workload, group) = (Workload::new(ASSETS, u64::MAX), format!("a transfer among {ASSETS} assets"));
    for (step, name) in STEPS.into_iter().enumerate() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let (store, mut items) = (LazyCell::new(|| furnished(directory.path(), workload)), workload.hand_overs());
        bench(criterion, [&group, name], TABLE, || {
            table(&store, &items.by_ref().take(TABLE).collect::<Vec<_>>())[step]
        });
    }

    let mut ledger = ReferenceLedger::new(1);
    for item in workload.furniture() {
        ledger.submit(&item.transfer, None, 1);
    }
    let transfer = workload.hand_overs().next().expect("there is no end of them").transfer;
    let place = Place { leaf_index: ledger.next_leaf_index(), time_us: 1 };
    let Ok(facts) = Facts::gather(&transfer, None, &ledger);
    let decided = || {
        for _ in 0..TABLE {
            black_box(&decide(black_box(&transfer), &facts, place));
        }
    };
    bench(criterion, [&group, "decided by the rules alone"], TABLE, || elapsed(decided));
}

fn furnished(directory: &std::path::Path, workload: Workload) -> Store {
    let identity = found(None, &NodeOptions::single(directory).members).expect("keys").remove(0);
    identity_files::create(directory, &identity).expect("an identity");
    let store = Store::open(directory, &identity, StoreOptions::default()).expect("the store opens");
    table(&store, &workload.furniture().collect::<Vec<_>>());
    store
}

/// The time of each of the steps.
fn table(store: &Store, items: &[Item]) -> [Duration; STEPS.len()] {
    let (ledger, log, mut times) = (store.ledger(), store.raft_log(), [Duration::ZERO; STEPS.len()]);
    let height = ledger.open_table().height;
    for items in items.chunks(BATCH) {
        let encoded: Vec<_> = timed(&mut times[0], || items.iter().map(|item| item.transfer.encode()).collect());
        let index = log.state().last.map_or(0, |last| last + 1);
        let entry = encoded.concat().into();
        let append = [LogOp::Append { index, entry: Clone::clone(&entry) }];
        timed(&mut times[1], || log.commit_without_payloads(&append)).expect("appended");
        let batches = [timed(&mut times[2], || EncodedBatch::new(false, entry, [].into())).expect("transfers")];
        let answers = timed(&mut times[3], || ledger.apply_requests(1, &batches)).expect("applied");
        assert!(answers[0].iter().all(|answer| height_of(answer) == height));
    }
    let closing = Closing { closed_us: 1, raft_term: 1, raft_index: height + 1, replay_from: Vec::new() };
    let closed = [timed(&mut times[4], || ledger.close(height, closing)).expect("it is the open one")];
    timed(&mut times[5], || ledger.store(&closed)).expect("stored");
    let checkpoint = timed(&mut times[6], || ledger.checkpoint_from_disk(height)).expect("readable");
    assert_eq!(checkpoint, *closed[0].checkpoint());
    times
}
