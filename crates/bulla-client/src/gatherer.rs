//! The gatherer: single acts that the tasks of a program ask for at the same time travel in one request.

use std::sync::Arc;

use bulla_ledger::Transfer;
use uuid::Uuid;

use crate::failure::may_be_done;
use crate::rounds::{Rounds, Unanswered};
use crate::{BatchRequest, Client, ClientError, CompactAnswer, ItemAnswer, Problem, Recorded, Stage, TransferRequest};

/// The most acts in one request, and in the queue for the next one.
const ACTS_MAX: usize = 500;

/// An act with a longer payload goes alone, so that the others fit in what a server takes at once by default.
const PAYLOAD_BYTES_MAX: usize = 1 << 10;

/// Records single acts for many tasks, with one request for all that wait: an exchange over HTTP costs several times as much as
/// recording does. Clones share their requests.
///
/// Each act succeeds or fails by itself. One that comes while a request is under way waits for the answer to that, and for one
/// more for each 500 acts before it; one that is alone waits for nobody. Where a request fails as a whole, each of its acts
/// and of those behind it is sent by itself, under the same record id and with attempts of its own.
///
/// ```no_run
/// # use bulla_client::{Client, ClientError, Gatherer, TransferRequest};
/// # async fn example(client: Client, one: TransferRequest, another: TransferRequest) -> Result<(), ClientError> {
/// let gatherer = Gatherer::new(client);
/// let (one, another) = tokio::join!(gatherer.submit(one), gatherer.submit(another));
/// println!("leaves {} and {}", one?.leaf_index, another?.leaf_index);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Gatherer {
    client: Arc<Client>,
    in_json: Rounds<TransferRequest, ItemAnswer>,
    compact: Rounds<Transfer, CompactAnswer>,
}

impl Gatherer {
    /// Starts the tasks that send. They end after the last clone is dropped.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new(client: impl Into<Arc<Client>>) -> Gatherer {
        let client = client.into();
        let in_json = Rounds::start(client.clone(), ACTS_MAX, |client, transfers| async move {
            Ok(client.submit_batch(BatchRequest { atomic: false, transfers }, Stage::Recorded).await?.results)
        });
        let compact = Rounds::start(client.clone(), ACTS_MAX, |client, transfers| async move {
            client.submit_compact(&transfers, false).await
        });
        Gatherer { client, in_json, compact }
    }

    /// Does any one act, and resolves when it is recorded. To wait for its seal would hold up the others: [`Client::submit`]
    /// does that.
    ///
    /// # Errors
    /// As [`Client::submit`].
    pub async fn submit(&self, mut request: TransferRequest) -> Result<Recorded, ClientError> {
        let record_id = *request.record_id.get_or_insert_with(Uuid::now_v7);
        if request.payload.as_ref().is_some_and(|payload| payload.as_str().len() > PAYLOAD_BYTES_MAX) {
            return self.client.submit(request, Stage::Recorded).await;
        }
        match self.in_json.ask(request.clone()).await {
            Ok(ItemAnswer::Recorded(recorded)) => Ok(recorded),
            Ok(ItemAnswer::Problem(problem)) => Err(ClientError::Refused(Box::new(Problem { index: None, ..problem }))),
            Err(round) => after(round, record_id, self.client.submit(request, Stage::Recorded).await),
        }
    }

    /// Does one act that is encoded already.
    ///
    /// # Errors
    /// As [`Client::submit_compact`].
    pub async fn submit_compact(&self, transfer: Transfer) -> Result<CompactAnswer, ClientError> {
        match self.compact.ask(transfer).await {
            Ok(answer) => Ok(answer),
            Err(round) => {
                let alone = self.client.submit_compact(&[transfer], false).await;
                after(round, transfer.record_id.0, alone.map(|answers| answers[0]))
            }
        }
    }
}

/// What became of an act that was sent alone after its round: that it did not get through now does not say that it did not then.
fn after<T>(round: Unanswered, record_id: Uuid, alone: Result<T, ClientError>) -> Result<T, ClientError> {
    alone.map_err(|error| match round == Unanswered::MayBeDone && may_be_done(&error, true) {
        true => error.undecided(vec![record_id]),
        false => error,
    })
}
