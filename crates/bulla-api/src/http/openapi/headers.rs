//! The headers that many operations have in common, and what a missing token is answered.

use utoipa::Modify;
use utoipa::openapi::path::{Operation, Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::{HeaderBuilder, ObjectBuilder, OpenApi, RefOr, Required, Response, Type};

use crate::http::fresh::READ_HEADER;
use crate::http::routes::ROUTES;

/// Says of every operation which headers it takes and answers.
pub(super) struct Headers;

impl Modify for Headers {
    fn modify(&self, description: &mut OpenApi) {
        for path in description.paths.paths.values_mut() {
            let operations = [&mut path.get, &mut path.put, &mut path.post, &mut path.delete];
            operations.into_iter().flatten().for_each(describe);
        }
        for route in ROUTES.iter().filter(|route| route.reads_the_ledger()) {
            if let Some(read) = description.paths.paths.get_mut(route.path).and_then(|path| path.get.as_mut()) {
                read.parameters.get_or_insert_default().push(asked(READ_HEADER, HOW_NEW));
            }
        }
    }
}

const HOW_NEW: &str = "`linearizable`: the server first gets all that any server has acknowledged, or answers 503 \
    `not_ready`. `local`, as without this header: it reads its own copy, however old.";

fn describe(operation: &mut Operation) {
    let parameters = operation.parameters.get_or_insert_default();
    parameters.push(asked("Bulla-Ledger", "The UUID of the ledger that the request is meant for; another refuses it."));
    let responses = &mut operation.responses.responses;
    if responses.contains_key("304") {
        parameters.push(asked("If-None-Match", "The `ETag` of what the caller has: 304 while that is so."));
        for status in ["200", "304"] {
            answer(responses.get_mut(status), "ETag", "Changes when the content does.");
        }
    }
    let needs_token = operation.security.as_ref().is_some_and(|needed| !needed.is_empty());
    if let Some(RefOr::T(problem)) = responses.get("default").filter(|_| needs_token) {
        let mut refused = problem.clone();
        refused.description = "The server asks for a token, and got none that counts.".to_owned();
        responses.insert("401".to_owned(), RefOr::T(refused));
        answer(responses.get_mut("401"), "WWW-Authenticate", "The scheme by which to send it.");
    }
    answer(responses.get_mut("default"), "Retry-After", "Seconds to wait, when the problem is `retryable`.");
    for response in responses.values_mut() {
        answer(Some(response), "Bulla-Ledger", "The UUID of the ledger that answers.");
    }
}

/// A header that a request may have.
fn asked(name: &str, description: &str) -> Parameter {
    let text = ObjectBuilder::new().schema_type(Type::String);
    let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Header).required(Required::False);
    parameter.description(Some(description)).schema(Some(text)).build()
}

fn answer(response: Option<&mut RefOr<Response>>, name: &str, description: &str) {
    if let Some(RefOr::T(response)) = response {
        let header = HeaderBuilder::new().description(Some(description)).build();
        response.headers.insert(name.to_owned(), header);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use crate::http::openapi::text;

    /// Every operation by its path.
    fn operations() -> Vec<(String, Value)> {
        let description: Value = serde_json::from_str(text()).unwrap();
        let paths = description["paths"].as_object().unwrap().iter();
        let operations = paths.flat_map(|(path, methods)| {
            methods.as_object().unwrap().values().map(|operation| (path.clone(), operation.clone()))
        });
        operations.collect()
    }

    fn takes(operation: &Value, header: &str) -> bool {
        let parameters = operation["parameters"].as_array().unwrap();
        parameters.iter().any(|parameter| parameter["name"] == header && parameter["in"] == "header")
    }

    #[test]
    fn every_operation_says_how_it_refuses_and_for_which_ledger_it_is() {
        for (path, operation) in operations() {
            let problem = &operation["responses"]["default"];
            assert!(problem["content"]["application/problem+json"].is_object(), "{path}");
            assert!(problem["headers"]["Retry-After"].is_object(), "{path}");
            assert!(takes(&operation, "Bulla-Ledger"), "{path}");
            let asks_for_tokens = operation["security"] != serde_json::json!([]);
            assert_eq!(operation["responses"]["401"].is_object(), asks_for_tokens, "{path}");
        }
    }

    #[test]
    fn reads_of_the_ledger_say_that_they_can_be_linearizable() {
        let reads = operations().into_iter().filter(|(_, operation)| takes(operation, "Bulla-Read"));
        let paths: Vec<String> = reads.map(|(path, _)| path).collect();
        for (path, can) in [("/v1/assets/{id}", true), ("/v1/cluster", false), ("/checkpoint", false)] {
            assert_eq!(paths.iter().any(|one| one == path), can, "{path}");
        }
    }

    #[test]
    fn what_has_a_tag_can_be_asked_for_by_it() {
        let tagged = operations().into_iter().filter(|(_, operation)| takes(operation, "If-None-Match"));
        let paths: Vec<String> = tagged
            .map(|(path, operation)| {
                for status in ["200", "304"] {
                    assert!(operation["responses"][status]["headers"]["ETag"].is_object(), "{path}: {status}");
                }
                path
            })
            .collect();
        let expected =
            ["/checkpoint", "/checkpoint/{size}", "/policy", "/tile/{path}", "/v1/checkpoint", "/v1/policy", "/vkeys"];
        assert_eq!(paths, expected);
    }
}
