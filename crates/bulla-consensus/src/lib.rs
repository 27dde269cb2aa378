//! Agreement: openraft adapters, group commit, and the sealing of tables by every voter.
#![doc = include_str!("../DESIGN.md")]

#[doc(hidden)]
pub mod accepted;
mod admission;
mod answer_wire;
#[cfg(test)]
mod blocks_suite;
#[cfg(test)]
mod closing_suite;
mod command;
mod consensus;
mod delta;
#[cfg(test)]
mod delta_suite;
mod deviation;
#[cfg(test)]
mod disk_suite;
mod doubt;
mod engine;
mod envelope;
mod erasure;
mod event;
mod fence;
mod fetch;
mod forwarder;
mod hand_over;
mod heal;
mod health;
mod heard;
mod hearsay;
mod incident;
#[doc(hidden)]
pub mod inside;
mod introduction;
mod last_entry;
mod linger;
#[cfg(test)]
mod linger_suite;
mod local;
mod log_store;
#[cfg(test)]
mod log_store_suite;
mod lost_seals;
mod member;
mod membership;
mod message;
#[cfg(test)]
mod message_suite;
mod network;
mod newer;
mod own_ledger;
mod pace;
mod peer;
mod piggyback;
#[cfg(test)]
mod piggyback_suite;
mod planted;
mod proposer;
mod pull;
mod purge;
mod quarantine;
#[cfg(test)]
mod queue_suite;
mod rebuild;
mod refill;
#[cfg(test)]
mod refill_suite;
mod refused;
#[cfg(test)]
mod replaced_suite;
mod replay;
mod requests_head;
mod response;
mod roll_call;
mod scrub_status;
mod scrubber;
mod sealer;
mod settings;
mod silence;
#[cfg(test)]
mod silence_suite;
mod standing;
mod state_machine;
mod status;
mod submit;
mod submit_error;
mod tail;
mod tasks;
mod transport;
#[cfg(test)]
mod trio;
mod types;
mod unwritten;
mod waiting;
#[cfg(test)]
mod waking_suite;
mod wire;
mod workers;

pub use envelope::{CertifiedInstance, dated_instance_id};
pub use erasure::ErasureStatus;
pub use event::Event;
pub use hand_over::HandOverError;
pub use health::Health;
pub use incident::IncidentReport;
pub use last_entry::{LastEntry, last_entry};
pub use local::LocalNetwork;
pub use member::Member;
pub use membership::{MemberChange, MemberStep, MembershipError};
pub use pace::LogLoad;
pub use planted::Bug;
pub use scrub_status::{Damaged, ScrubRunning, ScrubStatus, ScrubbedPass};
pub use sealer::CLOCK_AHEAD_S_MAX;
pub use settings::{Clock, Settings};
pub use status::{ClusterStatus, MemberProgress, MemberStatus, QuarantineStatus, Role};
pub use submit_error::SubmitError;
pub use tail::take_tail;
pub use transport::{Lane, NoPeers, NodeId, PeerHandler, Transport, TransportError};
pub use wire::MESSAGE_BYTES_MAX;
pub use workers::{DiskTime, Workers};
