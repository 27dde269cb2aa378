//! `bulla promise`: a server's signed word before sealing, and whether it was kept.

use std::path::PathBuf;

use bulla_client::Time;
use bulla_sealing::{Fate, Policy, RECEIPT_BYTES_MAX, Verified, VerifiedPromise, verify_promise, verify_receipt};
use clap::Subcommand;
use serde_json::{Value, json};
use uuid::Uuid;

use super::connect::with_earlier;
use super::exit::{proves_nothing, read_evidence};
use super::print::print_document;
use super::{Exit, Failure, Printer, Servers};

#[derive(Debug, Subcommand)]
pub(crate) enum PromiseCommand {
    /// Get a server's promise that it has a record, verified against --policy. It is no receipt
    Get {
        /// The record id that was given or printed when it was recorded
        record_id: Uuid,
        /// Write it to this file rather than print it
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Verify a promise against --policy, and hold it against a receipt. Asks no server, needs no network
    Verify {
        /// The file that holds the promise
        file: PathBuf,
        /// A receipt of the promised record, or of one that stands in its place
        #[arg(long, value_name = "FILE")]
        receipt: Option<PathBuf>,
        /// A policy from before servers were added or removed, or the ledger was restored from a backup: promise and receipt
        /// may each be signed as it says, too
        #[arg(long, value_name = "FILE")]
        earlier_policy: Vec<PathBuf>,
    },
}

impl PromiseCommand {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        match self {
            PromiseCommand::Get { record_id, out } => {
                let promised = servers.client()?.promise(record_id).await?;
                match out {
                    None if printer.json() => {
                        let mut facts = facts(&promised.verified, None);
                        facts["promise"] = json!(promised.text);
                        printer.show_json(&facts);
                    }
                    None => print_document(&promised.text),
                    Some(out) => {
                        crate::files::write(&out, &promised.text).map_err(|error| {
                            Failure::caused(format_args!("cannot write the promise to {}", out.display()), &error)
                        })?;
                        show(&promised.verified, None, printer);
                    }
                }
                Ok(Exit::Done)
            }
            PromiseCommand::Verify { file, receipt, earlier_policy } => {
                let policies = with_earlier(&servers.policy()?, &earlier_policy)?;
                let promise = under_any(&policies, &read_evidence(&file, RECEIPT_BYTES_MAX)?, verify_promise)
                    .map_err(|error| proves_nothing(&file, &error, error.is_unknown()))?;
                let receipt = match &receipt {
                    Some(file) => Some(
                        under_any(&policies, &read_evidence(file, RECEIPT_BYTES_MAX)?, verify_receipt)
                            .map_err(|error| proves_nothing(file, &error, error.is_unknown()))?,
                    ),
                    None => None,
                };
                Ok(show(&promise, receipt.as_ref(), printer))
            }
        }
    }
}

/// What a text proves under the first of these policies that it satisfies, or why it proves nothing under the first one.
fn under_any<T, E>(policies: &[Policy], text: &[u8], verify: impl Fn(&[u8], &Policy) -> Result<T, E>) -> Result<T, E> {
    let (now, earlier) = policies.split_first().expect("the one of now is always there");
    verify(text, now).or_else(|error| earlier.iter().find_map(|policy| verify(text, policy).ok()).ok_or(error))
}

/// Says who promised what and when, and what the receipt makes of it.
fn show(verified: &VerifiedPromise, receipt: Option<&Verified>, printer: &Printer) -> Exit {
    let fate = receipt.map(|receipt| verified.held_against(receipt));
    printer.show(&facts(verified, fate.as_ref()), || match &fate {
        Some(fate) => format!("{verified}{fate}"),
        None => verified.to_string().trim_end().to_owned(),
    });
    match fate {
        Some(Fate::Broken(_)) => Exit::No,
        Some(Fate::NotComparable) => Exit::CouldNot,
        Some(Fate::Kept) | None => Exit::Done,
    }
}

/// The same for programs.
fn facts(verified: &VerifiedPromise, fate: Option<&Fate>) -> Value {
    let VerifiedPromise { node_name, promise } = verified;
    let word = fate.map(|fate| match fate {
        Fate::Kept => "kept",
        Fate::Broken(_) => "broken",
        Fate::NotComparable => "not_comparable",
    });
    json!({
        "promised_by": node_name,
        "time": Time::from_micros(promise.time_ms.saturating_mul(1_000)),
        "leaf_index": promise.leaf_index,
        "leaf_hash": promise.leaf_hash.to_string(),
        "table_id": promise.table_id,
        "origin": promise.origin,
        "fate": word,
        "what": fate.map(ToString::to_string),
    })
}
