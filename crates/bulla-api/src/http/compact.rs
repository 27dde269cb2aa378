//! Bodies of encoded transfers: parsed by position, answered in as few bytes when that is accepted.

use std::error::Error;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bulla_client::{ANSWERS_MEDIA_TYPE, BatchAnswer, CompactAnswer, ItemAnswer, Stage};
use bulla_ledger::{Act, RecordId, Transfer};
use bulla_node::{Answer, EncodedBatch};
use bytes::{Bytes, BytesMut};

use super::acts::check_count;
use super::app::App;
use super::body::{AnswersAs, Sender};
use super::errors::{ApiError, Fault};
use super::write::{culprit, recorded, status, submit, wait_for};

/// Records a body of 128-byte requests.
///
/// What a caller commits to in them it keeps itself: a payload cannot travel along.
pub(super) async fn transfers(
    app: &App,
    wanted: AnswersAs,
    body: Bytes,
    atomic: bool,
    wait: Stage,
    sender: Sender,
) -> Result<Response, ApiError> {
    let batch = check(app, atomic, body)?;
    // Only JSON names the records. Whoever waits for a seal does not keep the body for that.
    let record_ids: Option<Vec<RecordId>> =
        (wanted == AnswersAs::Json).then(|| batch.transfers().map(|transfer| transfer.record_id).collect());
    let answers = submit(app, &sender.caller, batch).await?;
    if atomic && let Some((index, rejection)) = culprit(&answers) {
        return Err(ApiError::from(rejection).at(index));
    }
    let stage = wait_for(app, wait, &answers, sender).await;
    let status = status(wait, stage);
    let Some(record_ids) = record_ids else {
        let mut bytes = BytesMut::with_capacity(answers.len() * CompactAnswer::LEN);
        for answer in &answers {
            bytes.extend_from_slice(&compact(answer).encode());
        }
        return Ok((status, [(CONTENT_TYPE, ANSWERS_MEDIA_TYPE)], bytes.freeze()).into_response());
    };
    let results = record_ids.iter().zip(&answers).enumerate().map(|(index, (record_id, answer))| {
        match recorded(*record_id, answer, stage) {
            Ok(recorded) => ItemAnswer::Recorded(recorded),
            Err(error) => ItemAnswer::Problem(error.at(index).problem()),
        }
    });
    let answer = BatchAnswer { results: results.collect() };
    Ok((status, axum::Json(answer)).into_response())
}

/// The body as it is, if all in it may be asked for.
fn check(app: &App, atomic: bool, body: Bytes) -> Result<EncodedBatch, ApiError> {
    let (requests, []) = body.as_chunks::<{ Transfer::LEN }>() else {
        let detail = format!("a body of transfers has 128 bytes for each, this one has {}", body.len());
        return Err(ApiError::request(Fault::MalformedTransfer, detail));
    };
    check_count(app, requests.len())?;
    EncodedBatch::admit(atomic, body, [].into(), refuse_notices)
        .map_err(|(index, error)| ApiError::request(Fault::MalformedTransfer, error).at(index))
}

/// Incidents are reported by servers alone, and erasures have a route of their own: who may ask for a transfer may not
/// ask for those.
fn refuse_notices(act: Act) -> Result<(), Box<dyn Error>> {
    match act {
        Act::Enroll
        | Act::Define
        | Act::Register
        | Act::Issue
        | Act::Transfer
        | Act::Retire
        | Act::Redeem
        | Act::Amend => Ok(()),
        _ => Err(format!("an act of kind {:02x} cannot be sent as a transfer", act.code()).into()),
    }
}

fn compact(answer: &Answer) -> CompactAnswer {
    match *answer {
        Answer::Recorded { leaf_index, height, time_us, repeated, .. } => {
            CompactAnswer::Recorded { leaf_index, height, time_us, repeated }
        }
        Answer::Rejected { rejection } => CompactAnswer::Rejected { code: rejection.code() },
    }
}
