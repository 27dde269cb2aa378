//! Routes that write: one act, a batch of them, or a body of encoded transfers.

use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use bulla_client::{
    AssetRequest, BatchAnswer, BatchRequest, ClassRequest, ItemAnswer, PartyRequest, Problem, Recorded, Stage, Time,
    TransferRequest, WaitQuery,
};
use bulla_ledger::{RecordId, Rejection};
use bulla_node::config::LimitsSection;
use bulla_node::{Answer, Batch, EncodedBatch, Item};
use serde::Deserialize;
use uuid::Uuid;

use super::acts::Acts;
use super::app::App;
use super::body::{Json, Posted, Sender};
use super::caller::Caller;
use super::catch_up::prepare;
use super::errors::{ApiError, Cause, Fault};
use super::extract::Params;
use super::openapi::{EncodedAnswers, EncodedTransfers, TransfersAnswer, TransfersRequest};
use super::repeats::{self, Sent};
use super::{compact, metrics, promise};

// What callers are told about batches is what a node takes at most.
const _: () = assert!(BatchRequest::TRANSFERS_MAX == LimitsSection::BATCH_RECORDS_MAX as usize);

/// Make a party known.
#[utoipa::path(
    post, path = "/v1/parties", tag = "write", params(WaitQuery), request_body = PartyRequest,
    responses(
        (status = 200, description = "Recorded, or sealed if that was waited for.", body = Recorded),
        (status = 202, description = "Recorded; the wait for sealing passed its limit.", body = Recorded),
        (status = "default", description = "Not done.", body = Problem, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn enroll(
    State(app): State<App>,
    Params(query): Params<WaitQuery>,
    Json(request, sender): Json<PartyRequest>,
) -> Result<Response, ApiError> {
    one(&app, request.into(), query, sender).await
}

/// Make an asset class known.
#[utoipa::path(
    post, path = "/v1/classes", tag = "write", params(WaitQuery), request_body = ClassRequest,
    responses(
        (status = 200, description = "Recorded, or sealed if that was waited for.", body = Recorded),
        (status = 202, description = "Recorded; the wait for sealing passed its limit.", body = Recorded),
        (status = "default", description = "Not done.", body = Problem, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn define(
    State(app): State<App>,
    Params(query): Params<WaitQuery>,
    Json(request, sender): Json<ClassRequest>,
) -> Result<Response, ApiError> {
    one(&app, request.into(), query, sender).await
}

/// Register an asset.
#[utoipa::path(
    post, path = "/v1/assets", tag = "write", params(WaitQuery), request_body = AssetRequest,
    responses(
        (status = 200, description = "Recorded, or sealed if that was waited for.", body = Recorded),
        (status = 202, description = "Recorded; the wait for sealing passed its limit.", body = Recorded),
        (status = "default", description = "Not done.", body = Problem, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn register(
    State(app): State<App>,
    Params(query): Params<WaitQuery>,
    Json(request, sender): Json<AssetRequest>,
) -> Result<Response, ApiError> {
    one(&app, request.into(), query, sender).await
}

/// The query string of `POST /v1/transfers`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TransfersQuery {
    /// As for the other routes that write.
    #[serde(default)]
    #[param(inline)]
    wait: Stage,
    /// As for the other routes that write; not for a body of encoded transfers.
    #[serde(default)]
    promise: bool,
    /// For a body of encoded transfers: all of them or none of them.
    #[serde(default)]
    atomic: bool,
}

/// Do one act, or a batch of them.
///
/// A body of `application/json` is one act, or an object with `transfers` and perhaps `atomic`. A
/// body of `application/vnd.bulla.transfers` is a run of 128-byte requests, answered in JSON or, to
/// those who accept `application/vnd.bulla.answers`, with 32 bytes for each.
///
/// A batch that is not atomic is answered 200, whatever became of its transfers: the answer has a
/// result for each. An atomic one that is not done is answered with the problem of the transfer
/// that stood in the way, which `index` names; nothing of it is recorded.
///
/// Only an atomic batch can say how much there is of an asset that it registers itself. In any other the registration may
/// be refused, so such a quantity is answered `unknown_asset`: send it once the asset is registered.
///
/// A batch is refused whole, atomic or not, when one of its acts cannot be read: it has a field that there is not, say,
/// or a quantity that is no number. The answer is 422 with the `index` of that act.
///
/// A refusal for good spends the record id. Only the ledger gives one, with a `code` whose number is 300 to 399 (the
/// numbers stand with `Problem`): the same act under the same id is refused again even when it has become possible,
/// so it needs a new id. Any other refusal leaves the id free. So does one with such a `code` that comes before the
/// ledger decides, as for a quantity of an asset that the server does not know. `GET /v1/records/{id}` has `rejected`
/// for an id that is spent.
#[utoipa::path(
    post, path = "/v1/transfers", tag = "write", params(TransfersQuery),
    request_body(
        description = "One act or several.",
        content(
            (TransfersRequest = "application/json"),
            (EncodedTransfers = "application/vnd.bulla.transfers"),
        ),
    ),
    responses(
        (status = 200, description = "Recorded, or sealed if that was waited for.", content(
            (TransfersAnswer = "application/json"),
            (EncodedAnswers = "application/vnd.bulla.answers"),
        )),
        (status = 202, description = "As 200; but the wait for sealing passed its limit.", content(
            (TransfersAnswer = "application/json"),
            (EncodedAnswers = "application/vnd.bulla.answers"),
        )),
        (status = "default", description = "Not done.", body = Problem, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn transfers(
    State(app): State<App>,
    Params(query): Params<TransfersQuery>,
    posted: Posted,
) -> Result<Response, ApiError> {
    let (body, sender) = match posted {
        Posted::Json(body, sender) => (body, sender),
        Posted::Transfers(..) if query.promise => {
            let detail = "promises go with acts in JSON; GET /v1/records/{id}/promise gives that of any record";
            return Err(ApiError::request(Fault::InvalidQuery, detail));
        }
        Posted::Transfers(body, sender, answers) => {
            return compact::transfers(&app, answers, body, query.atomic, query.wait, sender).await;
        }
    };
    if query.atomic {
        let detail = "atomic is a member of a batch in JSON; in the query string it is for encoded transfers";
        return Err(ApiError::request(Fault::InvalidQuery, detail));
    }
    let acts = Acts::read(&app, &body)?;
    drop(body);
    let asked = WaitQuery { wait: query.wait, promise: query.promise };
    match acts {
        Acts::One(request) => one(&app, *request, asked, sender).await,
        Acts::Batch(BatchRequest { atomic, transfers }) => several(&app, atomic, transfers, asked, sender).await,
    }
}

/// Gives a request a record id that has none, and returns it.
fn give_id(request: &mut TransferRequest) -> Option<Uuid> {
    match request.record_id {
        Some(_) => None,
        None => Some(*request.record_id.insert(Uuid::now_v7())),
    }
}

async fn one(app: &App, mut request: TransferRequest, asked: WaitQuery, sender: Sender) -> Result<Response, ApiError> {
    let made = give_id(&mut request).into_iter().collect();
    let item = match prepare(app, vec![request], false).await?.pop() {
        Some(prepared) => prepared?,
        None => return Err(Cause::Internal("one request gave no item".to_owned()).into()),
    };
    one_item(app, item, made, asked, sender).await
}

/// Records one request that is put together already. `made` has its record id if this node chose that.
pub(super) async fn one_item(
    app: &App,
    item: Item,
    made: Vec<Uuid>,
    asked: WaitQuery,
    sender: Sender,
) -> Result<Response, ApiError> {
    let (record_id, sent, before_us) =
        (item.transfer.record_id, Sent::from(&item.transfer), repeats::before(&app.node));
    let mut answer = match app.node.submit(item).await {
        Ok(answer) => answer,
        Err(error) => return Err(ApiError::from(error).with_ids(made)),
    };
    metrics::count(&sender.caller, std::slice::from_ref(&answer));
    if !matches!(answer, Answer::Recorded { repeated: false, .. }) {
        let earlier =
            Box::pin(repeats::settle(app, before_us, vec![sent], &made, std::slice::from_mut(&mut answer))).await;
        if let Answer::Rejected { rejection } = answer {
            return Err(earlier.error(0, rejection));
        }
    }
    let stage = wait_for(app, asked.wait, std::slice::from_ref(&answer), sender).await;
    let mut recorded = recorded(record_id, &answer, stage)?;
    if asked.promise {
        promise::add(app, vec![&mut recorded]).await;
    }
    Ok((status(asked.wait, stage), axum::Json(recorded)).into_response())
}

async fn several(
    app: &App,
    atomic: bool,
    mut requests: Vec<TransferRequest>,
    asked: WaitQuery,
    sender: Sender,
) -> Result<Response, ApiError> {
    let made: Vec<Uuid> = requests.iter_mut().filter_map(give_id).collect();
    let mut items = Vec::with_capacity(requests.len());
    // One result for each request: the problem it has already, or where its answer will be.
    let mut results = Vec::with_capacity(requests.len());
    for (index, prepared) in prepare(app, requests, atomic).await?.into_iter().enumerate() {
        match prepared {
            Ok(item) => {
                results.push(Ok((item.transfer.record_id, items.len())));
                items.push(item);
            }
            // What this server lacks another one has: the caller is to ask there, and nothing was submitted yet.
            Err(error) if atomic || error.problem().retryable => return Err(error.at(index)),
            Err(error) => results.push(Err(error.at(index))),
        }
    }
    let (sent, before_us) = (items.iter().map(|item| Sent::from(&item.transfer)).collect(), repeats::before(&app.node));
    let answers = submit(app, &sender.caller, Batch { atomic, items }.into()).await;
    let mut answers = answers.map_err(|error| error.with_ids(made.clone()))?;
    let earlier = repeats::settle(app, before_us, sent, &made, &mut answers).await;
    if atomic && let Some((index, rejection)) = culprit(&answers) {
        return Err(earlier.error(index, rejection).at(index));
    }
    let stage = wait_for(app, asked.wait, &answers, sender).await;
    let results = results.into_iter().enumerate().map(|(index, result)| {
        let answered = result.and_then(|(record_id, at)| match answers[at] {
            Answer::Rejected { rejection } => Err(earlier.error(at, rejection).at(index)),
            ref answer => recorded(record_id, answer, stage),
        });
        match answered {
            Ok(recorded) => ItemAnswer::Recorded(recorded),
            Err(error) => ItemAnswer::Problem(error.problem()),
        }
    });
    let mut answer = BatchAnswer { results: results.collect() };
    if asked.promise {
        let recorded = answer.results.iter_mut().filter_map(|result| match result {
            ItemAnswer::Recorded(recorded) => Some(recorded),
            ItemAnswer::Problem(_) => None,
        });
        promise::add(app, recorded.collect()).await;
    }
    Ok((status(asked.wait, stage), axum::Json(answer)).into_response())
}

/// Submits a batch, and counts its answers.
pub(super) async fn submit(app: &App, caller: &Caller, batch: EncodedBatch) -> Result<Vec<Answer>, ApiError> {
    let count = batch.count();
    if count == 0 {
        return Ok(Vec::new());
    }
    let answers = app.node.submit_batch(batch).await?;
    assert_eq!(answers.len(), count, "a batch has one answer for each of its items");
    metrics::count(caller, &answers);
    Ok(answers)
}

/// The request for which an atomic batch was rejected, and why.
pub(super) fn culprit(answers: &[Answer]) -> Option<(usize, Rejection)> {
    answers.iter().enumerate().find_map(|(index, answer)| match *answer {
        Answer::Rejected { rejection } if rejection != Rejection::BatchRejected => Some((index, rejection)),
        _ => None,
    })
}

/// Waits for the last of what was recorded to be sealed, if that was asked for. It is safe by then, and a server that is down
/// may hold the seal up for long: whoever waits keeps nothing that others need.
pub(super) async fn wait_for(app: &App, wait: Stage, answers: &[Answer], sender: Sender) -> Stage {
    let heights = answers.iter().filter_map(|answer| match answer {
        Answer::Recorded { height, .. } => Some(*height),
        Answer::Rejected { .. } => None,
    });
    let limit = Duration::from_millis(u64::from(app.limits().wait_sealed_ms_max));
    match (wait, heights.max()) {
        (Stage::Sealed, Some(height)) if Box::pin(sender.wait_for(app.node.wait_sealed(height, limit))).await => {
            Stage::Sealed
        }
        // Nothing was recorded, so there is nothing to wait for.
        (Stage::Sealed, None) => Stage::Sealed,
        // It was recorded before.
        (Stage::Recorded, Some(height)) if app.node.ledger().sealed_height() >= Some(height) => Stage::Sealed,
        _ => Stage::Recorded,
    }
}

/// 200, or 202 when what was waited for is still to come.
pub(super) fn status(wait: Stage, stage: Stage) -> StatusCode {
    match stage < wait {
        true => StatusCode::ACCEPTED,
        false => StatusCode::OK,
    }
}

/// The answer to one transfer.
pub(super) fn recorded(record_id: RecordId, answer: &Answer, stage: Stage) -> Result<Recorded, ApiError> {
    match *answer {
        Answer::Rejected { rejection } => Err(rejection.into()),
        Answer::Recorded { leaf_index, height, table_id, time_us, repeated } => Ok(Recorded {
            record_id: record_id.0,
            stage,
            leaf_index,
            height,
            table_id,
            time: Time::from_micros(time_us),
            repeated,
            promise: None,
        }),
    }
}
