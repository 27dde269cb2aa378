//! `bulla record`: one record by its id, and the erasure of what was said about it.

use std::io::{self, BufRead, IsTerminal};

use bulla_client::{Client, EraseRequest, RecordAnswer, RecordView, Stage};
use clap::Subcommand;
use uuid::Uuid;

use super::asset::what;
use super::visible::{indented, one_line};
use super::{Exit, Failure, Names, Printer, Servers};
use crate::logging::note;

#[derive(Debug, Subcommand)]
pub(crate) enum RecordCommand {
    /// Show a record, and whether its payload was erased
    Show {
        /// The record id that was given or printed when it was recorded
        record_id: Uuid,
        /// Include what was kept with the record
        #[arg(long)]
        payload: bool,
    },
    /// Destroy what was kept with a record, on every server and for ever
    ///
    /// The record stays, and every receipt of it stays valid. Nobody can read the payload from now on; its bytes leave
    /// the servers' disks within an hour, or the time that they are configured with.
    Erase {
        /// The record id
        record_id: Uuid,
        /// Why. Kept for ever, so it should not repeat what is erased
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Do not ask whether that is meant
        #[arg(long)]
        yes: bool,
    },
}

impl RecordCommand {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        let client = servers.client()?;
        match self {
            RecordCommand::Show { record_id, payload } => {
                let answer = client.record(record_id, payload).await?;
                let whom = match &answer {
                    RecordAnswer::Recorded(record) if !printer.json() => whom(&client, record).await,
                    _ => String::new(),
                };
                printer.show(&answer, || words(&answer, &whom));
            }
            RecordCommand::Erase { record_id, reason, yes } => {
                if !yes {
                    confirm(record_id)?;
                }
                let request = EraseRequest { record_id: None, reason };
                let recorded = client.erase(record_id, request, Stage::Recorded).await?;
                printer.show(&recorded, || {
                    format!("the payload of record {record_id} is erased; the notice is leaf {}", recorded.leaf_index)
                });
            }
        }
        Ok(Exit::Done)
    }
}

/// Lets a person type the record id again: nothing brings the payload back.
fn confirm(record_id: Uuid) -> Result<(), Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::could_not("erasing cannot be taken back; say --yes if that is meant"));
    }
    note(&format!("This destroys the payload of record {record_id} on every server. Nothing brings it back."));
    note("Type the record id to go on:");
    let mut typed = String::new();
    io::stdin()
        .lock()
        .read_line(&mut typed)
        .map_err(|error| Failure::caused("what was typed cannot be read", &error))?;
    match typed.trim().parse() == Ok(record_id) {
        true => Ok(()),
        false => Err(Failure::could_not("that is another record id; nothing was erased")),
    }
}

/// What a record speaks of, as people call it: a line for each.
async fn whom(client: &Client, record: &RecordView) -> String {
    let mut names = Names::new(client);
    let mut text = String::new();
    if let Some(asset) = record.asset_id {
        text += &format!("\nasset    {}", names.asset(asset).await);
    }
    if let Some(class) = record.class_id {
        text += &format!("\nclass    {}", names.class(class).await);
    }
    for (word, party) in [("party", record.party_id), ("from", record.from), ("to", record.to)] {
        if party.is_some() {
            text += &format!("\n{word:<8} {}", names.party(party).await);
        }
    }
    text
}

fn words(answer: &RecordAnswer, whom: &str) -> String {
    match answer {
        RecordAnswer::Rejected(rejected) => format!("refused for good: {}", one_line(&rejected.problem.to_string())),
        RecordAnswer::Recorded(record) => {
            let mut text = format!("{} at leaf {}, {}{whom}", what(record), record.leaf_index, record.time);
            if let Some(subject) = record.subject_id {
                text += &format!("\nabout record {subject}");
            }
            match (&record.payload, &record.erased) {
                (_, Some(erased)) => {
                    text += &format!("\npayload erased: notice at leaf {}, {}", erased.leaf_index, erased.time);
                }
                (Some(payload), None) => text += &format!("\nwith {}", indented(payload.as_str(), 5)),
                (None, None) => {}
            }
            text
        }
    }
}
