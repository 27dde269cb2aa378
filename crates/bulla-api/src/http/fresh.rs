//! How new a read is: of this server's own copy, unless the caller asks for all that was acknowledged anywhere.

use axum::http::HeaderMap;
use bulla_node::Belonging;

use super::app::App;
use super::catch_up::CATCH_UP;
use super::errors::{ApiError, Cause, Fault};

/// The header by which a caller says how new a read must be.
pub(super) const READ_HEADER: &str = "Bulla-Read";

/// Waits until this server's copy is new enough to be read; refuses where it does not get so.
pub(super) async fn new_enough(app: &App, headers: &HeaderMap) -> Result<(), ApiError> {
    // The copy of another one may never get newer: it would go on telling payloads that were erased since.
    match app.node.belonging() {
        Belonging::Signs { .. } => {}
        Belonging::NotAdded => return Err(Cause::NotAdded.into()),
        Belonging::Removed => return Err(Cause::Removed.into()),
    }
    if is_linearizable(headers)? && !app.node.catch_up(CATCH_UP).await {
        return Err(Cause::NotReady.into());
    }
    Ok(())
}

fn is_linearizable(headers: &HeaderMap) -> Result<bool, ApiError> {
    match headers.get(READ_HEADER).map(|value| value.as_bytes()) {
        None | Some(b"local") => Ok(false),
        Some(b"linearizable") => Ok(true),
        Some(_) => Err(ApiError::request(Fault::UnknownRead, "the header Bulla-Read is `local` or `linearizable`")),
    }
}
