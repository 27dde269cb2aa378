//! `bulla bench` against servers of its own: what it counts and checks, never how fast it was.

use std::process::Command;

use serde_json::Value;

/// What it tells of 600 transfers.
fn check(arguments: &str) -> Value {
    let arguments = format!("--json bench --transfers 600 --assets 1024 --parties 20 --batch 10 {arguments}");
    let output = Command::new(env!("CARGO_BIN_EXE_bulla-under-test")).args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");
    let told: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(told["blocks_verified"].as_u64().unwrap() >= 2, "{told}");
    told["measured"].clone()
}

#[test]
fn transfers_that_are_refused_or_repeated_do_not_count_as_recorded() {
    let measured = check("--callers 1 --rejections 25 --repeats 25 --goods quantity --format json");
    assert!((250..350).contains(&measured["transfers"].as_u64().unwrap()), "{measured}");
}

#[test]
fn single_requests_and_every_kind_of_question_are_measured_beside_the_load() {
    for question in ["history", "receipt", "proof", "nothing"] {
        let measured = check(&format!("--nodes 1 --callers 1 --singles 1 --readers 1 --question {question}"));
        assert_eq!(measured["transfers"], 600);
        assert!(measured["singles_ms"].is_object() && measured["read_ms"].is_object(), "{measured}");
    }
}

#[test]
fn all_is_where_it_must_be_with_several_requests_in_flight_and_everybody_at_a_rate() {
    let rates = "--rate 2000 --singles 2 --singles-rate 100 --readers 2 --read-rate 100";
    let measured = check(&format!("--nodes 1 --callers 2 --depth 3 {rates}"));
    assert_eq!(measured["transfers"], 600);
    assert!(measured["singles_ms"].is_object() && measured["read_ms"].is_object(), "{measured}");
}
