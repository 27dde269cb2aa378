//! State maps: the states of all assets and positions as a map, whose root stands in every header.

use std::collections::{BTreeMap, BTreeSet};

use bulla_ledger::{Asset, AssetId, PartyId, Position, Record, Source, State};
use bulla_sealing::{Before, Hash, Header, MapProof, StateMap, state_changes, state_keys};

use crate::changed_rows::ChangedRows;
use crate::error::StorageError;
use crate::manifest::ManifestRow;
use crate::rows::Rows;
use crate::stored::Stored;
use crate::tables::Of;

/// The map of all states, and as it was after each of the newest blocks: proofs are given as of the last one that is
/// sealed and stored, while tables above it come and go.
#[derive(Debug, Default, Clone)]
pub(crate) struct States {
    /// After the last block, or table that has closed.
    pub(crate) now: StateMap,
    /// That one's height.
    pub(crate) height: Option<u64>,
    /// What each block replaced, by its height. Where one is missing, the one before it replaced both.
    updates: BTreeMap<u64, Before>,
}

impl States {
    /// Takes in what changed in the table of `height`. Returns the root after it. As of the blocks in `kept` the map can still
    /// be read afterwards, if there are fewer than can be kept apart.
    pub(crate) fn close(&mut self, height: u64, changes: &[(Hash, Hash)], kept: &[u64]) -> Hash {
        self.updates.insert(height, self.now.update(changes));
        self.height = Some(height);
        // Sealing may wait for days, and what changed in them is not to fill the memory: neighbours become one, the
        // smallest first, so that each update is merged a few times only.
        if self.updates.len() > UPDATES_MAX {
            let size = |height: &u64| self.updates[height].subtrees();
            let heights: Vec<u64> = self.updates.keys().copied().collect();
            // Between two that become one, the map cannot be read any more.
            let is_kept = |pair: &[u64]| kept.contains(&(pair[1] - 1));
            let smallest = heights.windows(2).min_by_key(|pair| (is_kept(pair), size(&pair[0]) + size(&pair[1])));
            let [first, second] = smallest.and_then(|pair| pair.try_into().ok()).expect("there are two");
            let merged = self.updates.remove(&first).zip(self.updates.remove(&second));
            self.updates.extend(merged.map(|(one, next)| (first, one.and_then(next))));
        }
        self.now.root()
    }

    /// What was so before `provable`, the highest block that proofs can be given for, is of no use any more.
    pub(crate) fn forget_below(&mut self, provable: Option<u64>) {
        if let Some(first) = provable.and_then(|provable| self.first_since(provable)) {
            self.updates = self.updates.split_off(&first);
        }
    }

    /// What the map says of these keys as of the newest block at or below `height` that it can be read at, and that
    /// block's height.
    pub(crate) fn prove(&self, height: u64, keys: &[Hash]) -> Option<(u64, Vec<MapProof>)> {
        let newest = self.height?;
        let (height, since) = match height >= newest {
            true => (newest, Vec::new()),
            false => {
                let first = self.first_since(height)?;
                (first.checked_sub(1)?, self.updates.range(first..).map(|(_, update)| update).collect())
            }
        };
        Some((height, keys.iter().map(|key| self.now.prove_before(&since, key)).collect()))
    }

    /// Whether the map can be read as of the block of this height, or of one below.
    pub(crate) fn can_prove(&self, height: Option<u64>) -> bool {
        height.is_none_or(|height| self.prove(height, &[]).is_some())
    }

    /// The first update that must be undone to read the map as of `height`, or as of the newest block below that can be
    /// read.
    fn first_since(&self, height: u64) -> Option<u64> {
        self.updates.range(..=height + 1).next_back().map(|(first, _)| *first)
    }

    /// Makes the map again from the rows as of the last stored block, and holds it against the stored headers.
    ///
    /// Of blocks that are not sealed yet the records are undone, down to the last sealed one, and done again.
    pub(crate) fn load<R: Rows>(
        stored: &Stored<'_, R>,
        blocks: u64,
        sealed_height: Option<u64>,
    ) -> Result<Self, StorageError> {
        let sealed_blocks = sealed_height.map_or(0, |height| height + 1);
        let first = sealed_blocks.max(blocks.saturating_sub(UNDONE_MAX));
        let mut undone = Undone::default();
        let mut changes = Vec::new();
        for height in (first..blocks).rev() {
            changes.push(undone.block(stored, height)?);
        }
        let values = undone.values(stored)?;
        let mut states = Self { now: StateMap::of(&values), height: first.checked_sub(1), updates: BTreeMap::new() };
        if states.now.size() as usize != values.len() {
            return Err(StorageError::corrupt("the rows of assets and positions", "two of them are of the same thing"));
        }
        match states.height {
            Some(height) => states.check(stored, height)?,
            None if states.now.root() == Hash::ZERO => {}
            None => return Err(StorageError::corrupt("the rows of assets and positions", "no record made them")),
        }
        for (height, changes) in (first..blocks).zip(changes.into_iter().rev()) {
            states.close(height, &changes, &[]);
            states.check(stored, height)?;
        }
        Ok(states)
    }

    fn check<R: Rows>(&self, stored: &Stored<'_, R>, height: u64) -> Result<(), StorageError> {
        match stored_header(stored, height)?.state_root == self.now.root() {
            true => Ok(()),
            false => {
                let what = format!("the state after block {height} in {}", stored.rows.path().display());
                Err(StorageError::corrupt(what, "the rows of assets and positions are not what was sealed"))
            }
        }
    }
}

/// Keys and values of the states that these rows are.
pub(crate) fn changed(rows: &ChangedRows) -> Vec<(Hash, Hash)> {
    let unique = rows.assets.rows().iter().filter_map(State::of_asset);
    changes_of(unique.chain(rows.positions.rows().iter().copied().map(State::Position)))
}

/// Keys and values of these states.
fn changes_of(states: impl Iterator<Item = State> + Clone) -> Vec<(Hash, Hash)> {
    state_changes(&state_keys(states.clone().map(|state| state.name())), states.map(|state| state.bytes()))
}

/// The header of a stored block.
pub(crate) fn stored_header<R: Rows>(stored: &Stored<'_, R>, height: u64) -> Result<Header, StorageError> {
    let corrupt = |detail: &str| StorageError::corrupt(format!("the header of block {height}"), detail);
    let row = ManifestRow::read(stored.rows, height)?.ok_or_else(|| corrupt("it is missing in the manifest"))?;
    // By the manifest's hash alone, so that damage to the blocks around it is no reason not to start.
    let leaf = stored.file(height)?.leaf(row.end_leaf - 1, row.header_hash)?;
    match Header::decode(&leaf) {
        Ok(header) if header.leaf_hash() == row.header_hash => Ok(header),
        _ => Err(corrupt("it is not the one that was stored")),
    }
}

/// What was so at an earlier time, where that is not what the rows say.
#[derive(Default)]
struct Undone {
    states: BTreeMap<Chain, Option<State>>,
}

/// An asset, and whose position in it; no party for a unique asset.
type Chain = (AssetId, Option<PartyId>);

impl Undone {
    /// Undoes the records of a block. Returns what they had made of the states they touched.
    fn block<R: Rows>(&mut self, stored: &Stored<'_, R>, height: u64) -> Result<Vec<(Hash, Hash)>, StorageError> {
        let block = stored.block(height)?;
        let mut records: Vec<Record> = block.leaves.iter().filter_map(|leaf| Record::decode(leaf).ok()).collect();
        records.reverse();
        let touched: BTreeSet<Chain> = records.iter().flat_map(chains).collect();
        let mut states = Vec::with_capacity(touched.len());
        for chain in touched {
            states.extend(self.state(stored, chain)?);
        }
        for record in &records {
            for chain in chains(record) {
                let earlier = match self.state(stored, chain)? {
                    Some(state) => state.before(record).map_err(|error| misfit(record, &error.to_string()))?,
                    None => return Err(misfit(record, "there is no state that it led to")),
                };
                self.states.insert(chain, earlier);
            }
        }
        Ok(changes_of(states.iter().copied()))
    }

    fn state<R: Rows>(&self, stored: &Stored<'_, R>, chain: Chain) -> Result<Option<State>, StorageError> {
        match (self.states.get(&chain), chain) {
            (Some(state), _) => Ok(*state),
            (None, (asset_id, None)) => Ok(stored.asset(asset_id)?.as_ref().and_then(State::of_asset)),
            (None, (asset_id, Some(party_id))) => Ok(stored.position(asset_id, party_id)?.map(State::Position)),
        }
    }

    /// Keys and values of all states at that time.
    fn values<R: Rows>(&self, stored: &Stored<'_, R>) -> Result<Vec<(Hash, Hash)>, StorageError> {
        let mut states: Vec<State> = self.states.values().flatten().copied().collect();
        let mut values = Vec::new();
        let mut add = |chain: Chain, state: State| {
            if !self.states.contains_key(&chain) {
                states.push(state);
            }
            if states.len() >= LOADED_TOGETHER {
                values.extend(changes_of(states.iter().copied()));
                states.clear();
            }
        };
        stored.rows.each(Of::Assets, |key, row| {
            let asset =
                Asset::decode(row).map_err(|error| stored.rows.corrupt_row(Of::Assets, key, &error.to_string()))?;
            if let Some(state) = State::of_asset(&asset) {
                add((asset.asset_id, None), state);
            }
            Ok(())
        })?;
        stored.rows.each(Of::Positions, |key, row| {
            let position = Position::decode(row)
                .map_err(|error| stored.rows.corrupt_row(Of::Positions, key, &error.to_string()))?;
            add((position.asset_id, Some(position.party_id)), State::Position(position));
            Ok(())
        })?;
        values.extend(changes_of(states.iter().copied()));
        Ok(values)
    }
}

/// The chains that a record lengthened.
fn chains(record: &Record) -> impl Iterator<Item = Chain> + use<> {
    let transfer = record.transfer;
    let is_asset = transfer.asset().is_some();
    let unique = (is_asset && !transfer.quantity_asset).then_some((transfer.asset_id, None));
    let positions = transfer.positions_touched().into_iter().flatten();
    let positions = positions.filter(move |_| is_asset).map(move |party_id| (transfer.asset_id, Some(party_id)));
    unique.into_iter().chain(positions)
}

fn misfit(record: &Record, detail: &str) -> StorageError {
    StorageError::corrupt(format!("the state that leaf {} led to", record.leaf_index), detail)
}

/// States that are hashed at once when the map is made again.
const LOADED_TOGETHER: usize = 2_048;

/// Most updates kept apart.
const UPDATES_MAX: usize = 16;

/// Most blocks that are undone when a ledger is opened, to come from what is so now to what was sealed. With more than
/// that unsealed, proofs wait until sealing has caught up.
const UNDONE_MAX: u64 = 256;
