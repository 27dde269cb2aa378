//! The cluster as this node sees it, and whether the node is of use.

use axum::extract::State;
use axum::{Extension, Json};
use bulla_client::{
    ClusterReport, ClusterView, HealthView, Leader, MemberView, OtherRootView, OtherServerView, Problem, ProgressView,
    QuarantineView, Role, Time, UnsealedView,
};
use bulla_node::{Belonging, Member, MemberStatus, Node, QuarantineStatus};

use crate::administered::record_act;
use crate::http::app::App;
use crate::http::caller::Caller;
use crate::http::errors::{ApiError, COPIED, Cause};
use crate::http::{body, erase, scrub};

/// The cluster as this node sees it.
#[utoipa::path(get, path = "/v1/cluster", tag = "operate", responses(
    (status = 200, body = ClusterReport),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn cluster(State(app): State<App>) -> Json<ClusterReport> {
    let (witnesses, timestamps) = (app.witnesses.views(), app.timestamps.view());
    let view = ClusterView { witnesses, timestamps, ..cluster_view(&app.node).await };
    Json(ClusterReport::new(view, warnings(&app.node)))
}

/// Codes and details of what needs an operator.
fn warnings(node: &Node) -> Vec<(&'static str, String)> {
    let (jump_s, ahead_s) = (node.clock_jump().as_secs(), node.ledger_time_ahead().as_secs());
    let mut warnings = Vec::new();
    if jump_s > 0 {
        let detail = format!("the system clock jumped {jump_s} s ahead; set it right, or it is used after ten minutes");
        warnings.push(("clock_jumped", detail));
    }
    if ahead_s > LEDGER_AHEAD_S_MAX {
        let time = Time::from_micros(node.ledger().last_time_us());
        let detail = format!(
            "the ledger's time, {time}, is {ahead_s} s ahead of this node's clock. If the clock is behind, set it right. If \
             not, new records get that time until it has come; give them their real date as event_time"
        );
        warnings.push(("ledger_time_ahead", detail));
    }
    if node.is_copy() {
        warnings.push(("copied_directory", COPIED.to_owned()));
    }
    warnings
}

/// Up to this, the leader's clock may differ from the others' without a correction.
const LEDGER_AHEAD_S_MAX: u64 = 60;

/// Has another server lead, and answers once it does. Recording goes on meanwhile.
#[utoipa::path(post, path = "/v1/cluster/leader", tag = "operate", request_body = Leader, responses(
    (status = 200, description = "It leads.", body = Leader),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn transfer_leader(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    body::Json(to, _): body::Json<Leader>,
) -> Result<Json<Leader>, ApiError> {
    if let Some(named) = app.node.options().members.iter().find(|member| member.node_id == to.node_id) {
        record_act(&app.node, "leader_named", &named.name, format!("{caller} asked that it lead"));
    }
    app.node.transfer_leader(to.node_id).await?;
    Ok(Json(to))
}

/// The process answers.
#[utoipa::path(get, path = "/livez", tag = "operate", responses(
    (status = 200, description = "It does.", body = String, content_type = "text/plain"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn live() -> &'static str {
    "live\n"
}

/// The node is of use: it reaches a leader, and that reaches a majority of the servers. It records then, unless most disks
/// are full.
#[utoipa::path(get, path = "/readyz", tag = "operate", responses(
    (status = 200, description = "It does.", body = String, content_type = "text/plain"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn ready(State(app): State<App>) -> Result<&'static str, ApiError> {
    // Anybody may ask, as often as they like.
    if let Some(QuarantineStatus { reason, waits_for, .. }) = app.node.quarantine() {
        return Err(Cause::Quarantined { reason, waits_for }.into());
    }
    match app.node.belonging() {
        Belonging::Removed => Err(Cause::Removed.into()),
        _ if app.node.is_copy() => Err(Cause::Copied.into()),
        _ if app.node.leader().await.is_none() => Err(Cause::NotReady.into()),
        Belonging::NotAdded => Err(Cause::NotAdded.into()),
        Belonging::Signs { .. } => Ok("ready\n"),
    }
}

pub(crate) async fn cluster_view(node: &Node) -> ClusterView {
    let status = node.status().await;
    let options = node.options();
    let url = |node_id| options.urls.iter().find(|(id, _)| *id == node_id).map(|(_, url)| url.clone());
    let member = |member: &MemberStatus| MemberView { url: url(member.node_id), ..member_view(member) };
    let members = status.members.iter().map(member).collect();
    let belongs = |one: &&Member| status.members.iter().any(|member| member.node_id == one.node_id);
    let other = |one: &Member| OtherServerView { node_id: one.node_id, name: one.name.clone(), url: url(one.node_id) };
    let others = options.members.iter().filter(|one| !belongs(one)).map(other).collect();
    ClusterView {
        ledger_id: node.ledger_id(),
        origin: node.policy().origin().to_owned(),
        node_id: status.node_id,
        leader: status.leader,
        term: status.term,
        recorded_size: status.recorded_size,
        sealed_height: status.sealed_height,
        members,
        others,
        unsealed_tables: status.unsealed_tables,
        unsealed: status
            .unsealed
            .into_iter()
            .map(|table| UnsealedView {
                height: table.height,
                table_id: table.table_id,
                closed: Time::from_micros(table.closed_us),
                waiting_for: table.waiting_for,
                other_roots: table
                    .other_roots
                    .into_iter()
                    .map(|other| OtherRootView { name: other.node_name, root: other.root.into() })
                    .collect(),
            })
            .collect(),
        scrub: Some(scrub::view(node)),
        erasing: erase::view(node),
        quarantine: status.quarantine.map(|quarantine| QuarantineView {
            reason: quarantine.reason,
            since: Time::from_micros(quarantine.since_us),
            waits_for: quarantine.waits_for,
        }),
        witnesses: Vec::new(),
        timestamps: None,
    }
}

fn member_view(member: &MemberStatus) -> MemberView {
    MemberView {
        node_id: member.node_id,
        name: member.name.clone(),
        url: None,
        role: match member.role {
            bulla_node::Role::Leader => Role::Leader,
            bulla_node::Role::Follower => Role::Follower,
            bulla_node::Role::Learner => Role::Learner,
        },
        attested_height: member.attested_height,
        progress: member.progress.as_ref().map(|progress| ProgressView {
            reachable: progress.reachable,
            matched_index: progress.matched_index,
            lag_entries: progress.lag_entries,
            heard_ms: progress.heard_ms,
        }),
        health: member.health.as_ref().map(|health| HealthView {
            release: health.release.clone(),
            clock_ahead_s: health.clock_ahead_s,
            disk_has_room: health.disk_has_room,
        }),
    }
}
