//! What each act does to the rows of its asset: once when it is judged, and again for whoever has rows of before and the
//! records since.

use crate::{Act, Asset, PartyId, Position, Record, State, Transfer, UndoError};

impl Asset {
    /// The row after `record`, the next one about this asset; there is none before its registration.
    ///
    /// # Errors
    /// When another record is the next one.
    pub fn after(before: Option<&Asset>, record: &Record) -> Result<Asset, UndoError> {
        let after = match before {
            // Its chains are those of its positions.
            Some(before) if before.quantity_asset => return Err(UndoError::OtherChain),
            Some(before) => before.changed(&record.transfer, record.leaf_index),
            None => Asset::registered(&record.transfer, record.leaf_index).ok_or(UndoError::Link)?,
        };
        match State::of_asset(&after) {
            Some(state) if state.before(record)? != before.and_then(State::of_asset) => Err(UndoError::OtherOutcome),
            _ => Ok(after),
        }
    }

    /// The row that a registration makes. The receiver becomes owner and holder.
    #[inline]
    pub(crate) fn registered(transfer: &Transfer, leaf_index: u64) -> Option<Asset> {
        (transfer.act == Act::Register).then_some(Asset {
            asset_id: transfer.asset_id,
            class_id: transfer.class_id()?,
            quantity_asset: transfer.quantity_asset,
            owner: transfer.to,
            holder: transfer.to,
            retired: false,
            seq: 0,
            registered_leaf: leaf_index,
            last_leaf: leaf_index,
        })
    }

    /// A unique asset after one more act.
    #[inline]
    pub(crate) fn changed(&self, transfer: &Transfer, leaf_index: u64) -> Asset {
        Asset {
            owner: if transfer.moves_title { transfer.to } else { self.owner },
            holder: if transfer.moves_custody { transfer.to } else { self.holder },
            retired: transfer.act == Act::Retire,
            seq: self.seq + 1,
            last_leaf: leaf_index,
            ..*self
        }
    }
}

impl Position {
    /// The row of a party after `record`, the next one that touches it; there is none before the first.
    ///
    /// # Errors
    /// When another record is the next one.
    pub fn after(before: Option<&Position>, party_id: PartyId, record: &Record) -> Result<Position, UndoError> {
        let transfer = &record.transfer;
        let touched = transfer.positions_touched();
        let side = touched.iter().position(|touched| *touched == Some(party_id)).ok_or(UndoError::OtherChain)?;
        let available = available_after(transfer, [before.map_or(0, |before| before.available); 2])[side];
        let available = available.ok_or(UndoError::OtherOutcome)?;
        let after = Position::touched(before, transfer, party_id, available, record.leaf_index);
        match State::Position(after).before(record)? == before.copied().map(State::Position) {
            true => Ok(after),
            false => Err(UndoError::OtherOutcome),
        }
    }

    /// A position after one more act, which left so many units in it.
    #[inline]
    pub(crate) fn touched(
        before: Option<&Position>,
        transfer: &Transfer,
        party_id: PartyId,
        available: u128,
        leaf_index: u64,
    ) -> Position {
        let seq = before.map_or(0, |before| before.seq + 1);
        Position { asset_id: transfer.asset_id, party_id, available, seq, last_leaf: leaf_index }
    }
}

/// The units in the `from` and in the `to` position after an act; `None` where there are too few, or too many to count.
#[inline]
pub(crate) fn available_after(transfer: &Transfer, [from, to]: [u128; 2]) -> [Option<u128>; 2] {
    let quantity = transfer.quantity;
    match transfer.act {
        Act::Issue => [from.checked_add(quantity), to.checked_add(quantity)],
        Act::Redeem => [from.checked_sub(quantity), to.checked_sub(quantity)],
        Act::Transfer => [from.checked_sub(quantity), to.checked_add(quantity)],
        _ => [Some(from), Some(to)],
    }
}
