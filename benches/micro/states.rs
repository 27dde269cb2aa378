//! The state map: a block of 65,535 assets that changed hands, at some number of assets.

use std::cell::LazyCell;

use bulla_ledger::{AssetId, PartyId, State, UniqueState};
use bulla_sealing::{Hash, StateMap, state_changes, state_keys};
use criterion::Criterion;
use uuid::Uuid;

use super::cpu::{bench, elapsed};

const CHANGES: u64 = 65_535;

pub fn measure(criterion: &mut Criterion, assets: u64) {
    let (group, units, mut run) = (format!("state map of {assets} assets"), CHANGES as usize, 0);
    let mut next_block = || {
        run += 1;
        changes(run * CHANGES..(run + 1) * CHANGES, run, assets)
    };
    let mut map = LazyCell::new(|| filled(assets));
    bench(criterion, [&group, "keys and values, hashed"], units, || elapsed(&mut next_block));
    bench(criterion, [&group, "update"], units, || {
        let (map, block) = (&mut *map, next_block());
        elapsed(|| map.replace(&block))
    });
    // As a node does it, which can still prove what was so before the block, until the next one is sealed.
    let mut before = None;
    bench(criterion, [&group, "update, the map before it kept"], units, || {
        let (map, block) = (&mut *map, next_block());
        elapsed(|| drop(before.replace(map.update(&block))))
    });
}

fn filled(assets: u64) -> StateMap {
    let mut map = StateMap::new();
    for first in (0..assets).step_by(CHANGES as usize) {
        map.update(&changes(first..assets.min(first + CHANGES), 0, assets));
    }
    println!("state map of {assets} assets: {:.0} bytes an asset", map.memory_bytes() as f64 / assets as f64);
    map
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
