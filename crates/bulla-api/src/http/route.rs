//! A route: a path, who may use it by which method, and what answers.

use axum::extract::Request;
use axum::handler::Handler;
use axum::http::{HeaderValue, Method};
use axum::response::Response;
use futures::future::BoxFuture;

use super::app::App;
use crate::access::Role;

pub(super) struct Route {
    pub(super) path: &'static str,
    /// What is not listed does not exist.
    pub(super) operations: Vec<Operation>,
}

/// One method of a route.
pub(super) struct Operation {
    pub(super) method: &'static str,
    /// What a caller needs where tokens are asked for; `None` for what is public.
    pub(super) role: Option<Role>,
    pub(super) handler: Box<dyn Fn(Request, App) -> Answering + Send + Sync>,
}

/// What a handler gives that is an `async fn`.
type Answering = BoxFuture<'static, Response>;

impl Route {
    /// Whatever can be got can be asked about, with HEAD.
    pub(super) fn operation(&self, method: &Method) -> Option<&Operation> {
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        self.operations.iter().find(|operation| operation.method == method)
    }

    /// Its methods, as the header `Allow` lists them (RFC 9110, 10.2.1).
    pub(super) fn allow(&self) -> HeaderValue {
        let methods = Vec::from_iter(self.operations.iter().map(|operation| operation.method));
        methods.join(",").replace("GET", "GET,HEAD").parse().expect("methods are a header value")
    }

    /// Whether a GET tells what the ledger holds. What is public is of sealed blocks and their keys, and a server tells of
    /// itself however it is.
    pub(super) fn reads_the_ledger(&self) -> bool {
        let is_about_the_server = ["/metrics", "/v1/cluster"].contains(&self.path);
        !is_about_the_server && self.operation(&Method::GET).is_some_and(|get| get.role.is_some())
    }
}

pub(super) fn route(path: &'static str, operations: impl Into<Vec<Operation>>) -> Route {
    Route { path, operations: operations.into() }
}

pub(super) fn get<T>(role: Option<Role>, handler: impl Handler<T, App, Future = Answering>) -> Operation {
    operation("GET", role, handler)
}

pub(super) fn post<T>(role: Option<Role>, handler: impl Handler<T, App, Future = Answering>) -> Operation {
    operation("POST", role, handler)
}

pub(super) fn put<T>(role: Option<Role>, handler: impl Handler<T, App, Future = Answering>) -> Operation {
    operation("PUT", role, handler)
}

pub(super) fn delete<T>(role: Option<Role>, handler: impl Handler<T, App, Future = Answering>) -> Operation {
    operation("DELETE", role, handler)
}

fn operation<T>(
    method: &'static str,
    role: Option<Role>,
    handler: impl Handler<T, App, Future = Answering>,
) -> Operation {
    Operation { method, role, handler: Box::new(move |request, app| handler.clone().call(request, app)) }
}
