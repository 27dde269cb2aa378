//! `bulla asset prove` and `verify`: what is so of an asset as of the last sealed block, and a file that shows it.

use std::path::{Path, PathBuf};

use bulla_client::{AssetProofError, Named, ProvenAsset, asset_shown, check_party, verify_asset_proof};
use bulla_ledger::{AssetId, LookupError, NameError, PartyId};
use bulla_sealing::{Policy, StateProof};
use serde_json::json;

use super::certificate::{not_sealed, seal_json, state_json, write};
use super::exit::{proves_nothing, read_evidence};
use super::{Exit, Failure, Printer, Servers};

/// Gets what proves the state of an asset, says what that is, and keeps it in a file when one is named.
pub(crate) async fn prove(
    servers: &Servers,
    asset: &Named,
    party: Option<&Named>,
    out: Option<PathBuf>,
    printer: &Printer,
) -> Result<Exit, Failure> {
    let (text, proven) = servers.client()?.asset_proof(asset, party).await.map_err(not_sealed)?;
    if let Some(out) = out {
        write(&out, &text)?;
    }
    Ok(show(&proven, printer))
}

/// Verifies such a file. Without an asset it says what the file shows, which a proof that there is none cannot.
pub(crate) fn verify(
    servers: &Servers,
    file: &Path,
    asset: Option<&Named>,
    party: Option<&Named>,
    printer: &Printer,
) -> Result<Exit, Failure> {
    let policy = servers.policy()?;
    let text = read_evidence(file, bulla_sealing::STATE_PROOF_BYTES_MAX)?;
    let (asset_id, party_id) =
        asked(&policy, asset, party)?.or_else(|| asset_shown(&text)).unwrap_or((AssetId::NIL, None));
    let proven = verify_asset_proof(&text, &policy, asset_id, party_id).map_err(|error| match error {
        AssetProofError::Lookup(LookupError::OtherKeys) if asset.is_none() && denies_an_asset(&text) => {
            Failure::could_not(format!(
                "{} proves that there is no asset of a name that it does not hold: give that name with --asset",
                file.display()
            ))
        }
        error => proves_nothing(file, &error, error.is_unknown()),
    })?;
    if let Some(state) = &proven.state {
        check_party(state, party_id).map_err(|error| Failure::no(error.to_string()))?;
    }
    Ok(show(&proven, printer))
}

/// Whether it is of the form that shows that there is no asset, whichever that is: two keys, and nothing under either.
fn denies_an_asset(text: &[u8]) -> bool {
    let absent = |proof: StateProof| proof.claims.len() == 2 && proof.claims.iter().all(|claim| claim.state.is_none());
    StateProof::parse(text).is_ok_and(absent)
}

/// What --asset and --party name in the ledger of this policy.
pub(super) fn asked(policy: &Policy, asset: Option<&Named>, party: Option<&Named>) -> Result<Option<Asked>, Failure> {
    let Some(asset) = asset else { return Ok(None) };
    let no_name = |error: NameError| Failure::caused("--asset or --party is no name of this ledger", &error);
    let party_id = party.map(|party| party.party_id(policy.ledger_id())).transpose().map_err(no_name)?;
    Ok(Some((asset.asset_id(policy.ledger_id()).map_err(no_name)?, party_id)))
}

/// An asset, and whose units of it.
pub(super) type Asked = (AssetId, Option<PartyId>);

fn show(proven: &ProvenAsset, printer: &Printer) -> Exit {
    let value = json!({
        "proven": true,
        "asset_id": proven.asset_id.to_string(),
        "party": proven.party.map(|party| party.to_string()),
        "state": proven.state.as_ref().map(state_json),
        "seal": seal_json(&proven.verified),
    });
    printer.show(&value, || format!("proven: {proven}"));
    Exit::Done
}
