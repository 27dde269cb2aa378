//! Everything has one holder: the one that it has in the plain ledger.

use bulla_ledger::Asset;
use bulla_storage::{Ledger, StorageError};

use super::Looked;

pub fn check(plain: &[Asset], ledger: &Ledger) -> Result<Looked, StorageError> {
    for asset in plain {
        let has = ledger.asset(asset.asset_id)?;
        if has != Some(*asset) {
            return Ok(Err(format!("one holder: {has:?} should be {asset:?}")));
        }
    }
    Ok(Ok(plain.len() as u64))
}
