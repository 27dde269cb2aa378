//! How new a read is: of this server's own copy, unless the caller asks for all that was acknowledged anywhere.

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::MethodRouter;
use bulla_node::Belonging;

use super::app::App;
use super::catch_up::CATCH_UP;
use super::errors::{ApiError, Cause, Fault};
use super::routes::Route;

/// The header by which a caller says how new a read must be.
pub(super) const READ_HEADER: &str = "Bulla-Read";

/// Has the handlers of a route read only from a copy that is new enough.
pub(super) fn ask(handlers: MethodRouter<App>, route: &Route, app: &App) -> MethodRouter<App> {
    match route.reads_the_ledger() {
        true => handlers.route_layer(from_fn_with_state(app.clone(), new_enough)),
        false => handlers,
    }
}

async fn new_enough(State(app): State<App>, request: Request, next: Next) -> Result<Response, ApiError> {
    if [Method::GET, Method::HEAD].contains(request.method()) {
        // The copy of another one may never get newer: it would go on telling payloads that were erased since.
        match app.node.belonging() {
            Belonging::Signs { .. } => {}
            Belonging::NotAdded => return Err(Cause::NotAdded.into()),
            Belonging::Removed => return Err(Cause::Removed.into()),
        }
        if is_linearizable(request.headers())? && !app.node.catch_up(CATCH_UP).await {
            return Err(Cause::NotReady.into());
        }
    }
    Ok(next.run(request).await)
}

fn is_linearizable(headers: &HeaderMap) -> Result<bool, ApiError> {
    match headers.get(READ_HEADER).map(|value| value.as_bytes()) {
        None | Some(b"local") => Ok(false),
        Some(b"linearizable") => Ok(true),
        Some(_) => Err(ApiError::request(Fault::UnknownRead, "the header Bulla-Read is `local` or `linearizable`")),
    }
}
