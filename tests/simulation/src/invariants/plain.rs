//! The plain ledger of the rules, which is given every record as soon as any server has it, and must accept it.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_ledger::{Outcome, ReferenceLedger};
use bulla_storage::{Ledger, StorageError};

use super::{Looked, conservation, one_holder};
use crate::server::Server;

pub struct Plain {
    ledger: ReferenceLedger,
    /// Leaves that it has seen.
    size: u64,
    /// How many each server had at the last look; none if it did not run.
    sizes: BTreeMap<NodeId, u64>,
}

impl Default for Plain {
    fn default() -> Self {
        Plain { ledger: ReferenceLedger::new(0), size: 0, sizes: BTreeMap::new() }
    }
}

impl Plain {
    /// Holds a server against it that has just come to have as much as any other: what each promise says of that.
    ///
    /// # Errors
    /// When its ledger cannot be read.
    pub fn look(&mut self, server: &Server) -> Result<Vec<(&'static str, Looked)>, StorageError> {
        let size = server.ledger().map_or(0, Ledger::size);
        let has_come = self.sizes.insert(server.node_id(), size) != Some(size) && size >= self.size;
        let Some(ledger) = server.ledger().filter(|_| has_come) else { return Ok(Vec::new()) };
        Ok(vec![
            ("at most once", self.follow(ledger)?),
            ("one holder", one_holder::check(&self.ledger, ledger)?),
            ("conservation", conservation::check(&self.ledger, ledger)?),
        ])
    }

    /// Takes the leaves that it has not seen.
    fn follow(&mut self, ledger: &Ledger) -> Result<Looked, StorageError> {
        let new = self.size..ledger.size();
        for leaf_index in new.clone() {
            match ledger.record_at(leaf_index)? {
                None => self.ledger.skip_leaf(),
                Some(record) => {
                    let payload = ledger.payload(leaf_index)?;
                    match self.ledger.submit(&record.transfer, payload.as_ref(), record.time_us) {
                        Outcome::Accepted(_) => {}
                        Outcome::AlreadyAccepted { leaf_index: first } => {
                            return Ok(Err(format!("at most once: leaves {first} and {leaf_index} are one record")));
                        }
                        other => return Ok(Err(format!("by the rules: leaf {leaf_index} should be {other:?}"))),
                    }
                }
            }
            self.size += 1;
        }
        Ok(Ok(new.count() as u64))
    }
}
