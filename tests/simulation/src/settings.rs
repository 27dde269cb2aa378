//! What the servers of a simulation are started with: small tables and a short log, so that much happens in little time.

use bulla_consensus::{Clock, NodeId, Settings, Workers};

/// The longest time that a server waits before it stands for election, as by default.
pub const ELECTION_MS_MAX: u64 = 2_000;

/// The settings of one of so many servers.
pub fn settings(node_id: NodeId, servers: u64, clock: Clock, workers: Workers) -> Settings {
    Settings {
        node_id,
        servers: (1..=servers).map(|node_id| (node_id, format!("node-{node_id}"))).collect(),
        table_records_max: 40,
        table_records_enough: 30,
        table_age_ms_enough: 0,
        table_bytes_max: 1 << 20,
        table_age_ms_max: 1_000,
        batch_records_max: 100,
        batch_bytes_max: 1 << 16,
        queue_bytes_max: 1 << 18,
        states_max: u64::MAX,
        submit_ms_max: 5_000,
        heartbeat_ms: 200,
        election_ms_min: 1_000,
        election_ms_max: ELECTION_MS_MAX,
        entry_bytes_max: 1 << 16,
        in_flight_entries_max: 4,
        linger_ms_max: 0,
        append_entries_max: 16,
        append_bytes_max: 1 << 16,
        lag_entries_max: 40,
        snapshot_ms_max: 30_000,
        erase_ms_max: 20_000,
        scrub_bytes_per_s: 1 << 20,
        scrub_pause_ms: 30_000,
        clock,
        workers,
    }
}
