//! Every server proves what was acknowledged, to anybody who has the keys: from the moment that it knows of the seal.

use std::collections::{BTreeMap, BTreeSet};

use bulla_consensus::NodeId;
use bulla_sealing::{ConfigLeaf, Policy, verify_receipt};
use bulla_storage::{Ledger, ReceiptAnswer, StorageError};

use super::Looked;
use crate::clients::Told;
use crate::server::Server;

#[derive(Default)]
pub struct Receipts {
    /// The newest block that each server has proven a record of since it was started.
    proven: BTreeMap<NodeId, u64>,
    /// All servers give the same text, which need not be verified again.
    verified: BTreeSet<String>,
}

impl Receipts {
    pub fn started(&mut self, node_id: NodeId) {
        self.proven.remove(&node_id);
    }

    /// Has a server prove the last record of a block that it has just sealed, or found sealed when it started.
    ///
    /// # Errors
    /// When its ledger cannot be read; then it is asked the next time.
    pub fn look(&mut self, server: &Server) -> Result<Looked, StorageError> {
        let node_id = server.node_id();
        let stored_and_sealed = |ledger: &Ledger| ledger.sealed_height().min(ledger.durable().height);
        let Some((ledger, height)) = server.ledger().and_then(|ledger| Some((ledger, stored_and_sealed(ledger)?)))
        else {
            return Ok(Ok(0));
        };
        if self.proven.get(&node_id) == Some(&height) {
            return Ok(Ok(0));
        }
        let header = ledger.table(height)?.and_then(|table| table.header).expect("a block has a header");
        let mut looked = Ok(0);
        for leaf_index in (header.first_leaf..header.leaf_index).rev() {
            if ledger.record_at(leaf_index)?.is_some() {
                looked = self.prove(node_id, ledger, leaf_index, &ledger.configurations())?;
                break;
            }
        }
        self.proven.insert(node_id, height);
        Ok(looked)
    }

    /// Has a server prove a few of all that were acknowledged, by the servers of today.
    pub fn at_the_end(&mut self, server: &Server, told: &Told) -> Looked {
        let node_id = server.node_id();
        let ledger = server.ledger().ok_or("a server does not run at the end")?;
        let every = told.acknowledged.len() / RECEIPTS + 1;
        self.verified.clear();
        // Each server proves others.
        let some = told.acknowledged.iter().skip(node_id as usize % every).step_by(every);
        let proven = some.map(|one| self.prove(node_id, ledger, one.leaf_index, &[ledger.configuration()]));
        proven.map(|proven| proven.map_err(|error| format!("receipts: node {node_id}: {error}"))?).sum()
    }

    /// Its receipt must verify with the keys of one of these configurations.
    fn prove(
        &mut self,
        node_id: NodeId,
        ledger: &Ledger,
        leaf_index: u64,
        by: &[ConfigLeaf],
    ) -> Result<Looked, StorageError> {
        let wrong = |why: String| Ok(Err(format!("receipts: node {node_id} on leaf {leaf_index}: {why}")));
        let text = match ledger.receipt(leaf_index, false)? {
            ReceiptAnswer::Ready(receipt) => receipt.to_text().expect("one without a payload is short"),
            other => return wrong(format!("{other:?}")),
        };
        if self.verified.contains(&text) {
            return Ok(Ok(1));
        }
        let mut refusals = Vec::new();
        for config in by.iter().rev() {
            match verify_receipt(text.as_bytes(), &Policy::from_config(config).expect("good keys")) {
                Ok(_) => {
                    self.verified.insert(text);
                    return Ok(Ok(1));
                }
                Err(why) => refusals.push(why.to_string()),
            }
        }
        wrong(format!("this does not verify, {refusals:?}: {text}"))
    }
}

/// Each takes a few signatures to make and to check.
const RECEIPTS: usize = 4;
