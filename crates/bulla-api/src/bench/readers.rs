//! Readers: callers who ask who has what while it is moved.

use std::sync::Arc;
use std::time::Instant;

use bulla_client::{Client, Named, PageQuery};
use clap::ValueEnum;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::Wanted;
use super::choice::Chance;
use super::load::{Load, Pace};
use super::work::{Extent, Goods};
use crate::cli::Failure;

/// What readers ask.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Question {
    /// Who has a thing, or what a party has.
    Holder,
    /// The newest page of the history of that.
    History,
    /// The receipt of any transfer that is sealed, which the reader verifies. Readers begin when there is one.
    Receipt,
    /// The proof of who has it, which the reader verifies.
    Proof,
    /// Only whether the server lives: what HTTP alone takes, which bounds all single requests.
    Nothing,
}

/// Starts a reader with each of the clients. Resolves when they have asked all questions that are due before it is known what
/// the `last` transfer is; says when each was due and answered.
///
/// # Errors
/// When a question is not answered.
pub(super) async fn ask(
    clients: Vec<Client>,
    wanted: &Wanted,
    load: &Arc<Load>,
    last: &watch::Receiver<Option<u64>>,
) -> Result<Vec<(Instant, Instant)>, Failure> {
    let mut began = load.began;
    if let Some(sample) = &load.sample {
        sample.any(&mut Chance::new(0)).await;
        began = Instant::now();
    }
    let mut readers = JoinSet::new();
    for (turn, client) in (0..).zip(clients) {
        let (chance, pace) = (Chance::new(wanted.extent.callers + turn), wanted.readers.pace(began, turn));
        readers.spawn(read(client, wanted.extent, wanted.question, Arc::clone(load), chance, pace, last.clone()));
    }
    let mut answered = Vec::new();
    while let Some(ended) = readers.join_next().await {
        answered.append(&mut ended.expect("no reader panics")?);
    }
    Ok(answered)
}

/// One reader. It asks one question at least, each about any asset or party.
async fn read(
    client: Client,
    extent: Extent,
    question: Question,
    load: Arc<Load>,
    mut chance: Chance,
    mut pace: Pace,
    mut last: watch::Receiver<Option<u64>>,
) -> Result<Vec<(Instant, Instant)>, Failure> {
    let (mut answered, mut ended) = (Vec::new(), None);
    while answered.is_empty() || ended.is_none_or(|ended| pace.due < ended) {
        tokio::select! {
            biased;
            _known = last.changed(), if ended.is_none() => {
                ended = Some(Instant::now());
                continue;
            }
            () = pace.wait() => {}
        }
        let mut any = |of| extent.choice.below(of, &mut chance);
        let (asset, party) = match extent.goods {
            Goods::Unique => (extent.asset(any(extent.assets)), None),
            Goods::Quantity => (extent.asset(0), Some(Named::Id(extent.party(any(extent.parties)).0))),
        };
        let asset = Named::Id(asset.0);
        match (question, party.as_ref()) {
            (Question::Holder, None) => drop(client.asset(&asset).await?),
            (Question::Holder, Some(party)) => {
                drop(client.holdings(party, &PageQuery { limit: Some(1), after: None }).await?)
            }
            (Question::History, party) => drop(client.history(&asset, party, &PageQuery::default()).await?),
            (Question::Receipt, _) => {
                let sample = load.sample.as_ref().expect("it is kept for this question");
                drop(client.receipt(sample.any(&mut chance).await.0, false).await?)
            }
            (Question::Proof, party) => drop(client.asset_proof(&asset, party).await?),
            (Question::Nothing, _) => client.live().await?,
        }
        let now = Instant::now();
        answered.push((pace.answered(now), now));
    }
    Ok(answered)
}
