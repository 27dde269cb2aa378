//! The plain ledger of the rules, which is given every record as soon as any server has it, and must accept it.

use bulla_ledger::{Outcome, ReferenceLedger};
use bulla_storage::{Ledger, StorageError};

use super::Looked;

pub struct Plain {
    pub ledger: ReferenceLedger,
    /// Leaves that it has seen.
    pub size: u64,
}

impl Default for Plain {
    fn default() -> Self {
        Plain { ledger: ReferenceLedger::new(0), size: 0 }
    }
}

impl Plain {
    /// Takes the leaves that it has not seen.
    ///
    /// # Errors
    /// When they cannot be read.
    pub fn follow(&mut self, ledger: &Ledger) -> Result<Looked, StorageError> {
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
