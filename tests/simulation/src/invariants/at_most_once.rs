//! A record id takes effect at most once: every record in a ledger is new to the plain one, and by its rules.

use bulla_ledger::Outcome;

/// Of what the plain ledger makes of a leaf.
pub fn check(leaf_index: u64, outcome: &Outcome) -> Result<(), String> {
    match outcome {
        Outcome::Accepted(_) => Ok(()),
        Outcome::AlreadyAccepted { leaf_index: first } => {
            Err(format!("at most once: leaves {first} and {leaf_index} are one record"))
        }
        other => Err(format!("by the rules: leaf {leaf_index} should be {other:?}")),
    }
}
