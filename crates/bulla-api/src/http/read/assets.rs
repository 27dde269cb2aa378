//! Assets as they stand now, and their histories.

use axum::Json;
use axum::extract::State;
use bulla_client::{AssetView, HoldingView, Named, Page, PageQuery, Problem, RecordAnswer, RecordView};
use bulla_ledger::{AssetId, PartyId, Rejection};
use bulla_node::Holding;
use serde::Deserialize;

use crate::http::app::{App, Length};
use crate::http::catch_up::{read_known, read_list};
use crate::http::errors::{ApiError, Fault, Missing};
use crate::http::extract::{Params, Segment};
use crate::http::page::Piece;
use crate::http::view::Viewer;

/// Assets, in the order of their ids.
#[utoipa::path(get, path = "/v1/assets", tag = "read", params(PageQuery), responses(
    (status = 200, body = Page<AssetView>),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn assets(
    State(app): State<App>,
    Params(query): Params<PageQuery>,
) -> Result<Json<Page<AssetView>>, ApiError> {
    let piece = Piece::<AssetId>::new(&query)?;
    app.read(move |node, ledger| {
        let viewer = Viewer { ledger_id: node.ledger_id(), ledger };
        let rows = ledger.assets(piece.after, piece.reach())?;
        piece.page(rows, |asset| asset.asset_id, |asset| viewer.asset(asset)).map(Json)
    })
    .await
}

/// An asset as it stands now, by id or name.
#[utoipa::path(get, path = "/v1/assets/{id}", tag = "read",
    params(("id" = Named, Path, description = "UUID or name.")), responses(
    (status = 200, body = AssetView),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn asset(State(app): State<App>, Segment(named): Segment<Named>) -> Result<Json<AssetView>, ApiError> {
    read_known(&app, Length::Short, move |node, ledger| {
        let id = named.asset_id(node.ledger_id())?;
        let asset = ledger.asset(id)?.ok_or(Rejection::UnknownAsset)?;
        Ok(Json(Viewer { ledger_id: node.ledger_id(), ledger }.asset(&asset)?))
    })
    .await
}

/// Who has how much of a quantity asset, in the order of party ids.
///
/// 503 `not_ready` where nobody is known to have any, and that cannot be known, because the server reaches no majority or is
/// far behind.
#[utoipa::path(get, path = "/v1/assets/{id}/positions", tag = "read",
    params(("id" = Named, Path, description = "UUID or name."), PageQuery), responses(
    (status = 200, body = Page<HoldingView>),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn positions(
    State(app): State<App>,
    Segment(named): Segment<Named>,
    Params(query): Params<PageQuery>,
) -> Result<Json<Page<HoldingView>>, ApiError> {
    let piece = Piece::<PartyId>::new(&query)?;
    let page = read_list(&app, &query, move |node, ledger| {
        let id = named.asset_id(node.ledger_id())?;
        let asset = ledger.asset(id)?.ok_or(Rejection::UnknownAsset)?;
        let viewer = Viewer { ledger_id: node.ledger_id(), ledger };
        let rows = ledger.positions_of_asset(id, piece.after, piece.reach())?;
        piece.page(
            rows,
            |position| position.party_id,
            |position| viewer.holding(position.party_id, &Holding { asset, position: Some(*position) }),
        )
    });
    Ok(Json(page.await?))
}

/// The query string of a history.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistoryQuery {
    /// Of a quantity asset: the position of this party, by id or name.
    #[serde(default)]
    #[param(value_type = Option<String>)]
    party: Option<Named>,
    /// `next` of the piece before; from the newest record without it.
    #[serde(default)]
    after: Option<String>,
    /// How many records at most, 1 to 1,000; 100 unless given.
    #[serde(default)]
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// The records of an asset, newest first.
///
/// Of a quantity asset: those of `party`'s position, or without it those of the asset's own chain
/// (registration, issues, redemptions, amendments).
///
/// A page may be short, or even empty, and still have a `next`: one request looks through a part of a long history only.
/// The history ends where there is no `next`. 503 `not_ready` as for the positions.
#[utoipa::path(get, path = "/v1/assets/{id}/history", tag = "read",
    params(("id" = Named, Path, description = "UUID or name."), HistoryQuery), responses(
    (status = 200, body = Page<RecordView>),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn history(
    State(app): State<App>,
    Segment(named): Segment<Named>,
    Params(query): Params<HistoryQuery>,
) -> Result<Json<Page<RecordView>>, ApiError> {
    let asked = PageQuery { after: query.after, limit: query.limit };
    let piece = Piece::<u64>::new(&asked)?;
    let page = read_list(&app, &asked, move |node, ledger| {
        let id = named.asset_id(node.ledger_id())?;
        ledger.asset(id)?.ok_or(Rejection::UnknownAsset)?;
        let party = match &query.party {
            Some(party) => {
                let id = party.party_id(node.ledger_id())?;
                Some(ledger.party(id)?.ok_or(Missing::Party)?.party_id)
            }
            None => None,
        };
        let viewer = Viewer { ledger_id: node.ledger_id(), ledger };
        let found = ledger.history_piece(id, party, piece.after, piece.reach())?.ok_or_else(|| {
            ApiError::request(
                Fault::InvalidQuery,
                "after is no leaf of this history: it is what the page before gave as next",
            )
        })?;
        let page = piece.page(
            found.records,
            |record| record.leaf_index,
            |record| match viewer.record(record.transfer.record_id, false)? {
                RecordAnswer::Recorded(view) => Ok(*view),
                RecordAnswer::Rejected(_) => Err(ApiError::from(Missing::Record)),
            },
        )?;
        let next = page.next.or_else(|| found.next.map(|leaf_index| leaf_index.to_string()));
        Ok(Page { next, ..page })
    });
    Ok(Json(page.await?))
}
