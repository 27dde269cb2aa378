//! Single records and their receipts.

use axum::extract::State;
use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bulla_client::{ErasedView, PayloadQuery, Problem, RecordAnswer};
use bulla_ledger::{Act, RecordId};
use bulla_node::{Entry, Ledger, Node, ReceiptAnswer};
use uuid::Uuid;

use crate::access::Role;
use crate::http::app::{App, Length};
use crate::http::caller::Caller;
use crate::http::catch_up::read_known;
use crate::http::errors::{ApiError, Fault, Missing};
use crate::http::extract::{Params, Segment};
use crate::http::view::Viewer;

/// What became of a record id.
///
/// 503 `not_ready` where that cannot be known, because the server reaches no majority or is far behind. Only sending the request again under
/// the same record id settles what became of it.
#[utoipa::path(get, path = "/v1/records/{id}", tag = "read",
    params(("id" = Uuid, Path, description = "The record id."), PayloadQuery), responses(
    (status = 200, body = RecordAnswer),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn record(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(id): Segment<Uuid>,
    Params(query): Params<PayloadQuery>,
) -> Result<Json<RecordAnswer>, ApiError> {
    // It may be on its way: whoever is told that there is none would send it again under another id.
    let read = move |node: &Node, ledger: &Ledger| {
        Viewer { ledger_id: node.ledger_id(), ledger }.record(RecordId(id), query.payload)
    };
    let answer = read_known(&app, Length::Short, read).await?;
    if let RecordAnswer::Recorded(view) = &answer {
        check_role(&caller, query.payload && view.act == bulla_client::Act::Erase)?;
    }
    Ok(Json(answer))
}

/// The receipt of a record: a C2SP tlog-proof, which anybody can verify offline.
///
/// `not_sealed` while its block waits for signatures. When the payload was erased, the header `Bulla-Payload` says so, with
/// the leaf of the notice and its time.
#[utoipa::path(get, path = "/v1/records/{id}/receipt", tag = "prove",
    params(("id" = Uuid, Path, description = "The record id."), PayloadQuery), responses(
    (status = 200, description = "The receipt.", body = String, content_type = "text/plain", headers(
        ("Bulla-Payload" = String, description = "`erased; leaf=<leaf of the notice>; time=<its time>`, if it was."),
    )),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn receipt(
    State(app): State<App>,
    Extension(caller): Extension<Caller>,
    Segment(id): Segment<Uuid>,
    Params(query): Params<PayloadQuery>,
) -> Result<Response, ApiError> {
    let witnesses = app.witnesses.clone();
    let (text, erased) = read_known(&app, Length::Long, move |node, ledger| {
        let view = ledger.record(RecordId(id))?.ok_or(Missing::Record)?;
        let Entry::Recorded(record) = view.entry else {
            return Err(Missing::Record.into());
        };
        check_role(&caller, query.payload && record.transfer.act == Act::Erase)?;
        match ledger.receipt_at(record.leaf_index, query.payload, |own_size| witnesses.best_from(own_size))? {
            ReceiptAnswer::Ready(mut receipt) => {
                witnesses.cosign(&mut receipt.checkpoint);
                let viewer = Viewer { ledger_id: node.ledger_id(), ledger };
                let erased = viewer.erased(record.leaf_index)?;
                receipt.to_text().map(|text| (text, erased)).map_err(|_| Missing::ReceiptSize.into())
            }
            ReceiptAnswer::NotSealed => Err(Missing::Seal.into()),
            ReceiptAnswer::Unknown => Err(Missing::Record.into()),
        }
    })
    .await?;
    let mut response = ([(CONTENT_TYPE, "text/plain; charset=utf-8")], text).into_response();
    if let Some(ErasedView { leaf_index, time, .. }) = erased {
        let told = format!("erased; leaf={leaf_index}; time={time}");
        let told = HeaderValue::from_str(&told).expect("numbers and times are header values");
        response.headers_mut().insert(PAYLOAD_HEADER, told);
    }
    Ok(response)
}

/// What was said when something was erased is for auditors. All other payloads are for whoever reads, those of incidents as
/// well: they are evidence.
fn check_role(caller: &Caller, wants_reason: bool) -> Result<(), ApiError> {
    match wants_reason && !caller.role.includes(Role::Auditor) {
        true => {
            let detail =
                "what was said when a payload was erased is for auditors; ask for the notice without its payload";
            Err(ApiError::request(Fault::OtherRole, detail))
        }
        false => Ok(()),
    }
}

/// The header that says that payloads were erased which a receipt or certificate proves to have been there.
pub(super) const PAYLOAD_HEADER: &str = "bulla-payload";
