//! The plain ledger of the rules, which is given every record as soon as any server has it, and must accept it.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_ledger::{Asset, Position, ReferenceLedger};
use bulla_storage::{Ledger, StorageError};

use super::{Looked, at_most_once, conservation, one_holder};
use crate::server::Server;

pub struct Plain {
    ledger: ReferenceLedger,
    /// What there was after each leaf that it has seen.
    after: Vec<(Vec<Asset>, Vec<Position>)>,
    /// How many leaves each server had when it was last held against that; none if it did not run.
    sizes: BTreeMap<NodeId, u64>,
}

impl Default for Plain {
    fn default() -> Self {
        Plain { ledger: ReferenceLedger::new(0), after: Vec::new(), sizes: BTreeMap::new() }
    }
}

impl Plain {
    pub fn started(&mut self, node_id: NodeId) {
        self.sizes.remove(&node_id);
    }

    /// Holds a server against it that has just started or applied something, however far behind: what each promise says of that.
    ///
    /// # Errors
    /// When its ledger cannot be read; then it is held against it the next time.
    pub fn look(&mut self, server: &Server) -> Result<Vec<(&'static str, Looked)>, StorageError> {
        let size = server.ledger().map_or(0, Ledger::size);
        let mut looked = Vec::new();
        if let Some(ledger) = server.ledger().filter(|_| self.sizes.get(&server.node_id()) != Some(&size)) {
            looked.push(("at most once", self.follow(ledger)?));
            if let Some((assets, positions)) = (size as usize).checked_sub(1).and_then(|last| self.after.get(last)) {
                looked.push(("one holder", one_holder::check(assets, ledger)?));
                looked.push(("conservation", conservation::check(positions, ledger)?));
            }
        }
        self.sizes.insert(server.node_id(), size);
        Ok(looked)
    }

    /// Takes the leaves that it has not seen.
    fn follow(&mut self, ledger: &Ledger) -> Result<Looked, StorageError> {
        let new = self.after.len() as u64..ledger.size();
        for leaf_index in new.clone() {
            match ledger.record_at(leaf_index)? {
                None => self.ledger.skip_leaf(),
                Some(record) => {
                    let payload = ledger.payload(leaf_index)?;
                    let outcome = self.ledger.submit(&record.transfer, payload.as_ref(), record.time_us);
                    if let Err(broken) = at_most_once::check(leaf_index, &outcome) {
                        return Ok(Err(broken));
                    }
                }
            }
            self.after.push((self.ledger.assets().collect(), self.ledger.positions().collect()));
        }
        Ok(Ok(new.count() as u64))
    }
}
