//! What was acknowledged stands in its place on every server that has come so far; what was refused for good, nowhere.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_ledger::RecordId;
use bulla_storage::Ledger;

use super::Looked;
use crate::clients::Told;
use crate::server::Server;

#[derive(Default)]
pub struct Acknowledged {
    /// How many of what was acknowledged were found on each server since it was started.
    found: BTreeMap<NodeId, usize>,
}

impl Acknowledged {
    pub fn started(&mut self, node_id: NodeId) {
        self.found.remove(&node_id);
    }

    pub fn look(&mut self, servers: &[Server], told: &Told) -> Looked {
        let mut records = 0;
        for server in servers {
            let Some(ledger) = server.ledger() else { continue };
            let (size, found) = (ledger.size(), self.found.entry(server.node_id()).or_default());
            for one in &told.acknowledged[*found..] {
                if one.leaf_index >= size {
                    break;
                }
                let Ok(record) = ledger.record_at(one.leaf_index) else { break };
                if record.is_none_or(|record| record.transfer.record_id != one.record_id) {
                    let node_id = server.node_id();
                    return Err(format!("durable: node {node_id} has something else in the place of {one:?}"));
                }
                *found += 1;
                records += 1;
            }
        }
        Ok(records)
    }
}

/// Goes through the whole ledger.
pub fn check_all(ledger: &Ledger, told: &Told) -> Result<(), String> {
    let mut places: BTreeMap<RecordId, u64> = BTreeMap::new();
    for leaf_index in 0..ledger.size() {
        let record = ledger.record_at(leaf_index).map_err(|error| format!("leaf {leaf_index}: {error}"))?;
        places.extend(record.map(|record| (record.transfer.record_id, leaf_index)));
    }
    if let Some(lost) = told.acknowledged.iter().find(|one| places.get(&one.record_id) != Some(&one.leaf_index)) {
        return Err(format!("durable: {lost:?} stands at {:?}", places.get(&lost.record_id)));
    }
    match told.refused.iter().find(|refused| places.contains_key(refused)) {
        Some(refused) => Err(format!("final: {refused:?} was refused for good, and recorded")),
        None => Ok(()),
    }
}
