//! The data directory held against the reference ledger, crashes, damage and peers.

mod backing_up;
mod catching_up;
mod damage;
mod directory;
mod erasing;
#[path = "../../src/flipped.rs"]
mod flipped;
mod forged;
mod log;
mod log_growth;
mod long_tables;
mod newer_commit;
mod node;
mod oracle;
mod promising;
mod proving;
mod quarantine;
mod read_only;
mod reopening;
mod replaced;
mod requests;
mod restoring;
mod scrubbing;
mod sealing;
mod servers;
mod tampering;
