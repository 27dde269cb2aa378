//! Which path leads where, and what every request goes through.

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONNECTION};
use axum::http::{HeaderMap, HeaderValue};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use bulla_client::Named;
use bulla_node::Node;
use tracing::Instrument;
use uuid::Uuid;

use super::app::{App, Shared};
use super::errors::{ApiError, Cause, Fault, Overload};
use super::read::{assets, backup, blocks, cluster, incidents, parties, proofs, records, tiles, timestamps};
use super::remembered::Remembered;
use super::room::Room;
use super::servers::Changing;
use super::{caller, erase, fresh, home, metrics, openapi, promise, scrub, servers, write};
use crate::access::{Access, Role};
use crate::timestamped::Timestamps;
use crate::witnessed::Witnesses;

/// The header by which a caller says which ledger it means, and a node which one it has.
pub const LEDGER_HEADER: &str = "bulla-ledger";

/// A path, who may use it by which method, and what answers.
pub(super) struct Route {
    pub(super) path: &'static str,
    pub(super) methods: Methods,
    handler: fn() -> MethodRouter<App>,
}

impl Route {
    /// Whether a GET tells what the ledger holds. What is public is of sealed blocks and their keys, and a server tells of
    /// itself however it is.
    pub(super) fn reads_the_ledger(&self) -> bool {
        let is_about_the_server = ["/metrics", "/v1/cluster"].contains(&self.path);
        !is_about_the_server && self.methods.iter().any(|(method, role)| *method == "GET" && *role != PUBLIC)
    }
}

/// Methods, each with the role that a caller needs where tokens are asked for. What is not listed does not exist.
pub(super) type Methods = &'static [(&'static str, Option<Role>)];

/// What proves the ledger to strangers, and whether a server lives: nobody is ever asked for a token.
const PUBLIC: Option<Role> = None;
const READER: Option<Role> = Some(Role::Reader);
const RECORDER: Option<Role> = Some(Role::Recorder);
const AUDITOR: Option<Role> = Some(Role::Auditor);
const OPERATOR: Option<Role> = Some(Role::Operator);
const ADMIN: Option<Role> = Some(Role::Admin);

pub(super) const ROUTES: [Route; 44] = [
    route("/", &[("GET", READER)], || get(home::home)),
    route("/checkpoint", &[("GET", PUBLIC)], || get(tiles::checkpoint)),
    route("/checkpoint/{size}", &[("GET", PUBLIC)], || get(tiles::checkpoint_of_size)),
    route("/checkpoint/{size}/seal", &[("GET", PUBLIC)], || get(timestamps::seal_of_size)),
    route("/checkpoint/{size}/timestamp", &[("GET", PUBLIC)], || get(timestamps::timestamp_of_size)),
    route("/livez", &[("GET", PUBLIC)], || get(cluster::live)),
    route("/metrics", &[("GET", AUDITOR)], || get(metrics::scrape)),
    route("/openapi.json", &[("GET", PUBLIC)], || get(openapi::openapi)),
    route("/policy", &[("GET", PUBLIC)], || get(tiles::policy)),
    route("/readyz", &[("GET", PUBLIC)], || get(cluster::ready)),
    // Bundles of entries are half as long then, and mirrors fetch nothing else as much.
    route("/tile/{*path}", &[("GET", PUBLIC)], || get(tiles::tile).layer(tiles::Compressible::layer())),
    route("/timestamp", &[("GET", PUBLIC)], || get(timestamps::timestamp)),
    route("/v1/assets", &[("GET", READER), ("POST", RECORDER)], || get(assets::assets).post(write::register)),
    route("/v1/assets/{id}", &[("GET", READER)], || get(assets::asset)),
    route("/v1/assets/{id}/certificate", &[("GET", READER)], || get(proofs::certificate)),
    route("/v1/assets/{id}/certificate.html", &[("GET", READER)], || get(proofs::certificate_page)),
    route("/v1/assets/{id}/history", &[("GET", READER)], || get(assets::history)),
    route("/v1/assets/{id}/positions", &[("GET", READER)], || get(assets::positions)),
    route("/v1/assets/{id}/proof", &[("GET", READER)], || get(proofs::proof)),
    // With payloads and salts, all of them.
    route("/v1/backup", &[("GET", OPERATOR)], || get(backup::backup)),
    route("/v1/backup/{height}/block", &[("GET", OPERATOR)], || get(backup::block_file)),
    route("/v1/backup/{height}/side", &[("GET", OPERATOR)], || get(backup::side_data)),
    route("/v1/blocks/{height}", &[("GET", READER)], || get(blocks::block)),
    route("/v1/checkpoint", &[("GET", PUBLIC)], || get(tiles::checkpoint_v1)),
    route("/v1/classes", &[("GET", READER), ("POST", RECORDER)], || get(parties::classes).post(write::define)),
    route("/v1/classes/{id}", &[("GET", READER)], || get(parties::class)),
    route("/v1/cluster", &[("GET", READER)], || get(cluster::cluster)),
    route("/v1/cluster/leader", &[("POST", OPERATOR)], || axum::routing::post(cluster::transfer_leader)),
    route("/v1/cluster/learners/{server}", &[("PUT", ADMIN)], || axum::routing::put(servers::add_learner)),
    route("/v1/cluster/servers/{server}", &[("PUT", ADMIN), ("DELETE", ADMIN)], || {
        axum::routing::put(servers::add).delete(servers::remove)
    }),
    route("/v1/incidents", &[("GET", READER)], || get(incidents::incidents)),
    route("/v1/parties", &[("GET", READER), ("POST", RECORDER)], || get(parties::parties).post(write::enroll)),
    route("/v1/parties/{id}", &[("GET", READER)], || get(parties::party)),
    route("/v1/parties/{id}/holdings", &[("GET", READER)], || get(parties::holdings)),
    route("/v1/policy", &[("GET", PUBLIC)], || get(tiles::policy_v1)),
    route("/v1/records/{id}", &[("GET", READER)], || get(records::record)),
    route("/v1/records/{id}/promise", &[("GET", READER)], || get(promise::promise)),
    route("/v1/records/{id}/erase", &[("POST", ADMIN)], || axum::routing::post(erase::erase)),
    route("/v1/records/{id}/receipt", &[("GET", READER)], || get(records::receipt)),
    route("/v1/scrub", &[("POST", OPERATOR)], || axum::routing::post(scrub::scrub)),
    route("/v1/tables/{id}", &[("GET", READER)], || get(blocks::table)),
    route("/v1/timestamp", &[("GET", PUBLIC)], || get(timestamps::timestamp_v1)),
    route("/v1/transfers", &[("POST", RECORDER)], || axum::routing::post(write::transfers)),
    route("/vkeys", &[("GET", PUBLIC)], || get(tiles::verifier_keys)),
];

const fn route(path: &'static str, methods: Methods, handler: fn() -> MethodRouter<App>) -> Route {
    Route { path, methods, handler }
}

/// The HTTP API of `node`, to be served by [`super::HttpServer`] or called in a test.
pub fn router(node: Node) -> Router {
    router_with(node, Witnesses::default(), Timestamps::default(), Access::default())
}

/// The same, with the cosignatures of these witnesses, these timestamps, and for those only who are let in.
pub(crate) fn router_with(node: Node, witnesses: Witnesses, timestamps: Timestamps, access: Access) -> Router {
    metrics::recorder();
    let room = Room::new(&node.options().limits);
    let tokens = access.tokens.clone();
    let app = App::new(Shared {
        node,
        witnesses,
        timestamps,
        access,
        room,
        remembered: Remembered::default(),
        changing: Changing::default(),
    });
    ROUTES
        .iter()
        .fold(Router::new(), |router, route| {
            let handlers = fresh::ask((route.handler)(), route, &app);
            router.route(route.path, caller::ask(handlers, route.methods, tokens.clone()))
        })
        .fallback(unknown_route)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(app.clone(), receive))
        .with_state(app)
}

/// Tells everybody that there is no room for them, and hangs up.
pub(super) fn refusals() -> Router {
    Router::new().fallback(|| async {
        let mut response = ApiError::from(Cause::Overloaded(Overload::Connections)).into_response();
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        response
    })
}

async fn unknown_route(request: Request) -> ApiError {
    let detail = format!("there is no route {}; GET /openapi.json lists them", request.uri().path());
    ApiError::request(Fault::UnknownRoute, detail)
}

pub(super) async fn method_not_allowed(request: Request) -> ApiError {
    let detail = format!("{} has no method {}", request.uri().path(), request.method());
    ApiError::request(Fault::MethodNotAllowed, detail)
}

/// What every request goes through, in one layer: each more would copy all those within it for every request.
///
/// Refuses what is meant for another ledger or host, and says in every answer which ledger this is, and whether it may be kept.
async fn receive(State(app): State<App>, request: Request, next: Next) -> Response {
    let observed = metrics::Observed::begin(&request);
    let span = tracing::debug_span!("request", method = %request.method(), uri = %request.uri());
    let ledger_id = app.node.ledger_id();
    let is_meant = check_ledger(request.headers(), ledger_id).and_then(|()| caller::know_the_host(&app, &request));
    let mut response = match is_meant {
        Ok(()) => next.run(request).instrument(span.clone()).await,
        Err(refusal) => refusal.into_response(),
    };
    // Whoever asked is told, and what a person must know of is logged where it is found.
    tracing::debug!(parent: &span, status = response.status().as_u16(), "answered");
    observed.end(response.status());
    let value = HeaderValue::from_str(&ledger_id.to_string()).expect("a UUID is a header value");
    response.headers_mut().insert(LEDGER_HEADER, value);
    // A payload that is erased later would live on with whoever kept the answer.
    response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn check_ledger(headers: &HeaderMap, ledger_id: Uuid) -> Result<(), ApiError> {
    let Some(value) = headers.get(LEDGER_HEADER) else { return Ok(()) };
    match value.to_str().map(Named::from) {
        Ok(Named::Id(meant)) if meant == ledger_id => Ok(()),
        Ok(Named::Id(meant)) => {
            let detail = format!("the request is meant for ledger {meant}, this is {ledger_id}");
            Err(ApiError::request(Fault::WrongLedger, detail))
        }
        _ => Err(ApiError::request(Fault::BadId, "the header Bulla-Ledger is a UUID")),
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::header::CONTENT_TYPE;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn every_answer_says_whether_it_may_be_kept() {
        let directory = tempfile::tempdir().unwrap();
        let router = router(Node::single(directory.path()).await.unwrap());
        let call = async |method: &str, path: &str, body: &'static str| {
            let request = Request::builder().method(method).uri(path).header(CONTENT_TYPE, "application/json");
            let response = router.clone().oneshot(request.body(Body::from(body)).unwrap()).await.unwrap();
            let kept = response.headers().get(CACHE_CONTROL).map(|value| value.to_str().unwrap().to_owned());
            (response.status().as_u16(), kept.unwrap_or_else(|| panic!("{method} {path} does not say it")))
        };
        let id = "00000000-0000-4000-8000-000000000001";
        let party = r#"{"record_id": "00000000-0000-4000-8000-000000000001", "party": "workshop"}"#;
        assert_eq!(call("POST", "/v1/parties", party).await.1, "no-store");
        let record = call("GET", &format!("/v1/records/{id}?payload=true"), "").await;
        assert_eq!(record, (200, "no-store".to_owned()));
        for route in &ROUTES {
            let path = route.path.replace("{id}", id).replace("{height}", "0").replace("{size}", "1");
            call("GET", &path.replace("{*path}", "0/000"), "").await;
        }
    }
}
