//! Who calls, and whether they may: the token of a request against the role that its route asks for.

use std::fmt;
use std::net::IpAddr;

use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN, WWW_AUTHENTICATE};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::app::App;
use super::errors::{ApiError, Fault};
use crate::access::{NotAdmitted, Role, Tokens, now};
use crate::html;

/// With which token a request came. Every handler can have it as an extension.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// The name of the token, if one was asked for.
    pub(crate) name: Option<String>,
    pub(crate) role: Role,
}

/// Who calls, if they have the role that is asked for. Without tokens everybody has every role.
pub(super) fn let_in(
    app: &App,
    asked: Option<Role>,
    headers: &HeaderMap,
    only_looks: bool,
) -> Result<Caller, ApiError> {
    match (&app.access.tokens, asked) {
        (Some(tokens), Some(asked)) => check(&tokens.now(), asked, secret(headers, only_looks)),
        (Some(_), None) => Ok(Caller { name: None, role: Role::Reader }),
        (None, _) => Ok(Caller { name: None, role: Role::Admin }),
    }
}

/// The answer to who is not let in. A browser is to ask its user.
pub(super) fn turn_away(refusal: ApiError, headers: &HeaderMap, only_looks: bool) -> Response {
    let mut response = refusal.into_response();
    if response.status() == StatusCode::UNAUTHORIZED && only_looks && html::is_wanted(headers) {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(LOGIN));
    }
    response
}

/// Refuses what a page of somebody else has a browser send here. Such a page gives its own name to this machine, and then may do
/// all that the user may; only the name tells. Where there are tokens it has none.
pub(super) fn know_the_host(app: &App, request: &Request) -> Result<(), ApiError> {
    if !app.access.is_local {
        return Ok(());
    }
    let host = request.headers().get(HOST);
    if let Some(host) = host.filter(|host| !is_of_this_machine(host)) {
        let host = String::from_utf8_lossy(host.as_bytes());
        let detail = format!(
            "this server has no tokens, so it answers this machine only, and not as {host}: call it by its address; or name a \
             file of tokens under [access]; or write `insecure = true` there if a proxy keeps strangers out"
        );
        return Err(ApiError::request(Fault::OtherHost, detail));
    }
    // Browsers let any page send some requests to anybody, and say then whose page it is. No page of ours sends any.
    let only_looks = [Method::GET, Method::HEAD].contains(request.method());
    if !only_looks && request.headers().contains_key(ORIGIN) {
        let detail =
            "this server has no tokens, so it lets no web page change anything: send it without the header Origin";
        return Err(ApiError::request(Fault::OtherOrigin, detail));
    }
    Ok(())
}

/// Whether nobody can have given the name to this machine.
fn is_of_this_machine(host: &HeaderValue) -> bool {
    // Browsers send names that are none here.
    let Some(host) = host.to_str().ok().and_then(|host| host.parse::<Authority>().ok()) else { return false };
    let host = host.host();
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() || host.eq_ignore_ascii_case("localhost")
}

fn check(tokens: &Tokens, asked: Role, secret: Option<String>) -> Result<Caller, ApiError> {
    let Some(secret) = secret else {
        let detail = format!(
            "this is for {asked}s: send a token, `Authorization: Bearer <token>`, or, to look in a browser, as the \
             password"
        );
        return Err(ApiError::request(Fault::TokenMissing, detail));
    };
    let token = tokens.admit(&secret, now()).map_err(|refusal| {
        let fault = match refusal {
            NotAdmitted::Unknown => Fault::TokenUnknown,
            NotAdmitted::Expired { .. } => Fault::TokenExpired,
            NotAdmitted::Revoked { .. } => Fault::TokenRevoked,
        };
        ApiError::request(fault, refusal)
    })?;
    match token.role.includes(asked) {
        true => Ok(Caller { name: Some(token.name.clone()), role: token.role }),
        false => {
            let detail = format!("this is for {asked}s, and the token {} has the role {}", token.name, token.role);
            Err(ApiError::request(Fault::OtherRole, detail))
        }
    }
}

/// The token in the header: by itself (RFC 6750), or as the password of a browser (RFC 7617) for whoever only looks.
fn secret(headers: &HeaderMap, only_looks: bool) -> Option<String> {
    let (scheme, shown) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" => Some(shown.trim().to_owned()),
        // A browser that is logged in shows this with everything that a foreign page has it send. Such a page sees no
        // answer, and must not write either.
        "basic" if only_looks => password(shown.trim()),
        _ => None,
    }
}

/// What follows the user name, which may be any.
fn password(login: &str) -> Option<String> {
    let login = STANDARD.decode(login).ok()?;
    let password = login.splitn(2, |byte| *byte == b':').nth(1)?;
    String::from_utf8(password.to_vec()).ok()
}

/// Has a browser ask its user.
const LOGIN: &str = "Basic realm=\"bulla\", charset=\"UTF-8\"";

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name.as_deref().unwrap_or("somebody without a token"))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use axum::Router;
    use axum::body::Body;
    use axum::http::header::{ACCEPT, CONTENT_TYPE};
    use bulla_client::{Problem, Time};
    use bulla_node::Node;
    use clap::ValueEnum;
    use tempfile::TempDir;
    use tower::ServiceExt;

    use super::super::LEDGER_HEADER;
    use super::super::route::Operation;
    use super::super::routes::{ROUTES, router_with};
    use super::*;
    use crate::access::{Access, Reread};

    const NEVER: Time = Time::from_micros(u64::MAX);

    /// A server with a token for each role, named for it.
    struct Guarded {
        router: Router,
        tokens: Tokens,
        secrets: Vec<(Role, String)>,
        directory: TempDir,
    }

    impl Guarded {
        async fn start() -> Guarded {
            let directory = tempfile::tempdir().unwrap();
            let mut tokens = Tokens::default();
            let create = |role: &Role| (*role, tokens.create(&role.to_string(), *role, now(), NEVER).unwrap());
            let secrets = Role::value_variants().iter().map(create).collect();
            let path = directory.path().join("tokens.toml");
            tokens.save(&path).unwrap();
            let node = Node::single(directory.path().join("data")).await.unwrap();
            let followed = Some(Arc::new(Reread::open(vec![path]).unwrap()));
            let access = Access { tokens: followed, ..Access::default() };
            let router = router_with(node, Default::default(), Default::default(), access);
            Guarded { router, tokens, secrets, directory }
        }

        fn save(&self) {
            self.tokens.save(&self.directory.path().join("tokens.toml")).unwrap();
        }

        fn secret(&self, role: Role) -> &str {
            &self.secrets.iter().find(|(of, _)| *of == role).unwrap().1
        }

        async fn call(&self, method: &str, path: &str, secret: Option<&str>) -> Response {
            let mut request = Request::builder().method(method).uri(path);
            if let Some(secret) = secret {
                request = request.header(AUTHORIZATION, format!("Bearer {secret}"));
            }
            self.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
        }

        /// What a browser is answered whose user gave this password, if any.
        async fn browse(&self, method: &str, path: &str, password: Option<&str>) -> Response {
            let mut request = Request::builder().method(method).uri(path).header(ACCEPT, "text/html,*/*;q=0.8");
            if let Some(password) = password {
                let login = STANDARD.encode(format!("whoever:{password}"));
                request = request.header(AUTHORIZATION, format!("Basic {login}"));
            }
            self.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
        }

        /// What an admin is answered.
        async fn tell(&self, method: &str, path: &str, body: &str) -> serde_json::Value {
            let request = Request::builder().method(method).uri(path).header(CONTENT_TYPE, "application/json");
            let request = request.header(AUTHORIZATION, format!("bearer {}", self.secret(Role::Admin)));
            let response =
                self.router.clone().oneshot(request.body(Body::from(body.to_owned())).unwrap()).await.unwrap();
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            serde_json::from_slice(&body).unwrap()
        }

        /// Status and code of a refusal.
        async fn refusal(&self, path: &str, secret: Option<&str>) -> (u16, String) {
            let response = self.call("GET", path, secret).await;
            let asks = response.headers().get(WWW_AUTHENTICATE).map(|value| value.to_str().unwrap().to_owned());
            assert_eq!(asks.as_deref(), (response.status() == StatusCode::UNAUTHORIZED).then_some("Bearer"));
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            let problem: Problem = serde_json::from_slice(&body).unwrap();
            assert!(!problem.retryable && !problem.detail.contains("bulla_"), "{problem}");
            (problem.status, problem.code)
        }
    }

    /// A path that the route has.
    fn example(route: &str) -> String {
        let path = route.replace("{size}", "1").replace("{*path}", "0/000").replace("{height}", "0");
        path.replace("{id}", "00000000-0000-4000-8000-000000000001")
    }

    /// Who may do what, a second time and without the words of the first: a slip in the table of the routes, or in what a
    /// role includes, is none here.
    const WHO_MAY: [(&str, &[&str]); 6] = [
        (
            "anybody reader recorder auditor operator admin",
            &[
                "GET /checkpoint",
                "GET /checkpoint/{size}",
                "GET /checkpoint/{size}/seal",
                "GET /checkpoint/{size}/timestamp",
                "GET /livez",
                "GET /openapi.json",
                "GET /policy",
                "GET /readyz",
                "GET /tile/{*path}",
                "GET /timestamp",
                "GET /v1/checkpoint",
                "GET /v1/policy",
                "GET /v1/timestamp",
                "GET /vkeys",
            ],
        ),
        (
            "reader recorder auditor operator admin",
            &[
                "GET /",
                "GET /v1/assets",
                "GET /v1/assets/{id}",
                "GET /v1/assets/{id}/certificate",
                "GET /v1/assets/{id}/certificate.html",
                "GET /v1/assets/{id}/history",
                "GET /v1/assets/{id}/positions",
                "GET /v1/assets/{id}/proof",
                "GET /v1/blocks/{height}",
                "GET /v1/classes",
                "GET /v1/classes/{id}",
                "GET /v1/cluster",
                "GET /v1/incidents",
                "GET /v1/parties",
                "GET /v1/parties/{id}",
                "GET /v1/parties/{id}/holdings",
                "GET /v1/records/{id}",
                "GET /v1/records/{id}/promise",
                "GET /v1/records/{id}/receipt",
                "GET /v1/tables/{id}",
            ],
        ),
        ("recorder admin", &["POST /v1/assets", "POST /v1/classes", "POST /v1/parties", "POST /v1/transfers"]),
        ("auditor operator admin", &["GET /metrics"]),
        (
            "operator admin",
            &[
                "GET /v1/backup",
                "GET /v1/backup/{height}/block",
                "GET /v1/backup/{height}/side",
                "POST /v1/cluster/leader",
                "POST /v1/scrub",
            ],
        ),
        (
            "admin",
            &[
                "DELETE /v1/cluster/servers/{server}",
                "POST /v1/records/{id}/erase",
                "PUT /v1/cluster/learners/{server}",
                "PUT /v1/cluster/servers/{server}",
            ],
        ),
    ];

    #[tokio::test]
    async fn who_may_do_what_is_written_down_twice() {
        let server = Guarded::start().await;
        for route in ROUTES.iter() {
            let path = example(route.path);
            for Operation { method, .. } in &route.operations {
                // Whatever else is wrong with such a request, it is not who sends it.
                let status = async |secret| server.call(method, &path, secret).await.status();
                let mut who = Vec::new();
                who.extend((status(None).await != StatusCode::UNAUTHORIZED).then(|| "anybody".to_owned()));
                for (role, secret) in &server.secrets {
                    let status = status(Some(secret)).await;
                    assert_ne!(status, StatusCode::UNAUTHORIZED, "{method} {path} as {role}");
                    who.extend((status != StatusCode::FORBIDDEN).then(|| role.to_string()));
                }
                let call = format!("{method} {}", route.path);
                let may = WHO_MAY.iter().find(|(_, calls)| calls.contains(&call.as_str()));
                let may = may.unwrap_or_else(|| panic!("write down here who may {call}"));
                assert_eq!(who.join(" "), may.0, "{call}");
            }
        }
    }

    #[tokio::test]
    async fn a_browser_logs_in_with_the_token_as_the_password_and_changes_nothing() {
        let server = Guarded::start().await;
        let asks = |response: &Response| response.headers().get(WWW_AUTHENTICATE).cloned();
        for password in [None, Some("guess")] {
            assert_eq!(asks(&server.browse("GET", "/", password).await).unwrap(), LOGIN);
        }
        let reader = server.secret(Role::Reader);
        assert_eq!(server.browse("GET", "/", Some(reader)).await.status(), StatusCode::OK);
        assert_eq!(server.browse("HEAD", "/", Some(reader)).await.status(), StatusCode::OK);
        assert_eq!(server.browse("GET", "/metrics", Some(reader)).await.status(), StatusCode::FORBIDDEN);

        let admin = server.secret(Role::Admin);
        let asking =
            ROUTES.iter().flat_map(|route| route.operations.iter().map(|one| (example(route.path), one.method)));
        for (path, method) in asking {
            let response = server.browse(method, &path, Some(admin)).await;
            let is_refused = response.status() == StatusCode::UNAUTHORIZED;
            assert_eq!(is_refused, method != "GET", "{method} {path}: {}", response.status());
            assert!(!is_refused || asks(&response).unwrap() == "Bearer", "{method} {path}");
        }
    }

    #[tokio::test]
    async fn a_server_without_tokens_answers_no_page_that_gave_its_name_to_this_machine() {
        let directory = tempfile::tempdir().unwrap();
        let node = Node::single(directory.path()).await.unwrap();
        let access = Access { is_local: true, ..Access::default() };
        let router = router_with(node, Default::default(), Default::default(), access);
        let status = async |host: &str| {
            let request = Request::builder().uri("/v1/parties").header(HOST, host).body(Body::empty()).unwrap();
            let response = router.clone().oneshot(request).await.unwrap();
            assert!(response.headers().contains_key(LEDGER_HEADER), "{host}");
            response.status()
        };
        for host in ["127.0.0.1:7601", "[::1]:7601", "localhost:7601", "LOCALHOST"] {
            assert_eq!(status(host).await, StatusCode::OK, "{host}");
        }
        for host in ["evil.example:7601", "localhost.evil.example", "127.0.0.1.evil.example", "a{b.evil.example:7601"] {
            assert_eq!(status(host).await, StatusCode::MISDIRECTED_REQUEST, "{host}");
        }
    }

    #[tokio::test]
    async fn a_page_of_somebody_else_starts_no_scrub() {
        let directory = tempfile::tempdir().unwrap();
        let node = Node::single(directory.path()).await.unwrap();
        let access = Access { is_local: true, ..Access::default() };
        let router = router_with(node, Default::default(), Default::default(), access);
        let status = async |method: &str, path: &str| {
            let request = Request::builder().method(method).uri(path).header(HOST, "127.0.0.1:7601");
            let request = request.header(ORIGIN, "https://evil.example").body(Body::empty()).unwrap();
            router.clone().oneshot(request).await.unwrap().status()
        };
        assert_eq!(status("POST", "/v1/scrub").await, StatusCode::FORBIDDEN);
        assert_eq!(status("GET", "/v1/parties").await, StatusCode::OK, "browsers show the answer to nobody else");
    }

    #[test]
    fn whoever_only_looks_changes_nothing() {
        let changing = ROUTES.iter().flat_map(|route| &route.operations).filter(|one| one.method != "GET");
        for Operation { method, role: asked, .. } in changing {
            let asked = asked.unwrap_or_else(|| panic!("everybody may {method}"));
            assert!(!Role::Reader.includes(asked) && !Role::Auditor.includes(asked), "{method} for {asked}");
        }
    }

    #[tokio::test]
    async fn the_notice_of_an_erasure_names_who_asked_for_it_to_auditors() {
        let server = Guarded::start().await;
        let id = |recorded: serde_json::Value| recorded["record_id"].as_str().unwrap().to_owned();
        let party = id(server.tell("POST", "/v1/parties", r#"{"party": "workshop"}"#).await);
        let notice = id(server.tell("POST", &format!("/v1/records/{party}/erase"), "{}").await);
        let told = server.tell("GET", &format!("/v1/records/{notice}?payload=true"), "").await;
        assert_eq!(told["recorded"]["payload"], serde_json::json!({ "by": "admin" }), "{told}");

        // Whoever only reads sees that there is one, and not what it says.
        let record = format!("/v1/records/{notice}");
        let reader = Some(server.secret(Role::Reader));
        for path in [&record, &format!("{record}/receipt")] {
            let path = format!("{path}?payload=true");
            assert_eq!(server.refusal(&path, reader).await, (403, "other_role".to_owned()), "{path}");
            let status = server.call("GET", &path, Some(server.secret(Role::Auditor))).await.status();
            assert_ne!(status, StatusCode::FORBIDDEN, "{path}");
        }
        assert_eq!(server.call("GET", &record, reader).await.status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn metrics_tell_which_token_recorded() {
        let server = Guarded::start().await;
        let request = Request::post("/v1/parties").header(CONTENT_TYPE, "application/json");
        let request = request.header(AUTHORIZATION, format!("Bearer {}", server.secret(Role::Recorder)));
        let request = request.body(Body::from(r#"{"party": "workshop"}"#)).unwrap();
        assert_eq!(server.router.clone().oneshot(request).await.unwrap().status(), StatusCode::OK);
        let metrics = server.call("GET", "/metrics", Some(server.secret(Role::Auditor))).await;
        let text = axum::body::to_bytes(metrics.into_body(), usize::MAX).await.unwrap();
        let text = std::str::from_utf8(&text).unwrap();
        assert!(text.contains("\nbulla_recorded_by_token_total{token=\"recorder\"} 1\n"), "{text}");
    }

    #[tokio::test]
    async fn a_token_that_is_missing_wrong_expired_revoked_or_too_weak_is_told_apart() {
        let mut server = Guarded::start().await;
        let refused = |status: u16, code: &str| (status, code.to_owned());
        assert_eq!(server.refusal("/v1/parties", None).await, refused(401, "token_missing"));
        assert_eq!(server.refusal("/v1/parties", Some("bulla_guess")).await, refused(401, "token_unknown"));
        let reader = server.secret(Role::Reader).to_owned();
        assert_eq!(server.refusal("/metrics", Some(&reader)).await, refused(403, "other_role"));
        assert_eq!(server.call("HEAD", "/v1/parties", Some(&reader)).await.status(), StatusCode::OK);

        let old = server.tokens.create("old", Role::Reader, now(), now()).unwrap();
        server.tokens.revoke("reader", now()).unwrap();
        server.save();
        assert_eq!(server.refusal("/v1/parties", Some(&old)).await, refused(401, "token_expired"));
        assert_eq!(server.refusal("/v1/parties", Some(&reader)).await, refused(401, "token_revoked"));
    }
}
