//! The settings, section by section, with their defaults.
//!
//! A name ends in its unit and then its bound. `_bytes_max` is a number of bytes, `_ms_max` of
//! milliseconds.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// `[ledger]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LedgerSection {
    /// The name under which clients pin the ledger's checkpoints: a URL without its scheme, which
    /// nobody else uses. `None`: `bulla/` and the id of the ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
}

/// `[seal]`: a record table closes when it reaches the first of three limits, or sooner while sealing keeps up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SealSection {
    /// Records, 1 to [`SealSection::RECORDS_MAX`]. A multiple of 256, less one, makes a block with
    /// its header fill whole tiles.
    pub records_max: u32,
    /// Bytes of records and payloads.
    pub bytes_max: u32,
    /// Milliseconds since the first record came into the table. An empty table does not close by age.
    pub age_ms_max: u32,
    /// Records with which a table closes early, if all before it are sealed, 1 to [`SealSection::RECORDS_MAX`].
    pub records_enough: u32,
    /// Milliseconds for which such a table stays open while more keeps coming, counted as its age is.
    pub age_ms_enough: u32,
    /// Who must attest before a block is sealed.
    pub require: Require,
}

/// Who must attest before a block is sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Require {
    /// Every transaction server: what this ledger means by *sealed*.
    AllVoters,
}

/// `[limits]`: what a node takes on for its clients; more is refused, not queued.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsSection {
    /// Transfers in one batch, 1 to [`LimitsSection::BATCH_RECORDS_MAX`].
    pub batch_records_max: u32,
    /// Bytes of the requests, salts and payloads of one batch, as a Raft entry carries them.
    pub batch_bytes_max: u32,
    /// Bytes of the body of one HTTP request.
    pub body_bytes_max: u32,
    /// Bytes of all requests that wait to be proposed; past it a node answers 429.
    pub queue_bytes_max: u64,
    /// Bytes of all longer request bodies (over 64 KiB) that are in memory; past it a node answers 429.
    pub bodies_bytes_max: u64,
    /// Client connections at once.
    pub connections_max: u32,
    /// Of those, the ones from one address.
    pub address_connections_max: u32,
    /// Milliseconds for a client to send the head of a request.
    pub header_ms_max: u32,
    /// Milliseconds for a client to send the body of a request, and to take more of an answer.
    pub body_ms_max: u32,
    /// Milliseconds for each thing that a request waits for, except sealing.
    pub request_ms_max: u32,
    /// Milliseconds that a request may wait for its block to be sealed; then the answer is 202.
    pub wait_sealed_ms_max: u32,
}

/// `[raft]`
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RaftSection {
    /// Milliseconds between two heartbeats of the leader.
    pub heartbeat_ms: u32,
    /// Milliseconds: a follower that heard no leader for a random time between these two stands
    /// for election; never below three quarters of the longer one. At least five times the slowest fsync.
    pub election_ms_min: u32,
    /// Milliseconds.
    pub election_ms_max: u32,
    /// Bytes of the requests that group commit gathers into one entry, its frame not counted.
    pub entry_bytes_max: u32,
    /// Entries proposed and not yet applied, at once. One of 96 KiB or more counts a third.
    pub in_flight_entries_max: u32,
    /// How long an entry of less than 96 KiB waits at most for as many callers as were there just before, in milliseconds; 0 for never.
    /// So long, too, the word that it is committed waits for the next entry.
    pub linger_ms_max: u32,
    /// Entries in one message to a follower.
    pub append_entries_max: u32,
    /// Bytes of entries in one message to a follower.
    pub append_bytes_max: u32,
    /// Entries that a follower may lack before it is fed blocks in place of entries.
    pub lag_entries_max: u64,
    /// Milliseconds for a follower to take in the blocks that it lacks.
    pub snapshot_ms_max: u32,
}

/// `[storage]`
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageSection {
    /// Bytes of memory for pages of `ledger.redb`.
    pub ledger_cache_bytes: u64,
    /// Bytes of memory for the newest entries of the Raft log, to replicate and apply them without reading the disk.
    pub log_cache_bytes: u64,
    /// Unique assets and positions, which are all in memory: with so many, requests that would add one are refused (507).
    pub states_max: u64,
    /// Bytes of disk kept free: with less on most servers, writes are refused (507) and reads go on.
    pub disk_reserve_bytes: u64,
    /// How long the bytes of an erased payload may stay on the disk, milliseconds from when its notice is stored.
    pub erase_ms_max: u64,
}

/// `[peer]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PeerSection {
    /// Whether peers talk without TLS. Loopback addresses only.
    pub insecure: bool,
}

/// `[scrub]`: everything that is stored is read again and again, and what is damaged is put right from the peers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ScrubSection {
    /// Bytes read in a second; 0 turns it off.
    pub bytes_per_s_max: u64,
    /// Milliseconds of rest before each pass.
    pub pause_ms: u32,
}

/// `[access]`: who may use the HTTP API, and what it shows for itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessSection {
    /// The file of the tokens by which callers are known; without one, everybody may do everything.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tokens: Option<PathBuf>,
    /// The certificate that clients are shown, in PEM, with those between it and its authority. `None`: the one that
    /// was made with the server's keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate: Option<PathBuf>,
    /// Its private key, in PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    /// Whether other machines may reach the API without TLS and without tokens, whichever is not named.
    pub insecure: bool,
}

impl SealSection {
    /// The most records of one table: 4,096 tiles of 256 leaves, the last of them the header.
    pub const RECORDS_MAX: u32 = 1_048_575;
}

impl LimitsSection {
    /// The most transfers of one batch: as many requests of 128 bytes as an entry of 1 MiB holds
    /// beside its frame.
    pub const BATCH_RECORDS_MAX: u32 = 8_190;
}

impl Default for SealSection {
    fn default() -> Self {
        SealSection {
            records_max: 65_535,
            bytes_max: 33_554_432,
            age_ms_max: 1_000,
            records_enough: 16_384,
            age_ms_enough: 500,
            require: Require::AllVoters,
        }
    }
}

impl Default for LimitsSection {
    fn default() -> Self {
        LimitsSection {
            batch_records_max: Self::BATCH_RECORDS_MAX,
            batch_bytes_max: 1_048_320,
            body_bytes_max: 8_388_608,
            queue_bytes_max: 67_108_864,
            bodies_bytes_max: 134_217_728,
            connections_max: 4_096,
            address_connections_max: 1_024,
            header_ms_max: 5_000,
            body_ms_max: 15_000,
            request_ms_max: 10_000,
            wait_sealed_ms_max: 30_000,
        }
    }
}

impl Default for RaftSection {
    fn default() -> Self {
        RaftSection {
            heartbeat_ms: 200,
            election_ms_min: 1_000,
            election_ms_max: 2_000,
            entry_bytes_max: 1_048_320,
            in_flight_entries_max: 2,
            linger_ms_max: 2,
            append_entries_max: 64,
            append_bytes_max: 4_194_304,
            lag_entries_max: 64,
            snapshot_ms_max: 600_000,
        }
    }
}

impl Default for ScrubSection {
    fn default() -> Self {
        ScrubSection { bytes_per_s_max: 8_388_608, pause_ms: 3_600_000 }
    }
}

impl Default for StorageSection {
    fn default() -> Self {
        StorageSection {
            ledger_cache_bytes: 1_073_741_824,
            log_cache_bytes: 67_108_864,
            states_max: 10_000_000,
            disk_reserve_bytes: 268_435_456,
            erase_ms_max: 3_600_000,
        }
    }
}
