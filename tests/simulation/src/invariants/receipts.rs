//! Every server proves what was acknowledged, to anybody who has the keys.

use bulla_sealing::verify_receipt;
use bulla_storage::ReceiptAnswer;

use super::Looked;
use crate::clients::Told;
use crate::server::Server;

pub fn check(server: &Server, told: &Told) -> Looked {
    let mut receipts = 0;
    let node_id = server.node_id();
    let ledger = server.ledger().ok_or("a server does not run at the end")?;
    let policy = ledger.policy();
    let every = told.acknowledged.len() / RECEIPTS + 1;
    // Each server proves others.
    for one in told.acknowledged.iter().skip(node_id as usize % every).step_by(every) {
        let wrong = |why: String| format!("receipts: node {node_id} on {one:?}: {why}");
        match ledger.receipt(one.leaf_index, false).map_err(|error| wrong(error.to_string()))? {
            ReceiptAnswer::Ready(receipt) => {
                let text = receipt.to_text().map_err(|error| wrong(error.to_string()))?;
                verify_receipt(text.as_bytes(), &policy).map_err(|error| wrong(error.to_string()))?;
                receipts += 1;
            }
            other => return Err(wrong(format!("{other:?}"))),
        }
    }
    Ok(receipts)
}

/// Each takes a few signatures to make and to check.
const RECEIPTS: usize = 4;
