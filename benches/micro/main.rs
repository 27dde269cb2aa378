//! What one core takes for what a ledger does most, against what SHA-256 alone takes.
//!
//! `cargo bench -p bulla-benches --bench micro`; behind `--` a part of the names that are wanted, and the options of criterion.

mod cpu;
mod recording;
mod states;
mod stored;

use std::time::Duration;

use bulla_sealing::{Frontier, leaf_hash};
use criterion::Criterion;

use self::cpu::{bench, elapsed};

const LEAVES: usize = 65_536;

/// As in the program `bulla`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    let criterion = Criterion::default().sample_size(10).warm_up_time(Duration::from_millis(300));
    let mut criterion = criterion.measurement_time(Duration::from_secs(3)).configure_from_args();
    tree(&mut criterion);
    states::measure(&mut criterion, 100_000);
    states::measure(&mut criterion, 1_000_000);
    recording::measure(&mut criterion);
    stored::measure(&mut criterion);
    criterion.final_summary();
}

/// A leaf hash, and appending it.
fn tree(criterion: &mut Criterion) {
    let leaves: Vec<[u8; 176]> = (0..LEAVES).map(|number| [number as u8; 176]).collect();
    let mut hashes: Vec<_> = leaves.iter().map(|leaf| leaf_hash(leaf)).collect();
    bench(criterion, ["tree", "leaf hash of 176 bytes"], LEAVES, || {
        hashes.clear();
        elapsed(|| hashes.extend(leaves.iter().map(|leaf| leaf_hash(leaf))))
    });
    bench(criterion, ["tree", "append"], LEAVES, || {
        let mut log = Frontier::new();
        let time = elapsed(|| log.extend(&hashes));
        assert_eq!(log.size(), LEAVES as u64);
        time
    });
}
