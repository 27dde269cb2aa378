//! The ledger for whoever backs it up: block files as they are, and what belongs to them beside.

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bulla_client::{BackupView, BlockFileQuery, Problem};
use bulla_node::Ledger;
use bytes::Bytes;

use crate::http::app::App;
use crate::http::caller::Caller;
use crate::http::errors::{ApiError, Missing};
use crate::http::extract::{Params, Segment};

/// How far this server's ledger can be copied. `bulla backup create` does so.
#[utoipa::path(get, path = "/v1/backup", tag = "operate", responses(
    (status = 200, body = BackupView),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn backup(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
) -> Result<Json<BackupView>, ApiError> {
    tracing::info!(by = %caller, "a backup is made");
    app.read(|_, ledger| {
        // A ledger that is not to be believed is not copied either.
        ledger.checkpoint()?;
        let configs = ledger.stored_configurations();
        let configurations = configs.iter().map(|config| STANDARD.encode(config.encode())).collect();
        Ok(Json(BackupView { configurations, blocks: stored(ledger) }))
    })
    .await
}

/// A piece of a block's file, at most 4 MiB; empty at its end.
#[utoipa::path(get, path = "/v1/backup/{height}/block", tag = "operate",
    params(("height" = u64, Path, description = "The height, from 0."), BlockFileQuery), responses(
    (status = 200, description = "The bytes.", content_type = "application/octet-stream"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn block_file(
    State(app): State<App>,
    Segment(height): Segment<u64>,
    Params(query): Params<BlockFileQuery>,
) -> Result<Response, ApiError> {
    app.read(move |_, ledger| match height < stored(ledger) {
        true => Ok(answer(ledger.read_block(height, query.offset, PIECE_BYTES)?)),
        false => Err(Missing::Block.into()),
    })
    .await
}

/// What belongs to a block and is not in its file: payloads with their salts, and the signatures so far.
#[utoipa::path(get, path = "/v1/backup/{height}/side", tag = "operate",
    params(("height" = u64, Path, description = "The height, from 0.")), responses(
    (status = 200, description = "The bytes, as they travel between servers.", content_type = "application/octet-stream"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn side_data(State(app): State<App>, Segment(height): Segment<u64>) -> Result<Response, ApiError> {
    app.read(move |_, ledger| match height < stored(ledger) {
        true => Ok(answer(ledger.side_data(height)?)),
        false => Err(Missing::Block.into()),
    })
    .await
}

fn stored(ledger: &Ledger) -> u64 {
    ledger.durable().height.map_or(0, |height| height + 1)
}

fn answer(bytes: Bytes) -> Response {
    ([(CONTENT_TYPE, "application/octet-stream")], bytes).into_response()
}

const PIECE_BYTES: usize = 4 << 20;
