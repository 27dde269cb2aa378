//! Units are neither made nor lost: everybody has as many as in the plain ledger.

use bulla_ledger::Position;
use bulla_storage::{Ledger, StorageError};

use super::Looked;

pub fn check(plain: &[Position], ledger: &Ledger) -> Result<Looked, StorageError> {
    for position in plain {
        let has = ledger.position(position.asset_id, position.party_id)?;
        if has != Some(*position) {
            return Ok(Err(format!("conservation: {has:?} should be {position:?}")));
        }
    }
    Ok(Ok(plain.len() as u64))
}
