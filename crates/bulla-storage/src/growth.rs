//! What stays in memory for ever: the state of each unique asset and of each position, and which requests add one.

use std::sync::atomic::Ordering;

use bulla_ledger::{Act, Transfer};

use crate::encoded_batch::EncodedBatch;
use crate::error::StorageError;
use crate::ledger::Ledger;

impl Ledger {
    /// How many unique assets and positions there were when the last table closed. It waits for nobody.
    pub fn state_count(&self) -> u64 {
        self.state_count.load(Ordering::Relaxed).into()
    }

    /// Whether a request of the batch would add a state if it were recorded. Whether the rules allow it is not asked: that
    /// may change before its turn comes.
    ///
    /// # Errors
    /// As [`Ledger::asset`].
    pub fn may_add_states(&self, batch: &EncodedBatch) -> Result<bool, StorageError> {
        for Transfer { act, asset_id, to, quantity_asset, .. } in batch.transfers() {
            let is_new = match act {
                Act::Register => self.asset(asset_id)?.is_none(),
                // Whoever gives units has a position.
                Act::Issue | Act::Transfer if quantity_asset => self.position(asset_id, to)?.is_none(),
                _ => false,
            };
            if is_new {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
