//! What proofs and certificates of the specification's vectors are said to show.

use bulla_client::{asset_shown, check_party, verify_asset_proof, verify_certificate};
use bulla_ledger::{AssetId, PartyId};
use bulla_sealing::Policy;
use serde_json::Value;

const CERTIFICATES: &str = include_str!("../../../../tests/golden/vectors/certificates.json");
const PROOFS: &str = include_str!("../../../../tests/golden/vectors/state-proofs.json");

/// A text of the case with this name, and its policy.
fn case(vectors: &str, name: &str, field: &str) -> (String, Policy) {
    let vectors: Value = serde_json::from_str(vectors).unwrap();
    let case = vectors["cases"].as_array().unwrap().iter().find(|case| case["name"] == name).unwrap();
    let policy = vectors["policies"][case["policy"].as_str().unwrap()].as_str().unwrap();
    (case[field].as_str().unwrap().to_owned(), Policy::parse(policy).unwrap())
}

#[test]
fn a_certificate_is_told_act_by_act() {
    let (text, policy) = case(CERTIFICATES, "a retired asset", "certificate");
    let proven = verify_certificate(text.as_bytes(), &policy).unwrap();
    for words in ["retired    yes", "title transferred", "custody transferred", "registered for"] {
        assert!(proven.to_string().contains(words), "{proven}");
    }
    let parties = [None, Some(PartyId::from_bytes([1; 16]))];
    assert_eq!(parties.map(|party| check_party(&proven.custody.state, party).is_ok()), [true, false]);
}

#[test]
fn a_proof_names_whose_units_it_shows() {
    for (name, words) in [("asked: what Anna has", "party      "), ("asked: what is outstanding", "in all")] {
        let (text, policy) = case(PROOFS, name, "proof");
        let (asset_id, party) = asset_shown(text.as_bytes()).unwrap();
        let proven = verify_asset_proof(text.as_bytes(), &policy, asset_id, party).unwrap();
        assert!(proven.to_string().contains(words), "{proven}");
    }
}

#[test]
fn a_newer_format_cannot_be_verified_and_a_broken_text_is_invalid() {
    let (certificate, policy) = case(CERTIFICATES, "a retired asset", "certificate");
    let (proof, _) = case(PROOFS, "asked: a retired asset", "proof");
    for (from, to, is_unknown) in [("@v1", "@v2", true), ("\npath ", "\nPath ", false)] {
        let [certificate, proof] = [&certificate, &proof].map(|text| text.replace(from, to).into_bytes());
        assert_eq!(verify_certificate(&certificate, &policy).unwrap_err().is_unknown(), is_unknown);
        assert_eq!(verify_asset_proof(&proof, &policy, AssetId::NIL, None).unwrap_err().is_unknown(), is_unknown);
    }
}
