//! Bugs that a simulation must find: one that finds none of them says nothing about the others.
//!
//! Only [`Workers::Simulated`](crate::Workers) can have one.

use bulla_sealing::{Attestation, Checkpoint, cosign};
use bulla_storage::Store;

/// A bug that is planted in a simulated server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// Entries of the log are acknowledged before they are durable.
    EntriesNotDurable,
    /// A vote is given and not written down.
    VoteNotWritten,
    /// A root is signed without the guard.
    GuardLeftOut,
    /// A table is attested to before it is stored.
    AttestsUnstored,
    /// Every server is let in, whatever it has forgotten.
    FenceOpen,
    /// A data directory does not notice that it is a copy.
    CopyBelieved,
    /// A server applies what came together in an order of its own.
    OwnOrder,
    /// Erased payloads stay in the files of the log.
    LogKeepsErased,
    /// A server denies what it does not have, whatever the others have.
    DeniesUnasked,
    /// A table is sealed once most servers have signed it.
    SealsWithMajority,
    /// A snapshot does not bring the record ids that are spent.
    SnapshotWithoutIds,
    /// Applying requests panics on the first server. That breaks no promise: it stops, and the others go on.
    ApplyPanics,
}

/// Signs a closed table as it stands in memory, if it is not stored yet.
pub(crate) fn attest_unstored(store: &Store, height: u64, now_us: u64) -> Option<Attestation> {
    let (ledger, identity) = (store.ledger(), store.identity());
    if Some(height) <= ledger.durable().height {
        return None;
    }
    let table = ledger.sealing_status().closed.into_iter().find(|table| table.height == height)?;
    let checkpoint = Checkpoint { origin: ledger.configuration().origin, size: table.size, root: table.root };
    Some(cosign(&identity.node_key, &identity.node_name, &checkpoint, now_us / 1_000_000))
}
