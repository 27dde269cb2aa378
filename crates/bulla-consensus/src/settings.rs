//! The times and sizes of agreement.

use std::sync::Arc;
use std::time::Duration;

use crate::transport::NodeId;
use crate::workers::Workers;

/// Gives the time as POSIX microseconds.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// What consensus is started with. The caller has made sure that the values go together.
#[derive(Clone)]
pub struct Settings {
    /// This node's id.
    pub node_id: NodeId,
    /// The ids and names of all servers that the configuration names, this node among them. Which of them belong to the
    /// ledger, the ledger says.
    pub servers: Vec<(NodeId, String)>,
    /// A table closes when it has this many records.
    pub table_records_max: u64,
    /// A table with this many records closes early, if all before it are sealed.
    pub table_records_enough: u64,
    /// While more keeps coming it does so when its first leaf is this many milliseconds old.
    pub table_age_ms_enough: u64,
    /// A table closes when it has this many bytes.
    pub table_bytes_max: u64,
    /// A table closes when its first leaf is this many milliseconds old.
    pub table_age_ms_max: u64,
    /// The most requests in one batch.
    pub batch_records_max: usize,
    /// The most bytes in one batch, payloads included.
    pub batch_bytes_max: usize,
    /// The most bytes that wait to be recorded.
    pub queue_bytes_max: usize,
    /// With so many unique assets and positions, no request is taken that would add one.
    pub states_max: u64,
    /// How long a submission is tried before it is given up, in milliseconds.
    pub submit_ms_max: u64,
    /// Milliseconds between heartbeats.
    pub heartbeat_ms: u64,
    /// The shortest election time, in milliseconds.
    pub election_ms_min: u64,
    /// The longest election time, in milliseconds.
    pub election_ms_max: u64,
    /// Waiting batches are gathered into one entry up to this many bytes.
    pub entry_bytes_max: usize,
    /// Entries proposed and not answered yet. A long one counts a third.
    pub in_flight_entries_max: usize,
    /// How long a short entry waits at most for as many submissions as were under way before it, and the word that it is
    /// committed for the next entry, in milliseconds.
    pub linger_ms_max: u64,
    /// Entries in one message to a peer.
    pub append_entries_max: u64,
    /// Bytes of entries in one message to a peer.
    pub append_bytes_max: usize,
    /// Entries that are kept for slow followers beyond the last stored block; one further behind pulls blocks.
    pub lag_entries_max: u64,
    /// How long a follower may take to pull the blocks of a snapshot, in milliseconds.
    pub snapshot_ms_max: u64,
    /// How long the bytes of an erased payload may stay on a disk, milliseconds from when its notice is stored.
    pub erase_ms_max: u64,
    /// How fast the scrubber reads, bytes a second; 0 when it is off.
    pub scrub_bytes_per_s: u64,
    /// How long the scrubber rests before each pass, in milliseconds.
    pub scrub_pause_ms: u64,
    /// The node's clock.
    pub clock: Clock,
    /// Who does the work that waits for the disk.
    pub workers: Workers,
}

impl Settings {
    pub(crate) fn linger_max(&self) -> Duration {
        Duration::from_millis(self.linger_ms_max)
    }

    /// The name of a server.
    pub(crate) fn name_of(&self, node_id: NodeId) -> Option<&str> {
        self.servers.iter().find(|(id, _)| *id == node_id).map(|(_, name)| name.as_str())
    }

    pub(crate) fn raft_config(&self) -> openraft::Config {
        // openraft has a follower wait for the longest of its election times, in which it votes for nobody else, and then
        // for a random one of them. Halves make of it what `election_ms_min` and `election_ms_max` say. Not less than a
        // quarter: the shortest is also the time for a vote to be answered, and a vote waits for the disk.
        let lease_ms = self.election_ms_max / 2;
        let least_ms = self.election_ms_min.saturating_sub(lease_ms).max(lease_ms / 2).max(self.heartbeat_ms + 1);
        openraft::Config {
            cluster_name: "bulla".into(),
            heartbeat_interval: self.heartbeat_ms,
            election_timeout_min: least_ms,
            election_timeout_max: lease_ms,
            install_snapshot_timeout: self.snapshot_ms_max,
            max_payload_entries: self.append_entries_max,
            max_append_entries: Some(self.append_entries_max),
            replication_lag_threshold: self.lag_entries_max,
            // Snapshots are taken whenever a block is stored: see the sealer.
            snapshot_policy: openraft::SnapshotPolicy::Never,
            // Raft's own purge would take back a longer one that was asked for and still waits: see `purge`.
            max_in_snapshot_log_to_keep: u64::MAX,
            api_channel_size: Some(256),
            // Each advance of what is committed is one. When they find no room Raft waits, and answers nobody.
            state_machine_channel_size: Some(1 << 20),
            // A leader without a majority is silent for so long, then not, and so on. Whoever still hears it votes for nobody
            // else, and would keep a majority that does not hear it from electing another leader.
            quorum_loss_probe_interval: Some(self.election_ms_max),
            // Not before the other servers have let this one in.
            enable_elect: false,
            enable_pre_vote: Some(true),
            // A restarted leader stands for election like everybody else.
            enable_leader_restore: Some(false),
            allow_log_reversion: Some(false),
            ..openraft::Config::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blocks_suite::settings;

    #[test]
    fn elections_begin_between_the_two_times_of_the_configuration() {
        // Whatever `cluster.toml` may say: two milliseconds between them, and three heartbeats in the shorter one.
        for (election_ms_max, election_ms_min) in (12..300).flat_map(|max| (10..=max - 2).map(move |min| (max, min))) {
            let times =
                Settings { heartbeat_ms: election_ms_min / 3, election_ms_min, election_ms_max, ..settings(1, 1) };
            let raft = times.raft_config().validate().unwrap_or_else(|error| {
                panic!("{election_ms_min} and {election_ms_max}: {error}");
            });
            let (earliest, latest) =
                (raft.election_timeout_max + raft.election_timeout_min, raft.election_timeout_max * 2);
            let quarters = election_ms_max * 3 / 4;
            assert!(election_ms_min <= earliest && latest <= election_ms_max, "{earliest} to {latest}");
            assert!(earliest <= election_ms_min.max(quarters) + 1, "{earliest} for {election_ms_min}");
        }
    }
}
