//! Units are neither made nor lost: everybody has as many as in the plain ledger.

use bulla_ledger::ReferenceLedger;
use bulla_storage::{Ledger, StorageError};

use super::Looked;

pub fn check(plain: &ReferenceLedger, ledger: &Ledger) -> Result<Looked, StorageError> {
    let mut held = 0;
    for position in plain.positions() {
        let has = ledger.position(position.asset_id, position.party_id)?;
        if has != Some(position) {
            return Ok(Err(format!("conservation: {has:?} should be {position:?}")));
        }
        held += 1;
    }
    Ok(Ok(held))
}
