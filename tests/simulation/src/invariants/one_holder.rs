//! Everything has one holder, and units are neither made nor lost: the plain ledger of the rules comes to the same.

use bulla_ledger::{Outcome, ReferenceLedger};
use bulla_storage::Ledger;

use super::Looked;

pub fn check(ledger: &Ledger) -> Looked {
    let mut held = 0;
    let mut reference = ReferenceLedger::new(0);
    for leaf_index in 0..ledger.size() {
        let Some(record) = ledger.record_at(leaf_index).map_err(told)? else {
            reference.skip_leaf();
            continue;
        };
        let payload = ledger.payload(leaf_index).map_err(told)?;
        match reference.submit(&record.transfer, payload.as_ref(), record.time_us) {
            Outcome::Accepted(_) => {}
            other => return Err(format!("one holder: leaf {leaf_index} should be {other:?}")),
        }
    }
    for asset in reference.assets() {
        let has = ledger.asset(asset.asset_id).map_err(told)?;
        if has != Some(asset) {
            return Err(format!("one holder: {has:?} should be {asset:?}"));
        }
        held += 1;
    }
    for position in reference.positions() {
        let has = ledger.position(position.asset_id, position.party_id).map_err(told)?;
        if has != Some(position) {
            return Err(format!("conservation: {has:?} should be {position:?}"));
        }
        held += 1;
    }
    Ok(held)
}

fn told(error: impl std::fmt::Display) -> String {
    error.to_string()
}
