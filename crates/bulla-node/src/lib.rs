//! A bulla node in your process: open, submit, read, prove, watch, shut down.
#![doc = include_str!("../DESIGN.md")]

mod clock;
pub mod config;
mod found;
mod members;
mod node;
mod opening;
mod options;
mod record_id;

/// The rules, and what a transfer says.
pub use bulla_ledger as ledger;
/// The proofs, and how anybody verifies them.
pub use bulla_sealing as sealing;

pub use bulla_consensus::{
    CertifiedInstance, ClusterStatus, Damaged, ErasureStatus, Event, HandOverError, Health, IncidentReport, Lane,
    LastEntry, LocalNetwork, LogLoad, MESSAGE_BYTES_MAX, MemberChange, MemberProgress, MemberStatus, MemberStep,
    MembershipError, NoPeers, NodeId, PeerHandler, QuarantineStatus, Role, ScrubRunning, ScrubStatus, ScrubbedPass,
    SubmitError, Transport, TransportError, dated_instance_id, last_entry, take_tail,
};
pub use bulla_storage::identity as identity_files;
pub use bulla_storage::tamper;
pub use bulla_storage::{
    Annex, Answer, AuditedBlock, Batch, Belonging, BlockFiles, BlockView, CertificateAnswer, ClosedTable, EncodedBatch,
    Entry, FileBytes, Finding, HistoryPiece, Holding, Identity, Incident, Item, Ledger, Progress, QuarantineReason,
    ReadOnlyStore, ReceiptAnswer, RecordView, Remedy, ScrubStep, StateAnswer, StorageError, Store, StoreOptions,
    TILE_WIDTH, TableInfo, TableState, TableView, Verified, WaitingTable, directory_contents, forget_pages, policy_of,
    read_ahead,
};
pub use found::{FoundError, found, go_on, join};
pub use members::{Member, MembersError};
pub use node::{Node, Recovered};
pub use opening::OpenError;
pub use options::NodeOptions;
pub use record_id::new_record_id;
