//! Everything has one holder: the one that it has in the plain ledger.

use bulla_ledger::ReferenceLedger;
use bulla_storage::{Ledger, StorageError};

use super::Looked;

pub fn check(plain: &ReferenceLedger, ledger: &Ledger) -> Result<Looked, StorageError> {
    let mut held = 0;
    for asset in plain.assets() {
        let has = ledger.asset(asset.asset_id)?;
        if has != Some(asset) {
            return Ok(Err(format!("one holder: {has:?} should be {asset:?}")));
        }
        held += 1;
    }
    Ok(Ok(held))
}
