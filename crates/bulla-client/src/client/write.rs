//! Calls that write: each under a record id that is fixed before the first attempt, and known to the caller after the last.

use std::time::Duration;

use bulla_ledger::Transfer;
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{RequestBuilder, Url};
use serde::Serialize;
use uuid::Uuid;

use super::Client;
use crate::exchange::Answer;
use crate::{
    ANSWERS_MEDIA_TYPE, AssetRequest, BatchAnswer, BatchRequest, ClassRequest, ClientError, CompactAnswer,
    EraseRequest, ItemAnswer, PartyRequest, Recorded, Stage, TRANSFERS_MEDIA_TYPE, TransferRequest,
};

impl Client {
    /// Makes a party known.
    ///
    /// # Errors
    /// [`ClientError::Refused`] with the ledger's reason, [`ClientError::Undecided`] when it may have been recorded all the
    /// same; others when no server did it.
    pub async fn enroll(&self, mut request: PartyRequest, wait: Stage) -> Result<Recorded, ClientError> {
        let record_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        self.post("parties", &request, record_id, wait).await
    }

    /// Makes an asset class known.
    ///
    /// # Errors
    /// As [`Client::enroll`].
    pub async fn define(&self, mut request: ClassRequest, wait: Stage) -> Result<Recorded, ClientError> {
        let record_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        self.post("classes", &request, record_id, wait).await
    }

    /// Registers an asset.
    ///
    /// # Errors
    /// As [`Client::enroll`].
    pub async fn register(&self, mut request: AssetRequest, wait: Stage) -> Result<Recorded, ClientError> {
        let record_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        self.post("assets", &request, record_id, wait).await
    }

    /// Does any one act.
    ///
    /// # Errors
    /// As [`Client::enroll`].
    pub async fn submit(&self, mut request: TransferRequest, wait: Stage) -> Result<Recorded, ClientError> {
        let record_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        self.post("transfers", &request, record_id, wait).await
    }

    /// Does several acts; the answers are in the order of the requests.
    ///
    /// # Errors
    /// [`ClientError::Refused`] when the batch is malformed, or atomic and one of it was rejected;
    /// [`ClientError::Undecided`] when it may have been recorded all the same.
    pub async fn submit_batch(&self, mut batch: BatchRequest, wait: Stage) -> Result<BatchAnswer, ClientError> {
        let record_ids: Vec<Uuid> =
            batch.transfers.iter_mut().map(|request| *request.record_id.get_or_insert_with(Uuid::now_v7)).collect();
        let request = |http: &reqwest::Client, url| begin(http, url, wait).json(&batch);
        let take = |answer: Answer| {
            let answers: BatchAnswer = answer.json()?;
            if answers.results.len() != record_ids.len() {
                return Err(answer.unintelligible("it has not one result for each transfer"));
            }
            for (result, record_id) in answers.results.iter().zip(&record_ids) {
                if let ItemAnswer::Recorded(recorded) = result {
                    same(*record_id, recorded.record_id)?;
                }
            }
            Ok(answers)
        };
        self.exchange.write(&["v1", "transfers"], record_ids.clone(), request, take).await
    }

    /// Does several acts that are encoded already, and takes compact answers, in the same order.
    ///
    /// # Errors
    /// As [`Client::submit_batch`].
    pub async fn submit_compact(
        &self,
        transfers: &[Transfer],
        atomic: bool,
    ) -> Result<Vec<CompactAnswer>, ClientError> {
        let body = bytes::Bytes::from(Vec::from_iter(transfers.iter().map(Transfer::encode)).into_flattened());
        let record_ids = transfers.iter().map(|transfer| transfer.record_id.0).collect();
        let request = |http: &reqwest::Client, url| {
            http.post(url)
                .query(&[("atomic", atomic)])
                .header(CONTENT_TYPE, TRANSFERS_MEDIA_TYPE)
                .header(ACCEPT, ANSWERS_MEDIA_TYPE)
                .body(body.clone())
        };
        let take = |answer: Answer| {
            let answers = CompactAnswer::decode_all(&answer.body)?;
            match answers.len() == transfers.len() {
                true => Ok(answers),
                false => Err(answer.unintelligible("it has not one answer for each transfer")),
            }
        };
        self.exchange.write(&["v1", "transfers"], record_ids, request, take).await
    }

    /// Has the payload of a record destroyed, on every server and for ever. The record and its proofs stay.
    ///
    /// # Errors
    /// As [`Client::enroll`].
    pub async fn erase(
        &self,
        record_id: Uuid,
        mut request: EraseRequest,
        wait: Stage,
    ) -> Result<Recorded, ClientError> {
        let notice_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        let path = ["v1", "records", &record_id.to_string(), "erase"];
        let request = |http: &reqwest::Client, url| begin(http, url, wait).json(&request);
        self.exchange.write(&path, vec![notice_id], request, |answer| recorded(notice_id, &answer)).await
    }

    async fn post(
        &self,
        list: &str,
        request: &impl Serialize,
        record_id: Uuid,
        wait: Stage,
    ) -> Result<Recorded, ClientError> {
        let request = |http: &reqwest::Client, url| begin(http, url, wait).json(request);
        self.exchange.write(&["v1", list], vec![record_id], request, |answer| recorded(record_id, &answer)).await
    }
}

/// Begins a call that may wait for sealing: then it takes as long as the server lets it, whatever other calls may take.
fn begin(http: &reqwest::Client, mut url: Url, wait: Stage) -> RequestBuilder {
    match wait {
        Stage::Recorded => http.post(url),
        Stage::Sealed => {
            url.query_pairs_mut().append_pair("wait", "sealed");
            http.post(url).timeout(SEALED_MAX)
        }
    }
}

/// Longer than any server can be told to let a call wait, which is an hour.
const SEALED_MAX: Duration = Duration::from_secs(3_700);

fn recorded(record_id: Uuid, answer: &Answer) -> Result<Recorded, ClientError> {
    let recorded: Recorded = answer.json()?;
    same(record_id, recorded.record_id)?;
    Ok(recorded)
}

fn same(asked: Uuid, answered: Uuid) -> Result<(), ClientError> {
    match asked == answered {
        true => Ok(()),
        false => {
            Err(ClientError::SomethingElse { asked: format!("record {asked}"), answered: format!("record {answered}") })
        }
    }
}
