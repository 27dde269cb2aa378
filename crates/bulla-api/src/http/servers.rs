//! Servers come and go: each call does the next step, and says whether there is another one.

use std::sync::{Arc, Mutex, MutexGuard};

use axum::extract::State;
use axum::http::StatusCode;
use axum::{Extension, Json};
use bulla_client::{Problem, ServerChange};
use bulla_node::{MemberChange, MemberStep, MembershipError};

use super::app::App;
use super::caller::Caller;
use super::errors::ApiError;
use super::extract::Segment;
use crate::administered::record_act;

/// Has a server that the configuration names belong to the ledger: it follows, unless it is a learner already, then signs,
/// then votes. Repeat the call until it answers 200; whoever leads meanwhile, and whatever stops.
#[utoipa::path(put, path = "/v1/cluster/servers/{server}", tag = "operate",
    params(("server" = String, Path, description = "Its name or id in the configuration of the servers.")), responses(
    (status = 200, description = "It signs and votes.", body = ServerChange),
    (status = 202, description = "It is on its way: call again.", body = ServerChange),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn add(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(server): Segment<String>,
) -> Result<(StatusCode, Json<ServerChange>), ApiError> {
    change(&app, &caller, &server, MemberChange::Add).await
}

/// Has a server that the configuration names follow as a learner: it gets every block, and none waits for it. Repeat the
/// call until it answers 200. It is promoted, or sent away, under `/v1/cluster/servers`.
#[utoipa::path(put, path = "/v1/cluster/learners/{server}", tag = "operate",
    params(("server" = String, Path, description = "Its name or id in the configuration of the servers.")), responses(
    (status = 200, description = "It follows, and has every block.", body = ServerChange),
    (status = 202, description = "It is on its way: call again.", body = ServerChange),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn add_learner(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(server): Segment<String>,
) -> Result<(StatusCode, Json<ServerChange>), ApiError> {
    change(&app, &caller, &server, MemberChange::Learn).await
}

/// Has a server belong to the ledger no more: it signs nothing from the next table on, then votes no more. Repeat the call
/// until it answers 200.
#[utoipa::path(delete, path = "/v1/cluster/servers/{server}", tag = "operate",
    params(("server" = String, Path, description = "Its name or id.")), responses(
    (status = 200, description = "It is gone; stop it.", body = ServerChange),
    (status = 202, description = "It is on its way: call again.", body = ServerChange),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn remove(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(server): Segment<String>,
) -> Result<(StatusCode, Json<ServerChange>), ApiError> {
    change(&app, &caller, &server, MemberChange::Remove).await
}

async fn change(
    app: &App,
    caller: &Caller,
    server: &str,
    change: fn(u64) -> MemberChange,
) -> Result<(StatusCode, Json<ServerChange>), ApiError> {
    let members = &app.node.options().members;
    let named = members.iter().find(|one| one.name == server || one.node_id.to_string() == server);
    let named = named.ok_or_else(|| MembershipError::UnknownServer(server.to_owned()))?;
    let change = change(named.node_id);
    if app.changing.begins(change, &caller.to_string()) {
        let is_to = match change {
            MemberChange::Add(_) => "added",
            MemberChange::Learn(_) => "a learner",
            MemberChange::Remove(_) => "removed",
        };
        record_act(&app.node, "servers_change_asked", &named.name, format!("{caller} asked that it be {is_to}"));
    }
    let step = app.node.change_member(change).await;
    if !matches!(step, Ok(MemberStep::UnderWay { .. }) | Err(MembershipError::NoLeader)) {
        app.changing.ends();
    }
    let (status, lag_entries) = match step? {
        MemberStep::Done => (StatusCode::OK, 0),
        MemberStep::UnderWay { lag_entries } => (StatusCode::ACCEPTED, lag_entries),
    };
    let (node_id, name, done) = (named.node_id, named.name.clone(), status == StatusCode::OK);
    Ok((status, Json(ServerChange { node_id, name, done, lag_entries })))
}

/// The change that is under way, and who wants it: whoever wants it asks for it several times a second until it is done.
#[derive(Clone, Debug, Default)]
pub(crate) struct Changing(Arc<Mutex<Option<(MemberChange, String)>>>);

impl Changing {
    /// Whether it was not under way before.
    fn begins(&self, change: MemberChange, caller: &str) -> bool {
        let asked = (change, caller.to_owned());
        self.under_way().replace(asked.clone()) != Some(asked)
    }

    fn ends(&self) {
        *self.under_way() = None;
    }

    fn under_way(&self) -> MutexGuard<'_, Option<(MemberChange, String)>> {
        self.0.lock().expect("nobody panics with the change in hand")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_told_of_once_however_often_it_is_asked_for() {
        let changing = Changing::default();
        assert!(changing.begins(MemberChange::Add(4), "ada"));
        assert!(!changing.begins(MemberChange::Add(4), "ada"));
        assert!(changing.begins(MemberChange::Remove(4), "ada"));
        assert!(changing.begins(MemberChange::Remove(4), "grace"));
        changing.ends();
        assert!(changing.begins(MemberChange::Remove(4), "grace"));
    }
}
