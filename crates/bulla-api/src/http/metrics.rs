//! What is counted and measured, for Prometheus.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bulla_client::{Problem, Time};
use bulla_node::{Answer, ClusterStatus, FileBytes, Health};
use metrics::{counter, gauge};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};

use super::app::App;
use super::caller::Caller;
use super::metric_help::{cpu_seconds, describe};
use crate::access::{Access, now};
use crate::taken::taken;

/// How often measurements are folded into their buckets, whether anybody asks for them or not.
pub(super) const UPKEEP: Duration = Duration::from_secs(5);

/// Upper bounds of the buckets of latencies, seconds.
const LATENCY_SECONDS: [f64; 14] =
    [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];

/// The recorder of this process, installed at the first call.
///
/// A program that embeds the server may have installed its own before: then that one counts, and
/// `/metrics` has nothing to show.
pub(super) fn recorder() -> &'static PrometheusHandle {
    static RECORDER: OnceLock<PrometheusHandle> = OnceLock::new();
    RECORDER.get_or_init(|| {
        let recorder =
            PrometheusBuilder::new().set_buckets(&LATENCY_SECONDS).expect("there is a bucket").build_recorder();
        let handle = recorder.handle();
        if metrics::set_global_recorder(recorder).is_err() {
            tracing::warn!("another metrics recorder is installed; /metrics stays empty");
        }
        begin();
        handle
    })
}

/// What stands there before anything has happened: an alert on how fast a counter grows sees its first step only if it was
/// there before.
fn begin() {
    describe();
    counter!("bulla_recorded_total").increment(0);
    counter!("bulla_repeated_total").increment(0);
    gauge!("bulla_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1);
    gauge!("bulla_waiting_reads").increment(0);
    gauge!("bulla_peer_requests").increment(0);
}

/// Counts the answers to transfers. The file of the tokens bounds how many names there are.
pub(super) fn count(caller: &Caller, answers: &[Answer]) {
    let (mut recorded, mut repeated) = (0, 0);
    for answer in answers {
        match answer {
            Answer::Recorded { repeated: false, .. } => recorded += 1,
            Answer::Recorded { repeated: true, .. } => repeated += 1,
            Answer::Rejected { rejection } => {
                counter!("bulla_rejected_total", "code" => rejection.name()).increment(1);
            }
        }
    }
    counter!("bulla_recorded_total").increment(recorded);
    if let Some(token) = &caller.name {
        counter!("bulla_recorded_by_token_total", "token" => token.clone()).increment(recorded);
    }
    if repeated > 0 {
        counter!("bulla_repeated_total").increment(repeated);
    }
}

/// Metrics, as Prometheus reads them.
#[utoipa::path(get, path = "/metrics", tag = "operate", responses(
    (status = 200, description = "Prometheus text.", body = String, content_type = "text/plain"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(super) async fn scrape(State(app): State<App>) -> Response {
    measure(&app).await;
    let text = recorder().render() + &taken().map(|taken| cpu_seconds(&taken)).unwrap_or_default();
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}

/// Takes the state of the node as gauges. Nodes of one process are told apart by their ids.
async fn measure(app: &App) {
    let status = app.node.status().await;
    let node = status.node_id.to_string();
    let oldest = app.remembered.longest_wait(&status.unsealed, app.node.now_us(), Instant::now());
    let log = app.node.log_load();
    let values = [
        ("bulla_recorded_size", status.recorded_size as f64),
        ("bulla_sealed_height", status.sealed_height.map_or(-1.0, |height| height as f64)),
        ("bulla_open_table_records", app.node.ledger().open_table().records as f64),
        ("bulla_states", app.node.ledger().state_count() as f64),
        ("bulla_states_max", app.node.options().storage.states_max as f64),
        ("bulla_unsealed_tables", status.unsealed_tables as f64),
        ("bulla_oldest_unsealed_seconds", oldest.as_secs_f64()),
        ("bulla_leader", f64::from(u8::from(status.leader == Some(status.node_id)))),
        ("bulla_leader_id", status.leader.map_or(0.0, |leader| leader as f64)),
        ("bulla_term", status.term as f64),
        ("bulla_queue_bytes", app.node.queue_bytes() as f64),
        ("bulla_log_unwritten_bytes", log.unwritten_bytes as f64),
        ("bulla_log_slow_writes", log.slow_writes as f64),
        ("bulla_log_unapplied_entries", log.unapplied_entries as f64),
        ("bulla_unstored_tables", log.unstored_tables as f64),
        ("bulla_unrecorded_incidents", log.unrecorded_incidents as f64),
        ("bulla_peer_calls", app.node.peer_calls() as f64),
        ("bulla_clock_jump_seconds", app.node.clock_jump().as_secs_f64()),
        ("bulla_ledger_time_ahead_seconds", app.node.ledger_time_ahead().as_secs_f64()),
        ("bulla_quarantined", f64::from(u8::from(status.quarantine.is_some()))),
    ];
    counter!("bulla_fsyncs_total", "node" => node.clone()).absolute(app.node.ledger().fsyncs());
    counter!("bulla_doubles_refused_total", "node" => node.clone()).absolute(app.node.doubles_refused());
    // Of the log, not of this process: so it is set, and counts on where it was.
    if let Ok((incidents, open)) = app.node.ledger().incident_count() {
        counter!("bulla_incidents_total", "node" => node.clone()).absolute(incidents);
        gauge!("bulla_open_incidents", "node" => node.clone()).set(open as f64);
    }
    for (name, value) in values {
        gauge!(name, "node" => node.clone()).set(value);
    }
    measure_machine(app, &node);
    measure_members(app, &status, &node);
    measure_ends(&app.access, &node);
    app.room.measure(&node);
    super::scrub::measure(app, &node);
    super::erase::measure(&app.node, &node);
    for witness in app.witnesses.views() {
        let labels = [("node", node.clone()), ("witness", witness.name)];
        gauge!("bulla_witness_size", &labels).set(witness.cosigned_size.unwrap_or(0) as f64);
        gauge!("bulla_witness_lag_leaves", &labels).set(witness.lag_leaves as f64);
        gauge!("bulla_witness_failing", &labels).set(f64::from(u8::from(witness.problem.is_some())));
    }
    if let Some(view) = app.timestamps.view() {
        let labels = [("node", node)];
        gauge!("bulla_timestamp_size", &labels).set(view.stamped_size.unwrap_or(0) as f64);
        gauge!("bulla_timestamp_failing", &labels).set(f64::from(u8::from(view.problem.is_some())));
    }
}

/// What the server takes of its machine.
fn measure_machine(app: &App, node: &str) {
    if let Ok(free) = app.node.disk_free_bytes() {
        gauge!("bulla_disk_free_bytes", "node" => node.to_owned()).set(free as f64);
    }
    if let Ok(Some(free)) = app.node.disk_free_inodes() {
        gauge!("bulla_disk_free_inodes", "node" => node.to_owned()).set(free as f64);
    }
    counter!("bulla_log_lines_dropped_total").absolute(crate::logging::dropped_lines());
    if let Ok(FileBytes { rows, log, other }) = app.node.file_bytes() {
        for (kind, bytes) in [("rows", rows), ("log", log), ("other", other)] {
            gauge!("bulla_file_bytes", "node" => node.to_owned(), "kind" => kind).set(bytes as f64);
        }
    }
    if let Some(taken) = taken() {
        counter!("bulla_cpu_milliseconds_total").absolute(taken.cpu.as_millis() as u64);
        for (thread, time) in [("log", taken.log), ("blocks", taken.blocks)] {
            counter!("bulla_thread_cpu_milliseconds_total", "thread" => thread).absolute(time.as_millis() as u64);
        }
        counter!("bulla_written_bytes_total").absolute(taken.written);
        gauge!("bulla_memory_bytes").set(taken.memory as f64);
        gauge!("bulla_memory_peak_bytes").set(taken.memory_peak as f64);
    }
}

fn measure_members(app: &App, status: &ClusterStatus, node: &str) {
    let set = |member: &str, waiting: u64, unreachable: bool, health: Option<&Health>| {
        let labels = [("node", node.to_owned()), ("member", member.to_owned())];
        gauge!("bulla_tables_waiting_for", &labels).set(waiting as f64);
        gauge!("bulla_member_unreachable", &labels).set(f64::from(u8::from(unreachable)));
        // Nobody knows how one is that does not answer.
        let (ahead_s, is_full) = health.map_or((0, false), |health| (health.clock_ahead_s, !health.disk_has_room));
        gauge!("bulla_member_clock_ahead_seconds", &labels).set(ahead_s as f64);
        gauge!("bulla_member_disk_full", &labels).set(f64::from(u8::from(is_full)));
    };
    for member in &status.members {
        let unreachable = member.progress.as_ref().is_some_and(|progress| !progress.reachable);
        set(&member.name, member.unsigned_tables, unreachable, member.health.as_ref());
    }
    let members = status.members.iter().map(|member| member.name.as_str());
    app.remembered.gone(members).iter().for_each(|gone| set(gone, 0, false, None));
}

/// When what lets this server and its callers in is over.
fn measure_ends(access: &Access, node: &str) {
    let seconds = |end: Time| end.micros as f64 / 1e6;
    let shown = access.shown.as_ref().and_then(|shown| shown.now().end);
    for (whom, end) in [("clients", shown), ("servers", access.peers_end)] {
        if let Some(end) = end {
            let labels = [("node", node.to_owned()), ("shown_to", whom.to_owned())];
            gauge!("bulla_certificate_end_seconds", &labels).set(seconds(end));
        }
    }
    if let Some(tokens) = &access.tokens {
        // None that ends is like one that never does: no alert may go off.
        let end = tokens.now().next_end(now()).map_or(f64::INFINITY, seconds);
        gauge!("bulla_token_end_seconds", "node" => node.to_owned()).set(end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_there_before_the_first_record() {
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, begin);
        let text = recorder.handle().render();
        for counter in ["\nbulla_recorded_total 0\n", "\nbulla_repeated_total 0\n"] {
            assert!(text.contains(counter), "{text}");
        }
    }
}
