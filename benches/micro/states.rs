//! The state map: a block of 65,535 assets that changed hands, at some number of assets.

use bulla_benches::spread;
use bulla_ledger::{AssetId, PartyId, State, UniqueState};
use bulla_sealing::{Hash, StateMap, state_changes, state_keys};
use uuid::Uuid;

use super::cpu::{RUNS, elapsed_ns};

const CHANGES: u64 = 65_535;

pub fn measure(assets: u64) {
    let mut map = StateMap::new();
    for first in (0..assets).step_by(CHANGES as usize) {
        map.update(&changes(first..assets.min(first + CHANGES), 0, assets));
    }
    let bytes = map.memory_bytes() as f64 / assets as f64;
    println!("state map of {assets} assets:   {bytes:.0} bytes an asset");
    let (mut keys, mut alone, mut kept) = (Vec::new(), Vec::new(), Vec::new());
    for run in 0..RUNS as u64 {
        let mut block = Vec::new();
        let first = run * CHANGES;
        keys.push(elapsed_ns(|| block = changes(first..first + CHANGES, run, assets)));
        alone.push(elapsed_ns(|| map.replace(&block)));
    }
    // As a node does it, which can still prove what was so before the block, until the next one is sealed.
    let mut before = None;
    for run in 0..RUNS as u64 {
        let first = run * CHANGES;
        let block = changes(first..first + CHANGES, 100 + run, assets);
        kept.push(elapsed_ns(|| drop(before.replace(map.update(&block)))));
    }
    for (name, runs) in [("keys and values, hashed", keys), ("update", alone), ("update, the map before it kept", kept)]
    {
        println!("  {name:<36}{} ns a record", spread(runs.iter().map(|ns| ns / CHANGES as f64).collect()));
    }
}

/// Keys and values of assets far from each other.
fn changes(numbers: std::ops::Range<u64>, seq: u64, assets: u64) -> Vec<(Hash, Hash)> {
    let states = numbers.map(|number| {
        let asset_id = AssetId(Uuid::from_u64_pair(2 << 32, number % assets));
        let party = PartyId::from_bytes([7; 16]);
        State::Unique(UniqueState { asset_id, holder: party, owner: party, retired: false, seq, last_leaf: number })
    });
    let states: Vec<State> = states.collect();
    state_changes(&state_keys(states.iter().map(State::name)), states.iter().map(State::bytes))
}
