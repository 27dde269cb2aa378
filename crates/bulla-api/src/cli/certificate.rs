//! `bulla certificate`: where an asset is and how it came there, with nothing left out, for anybody to check.

use std::path::{Path, PathBuf};

use bulla_client::{ClientError, GivenCertificate, Named, ProvenCustody, Time, check_party, verify_certificate};
use bulla_ledger::{State, lookup_keys};
use bulla_sealing::{Policy, VerifiedStates};
use clap::Subcommand;
use serde_json::{Value, json};

use super::asset_proof::{Asked, asked};
use super::exit::{proves_nothing, read_evidence};
use super::print::{count, print_document};
use super::receipt::record_json;
use super::{Exit, Failure, Printer, Servers};
use crate::logging::note;

#[derive(Debug, Subcommand)]
pub(crate) enum CertificateCommand {
    /// Get the certificate of an asset, verified against --policy
    Get {
        /// Its name or UUID
        asset: Named,
        /// Of an asset that is a quantity: of what this party has
        #[arg(long)]
        party: Option<Named>,
        /// Write it to this file rather than print it
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Verify a certificate against --policy. Asks no server, needs no network
    Verify {
        /// The file that holds the certificate
        file: PathBuf,
        /// The asset that it must be of: its name or UUID. Without it, whatever asset it is of is told
        #[arg(long)]
        asset: Option<Named>,
        /// Of an asset that is a quantity: the party that it must be of
        #[arg(long, requires = "asset")]
        party: Option<Named>,
    },
}

impl CertificateCommand {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        match self {
            CertificateCommand::Get { asset, party, out } => {
                let client = servers.client()?;
                let GivenCertificate { text, proven, payloads_erased } =
                    client.certificate(&asset, party.as_ref()).await.map_err(not_sealed)?;
                if payloads_erased > 0 {
                    note(&format!(
                        "the server says that the payload of {} was erased; `bulla receipt get` of a record names its notice",
                        count(payloads_erased, "record")
                    ));
                }
                match out {
                    None if printer.json() => {
                        let mut facts = facts(&proven);
                        facts["certificate"] = json!(text);
                        printer.show_json(&facts);
                    }
                    None => print_document(&text),
                    Some(out) => {
                        write(&out, &text)?;
                        show(&proven, printer);
                    }
                }
            }
            CertificateCommand::Verify { file, asset, party } => {
                let policy = servers.policy()?;
                let asked = asked(&policy, asset.as_ref(), party.as_ref())?;
                show(&verify(&file, &policy, asked)?, printer);
            }
        }
        Ok(Exit::Done)
    }
}

/// Verifies a certificate, and that it is of what was asked about.
fn verify(file: &Path, policy: &Policy, asked: Option<Asked>) -> Result<ProvenCustody, Failure> {
    let text = read_evidence(file, bulla_sealing::CERTIFICATE_BYTES_MAX)?;
    let proven = verify_certificate(&text, policy).map_err(|error| proves_nothing(file, &error, error.is_unknown()))?;
    let state = &proven.custody.state;
    match asked {
        Some((asset_id, party_id)) if !lookup_keys(asset_id, party_id).contains(&state.key()) => {
            let (file, subject) = (file.display(), subject(state));
            Err(Failure::no(format!("{file} is the certificate of {subject}, not of what --asset and --party name")))
        }
        Some((_, party_id)) => {
            check_party(state, party_id).map_err(|error| Failure::no(error.to_string()))?;
            Ok(proven)
        }
        None => Ok(proven),
    }
}

/// What a state is of.
fn subject(state: &State) -> String {
    match state {
        State::Position(position) if !position.party_id.is_nil() => {
            format!("what party {} has of asset {}", position.party_id, position.asset_id)
        }
        _ => format!("asset {}", state.asset_id()),
    }
}

fn show(proven: &ProvenCustody, printer: &Printer) {
    printer.show(&facts(proven), || format!("proven: {proven}"));
}

/// What a certificate proves, for programs.
fn facts(proven: &ProvenCustody) -> Value {
    let custody = &proven.custody;
    json!({
        "proven": true,
        "asset_id": custody.state.asset_id().to_string(),
        "state": state_json(&custody.state),
        "records": custody.records.iter().map(record_json).collect::<Vec<_>>(),
        "seal": seal_json(&proven.verified),
    })
}

pub(super) fn state_json(state: &State) -> Value {
    match state {
        State::Unique(unique) => json!({
            "owner": unique.owner.to_string(),
            "holder": unique.holder.to_string(),
            "retired": unique.retired,
            "seq": unique.seq,
            "last_leaf": unique.last_leaf,
        }),
        State::Position(position) => json!({
            "party": position.party_id.to_string(),
            "available": position.available.to_string(),
            "seq": position.seq,
            "last_leaf": position.last_leaf,
        }),
    }
}

pub(super) fn seal_json(verified: &VerifiedStates) -> Value {
    let signers: Vec<&str> = verified.sealed.nodes.iter().map(|signer| signer.name.as_str()).collect();
    json!({
        "height": verified.header.height,
        "closed": Time::from_micros(verified.header.closed_us),
        "size": verified.sealed.checkpoint.size,
        "table_id": verified.header.table_id,
        "state_root": verified.header.state_root.to_string(),
        "signed_by": signers,
    })
}

pub(super) fn write(out: &Path, text: &str) -> Result<(), Failure> {
    crate::files::write(out, text)
        .map_err(|error| Failure::caused(format_args!("cannot write to {}", out.display()), &error))
}

/// While nothing of an asset is sealed there is no proof, which is no fault of anybody.
pub(super) fn not_sealed(error: ClientError) -> Failure {
    match &error {
        ClientError::Refused(problem) if problem.code == "not_sealed" => Failure::unsealed(
            "there is no proof yet: not every server has signed; try again, and see `bulla cluster status`",
        ),
        _ => error.into(),
    }
}
