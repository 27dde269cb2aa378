//! What every request goes through, between its path and its handler.
//!
//! ```text
//!  this ledger and host? ──▶ such a route and method? ──▶ may the caller? ──▶ new enough? ──▶ handler
//!            └─────────────────────────┴────────no───────────────┴─────────────────┴─────────────┴──▶ counted, marked
//! ```
//! These are calls, and no layers: each of those would box and copy the request and all within it. See decision 87.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::Request;
use axum::http::header::{ALLOW, CACHE_CONTROL};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any_service};
use bulla_client::Named;
use tower::service_fn;
use tracing::Instrument;
use uuid::Uuid;

use super::app::App;
use super::errors::{ApiError, Fault};
use super::route::{Operation, Route};
use super::route_metrics::RouteMetrics;
use super::{caller, fresh};

/// The header by which a caller says which ledger it means, and a node which one it has.
pub const LEDGER_HEADER: &str = "bulla-ledger";

static LEDGER: HeaderName = HeaderName::from_static(LEDGER_HEADER);

/// What answers all requests for a route; or those for which there is none.
pub(super) fn reception(app: &App, route: Option<&'static Route>) -> MethodRouter {
    let ledger_id = app.node.ledger_id().to_string().parse().expect("a UUID is a header value");
    let metrics = RouteMetrics::new(route.map_or("none", |route| route.path));
    if route.is_some_and(|route| route.operations.iter().any(|operation| operation.method == "POST")) {
        metrics.expect_writes();
    }
    let reads_the_ledger = route.is_some_and(Route::reads_the_ledger);
    let reception = Arc::new(Reception { app: app.clone(), route, reads_the_ledger, ledger_id, metrics });
    any_service(service_fn(move |request| reception.clone().receive(request)))
}

struct Reception {
    app: App,
    route: Option<&'static Route>,
    reads_the_ledger: bool,
    ledger_id: HeaderValue,
    metrics: RouteMetrics,
}

impl Reception {
    /// Says in every answer which ledger this is, and whether it may be kept.
    async fn receive(self: Arc<Self>, mut request: Request) -> Result<Response, Infallible> {
        let (began, method) = (Instant::now(), request.method().clone());
        let span = tracing::debug_span!("request", %method, uri = %request.uri());
        let mut response = match self.admit(&mut request).instrument(span.clone()).await {
            Ok(operation) => (operation.handler)(request, self.app.clone()).instrument(span.clone()).await,
            Err(refusal) => refusal,
        };
        // Whoever asked is told, and what a person must know of is logged where it is found.
        tracing::debug!(parent: &span, status = response.status().as_u16(), "answered");
        self.metrics.answered(&method, response.status(), began.elapsed());
        response.headers_mut().insert(&LEDGER, self.ledger_id.clone());
        // A payload that is erased later would live on with whoever kept the answer.
        response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
        Ok(response)
    }

    /// What is to answer the request, which then knows its caller; or its refusal.
    async fn admit(&self, request: &mut Request) -> Result<&'static Operation, Response> {
        check_ledger(request.headers(), self.app.node.ledger_id()).map_err(ApiError::into_response)?;
        caller::know_the_host(&self.app, request).map_err(ApiError::into_response)?;
        let route = self.route.ok_or_else(|| unknown_route(request))?;
        let operation = route.operation(request.method()).ok_or_else(|| method_not_allowed(route, request))?;
        let (headers, only_looks) = (request.headers(), operation.method == "GET");
        let caller = caller::let_in(&self.app, operation.role, headers, only_looks)
            .map_err(|refusal| caller::turn_away(refusal, headers, only_looks))?;
        if only_looks && self.reads_the_ledger {
            fresh::new_enough(&self.app, headers).await.map_err(ApiError::into_response)?;
        }
        request.extensions_mut().insert(caller);
        Ok(operation)
    }
}

fn check_ledger(headers: &HeaderMap, ledger_id: Uuid) -> Result<(), ApiError> {
    let Some(value) = headers.get(&LEDGER) else { return Ok(()) };
    match value.to_str().map(Named::from) {
        Ok(Named::Id(meant)) if meant == ledger_id => Ok(()),
        Ok(Named::Id(meant)) => {
            let detail = format!("the request is meant for ledger {meant}, this is {ledger_id}");
            Err(ApiError::request(Fault::WrongLedger, detail))
        }
        _ => Err(ApiError::request(Fault::BadId, "the header Bulla-Ledger is a UUID")),
    }
}

fn unknown_route(request: &Request) -> Response {
    let detail = format!("there is no route {}; GET /openapi.json lists them", request.uri().path());
    ApiError::request(Fault::UnknownRoute, detail).into_response()
}

fn method_not_allowed(route: &Route, request: &Request) -> Response {
    let detail = format!("{} has no method {}", request.uri().path(), request.method());
    ([(ALLOW, route.allow())], ApiError::request(Fault::MethodNotAllowed, detail)).into_response()
}
