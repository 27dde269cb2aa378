//! Bugs of storage that a simulation must find. No server calls these.

use bulla_sealing::{LogSigner, join_signatures};

use crate::agreed::majority;
use crate::error::StorageError;
use crate::finding::{Fix, RowFix};
use crate::ledger::Ledger;
use crate::tables::Of;

/// Seals the lowest table that waits, if most servers have signed it.
pub fn seal_with_majority(ledger: &Ledger) {
    let (mut state, charter) = (ledger.state_mut(), ledger.charter());
    let Some((&height, waiting)) = state.seals.waiting.first_key_value() else { return };
    if waiting.attested.len() >= majority(charter.config.nodes.len()) {
        let attestations: Vec<_> = waiting.attested.values().cloned().collect();
        let signature = LogSigner::new(charter.log_key.clone(), &charter.config.origin).sign(&waiting.checkpoint);
        let note = join_signatures(&charter.policy, &waiting.checkpoint, &signature, &attestations);
        state.seals.waiting.remove(&height);
        state.seals.sealed(height, note);
    }
}

/// Forgets which record ids are spent.
///
/// # Errors
/// When the disk fails.
pub fn forget_record_ids(ledger: &Ledger) -> Result<(), StorageError> {
    let records = (0..ledger.size()).map(|leaf_index| ledger.record_at(leaf_index)).collect::<Result<Vec<_>, _>>()?;
    let ids = records.into_iter().flatten().map(|record| record.transfer.record_id.as_bytes().to_vec());
    ledger.rewrite(&ids.map(|id| RowFix(Fix::Remove(Of::Recorded, id))).collect::<Vec<_>>())
}
