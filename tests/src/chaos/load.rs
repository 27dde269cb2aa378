//! The load: callers who each hand one thing back and forth, and ask again until they are answered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bulla_client::{
    AssetRequest, ClassRequest, Client, ClientError, ClientOptions, Kind, Named, PartyRequest, Stage, TransferRequest,
};
use tokio::task::JoinSet;
use uuid::Uuid;

use super::history::{Answered, History};
use crate::embedded::until;

const PARTIES: [&str; 2] = ["Central stores", "Workshop"];

/// Callers at work.
pub struct Load {
    callers: JoinSet<Vec<Answered>>,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    answered: AtomicU64,
    failed: AtomicU64,
    stop: AtomicBool,
}

impl Load {
    /// Makes two parties and a thing for each caller known, unless they are, and has them begin. `round` is another one
    /// each time that this ledger has callers.
    pub async fn start(urls: &[String], callers: usize, round: u32) -> Load {
        let first = client(urls, 0);
        let known = |kind: u64, number: usize| Some(Uuid::from_u64_pair(kind, number as u64));
        for (number, party) in PARTIES.into_iter().enumerate() {
            let record_id = known(PARTY, number);
            let request = PartyRequest { record_id, party: party.into(), event_time: None, payload: None };
            first.enroll(request, Stage::Recorded).await.expect("a party");
        }
        let class = ClassRequest {
            record_id: known(CLASS, 0),
            class: "Tool".into(),
            kind: Kind::Unique,
            scale: None,
            event_time: None,
            payload: None,
        };
        first.define(class, Stage::Recorded).await.expect("a class");
        let mut load = Load { callers: JoinSet::new(), shared: Arc::default() };
        for caller in 0..callers {
            let asset = AssetRequest {
                record_id: known(ASSET, caller),
                asset: thing(caller),
                class: "Tool".into(),
                owner: Some(PARTIES[0].into()),
                event_time: None,
                payload: None,
            };
            first.register(asset, Stage::Recorded).await.expect("a thing");
            let series = (u64::from(round) << 32) + 1 + caller as u64;
            let caller = Caller { client: client(urls, caller), thing: thing(caller), series };
            load.callers.spawn(caller.call(load.shared.clone()));
        }
        load
    }

    /// Waits until `count` more calls were answered.
    pub async fn goes_on(&self, count: u64) {
        let before = self.shared.answered.load(Ordering::Relaxed);
        until("callers are answered", async || {
            (self.shared.answered.load(Ordering::Relaxed) >= before + count).then_some(())
        })
        .await;
    }

    /// How often a client has given up so far, after all its attempts.
    pub fn failed(&self) -> u64 {
        self.shared.failed.load(Ordering::Relaxed)
    }

    /// Lets every caller finish what it asked for.
    pub async fn end(self) -> History {
        self.shared.stop.store(true, Ordering::Relaxed);
        History(self.callers.join_all().await.into_iter().flatten().collect())
    }
}

/// Begins with another server each, and is not patient: another server may answer.
fn client(urls: &[String], caller: usize) -> Client {
    let mut urls = urls.to_vec();
    let first = caller % urls.len();
    urls.rotate_left(first);
    let mut options = ClientOptions::new(urls);
    options.timeout = Duration::from_secs(3);
    Client::new(options).expect("endpoints")
}

fn thing(caller: usize) -> Named {
    Named::from(format!("tag:TOOL-{caller}").as_str())
}

struct Caller {
    client: Client,
    thing: Named,
    /// The first half of its record ids.
    series: u64,
}

impl Caller {
    async fn call(self, shared: Arc<Shared>) -> Vec<Answered> {
        let Shared { answered, failed, stop } = &*shared;
        let mut calls = Vec::new();
        // In the end its thing is where it was.
        while !stop.load(Ordering::Relaxed) || calls.len() % 2 == 1 {
            let record_id = Uuid::from_u64_pair(self.series, calls.len() as u64);
            let from = calls.len() % 2;
            let request = TransferRequest {
                record_id: Some(record_id),
                asset: Some(self.thing.clone()),
                from: Some(PARTIES[from].into()),
                to: Some(PARTIES[1 - from].into()),
                ..TransferRequest::default()
            };
            let sent = Instant::now();
            let recorded = loop {
                match self.client.submit(request.clone(), Stage::Recorded).await {
                    Ok(recorded) => break recorded,
                    // The thing is where the caller left it, so the ledger has no reason to refuse.
                    Err(ClientError::Refused(problem)) if !problem.retryable => panic!("refused: {problem:?}"),
                    Err(_) => {
                        failed.fetch_add(1, Ordering::Relaxed);
                        tokio::time::sleep(BEFORE_ASKING_AGAIN).await;
                    }
                }
            };
            calls.push(Answered { record_id, leaf_index: recorded.leaf_index, sent, answered: Instant::now() });
            answered.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(BETWEEN_CALLS).await;
        }
        calls
    }
}

/// The first halves of record ids that no round has.
const PARTY: u64 = u64::MAX;
const CLASS: u64 = u64::MAX - 1;
const ASSET: u64 = u64::MAX - 2;
const BEFORE_ASKING_AGAIN: Duration = Duration::from_millis(20);
/// So that what they were told can be read back at every server in less time than they took.
const BETWEEN_CALLS: Duration = Duration::from_millis(5);
