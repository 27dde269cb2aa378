//! The codes of problems: each with its status, whether a retry may succeed, and what it means.

use std::collections::BTreeMap;

use bulla_client::Problem;
use bulla_ledger::Rejection;
use bulla_node::{HandOverError, MembershipError, StorageError, SubmitError};
use clap::ValueEnum;
use utoipa::Modify;
use utoipa::openapi::{OpenApi, RefOr, Schema};

use crate::http::errors::{ApiError, Cause, Fault, Missing, Overload};

/// Lists the codes where a problem is described.
pub(super) struct Codes;

impl Modify for Codes {
    fn modify(&self, description: &mut OpenApi) {
        let schemas = description.components.as_mut().map(|components| &mut components.schemas);
        let problem = schemas.and_then(|schemas| schemas.get_mut("Problem"));
        let Some(RefOr::T(Schema::Object(problem))) = problem else { return };
        let Some(RefOr::T(Schema::Object(code))) = problem.properties.get_mut("code") else { return };
        code.description.get_or_insert_default().push_str(&format!("\n\n{HEAD}{}", table()));
    }
}

const HEAD: &str = "These are all codes; later versions may have more. `retryable` is false where `record_ids` are given. The numbers are those by which \
    `application/vnd.bulla.answers` tells the refusals of the ledger.\n\n\
    | code | status | retryable | means | numbers |\n|---|---|---|---|---|\n";

/// A line for each code, in Markdown.
fn table() -> String {
    let mut lines = BTreeMap::new();
    for Problem { code, status, retryable, detail, .. } in problems() {
        let numbers = Rejection::ALL.iter().filter(|rejection| rejection.name() == code);
        let numbers: Vec<String> = numbers.map(|rejection| rejection.code().to_string()).collect();
        let line = format!("| `{code}` | {status} | {retryable} | {detail} | {} |\n", numbers.join(", "));
        // Of several causes with one code, the first tells what it means.
        lines.entry(code).or_insert(line);
    }
    lines.into_values().collect()
}

/// The problem that each cause becomes, told as it is whatever the request was about.
fn problems() -> impl Iterator<Item = Problem> {
    let rejections = Rejection::ALL.iter().map(|rejection| (Cause::Rejected(*rejection), refusal(*rejection)));
    let faults = Fault::value_variants().iter().map(|fault| (Cause::Request(*fault, String::new()), comment(fault)));
    let missing = Missing::value_variants().iter();
    let missing = missing.map(|missing| (Cause::Missing(*missing), ApiError::from(*missing).problem().detail));
    let failures = failures().into_iter().map(|(cause, meaning)| (cause, meaning.to_owned()));
    let causes = rejections.chain(faults).chain(missing).chain(failures);
    causes.map(|(cause, detail)| Problem { detail, ..ApiError::from(cause).problem() })
}

/// What a rejection says, whichever side or field it is about.
fn refusal(rejection: Rejection) -> String {
    match rejection {
        Rejection::NilParty(_) => "a party must be given".to_owned(),
        Rejection::PartyMustBeNil(_) => "this act has no such party; leave it nil".to_owned(),
        Rejection::ExistsWithDifferentContent(_) => "this record id was used before, for something else".to_owned(),
        Rejection::UnknownParty(_) => "the party is not enrolled".to_owned(),
        _ => rejection.to_string(),
    }
}

/// What stands above a fault where it is defined.
fn comment(fault: &Fault) -> String {
    let value = fault.to_possible_value();
    let comment = value.and_then(|value| value.get_help().map(ToString::to_string)).unwrap_or_default();
    let mut letters = comment.chars();
    letters.next().into_iter().flat_map(char::to_lowercase).chain(letters).collect()
}

/// What neither the ledger nor the request is to blame for: a cause for each code, and what it means.
fn failures() -> [(Cause, &'static str); 17] {
    let (name, what, detail) = (String::new, String::new(), String::new());
    [
        (Cause::Submit(SubmitError::Unavailable { leader: None }), "no majority answered in time; it may be recorded"),
        (Cause::Submit(SubmitError::TooManyBytes { bytes: 0, bytes_max: 0 }), "the batch has too many bytes; split it"),
        (Cause::Submit(SubmitError::DiskFull), "a server's disk is full, or nearly so"),
        (Cause::Submit(SubmitError::MemoryFull { states_max: 0 }), "the server takes no more assets or positions"),
        (Cause::Submit(SubmitError::Stopped), "the server stops; ask another one"),
        (Cause::HandOver(HandOverError::Silent { name: name() }), "the server is silent, behind or without a vote"),
        (Cause::HandOver(HandOverError::NotTakenOver { name: name() }), "the server did not take over in time"),
        (Cause::Membership(MembershipError::UnknownServer(name())), "there is no such server"),
        (Cause::Membership(MembershipError::Silent { name: name() }), "servers that this needs do not answer"),
        (Cause::Membership(MembershipError::Refused(name())), "the new servers cannot follow those that there are"),
        (Cause::Storage(StorageError::Corrupt { what, detail }), "the server cannot use its data; ask another one"),
        (Cause::Overloaded(Overload::Connections), "the server has as much to do as it takes on"),
        (Cause::NotReady, "the server reaches no leader with a majority; ask another one"),
        (Cause::Removed, "the server was removed from the ledger; ask another one"),
        (Cause::NotAdded, "the server is a learner, or still to be added; ask another one"),
        (Cause::Quarantined { reason: name(), waits_for: name() }, "the server rebuilds its ledger; ask another one"),
        (Cause::Internal(name()), "a defect of the server, whose log says more"),
    ]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_code_that_a_server_can_send_is_described_and_no_other() {
        // In the file of all codes each stands in quotes, and behind it whether a retry may succeed.
        let source = include_str!("../errors.rs").replace("\", false)", "\", true)");
        let (before_each, _) = source.rsplit_once("\", true)").unwrap();
        let written = before_each.split("\", true)").map(|before| before.rsplit('"').next().unwrap());
        let sent: BTreeSet<&str> = written.chain(Rejection::ALL.iter().map(|rejection| rejection.name())).collect();
        let described: BTreeSet<String> = problems().map(|problem| problem.code).collect();
        assert_eq!(described.iter().map(String::as_str).collect::<BTreeSet<_>>(), sent);

        let description: serde_json::Value = serde_json::from_str(crate::http::openapi::text()).unwrap();
        let code = &description["components"]["schemas"]["Problem"]["properties"]["code"]["description"];
        for code_sent in sent {
            assert!(code.as_str().unwrap().contains(&format!("\n| `{code_sent}` | ")), "{code_sent}");
        }
    }

    #[test]
    fn a_code_means_the_same_whatever_the_cause() {
        let mut known = BTreeMap::new();
        for Problem { code, status, retryable, detail, .. } in problems() {
            assert!(!detail.is_empty() && !detail.contains(['|', '\n']), "{code}: {detail:?}");
            let first = *known.entry(code.clone()).or_insert((status, retryable));
            assert_eq!(first, (status, retryable), "{code}");
        }
    }
}
