//! What each metric means, as Prometheus is told.

use metrics::{describe_counter, describe_gauge, describe_histogram};

use crate::taken::Taken;

/// Processor time in seconds, as Prometheus text. The recorder's counters are integers, so these are written here.
pub(super) fn cpu_seconds(taken: &Taken) -> String {
    let (process, threads) = ("bulla_cpu_seconds_total", "bulla_thread_cpu_seconds_total");
    let [all, log, blocks] = [taken.cpu, taken.log, taken.blocks].map(|time| time.as_secs_f64());
    format!(
        "# HELP {process} processor time of the process\n# TYPE {process} counter\n{process} {all}\n\n\
         # HELP {threads} of that, the threads that write the log and blocks\n# TYPE {threads} counter\n\
         {threads}{{thread=\"log\"}} {log}\n{threads}{{thread=\"blocks\"}} {blocks}\n"
    )
}

pub(super) fn describe() {
    describe_gauge!("bulla_build_info", "always 1; the label is the release");
    describe_counter!("bulla_log_lines_dropped_total", "lines of the log that standard error did not take");
    describe_gauge!("bulla_clock_jump_seconds", "a forward jump of the system clock that is being ignored; 0 if none");
    describe_gauge!("bulla_ledger_time_ahead_seconds", "by how much the ledger's time is ahead of this node's clock");
    describe_gauge!("bulla_disk_free_inodes", "files that the disk of the data directory can still hold");
    describe_counter!("bulla_recorded_total", "transfers recorded through this server");
    describe_counter!(
        "bulla_recorded_by_token_total",
        "the same, by the name of the token: after a misuse it tells which one to revoke"
    );
    describe_counter!("bulla_repeated_total", "transfers that had been recorded before");
    describe_counter!("bulla_rejected_total", "transfers rejected, by code");
    describe_counter!("bulla_fsyncs_total", "times that a file or directory was made durable");
    describe_counter!(
        "bulla_incidents_total",
        "incidents recorded: something was wrong with a server, or an operator changed something"
    );
    describe_gauge!("bulla_open_incidents", "incidents that are not closed");
    describe_counter!("bulla_http_requests_total", "requests, by method, route and status");
    describe_histogram!("bulla_http_request_seconds", "time to answer, seconds");
    describe_gauge!("bulla_connections", "callers that are connected");
    describe_counter!("bulla_connections_sent_away_total", "callers who had to make room for others");
    describe_counter!("bulla_connections_refused_total", "callers for whom there was no room");
    describe_gauge!("bulla_long_bodies_bytes", "bytes of long request bodies in memory");
    describe_gauge!("bulla_reads", "requests that are reading the ledger");
    describe_gauge!("bulla_waiting_reads", "requests that wait for their turn to read, or to be given a certificate");
    describe_gauge!("bulla_queue_bytes", "bytes of requests that wait on this node to be recorded");
    describe_gauge!("bulla_certificates", "certificates that are put together, or wait to be sent");
    describe_gauge!("bulla_log_unwritten_bytes", "bytes of entries that wait to be written to the log");
    describe_gauge!("bulla_log_slow_writes", "writes of the log in the last minute that took half a second or more");
    describe_gauge!("bulla_log_unapplied_entries", "entries of the log that wait to be agreed upon, or applied");
    describe_gauge!("bulla_unstored_tables", "closed tables that wait to be written to block files");
    describe_gauge!("bulla_unrecorded_incidents", "reports of incidents that wait to be recorded");
    describe_gauge!("bulla_peer_calls", "calls to other servers that wait to be sent, or for their answer");
    describe_gauge!("bulla_peer_requests", "calls of other servers that wait, are handled, or whose answer waits");
    describe_counter!("bulla_doubles_refused_total", "processes refused because another one runs as the same server");
    describe_gauge!("bulla_recorded_size", "leaves recorded, headers included");
    describe_gauge!("bulla_sealed_height", "height of the newest sealed block; -1 before the first");
    describe_gauge!("bulla_open_table_records", "records in the open table");
    describe_gauge!("bulla_states", "unique assets and positions in memory, as of the last closed table");
    describe_gauge!("bulla_states_max", "with so many, requests that would add one are refused");
    describe_gauge!("bulla_unsealed_tables", "closed tables that wait for signatures");
    describe_gauge!(
        "bulla_oldest_unsealed_seconds",
        "for how long the oldest closed table waits for signatures; 0 if none does"
    );
    describe_gauge!("bulla_leader", "1 when this node leads");
    describe_gauge!("bulla_leader_id", "the leader's node id; 0 when none is known");
    describe_gauge!("bulla_term", "the Raft term");
    describe_gauge!("bulla_quarantined", "1 while this node takes no part and rebuilds its ledger from its peers");
    describe_gauge!("bulla_tables_waiting_for", "closed tables that a member has not signed");
    describe_gauge!("bulla_member_unreachable", "1 while the leader does not reach a member; 0 without a leader");
    describe_gauge!(
        "bulla_member_clock_ahead_seconds",
        "by how much a member's clock is ahead of most others; one that is far behind signs nothing"
    );
    describe_gauge!("bulla_member_disk_full", "1 while less than `disk_reserve_bytes` of a member's disk are free");
    describe_gauge!("bulla_disk_free_bytes", "bytes that are free on the disk of the data directory");
    describe_gauge!("bulla_file_bytes", "bytes by kind of the Raft log and of the files in the data directory itself");
    describe_counter!("bulla_cpu_milliseconds_total", "processor time of the process");
    describe_counter!("bulla_thread_cpu_milliseconds_total", "of that, the threads that write the log and blocks");
    describe_counter!("bulla_written_bytes_total", "bytes that the process has had written to disks");
    describe_gauge!("bulla_memory_bytes", "resident memory of the process");
    describe_gauge!("bulla_memory_peak_bytes", "the most resident memory that the process has had");
    describe_gauge!("bulla_certificate_end_seconds", "when a certificate of this server ends, POSIX time");
    describe_gauge!(
        "bulla_token_end_seconds",
        "when the next token ends that is still valid, POSIX time; infinite if none"
    );
    describe_counter!("bulla_scrub_passes_total", "passes over everything stored since the node started");
    describe_counter!("bulla_scrub_found_total", "damaged things that scrubbing found");
    describe_counter!("bulla_scrub_healed_total", "damaged things that were put right");
    describe_gauge!("bulla_scrub_damaged", "stored things that are damaged now");
    describe_gauge!("bulla_scrub_progress", "how much of a scrub pass is done; 1 between passes");
    describe_gauge!("bulla_scrub_last_end_seconds", "when the last scrub pass ended, POSIX time");
    describe_gauge!("bulla_scrub_last_duration_seconds", "how long the last scrub pass took");
    describe_gauge!(
        "bulla_erasing_seconds",
        "age of the oldest erasure whose bytes are still to be destroyed; 0 if none"
    );
    describe_gauge!(
        "bulla_erasing_overdue_seconds",
        "for how long bytes of erased payloads are overdue to be destroyed; 0 if none are"
    );
    describe_gauge!(
        "bulla_witness_size",
        "leaves of the newest checkpoint that a witness cosigned; 0 before the first"
    );
    describe_gauge!("bulla_witness_lag_leaves", "sealed leaves that a witness has not cosigned");
    describe_gauge!("bulla_witness_failing", "1 when a witness did not cosign when it was asked last");
    describe_gauge!("bulla_timestamp_size", "leaves of the newest checkpoint that has a timestamp; 0 before the first");
    describe_gauge!("bulla_timestamp_failing", "1 when the authority gave no timestamp when it was asked last");
}
