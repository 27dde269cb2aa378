//! The OpenAPI description, gathered from the routes themselves.

mod bodies;
mod codes;
mod headers;

use std::sync::LazyLock;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bulla_client::Problem;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::{Modify, OpenApi};

use super::read::{assets, backup, blocks, cluster, incidents, parties, proofs, records, tiles, timestamps};
use super::route::Operation;
use super::routes::ROUTES;
use super::{erase, home, metrics, openapi, promise, scrub, servers, write};

pub(super) use bodies::{EncodedAnswers, EncodedTransfers, TransfersAnswer, TransfersRequest};
use codes::Codes;
use headers::Headers;

/// The HTTP API of a bulla node.
#[derive(OpenApi)]
#[openapi(
    info(
        title = "bulla",
        description = "The HTTP API of a bulla node: who handed which asset to whom, recorded by several \
            servers and sealed by all of them.\n\nA refusal is application/problem+json with a stable `code`, \
            of which `Problem` lists all; \
            `retryable` says whether the same request, under the same record id, may succeed later. Lists come \
            in pages. The header `Bulla-Ledger` may name the ledger that a request is meant for; another ledger \
            refuses it.\n\nA read is of the server's own copy, unless it has the header `Bulla-Read: linearizable`. That copy may be \
            a moment behind the server that answered a write, and far behind while it is cut off. What the write changed \
            has a `last_leaf` of at least the `leaf_index` of that answer; with a lower one it is from before: ask again.\n\nServers that other machines can reach ask for a token; the role that each operation \
            needs stands with it."
    ),
    modifiers(&Roles, &Codes, &Headers),
    paths(
        write::enroll,
        write::define,
        write::register,
        write::transfers,
        parties::parties,
        parties::party,
        parties::holdings,
        parties::classes,
        parties::class,
        assets::assets,
        assets::asset,
        assets::positions,
        assets::history,
        proofs::proof,
        proofs::certificate,
        proofs::certificate_page,
        erase::erase,
        records::record,
        records::receipt,
        promise::promise,
        blocks::table,
        blocks::block,
        tiles::checkpoint,
        tiles::checkpoint_v1,
        tiles::checkpoint_of_size,
        tiles::tile,
        tiles::verifier_keys,
        timestamps::seal_of_size,
        timestamps::timestamp_of_size,
        timestamps::timestamp,
        timestamps::timestamp_v1,
        tiles::policy,
        tiles::policy_v1,
        cluster::cluster,
        cluster::transfer_leader,
        servers::add,
        servers::add_learner,
        servers::remove,
        incidents::incidents,
        cluster::live,
        cluster::ready,
        scrub::scrub,
        backup::backup,
        backup::block_file,
        backup::side_data,
        metrics::scrape,
        openapi::openapi,
        home::home,
    )
)]
struct Description;

/// Says of every operation what the table of routes says of it.
struct Roles;

impl Modify for Roles {
    fn modify(&self, description: &mut utoipa::openapi::OpenApi) {
        let scheme = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(
            "A token that `bulla token create` made. An admin may do everything, an operator what auditors may, \
             auditors and recorders what readers may.",
        ));
        let components = description.components.get_or_insert_default();
        components.add_security_scheme(SCHEME, SecurityScheme::Http(scheme.build()));
        let login = HttpBuilder::new().scheme(HttpAuthScheme::Basic).description(Some(
            "For browsers: the same token as the password, with any user name. What changes anything does not take it.",
        ));
        components.add_security_scheme(LOGIN, SecurityScheme::Http(login.build()));
        for route in ROUTES.iter() {
            let path = description.paths.paths.get_mut(&openapi_path(route.path));
            let Some(path) = path else { continue };
            for Operation { method, role, .. } in &route.operations {
                let operation = match *method {
                    "GET" => &mut path.get,
                    "PUT" => &mut path.put,
                    "DELETE" => &mut path.delete,
                    _ => &mut path.post,
                };
                let schemes: &[&str] = if *method == "GET" { &[SCHEME, LOGIN] } else { &[SCHEME] };
                let needed = role.iter().flat_map(|role| {
                    schemes.iter().map(|scheme| SecurityRequirement::new(*scheme, [role.to_string()]))
                });
                // Nothing stands for everybody.
                let needed: Vec<SecurityRequirement> = needed.collect();
                operation.iter_mut().for_each(|operation| operation.security = Some(needed.clone()));
            }
        }
    }
}

/// The path as OpenAPI writes it, which knows no segment that takes all that follows.
fn openapi_path(path: &str) -> String {
    path.replace("{*", "{")
}

const SCHEME: &str = "token";
const LOGIN: &str = "login";

/// This description.
#[utoipa::path(get, path = "/openapi.json", tag = "operate", responses(
    (status = 200, description = "OpenAPI 3.1.", content_type = "application/json"),
    (status = "default", body = Problem, content_type = "application/problem+json"),
))]
pub(super) async fn openapi() -> Response {
    ([(CONTENT_TYPE, "application/json")], text()).into_response()
}

/// The description as JSON text, written once: everybody may ask for it, as often as they like.
pub(super) fn text() -> &'static str {
    static TEXT: LazyLock<String> =
        LazyLock::new(|| Description::openapi().to_json().expect("a description can be written as JSON"));
    &TEXT
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bulla_client::{BatchRequest, PageQuery};
    use bulla_ledger::SCALE_MAX;

    use super::*;

    #[test]
    fn every_route_is_described_and_every_description_is_a_route() {
        let description: serde_json::Value = serde_json::from_str(text()).unwrap();
        let described: BTreeSet<(String, String)> = description["paths"]
            .as_object()
            .unwrap()
            .iter()
            .flat_map(|(path, methods)| {
                let methods = methods.as_object().unwrap().keys();
                methods.map(move |method| (path.clone(), method.to_uppercase()))
            })
            .collect();
        let routed: BTreeSet<(String, String)> = ROUTES
            .iter()
            .flat_map(|route| route.operations.iter().map(|one| (openapi_path(route.path), one.method.to_owned())))
            .collect();
        assert_eq!(described, routed);
    }

    #[test]
    fn every_operation_says_which_role_it_needs() {
        let description: serde_json::Value = serde_json::from_str(text()).unwrap();
        let needs = |path: &str, method: &str| description["paths"][path][method]["security"].clone();
        assert_eq!(needs("/v1/assets", "get"), serde_json::json!([{"token": ["reader"]}, {"login": ["reader"]}]));
        assert_eq!(needs("/v1/assets", "post"), serde_json::json!([{"token": ["recorder"]}]));
        assert_eq!(needs("/tile/{path}", "get"), serde_json::json!([]));
        for (path, methods) in description["paths"].as_object().unwrap() {
            let silent = methods.as_object().unwrap().values().find(|operation| operation["security"].is_null());
            assert!(silent.is_none(), "{path}");
        }
        assert_eq!(description["components"]["securitySchemes"]["token"]["scheme"], "bearer");
        assert_eq!(description["components"]["securitySchemes"]["login"]["scheme"], "basic");
    }

    #[test]
    fn one_act_or_several_may_be_sent_and_are_answered_alike() {
        let description: serde_json::Value = serde_json::from_str(text()).unwrap();
        let name = |schema: &serde_json::Value| {
            let place = schema["$ref"].as_str().unwrap().to_owned();
            place.strip_prefix("#/components/schemas/").unwrap().to_owned()
        };
        let shapes = |body: &serde_json::Value| -> Vec<String> {
            let body = name(&body["content"]["application/json"]["schema"]);
            description["components"]["schemas"][body]["oneOf"].as_array().unwrap().iter().map(name).collect()
        };
        let transfers = &description["paths"]["/v1/transfers"]["post"];
        assert_eq!(shapes(&transfers["requestBody"]), ["TransferRequest", "BatchRequest"]);
        for status in ["200", "202"] {
            assert_eq!(shapes(&transfers["responses"][status]), ["Recorded", "BatchAnswer"], "{status}");
        }
    }

    #[test]
    fn the_bounds_that_are_described_are_those_that_hold() {
        let description: serde_json::Value = serde_json::from_str(text()).unwrap();
        for path in ["/v1/assets", "/v1/assets/{id}/history"] {
            let parameters = description["paths"][path]["get"]["parameters"].as_array().unwrap();
            let limit = &parameters.iter().find(|parameter| parameter["name"] == "limit").unwrap()["schema"];
            assert_eq!(
                (limit["minimum"].as_f64(), limit["maximum"].as_f64()),
                (Some(1.0), Some(PageQuery::LIMIT_MAX as f64))
            );
        }
        let schemas = &description["components"]["schemas"];
        for request in ["TransferRequest", "ClassRequest"] {
            let scale = &schemas[request]["properties"]["scale"];
            assert_eq!(scale["maximum"].as_f64(), Some(SCALE_MAX.into()), "{request}");
        }
        let transfers = &schemas["BatchRequest"]["properties"]["transfers"];
        assert_eq!(transfers["maxItems"], BatchRequest::TRANSFERS_MAX);
        let act = &schemas["TransferRequest"]["properties"]["act"];
        let acts = ["register", "issue", "transfer", "retire", "redeem", "amend", "enroll", "define"];
        assert_eq!((&act["enum"], &act["default"]), (&serde_json::json!(acts), &serde_json::json!("transfer")));
    }

    #[test]
    fn every_schema_that_is_referred_to_is_there() {
        let text = text();
        let description: serde_json::Value = serde_json::from_str(text).unwrap();
        let schemas = description["components"]["schemas"].as_object().unwrap();
        let referred = text.split("\"#/components/schemas/").skip(1);
        for name in referred.map(|rest| rest.split('"').next().unwrap()) {
            assert!(schemas.contains_key(name), "{name} is not described");
        }
    }
}
