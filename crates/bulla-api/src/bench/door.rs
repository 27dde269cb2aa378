//! Doors: by which way transfers come to a server, and whether each met its fate there.

use std::sync::Arc;

use bulla_client::{
    ANSWERS_MEDIA_TYPE, BatchAnswer, BatchRequest, Client, ClientError, CompactAnswer, Gatherer, ItemAnswer, Quantity,
    Stage, TRANSFERS_MEDIA_TYPE, TransferRequest,
};
use bulla_ledger::{Rejection, Transfer};
use bulla_node::{Answer, Batch, Item, Node};
use clap::ValueEnum;
use futures::future::try_join_all;
use tokio::sync::OnceCell;

use super::bare::{Bare, json};
use super::work::Fate;
use crate::cli::{Failure, chain};

/// How transfers travel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// 128 bytes for each.
    Compact,
    /// JSON.
    Json,
}

/// Where callers have transfers recorded.
pub(crate) enum Door {
    /// At servers, through the client library.
    Client(Format),
    /// At servers, one transfer at a time, through a gatherer that all callers share. It has the client of the first.
    Gathered(Format, OnceCell<Gatherer>),
    /// At the server with this host and port, over bare connections.
    Bare(Format, String),
    /// At a server that is part of this program.
    Embedded(Node),
}

/// A way through a door, for one request at a time.
pub(super) enum Line {
    Client(Format, Arc<Client>),
    Gathered(Format, Gatherer),
    Bare(Format, Bare),
    Embedded(Node),
}

impl Door {
    /// So many lines of one caller, connected.
    ///
    /// # Errors
    /// When no server answers.
    pub(super) async fn lines(&self, client: Client, count: u64) -> Result<Vec<Line>, Failure> {
        let client = Arc::new(client);
        let line = async |_| match self {
            Door::Client(format) => Ok(client.live().await.map(|()| Line::Client(*format, client.clone()))?),
            Door::Gathered(format, shared) => {
                let first = async || client.live().await.map(|()| Gatherer::new(client.clone()));
                Ok(Line::Gathered(*format, shared.get_or_try_init(first).await?.clone()))
            }
            Door::Bare(format, authority) => Ok(Line::Bare(*format, Bare::open(authority).await?)),
            Door::Embedded(node) => Ok(Line::Embedded(node.clone())),
        };
        try_join_all((0..count).map(line)).await
    }
}

impl Line {
    /// Sends transfers; says in which table the last one stands.
    ///
    /// # Errors
    /// When one has another fate than it should, or there is no answer.
    pub(super) async fn submit(&mut self, transfers: &[Transfer], fates: &[Fate]) -> Result<u64, Failure> {
        // The futures of the client library are large, and callers of the other doors would carry them too.
        match self {
            Line::Client(Format::Compact, client) => {
                of_compact(&Box::pin(client.submit_compact(transfers, false)).await?, fates)
            }
            Line::Client(Format::Json, client) => {
                of_json(&Box::pin(client.submit_batch(in_json(transfers), Stage::Recorded)).await?, fates)
            }
            Line::Gathered(Format::Compact, gatherer) => {
                of_compact(&[Box::pin(gatherer.submit_compact(transfers[0])).await?], fates)
            }
            Line::Gathered(Format::Json, gatherer) => {
                let answer = match Box::pin(gatherer.submit(request(&transfers[0]))).await {
                    Err(ClientError::Refused(problem)) if !problem.retryable => ItemAnswer::Problem(*problem),
                    recorded => ItemAnswer::Recorded(recorded?),
                };
                of_json(&BatchAnswer { results: vec![answer] }, fates)
            }
            Line::Bare(Format::Compact, bare) => {
                let body = Vec::from_iter(transfers.iter().map(Transfer::encode));
                let answers = bare.post(PATH, [TRANSFERS_MEDIA_TYPE, ANSWERS_MEDIA_TYPE], body.as_flattened()).await?;
                of_compact(
                    &CompactAnswer::decode_all(answers).map_err(|error| Failure::could_not(chain(&error)))?,
                    fates,
                )
            }
            Line::Bare(Format::Json, bare) => {
                let body = serde_json::to_vec(&in_json(transfers)).expect("a request is JSON");
                of_json(&json(bare.post(PATH, ["application/json"; 2], &body).await?)?, fates)
            }
            Line::Embedded(node) => {
                let items = transfers.iter().map(|&transfer| Item { transfer, payload: None }).collect();
                let answers = node.submit_batch(Batch { atomic: false, items }).await;
                of_embedded(&answers.map_err(|error| Failure::could_not(chain(&error)))?, fates)
            }
        }
    }
}

const PATH: &str = "/v1/transfers";

fn in_json(transfers: &[Transfer]) -> BatchRequest {
    BatchRequest { atomic: false, transfers: transfers.iter().map(request).collect() }
}

fn request(transfer: &Transfer) -> TransferRequest {
    TransferRequest {
        record_id: Some(transfer.record_id.0),
        asset: Some(transfer.asset_id.0.into()),
        from: Some(transfer.from.0.into()),
        to: Some(transfer.to.0.into()),
        quantity: transfer.quantity_asset.then(|| Quantity::from_units(transfer.quantity, 0)),
        ..TransferRequest::default()
    }
}

fn of_compact(answers: &[CompactAnswer], fates: &[Fate]) -> Result<u64, Failure> {
    let told = answers.iter().map(|answer| match *answer {
        CompactAnswer::Recorded { height, repeated, .. } => Ok((height, repeated)),
        CompactAnswer::Rejected { code } => {
            Err(Rejection::from_code(code).map_or("for an unknown reason", |reason| reason.name()))
        }
    });
    last_height(told, fates)
}

fn of_json(answers: &BatchAnswer, fates: &[Fate]) -> Result<u64, Failure> {
    let told = answers.results.iter().map(|answer| match answer {
        ItemAnswer::Recorded(recorded) => Ok((recorded.height, recorded.repeated)),
        ItemAnswer::Problem(problem) => Err(problem.code.as_str()),
    });
    last_height(told, fates)
}

fn of_embedded(answers: &[Answer], fates: &[Fate]) -> Result<u64, Failure> {
    let told = answers.iter().map(|answer| match answer {
        Answer::Recorded { height, repeated, .. } => Ok((*height, *repeated)),
        Answer::Rejected { rejection } => Err(rejection.name()),
    });
    last_height(told, fates)
}

/// Holds fates against what was told of each transfer: its height and whether it was there before, or why it is not.
fn last_height<'a>(
    told: impl ExactSizeIterator<Item = Result<(u64, bool), &'a str>>,
    fates: &[Fate],
) -> Result<u64, Failure> {
    if told.len() != fates.len() {
        return Err(Failure::no(format!("{} transfers have {} answers", fates.len(), told.len())));
    }
    told.zip(fates).try_fold(0, |last, (told, fate)| match (told, fate) {
        // A new one was there before if the client had to ask again.
        (Ok((height, _)), Fate::Recorded) | (Ok((height, true)), Fate::Repeated) => Ok(height.max(last)),
        (Err(why), Fate::Rejected(expected)) if why == expected.name() => Ok(last),
        (Err(why), Fate::Rejected(_)) => Err(Failure::no(format!("a transfer was refused for a wrong reason: {why}"))),
        (Ok(_), Fate::Repeated) => Err(Failure::no("a transfer was recorded a second time")),
        (Ok(_), Fate::Rejected(_)) => Err(Failure::no("a transfer was recorded that the rules forbid")),
        (Err(why), _) => Err(Failure::no(format!("a transfer that follows from those before it was refused: {why}"))),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_are_no_figures_when_a_transfer_meets_another_fate_than_its_own() {
        let check = |told| {
            [Fate::Recorded, Fate::Repeated, Fate::Rejected(Rejection::NotTheOwner)]
                .map(|fate| last_height([told].into_iter(), &[fate]).ok())
        };
        assert_eq!(check(Ok((7, false))), [Some(7), None, None]);
        assert_eq!(check(Ok((7, true))), [Some(7), Some(7), None]);
        assert_eq!(check(Err("not_the_owner")), [None, None, Some(0)]);
        assert_eq!(check(Err("unknown_asset")), [None, None, None]);
    }

    #[test]
    fn there_are_no_figures_when_a_transfer_has_no_answer() {
        assert!(last_height([Ok((7, false))].into_iter(), &[Fate::Recorded; 2]).is_err());
    }
}
