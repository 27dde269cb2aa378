//! Calls that prove what is so of an asset, and everything that led to it: verified before the caller sees them.

use bulla_ledger::{AssetId, CustodyError, PartyId, State};
use bulla_sealing::{Certificate, CertificateError, Policy};
use serde::Serialize;

use super::Client;
use crate::{ClientError, CustodyProofError, Named, ProvenAsset, ProvenCustody, check_party, verify_asset_proof};

/// A certificate that a server gave, verified.
#[derive(Debug, Clone)]
pub struct GivenCertificate {
    /// What anybody can verify.
    pub text: String,
    /// What it proves.
    pub proven: ProvenCustody,
    /// Of how many of its records the payload was erased. That is the server's word: the receipts of the notices prove it.
    pub payloads_erased: u64,
}

impl Client {
    /// What is so of an asset as of the last sealed block that the server has, with the text that proves it: of a unique asset
    /// itself, or of the units of a quantity asset that `party` has, or, without a party, that are outstanding. That there is
    /// no such asset is proven as well, and so is the block's header, which says when that was.
    ///
    /// # Errors
    /// [`ClientError::NoPolicy`] before anything is sent; [`ClientError::AssetProof`] when the proof does not prove, or
    /// proves something else than what was asked; [`ClientError::NotCounted`] when a party is named and the asset is unique.
    pub async fn asset_proof(
        &self,
        asset: &Named,
        party: Option<&Named>,
    ) -> Result<(String, ProvenAsset), ClientError> {
        let policy = self.policy.as_ref().ok_or(ClientError::NoPolicy)?;
        let (asset_id, party_id) = ids(policy, asset, party)?;
        let query = PartyQuery { party: party.cloned() };
        let text = self.text(&["v1", "assets", &asset.to_string(), "proof"], &query).await?;
        let proven = verify_asset_proof(text.as_bytes(), policy, asset_id, party_id)?;
        self.seen.agrees(&proven.verified.sealed.checkpoint, &text)?;
        proven.state.as_ref().map_or(Ok(()), |state| check_party(state, party_id))?;
        Ok((text, proven))
    }

    /// The certificate of an asset, or of the units of it that `party` has: what is so, and every record that led to it.
    ///
    /// # Errors
    /// [`ClientError::NoPolicy`] before anything is sent; [`ClientError::Certificate`] when it does not prove;
    /// [`ClientError::SomethingElse`] when it is of another asset or party; [`ClientError::NotCounted`] when a party is named and
    /// the asset is unique.
    pub async fn certificate(&self, asset: &Named, party: Option<&Named>) -> Result<GivenCertificate, ClientError> {
        let policy = self.policy.as_ref().ok_or(ClientError::NoPolicy)?;
        let (asset_id, party_id) = ids(policy, asset, party)?;
        let path = ["v1", "assets", &asset.to_string(), "certificate"];
        let mut query = CertificateQuery { party: party.cloned(), before: None };
        let (mut text, mut parts, mut earlier) = (String::new(), Vec::new(), None);
        let mut payloads_erased = 0_u64;
        // A long one comes in parts. Each must go on from the one before, so there is an end to what can come.
        loop {
            let answer = self.exchange.send(&path, |http, url| http.get(url).query(&query)).await?;
            let erased =
                answer.of_payloads.as_ref().and_then(|said| said.strip_prefix("erased; records=")?.parse().ok());
            payloads_erased = payloads_erased.saturating_add(erased.unwrap_or(0));
            let part = answer.text()?;
            let certificate = Certificate::parse(part.as_bytes()).map_err(CertificateError::from);
            let certificate = certificate.map_err(CustodyProofError::from)?;
            let verified = certificate.verify(policy).map_err(CustodyProofError::from)?;
            self.seen.agrees(&verified.sealed.checkpoint, &part)?;
            let (_, state) = &verified.states[0];
            let shown = || State::decode(state.as_deref().unwrap_or_default()).map_err(CustodyError::State);
            let after = earlier.map_or_else(shown, Ok).map_err(CustodyProofError::from)?;
            let leaves = certificate.records.iter().map(|record| record.leaf.as_slice());
            let records;
            (records, earlier) = after.before_all(leaves).map_err(CustodyProofError::from)?;
            query.before = records.last().map(|record| record.leaf_index);
            text += &part;
            parts.push(certificate);
            if earlier.is_none() {
                break;
            }
        }
        let proven = ProvenCustody::of(&parts, policy)?;
        let state = &proven.custody.state;
        check_party(state, party_id)?;
        let is_of_party = match state {
            State::Unique(_) => true,
            State::Position(position) => position.party_id == party_id.unwrap_or(PartyId::NIL),
        };
        match state.asset_id() == asset_id && is_of_party {
            true => Ok(GivenCertificate { text, proven, payloads_erased }),
            false => Err(ClientError::SomethingElse {
                asked: format!("asset {asset_id}"),
                answered: format!("asset {} and the position of {}", state.asset_id(), state.chain()),
            }),
        }
    }
}

#[derive(Serialize)]
struct PartyQuery {
    #[serde(skip_serializing_if = "Option::is_none")]
    party: Option<Named>,
}

#[derive(Serialize)]
struct CertificateQuery {
    #[serde(skip_serializing_if = "Option::is_none")]
    party: Option<Named>,
    /// Leaf of the last record of the part before.
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<u64>,
}

/// The ids that are asked about, in the policy's ledger.
fn ids(policy: &Policy, asset: &Named, party: Option<&Named>) -> Result<(AssetId, Option<PartyId>), ClientError> {
    let ledger_id = policy.ledger_id();
    Ok((asset.asset_id(ledger_id)?, party.map(|party| party.party_id(ledger_id)).transpose()?))
}
