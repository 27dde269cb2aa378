//! Which path leads where, and who may use it.

use std::sync::LazyLock;

use axum::Router;
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::response::IntoResponse;
use bulla_node::Node;

use super::app::{App, Shared};
use super::errors::{ApiError, Cause, Overload};
use super::read::{assets, backup, blocks, cluster, incidents, parties, proofs, records, tiles, timestamps};
use super::reception::reception;
use super::remembered::Remembered;
use super::room::Room;
use super::route::{Route, delete, get, post, put, route};
use super::servers::Changing;
use super::{erase, home, metrics, openapi, promise, scrub, servers, write};
use crate::access::{Access, Role};
use crate::timestamped::Timestamps;
use crate::witnessed::Witnesses;

/// What proves the ledger to strangers, and whether a server lives: nobody is ever asked for a token.
const PUBLIC: Option<Role> = None;
const READER: Option<Role> = Some(Role::Reader);
const RECORDER: Option<Role> = Some(Role::Recorder);
const AUDITOR: Option<Role> = Some(Role::Auditor);
const OPERATOR: Option<Role> = Some(Role::Operator);
const ADMIN: Option<Role> = Some(Role::Admin);

pub(super) static ROUTES: LazyLock<[Route; 44]> = LazyLock::new(|| {
    [
        route("/", [get(READER, home::home)]),
        route("/checkpoint", [get(PUBLIC, tiles::checkpoint)]),
        route("/checkpoint/{size}", [get(PUBLIC, tiles::checkpoint_of_size)]),
        route("/checkpoint/{size}/seal", [get(PUBLIC, timestamps::seal_of_size)]),
        route("/checkpoint/{size}/timestamp", [get(PUBLIC, timestamps::timestamp_of_size)]),
        route("/livez", [get(PUBLIC, cluster::live)]),
        route("/metrics", [get(AUDITOR, metrics::scrape)]),
        route("/openapi.json", [get(PUBLIC, openapi::openapi)]),
        route("/policy", [get(PUBLIC, tiles::policy)]),
        route("/readyz", [get(PUBLIC, cluster::ready)]),
        route("/tile/{*path}", [get(PUBLIC, tiles::compressed_tile)]),
        route("/timestamp", [get(PUBLIC, timestamps::timestamp)]),
        route("/v1/assets", [get(READER, assets::assets), post(RECORDER, write::register)]),
        route("/v1/assets/{id}", [get(READER, assets::asset)]),
        route("/v1/assets/{id}/certificate", [get(READER, proofs::certificate)]),
        route("/v1/assets/{id}/certificate.html", [get(READER, proofs::certificate_page)]),
        route("/v1/assets/{id}/history", [get(READER, assets::history)]),
        route("/v1/assets/{id}/positions", [get(READER, assets::positions)]),
        route("/v1/assets/{id}/proof", [get(READER, proofs::proof)]),
        // With payloads and salts, all of them.
        route("/v1/backup", [get(OPERATOR, backup::backup)]),
        route("/v1/backup/{height}/block", [get(OPERATOR, backup::block_file)]),
        route("/v1/backup/{height}/side", [get(OPERATOR, backup::side_data)]),
        route("/v1/blocks/{height}", [get(READER, blocks::block)]),
        route("/v1/checkpoint", [get(PUBLIC, tiles::checkpoint_v1)]),
        route("/v1/classes", [get(READER, parties::classes), post(RECORDER, write::define)]),
        route("/v1/classes/{id}", [get(READER, parties::class)]),
        route("/v1/cluster", [get(READER, cluster::cluster)]),
        route("/v1/cluster/leader", [post(OPERATOR, cluster::transfer_leader)]),
        route("/v1/cluster/learners/{server}", [put(ADMIN, servers::add_learner)]),
        route("/v1/cluster/servers/{server}", [put(ADMIN, servers::add), delete(ADMIN, servers::remove)]),
        route("/v1/incidents", [get(READER, incidents::incidents)]),
        route("/v1/parties", [get(READER, parties::parties), post(RECORDER, write::enroll)]),
        route("/v1/parties/{id}", [get(READER, parties::party)]),
        route("/v1/parties/{id}/holdings", [get(READER, parties::holdings)]),
        route("/v1/policy", [get(PUBLIC, tiles::policy_v1)]),
        route("/v1/records/{id}", [get(READER, records::record)]),
        route("/v1/records/{id}/promise", [get(READER, promise::promise)]),
        route("/v1/records/{id}/erase", [post(ADMIN, erase::erase)]),
        route("/v1/records/{id}/receipt", [get(READER, records::receipt)]),
        route("/v1/scrub", [post(OPERATOR, scrub::scrub)]),
        route("/v1/tables/{id}", [get(READER, blocks::table)]),
        route("/v1/timestamp", [get(PUBLIC, timestamps::timestamp_v1)]),
        route("/v1/transfers", [post(RECORDER, write::transfers)]),
        route("/vkeys", [get(PUBLIC, tiles::verifier_keys)]),
    ]
});

/// The HTTP API of `node`, to be served by [`super::HttpServer`] or called in a test.
pub fn router(node: Node) -> Router {
    router_with(node, Witnesses::default(), Timestamps::default(), Access::default())
}

/// The same, with the cosignatures of these witnesses, these timestamps, and for those only who are let in.
pub(crate) fn router_with(node: Node, witnesses: Witnesses, timestamps: Timestamps, access: Access) -> Router {
    metrics::recorder();
    let app = app(node, witnesses, timestamps, access);
    let unknown = Router::new().fallback_service(reception(&app, None));
    ROUTES.iter().fold(unknown, |router, route| router.route(route.path, reception(&app, Some(route))))
}

pub(super) fn app(node: Node, witnesses: Witnesses, timestamps: Timestamps, access: Access) -> App {
    let room = Room::new(&node.options().limits);
    let (remembered, changing) = (Remembered::default(), Changing::default());
    App::new(Shared { node, witnesses, timestamps, access, room, remembered, changing })
}

/// Tells everybody that there is no room for them, and hangs up.
pub(super) fn refusals() -> Router {
    Router::new().fallback(|| async {
        let mut response = ApiError::from(Cause::Overloaded(Overload::Connections)).into_response();
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        response
    })
}

#[cfg(test)]
mod tests {
    use axum::body::{Body, to_bytes};
    use axum::extract::Request;
    use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
    use metrics_exporter_prometheus::PrometheusBuilder;
    use tower::ServiceExt;

    use super::*;
    use crate::http::LEDGER_HEADER;

    #[tokio::test]
    async fn a_route_takes_the_methods_that_it_lists_and_each_answer_is_counted_and_names_the_ledger() {
        let directory = tempfile::tempdir().unwrap();
        let node = Node::single(directory.path()).await.unwrap();
        let (ledger_id, router) = (node.ledger_id().to_string(), router(node));
        let recorder = PrometheusBuilder::new().build_recorder();
        let _of_this_thread = ::metrics::set_default_local_recorder(&recorder);
        for (method, path, status, allow) in [
            ("GET", "/vkeys", 200, None),
            ("GET", "/vkeys", 200, None),
            ("HEAD", "/vkeys", 200, None),
            ("HEAD", "/v1/transfers", 405, Some("POST")),
            ("BREW", "/v1/assets", 405, Some("GET,HEAD,POST")),
            ("HEAD", "/nowhere", 404, None),
        ] {
            let request = Request::builder().method(method).uri(path).body(Body::empty()).unwrap();
            let (head, body) = router.clone().oneshot(request).await.unwrap().into_parts();
            let header = |name| head.headers.get(name).map(|value| value.to_str().unwrap());
            assert_eq!(
                (head.status.as_u16(), header("allow"), header(LEDGER_HEADER)),
                (status, allow, Some(&*ledger_id))
            );
            assert!(header("content-length").is_some_and(|length| length != "0"), "{method} {path}");
            assert_eq!(to_bytes(body, usize::MAX).await.unwrap().is_empty(), method == "HEAD", "{method} {path}");
        }
        let told = recorder.handle().render();
        for line in [
            r#"bulla_http_request_seconds_count{method="GET",route="/vkeys"} 2"#,
            r#"bulla_http_requests_total{method="GET",route="/vkeys",status="200"} 2"#,
            r#"bulla_http_requests_total{method="HEAD",route="/vkeys",status="200"} 1"#,
            r#"bulla_http_requests_total{method="other",route="/v1/assets",status="405"} 1"#,
            r#"bulla_http_requests_total{method="HEAD",route="none",status="404"} 1"#,
        ] {
            assert!(told.lines().any(|told| told == line), "{line} is not in {told}");
        }
    }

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
        for route in ROUTES.iter() {
            let path = route.path.replace("{id}", id).replace("{height}", "0").replace("{size}", "1");
            call("GET", &path.replace("{*path}", "0/000"), "").await;
        }
    }
}
