//! The way of a full table through one server, step by step, without Raft and without a network.

use std::hint::black_box;

use bulla_benches::{Workload, height_of, spread};
use bulla_ledger::{Facts, Place, ReferenceLedger, Transfer, decide};
use bulla_node::{NodeOptions, found, identity_files};
use bulla_storage::{Batch, Closing, Item, LogOp, Store, StoreOptions};

use super::cpu::{RUNS, elapsed_ns, repeat};

const ASSETS: u64 = 10_000;
const BATCH: usize = 8_190;
const TABLE: usize = 8 * BATCH;
const STEPS: [&str; 7] =
    ["encoded", "appended to the log", "decoded", "applied", "closed", "stored", "hashed again, to be signed"];

pub fn measure() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let identity = found(None, &NodeOptions::single(directory.path()).members).expect("keys").remove(0);
    identity_files::create(directory.path(), &identity).expect("an identity");
    let store = Store::open(directory.path(), &identity, StoreOptions::default()).expect("the store opens");
    let workload = Workload::new(ASSETS, (RUNS * TABLE) as u64);
    table(&store, &workload.furniture().collect::<Vec<_>>());
    let items: Vec<Item> = workload.hand_overs().collect();
    let runs: Vec<_> = items.chunks(TABLE).map(|items| table(&store, items)).collect();
    println!("recording of tables of {TABLE} transfers, {ASSETS} assets");
    for (step, name) in STEPS.into_iter().enumerate() {
        println!("  {name:<34}{} ns a record", spread(runs.iter().map(|ns| ns[step] / TABLE as f64).collect()));
    }

    let mut ledger = ReferenceLedger::new(1);
    for item in workload.furniture() {
        ledger.submit(&item.transfer, None, 1);
    }
    let (transfer, place) = (&items[0].transfer, Place { leaf_index: ledger.next_leaf_index(), time_us: 1 });
    let Ok(facts) = Facts::gather(transfer, None, &ledger);
    let decided = repeat(TABLE, || {
        for _ in 0..TABLE {
            black_box(&decide(black_box(transfer), &facts, place));
        }
    });
    println!("  the rules alone                   {decided} ns a record");
}

/// Nanoseconds for each of the steps.
fn table(store: &Store, items: &[Item]) -> [f64; STEPS.len()] {
    let (ledger, log, mut ns) = (store.ledger(), store.raft_log(), [0.0; STEPS.len()]);
    let height = ledger.open_table().height;
    for items in items.chunks(BATCH) {
        let encoded: Vec<_> = timed(&mut ns[0], || items.iter().map(|item| item.transfer.encode()).collect());
        let index = log.state().last.map_or(0, |last| last + 1);
        let append = [LogOp::Append { index, entry: encoded.concat().into() }];
        timed(&mut ns[1], || log.commit_without_payloads(&append)).expect("appended");
        let item = |bytes: &[u8; Transfer::LEN]| Item {
            transfer: Transfer::decode(bytes).expect("a transfer"),
            payload: None,
        };
        let batches = [Batch { atomic: false, items: timed(&mut ns[2], || encoded.iter().map(item).collect()) }];
        let answers = timed(&mut ns[3], || ledger.apply_requests(1, &batches)).expect("applied");
        assert!(answers[0].iter().all(|answer| height_of(answer) == height));
    }
    let closing = Closing { closed_us: 1, raft_term: 1, raft_index: height + 1, replay_from: Vec::new() };
    let closed = [timed(&mut ns[4], || ledger.close(height, closing)).expect("it is the open one")];
    timed(&mut ns[5], || ledger.store(&closed)).expect("stored");
    let checkpoint = timed(&mut ns[6], || ledger.checkpoint_from_disk(height)).expect("readable");
    assert_eq!(checkpoint, *closed[0].checkpoint());
    ns
}

fn timed<T>(ns: &mut f64, work: impl FnOnce() -> T) -> T {
    let mut done = None;
    *ns += elapsed_ns(|| done = Some(work()));
    done.expect("it was done")
}
