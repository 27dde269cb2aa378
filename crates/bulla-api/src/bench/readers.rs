//! Readers: callers who ask who has what while it is moved.

use std::sync::Arc;
use std::time::Instant;

use bulla_client::{AssetView, Client, HoldingView, Named, Page, PageQuery};
use clap::ValueEnum;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::Wanted;
use super::bare::{Bare, json};
use super::choice::Chance;
use super::door::Door;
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
    /// The receipt of the first transfer of any request that is sealed, which the reader verifies. Readers begin when there is one.
    Receipt,
    /// The proof of who has it, which the reader verifies.
    Proof,
    /// Only whether the server lives: what HTTP alone takes, which bounds all single requests.
    Nothing,
}

/// What one reader asks, and by which way.
pub(super) enum Reader {
    Client(Question, Box<Client>),
    BareHolder(Bare),
    BareNothing(Bare),
}

impl Reader {
    /// # Errors
    /// When no server answers.
    pub(super) async fn connect(client: Client, wanted: &Wanted) -> Result<Reader, Failure> {
        Ok(match (&wanted.door, wanted.question) {
            (Door::Bare(_, authority), Question::Holder) => Reader::BareHolder(Bare::open(authority).await?),
            (Door::Bare(_, authority), Question::Nothing) => Reader::BareNothing(Bare::open(authority).await?),
            (_, question) => client.live().await.map(|()| Reader::Client(question, client.into()))?,
        })
    }

    /// Asks once: about an asset, or what a party has of it.
    async fn ask(
        &mut self,
        asset: Named,
        party: Option<Named>,
        load: &Load,
        chance: &mut Chance,
    ) -> Result<(), Failure> {
        match (self, party.as_ref()) {
            (Reader::Client(Question::Holder, client), None) => drop(client.asset(&asset).await?),
            (Reader::Client(Question::Holder, client), Some(party)) => {
                drop(client.holdings(party, &PageQuery { limit: Some(1), after: None }).await?)
            }
            (Reader::Client(Question::History, client), party) => {
                drop(client.history(&asset, party, &PageQuery::default()).await?)
            }
            (Reader::Client(Question::Receipt, client), _) => {
                let sample = load.sample.as_ref().expect("it is kept for this question");
                drop(client.receipt(sample.any(chance).await.0, false).await?)
            }
            (Reader::Client(Question::Proof, client), party) => drop(client.asset_proof(&asset, party).await?),
            (Reader::Client(Question::Nothing, client), _) => client.live().await?,
            (Reader::BareHolder(bare), None) => {
                drop(json::<AssetView>(bare.get(&format!("/v1/assets/{asset}")).await?)?)
            }
            (Reader::BareHolder(bare), Some(party)) => {
                drop(json::<Page<HoldingView>>(bare.get(&format!("/v1/parties/{party}/holdings?limit=1")).await?)?)
            }
            (Reader::BareNothing(bare), _) => _ = bare.get("/livez").await?,
        }
        Ok(())
    }
}

/// Starts all readers. Resolves when they have asked all questions that are due before it is known what
/// the `last` transfer is; says when each was due and answered.
///
/// # Errors
/// When a question is not answered.
pub(super) async fn ask(
    all: Vec<Reader>,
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
    for (turn, reader) in (0..).zip(all) {
        let (chance, pace) = (Chance::new(wanted.extent.callers + turn), wanted.readers.pace(began, turn));
        readers.spawn(read(reader, wanted.extent, Arc::clone(load), chance, pace, last.clone()));
    }
    let mut answered = Vec::new();
    while let Some(ended) = readers.join_next().await {
        answered.append(&mut ended.expect("no reader panics")?);
    }
    Ok(answered)
}

/// One reader. It asks one question at least, each about any asset or party.
async fn read(
    mut reader: Reader,
    extent: Extent,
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
        reader.ask(Named::Id(asset.0), party, &load, &mut chance).await?;
        let now = Instant::now();
        answered.push((pace.answered(now), now));
    }
    Ok(answered)
}
