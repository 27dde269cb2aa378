//! Erasing: what was said about a record is destroyed on every server; that it was said, and when, stays provable.

use std::collections::BTreeMap;

use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use bulla_client::{EraseRequest, ErasingView, Problem, Recorded, Time, WaitQuery};
use bulla_ledger::{Act, Payload, RecordId, Transfer};
use bulla_node::{Entry, ErasureStatus, Item, Ledger, Node};
use metrics::gauge;
use uuid::Uuid;

use super::app::{App, Length};
use super::body::Json;
use super::caller::Caller;
use super::catch_up::read_known;
use super::errors::{ApiError, Cause, Fault, Missing};
use super::extract::{Params, Segment};
use super::write::one_item;

/// Destroy the payload of a record, and its salt.
///
/// A server tells the payload no more as soon as it has heard of the notice; one that is cut off from the others may tell it
/// until it is back. The bytes leave every server's disk within the time that the server is configured with, an hour unless
/// set otherwise; `/v1/cluster` and the metrics say what is still to go. The record itself, every proof and every receipt stay valid; a notice
/// that the payload was erased is a record of its own, which names who asked for it. The notice itself cannot be erased
/// (`notice_kept`). This cannot be taken back.
#[utoipa::path(
    post, path = "/v1/records/{id}/erase", tag = "write",
    params(("id" = Uuid, Path, description = "The record id."), WaitQuery), request_body = EraseRequest,
    responses(
        (status = 200, description = "The notice is recorded, or sealed if that was waited for.", body = Recorded),
        (status = 202, description = "Recorded; the wait for sealing passed its limit.", body = Recorded),
        (status = "default", description = "Not done.", body = Problem, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn erase(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(id): Segment<Uuid>,
    Params(query): Params<WaitQuery>,
    Json(request, sender): Json<EraseRequest>,
) -> Result<Response, ApiError> {
    let made = Uuid::now_v7();
    let record_id = RecordId(request.record_id.unwrap_or(made));
    let made = if request.record_id.is_none() { vec![made] } else { Vec::new() };
    refuse_notice(&app, record_id, RecordId(id)).await?;
    let transfer = Transfer::erase(record_id, RecordId(id));
    let said = [("by", caller.name), ("reason", request.reason)];
    let said: BTreeMap<_, _> = said.into_iter().filter_map(|(what, text)| Some((what, text?))).collect();
    let item = match said.is_empty() {
        true => Item { transfer, payload: None },
        false => {
            let mut salt = [0; 32];
            getrandom::fill(&mut salt).map_err(|error| Cause::Internal(format!("no random salt: {error}")))?;
            let payload = Payload { salt, bytes: serde_json::json!(said).to_string().into_bytes() };
            Item { transfer: transfer.with_payload(&payload), payload: Some(payload) }
        }
    };
    one_item(&app, item, made, query, sender).await
}

/// Refuses to erase a notice of erasure. This is no rule of the ledger, whose earlier records must replay as they were decided.
async fn refuse_notice(app: &App, record_id: RecordId, target: RecordId) -> Result<(), ApiError> {
    // A target that this node does not know is refused here too: by the time the ledger decides, it could be a notice.
    let is_notice = move |_: &Node, ledger: &Ledger| {
        if ledger.record(record_id)?.is_some() {
            return Ok(false); // A retry, which gets the answer that it had.
        }
        let found = ledger.record(target)?.ok_or(Missing::Record)?;
        Ok(matches!(found.entry, Entry::Recorded(record) if record.transfer.act == Act::Erase))
    };
    match read_known(app, Length::Short, is_notice).await? {
        true => Err(ApiError::request(
            Fault::NoticeKept,
            "this record says who erased a payload and why, and is kept for ever",
        )),
        false => Ok(()),
    }
}

/// What this server has still to destroy.
pub(crate) fn view(node: &Node) -> Option<ErasingView> {
    node.erasure_status().map(|ErasureStatus { since_us, due_us, problem }| ErasingView {
        since: Time::from_micros(since_us),
        due: Time::from_micros(due_us),
        overdue: node.now_us() > due_us,
        problem,
    })
}

/// Takes the same as metrics.
pub(super) fn measure(node: &Node, name: &str) {
    let (status, now_us) = (node.erasure_status(), node.now_us());
    let seconds = |of: fn(&ErasureStatus) -> u64| {
        status.as_ref().map_or(0.0, |status| now_us.saturating_sub(of(status)) as f64 / 1e6)
    };
    gauge!("bulla_erasing_seconds", "node" => name.to_owned()).set(seconds(|status| status.since_us));
    gauge!("bulla_erasing_overdue_seconds", "node" => name.to_owned()).set(seconds(|status| status.due_us));
}
