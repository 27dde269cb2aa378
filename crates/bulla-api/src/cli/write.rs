//! What every command that records something takes, and how its answer is told.

use std::error::Error;

use bulla_client::{Act, Client, ClientError, Document, DocumentError, Named, Recorded, Stage, Time, TransferRequest};
use bulla_ledger::Name;
use clap::ValueEnum;
use serde_json::{Map, Value, json};
use uuid::Uuid;

use super::{Exit, Failure, Printer};
use crate::logging::note;

/// What every command that records something takes.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct WriteOptions {
    /// Your own UUID for this record: repeating the command with the same one changes nothing twice
    #[arg(long, value_name = "UUID")]
    record_id: Option<Uuid>,
    /// Anything worth keeping with the record, as a JSON object. The name of a new party, class or asset is added to
    /// it as `name`, for lists to show
    #[arg(long, value_name = "JSON", value_parser = document)]
    payload: Option<Document>,
    /// When it happened, if not just now (such as 2026-01-31T08:30:00Z)
    #[arg(long, value_name = "TIME")]
    event_time: Option<Time>,
    /// How far the record must have come before the command ends
    #[arg(long, value_name = "STAGE", default_value = "recorded")]
    wait: Wait,
}

/// How far a record must have come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Wait {
    /// A majority of the servers has it on disk
    #[default]
    Recorded,
    /// Every server has it and signed for it
    Sealed,
}

impl WriteOptions {
    /// Whether anything is to be kept with the record.
    pub(crate) fn has_payload(&self) -> bool {
        self.payload.is_some()
    }

    /// Records `request`, and prints what became of it.
    pub(crate) async fn record(
        &self,
        client: &Client,
        mut request: TransferRequest,
        printer: &Printer,
    ) -> Result<Exit, Failure> {
        let record_id = self.record_id.unwrap_or_else(Uuid::now_v7);
        request.record_id = Some(record_id);
        request.payload = self.payload_of(&request)?;
        request.event_time = self.event_time;
        let wait = match self.wait {
            Wait::Recorded => Stage::Recorded,
            Wait::Sealed => Stage::Sealed,
        };
        let recorded = client.submit(request, wait).await.map_err(|error| unrecorded(error, record_id))?;
        // Without an id from outside nobody can have recorded it before: the answer to a first attempt was lost.
        let before = recorded.repeated && self.record_id.is_some();
        printer.show(&recorded, || words(&recorded, before));
        match recorded.stage < wait {
            // What was recorded is printed above, so this is no failure to be told in place of it.
            true => {
                note("bulla: not every server has signed yet; `bulla cluster status` says whom it waits for");
                Ok(Exit::NotSealed)
            }
            false => Ok(Exit::Done),
        }
    }

    /// What is kept with the record. A server adds the name of what is made known only where there is no payload.
    fn payload_of(&self, request: &TransferRequest) -> Result<Option<Document>, Failure> {
        let made_known = match request.act {
            Act::Enroll => &request.party,
            Act::Define => &request.class,
            Act::Register => &request.asset,
            _ => &None,
        };
        match (&self.payload, made_known) {
            (Some(payload), Some(Named::Name(name))) => with_name(payload, name).map(Some),
            (payload, _) => Ok(payload.clone()),
        }
    }
}

/// The payload with this `name`. All else stays as it was written, to the byte.
fn with_name(payload: &Document, name: &str) -> Result<Document, Failure> {
    let failed = |error: &(dyn Error + 'static)| Failure::caused("the name cannot be added to the payload", error);
    let members: Map<String, Value> = serde_json::from_str(payload.as_str()).map_err(|error| failed(&error))?;
    match members.get("name") {
        None => {}
        Some(Value::String(same)) if Name::parse(same) == Name::parse(name) => return Ok(payload.clone()),
        // Lists show a name only if the id follows from it, and what is recorded stays.
        Some(_) => {
            return Err(Failure::could_not(format!(
                "the payload has another `name` than {name:?}: give the same one, or none, and it is added"
            )));
        }
    }
    let (comma, rest) = (if members.is_empty() { "" } else { "," }, &payload.as_str()[1..]);
    Document::parse(&format!("{{\"name\":{}{comma}{rest}", json!(name))).map_err(|error| failed(&error))
}

/// Why there is no record; or, where nobody knows whether there is one, how to repeat the command without making a second.
pub(super) fn unrecorded(error: ClientError, record_id: Uuid) -> Failure {
    match error {
        ClientError::Undecided { source, .. } => {
            Failure::from(*source).and(&format!("it may have been recorded; repeat with --record-id {record_id}"))
        }
        error => error.into(),
    }
}

/// What became of the request; `before` if an earlier command had recorded it.
fn words(recorded: &Recorded, before: bool) -> String {
    let stage = match (before, recorded.stage) {
        (false, Stage::Recorded) => "recorded",
        (false, Stage::Sealed) => "recorded and sealed",
        (true, Stage::Recorded) => "recorded before, so nothing changed; it stands",
        (true, Stage::Sealed) => "recorded and sealed before, so nothing changed; it stands",
    };
    format!(
        "{stage} as leaf {} of the ledger, in the table of block {}, at {}\nrecord id {}",
        recorded.leaf_index, recorded.height, recorded.time, recorded.record_id
    )
}

fn document(text: &str) -> Result<Document, String> {
    Document::parse(text).map_err(|error| match error {
        DocumentError::NotJson(_) | DocumentError::NotAnObject => {
            r#"a payload is a JSON object, such as {"note": "two scratches"}"#.to_owned()
        }
        error => error.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_gets_the_name_that_it_lacks_and_keeps_every_byte_of_its_own() {
        let named = |text: &str| with_name(&document(text).unwrap(), "\"Bob\"").unwrap().as_str().to_owned();
        assert_eq!(named(r#"{ "kg": 1.50 }"#), r#"{"name":"\"Bob\"", "kg": 1.50 }"#);
        assert_eq!(named("{ }"), r#"{"name":"\"Bob\"" }"#);
        let same = r#"{"name": "\"Bob\""}"#;
        assert_eq!(named(same), same);
        for other in [r#"{"name": "Robert"}"#, r#"{"name": null}"#] {
            assert!(with_name(&document(other).unwrap(), "Bob").is_err());
        }
    }
}
