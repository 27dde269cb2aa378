//! Redo: rows that redb did not have yet when the process ended are made again from the blocks.
//!
//! A row says which record changed it last. So each record since the last block that redb has all rows of is either in a
//! row already, or the next one of its chain (Mohan et al., ARIES, 1992). Whether what comes out is what was signed, the
//! state root of the last block tells: see `states.rs`.

use bulla_ledger::{Act, Asset, AssetId, PartyId, Position, Record, Row, Source, UndoError};

use crate::changed_rows::{ChangedRows, Keyed};
use crate::error::StorageError;
use crate::manifest::{read_chain, read_redo_from};
use crate::rows::Snapshot;
use crate::run::Run;
use crate::stored::{Blocks, Stored};
use crate::unwritten::Unwritten;

impl Snapshot {
    /// These rows, as redb has them, as of the last stored block.
    pub(crate) fn redone(self, blocks: &Blocks) -> Result<Self, StorageError> {
        let stored = Stored { rows: &self, blocks };
        let heights = read_redo_from(&self)?..read_chain(&self)?.height;
        if heights.is_empty() {
            return Ok(self);
        }
        let (mut changed, mut had_to_do) = (ChangedRows::default(), Vec::new());
        for height in heights.clone() {
            let block = stored.block(height)?;
            for record in block.leaves.iter().filter_map(|leaf| Record::decode(leaf).ok()) {
                redo(&record, &mut changed, &stored)?;
                had_to_do.extend(parties(&record));
            }
        }
        let row = |asset_id| changed.assets.get(asset_id).expect("a record changes the row of its asset");
        let parties = had_to_do.into_iter().map(|(party_id, asset_id)| (party_id, row(asset_id)));
        let run = Run::redone(heights.start, &changed, parties);
        Ok(self.with(Unwritten::only(run)))
    }
}

/// Takes in one more record.
fn redo(record: &Record, changed: &mut ChangedRows, stored: &Stored<'_, Snapshot>) -> Result<(), StorageError> {
    let transfer = &record.transfer;
    let Some(asset_id) = transfer.asset() else { return Ok(()) };
    let misfit = |error: UndoError| {
        StorageError::corrupt(format!("a row of asset {asset_id} before leaf {}", record.leaf_index), error.to_string())
    };
    if !transfer.quantity_asset || transfer.act == Act::Register {
        redo_row(
            &mut changed.assets,
            asset_id,
            || stored.asset(asset_id),
            |asset| asset.last_leaf >= record.leaf_index,
            |before| Asset::after(before, record).map_err(misfit),
        )?;
    }
    for party_id in transfer.positions_touched().into_iter().flatten() {
        redo_row(
            &mut changed.positions,
            (asset_id, party_id),
            || stored.position(asset_id, party_id),
            |position| position.last_leaf >= record.leaf_index,
            |before| Position::after(before, party_id, record).map_err(misfit),
        )?;
    }
    Ok(())
}

/// Makes a row what it was after a record, unless it `has` that one already.
fn redo_row<V: Row>(
    rows: &mut Keyed<V>,
    key: V::Key,
    stored: impl FnOnce() -> Result<Option<V>, StorageError>,
    has: impl FnOnce(&V) -> bool,
    after: impl FnOnce(Option<&V>) -> Result<V, StorageError>,
) -> Result<(), StorageError> {
    let before = match rows.get(key) {
        Some(row) => Some(*row),
        None => stored()?,
    };
    let row = match before {
        Some(row) if has(&row) => row,
        before => after(before.as_ref())?,
    };
    rows.put(row);
    Ok(())
}

/// Who may have had to do with a unique asset before a record, or after it.
fn parties(record: &Record) -> impl Iterator<Item = (PartyId, AssetId)> + use<> {
    let transfer = record.transfer;
    let asset_id = transfer.asset().filter(|_| !transfer.quantity_asset);
    // A registration names its class there.
    let from = (transfer.act != Act::Register).then_some(transfer.from);
    let parties = [from, Some(transfer.to)].into_iter().flatten().filter(|party_id| !party_id.is_nil());
    asset_id.into_iter().flat_map(move |asset_id| parties.clone().map(move |party_id| (party_id, asset_id)))
}
