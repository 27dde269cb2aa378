//! Record tables and blocks.

use axum::Json;
use axum::extract::State;
use bulla_client::{BlockView, Digest, LaterCheckpoint, Problem, TableStage, TableView, Time};
use bulla_node::Ledger;

use crate::http::app::App;
use crate::http::errors::{ApiError, Missing};
use crate::http::extract::{Segment, TableKey};
use crate::witnessed::Witnesses;

/// A record table, by id or height.
#[utoipa::path(get, path = "/v1/tables/{id}", tag = "read",
    params(("id" = String, Path, description = "UUID or height.")), responses(
    (status = 200, body = TableView),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn table(
    State(app): State<App>,
    Segment(key): Segment<TableKey>,
) -> Result<Json<TableView>, ApiError> {
    app.read(move |_, ledger| {
        let table = match key {
            TableKey::Id(table_id) => ledger.table_by_id(table_id)?,
            TableKey::Height(height) => ledger.table(height)?,
        };
        Ok(Json(table_view(table.ok_or(Missing::Table)?)))
    })
    .await
}

/// A block, by height.
#[utoipa::path(get, path = "/v1/blocks/{height}", tag = "read",
    params(("height" = u64, Path, description = "The height, from 0.")), responses(
    (status = 200, body = BlockView),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(crate) async fn block(State(app): State<App>, Segment(height): Segment<u64>) -> Result<Json<BlockView>, ApiError> {
    let witnesses = app.witnesses.clone();
    app.read(move |_, ledger| {
        let mut block = ledger.block(height)?.ok_or(Missing::Block)?;
        let later = match &mut block.note {
            Some(note) => {
                witnesses.cosign(note);
                later(ledger, &witnesses, block.header.log_size())?
            }
            None => None,
        };
        Ok(Json(BlockView { later, ..block_view(block) }))
    })
    .await
}

/// The checkpoint after this one that more witnesses cosigned, if there is one.
fn later(ledger: &Ledger, witnesses: &Witnesses, size: u64) -> Result<Option<LaterCheckpoint>, ApiError> {
    let best = witnesses.best_from(size);
    let Some(mut note) = ledger.checkpoint_of_size(best)?.filter(|_| best > size) else { return Ok(None) };
    witnesses.cosign(&mut note);
    let proof = ledger.consistency_proof(size, best)?;
    let later = |proof: Vec<_>| LaterCheckpoint {
        checkpoint: note.to_string(),
        proof: proof.into_iter().map(Digest).collect(),
    };
    Ok(proof.map(later))
}

pub(crate) fn table_view(table: bulla_node::TableView) -> TableView {
    TableView {
        table_id: table.table_id,
        height: table.height,
        stage: match table.state {
            bulla_node::TableState::Open => TableStage::Open,
            bulla_node::TableState::Closed => TableStage::Closed,
            bulla_node::TableState::Sealed => TableStage::Sealed,
        },
        first_leaf: table.first_leaf,
        records: table.records,
        opened: Time::from_micros(table.opened_us),
        closed: table.header.map(|header| Time::from_micros(header.closed_us)),
        waiting_for: table.waiting_for,
    }
}

fn block_view(block: bulla_node::BlockView) -> BlockView {
    let header = block.header;
    BlockView {
        height: header.height,
        table_id: header.table_id,
        leaf_index: header.leaf_index,
        first_leaf: header.first_leaf,
        record_count: header.record_count,
        opened: Time::from_micros(header.opened_us),
        closed: Time::from_micros(header.closed_us),
        raft_term: header.raft_term,
        raft_index: header.raft_index,
        records_root: header.records_root.into(),
        log_root: header.log_root.into(),
        state_root: header.state_root.into(),
        prev_header: header.prev_header.into(),
        config: header.config.into(),
        header_hash: header.leaf_hash().into(),
        file_digest: Digest::from(block.digest),
        file_bytes: block.bytes,
        checkpoint: block.note.map(|note| note.to_string()),
        later: None,
    }
}
