//! Parts of blocks from a peer: a long one piece by piece, and short ones in runs.
//!
//! A ledger with little to do has very many small blocks. Asked for one by one, they would come no faster than messages go
//! there and back, which need not be faster than new ones are made.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bulla_storage::{Ledger, StorageError};
use bytes::Bytes;
use tokio::time::sleep;

use crate::engine::{AskError, ask_peer};
use crate::message::{Part, Reply, Request};
use crate::pull::PullError;
use crate::silence::{LOOK_AGAIN, falls_silent};
use crate::transport::{Lane, NodeId, Transport};

/// Bytes of a block that travel in one message.
pub(crate) const PIECE_BYTES: u32 = 1 << 20;

/// Room is made for so much of what a peer announces, before any of it has come.
const BELIEVED_BYTES_MAX: u64 = 64 << 20;

/// How long one piece may take.
const PIECE: Duration = Duration::from_secs(30);

/// How soon a peer says that it lives: pieces may be on their way before that.
const SIGN_OF_LIFE: Duration = Duration::from_secs(5);

/// The most blocks in a run: the sender reads and checks each.
const RUN_MAX: usize = 256;

/// Fetches one part of blocks that are wanted in the order of their heights. Long ones may be on their way together.
pub(crate) struct Fetcher<'a> {
    transport: &'a dyn Transport,
    part: Part,
    upto_height: u64,
    ahead: Mutex<BTreeMap<NodeId, Ahead>>,
}

/// What is left of the last run of a peer.
#[derive(Default)]
struct Ahead {
    parts: BTreeMap<u64, Vec<u8>>,
    /// It is asked for no run that begins lower.
    runs_from: u64,
    /// Held while it is asked for a run, which may bring what others want.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// How often it left such a question unanswered.
    silences: u64,
}

impl<'a> Fetcher<'a> {
    pub(crate) fn new(transport: &'a dyn Transport, part: Part, upto_height: u64) -> Fetcher<'a> {
        Fetcher { transport, part, upto_height, ahead: Mutex::default() }
    }

    /// The part as a peer has it, or had it when an earlier one was asked for. Whoever asks again is given what it has now.
    pub(crate) async fn fetch(&self, from: NodeId, height: u64) -> Result<Vec<u8>, PullError> {
        match self.in_a_run(from, height).await? {
            Some(part) => Ok(part),
            None => self.alone(from, height).await,
        }
    }

    /// Whether the part has come already, so that [`Self::fetch`] gives what the peer had some time ago.
    pub(crate) fn has(&self, from: NodeId, height: u64) -> bool {
        self.ahead_of(from, |ahead| ahead.parts.contains_key(&height))
    }

    async fn in_a_run(&self, from: NodeId, height: u64) -> Result<Option<Vec<u8>>, PullError> {
        let (turn, silences) = self.ahead_of(from, |ahead| (ahead.turn.clone(), ahead.silences));
        let _turn = turn.lock().await;
        if self.ahead_of(from, |ahead| ahead.silences > silences) {
            let source = AskError::Unanswered("its sender has just been waited for in vain".to_owned());
            return Err(PullError::Fetch { height, source });
        }
        if self.ahead_of(from, |ahead| height >= ahead.runs_from) {
            self.no_run_below(from, height + 1);
            let run = self.run(from, height).await.inspect_err(|_| self.ahead_of(from, |ahead| ahead.silences += 1))?;
            self.no_run_below(from, height + run.len() as u64);
            self.ahead_of(from, |ahead| ahead.parts = (height..).zip(run).collect());
        }
        Ok(self.ahead_of(from, |ahead| ahead.parts.remove(&height)))
    }

    async fn alone(&self, from: NodeId, height: u64) -> Result<Vec<u8>, PullError> {
        let part = fetch_whole(self.transport, from, height, self.part).await?;
        // After a long one the next is most likely long as well, and the peer would make it only to find that out.
        if part.len() > PIECE_BYTES as usize {
            self.no_run_below(from, height + 2);
        }
        Ok(part)
    }

    fn no_run_below(&self, from: NodeId, height: u64) {
        self.ahead_of(from, |ahead| ahead.runs_from = ahead.runs_from.max(height));
    }

    fn ahead_of<T>(&self, from: NodeId, with: impl FnOnce(&mut Ahead) -> T) -> T {
        with(self.ahead.lock().expect(NO_PANIC).entry(from).or_default())
    }

    async fn run(&self, from: NodeId, height: u64) -> Result<Vec<Vec<u8>>, PullError> {
        let request = Request::Run { height, upto_height: self.upto_height, part: self.part };
        match ask(self.transport, from, &request).await {
            Ok((Reply::Run(parts), _)) => Ok(parts),
            // An earlier release knows no runs. If anything else is wrong, it is said again.
            Ok(_) | Err(AskError::Failed(_)) => Ok(Vec::new()),
            Err(source) => Err(PullError::Fetch { height, source }),
        }
    }
}

/// What a peer is sent that asks for a run: the parts of these blocks, up to the first that does not fit in the message or
/// cannot be read.
pub(crate) fn run_of(ledger: &Ledger, heights: impl Iterator<Item = u64>, part: Part) -> Vec<Vec<u8>> {
    let mut room = PIECE_BYTES as usize;
    let fitting = |height| {
        let bytes = whole_within(ledger, height, part, room).ok().flatten()?;
        room -= bytes.len();
        Some(bytes)
    };
    heights.take(RUN_MAX).map_while(fitting).collect()
}

fn whole_within(ledger: &Ledger, height: u64, part: Part, room: usize) -> Result<Option<Vec<u8>>, StorageError> {
    let bytes = match part {
        Part::Block if ledger.block_len(height)? > room as u64 => return Ok(None),
        Part::Block => {
            // The peer could do nothing with a damaged one.
            ledger.checkpoint_from_disk(height)?;
            ledger.read_block(height, 0, room)?
        }
        Part::Side => ledger.side_data(height)?,
    };
    Ok((bytes.len() <= room).then(|| bytes.into()))
}

/// One part of a block as a peer has it, piece by piece.
pub(crate) async fn fetch_whole(
    transport: &dyn Transport,
    from: NodeId,
    height: u64,
    part: Part,
) -> Result<Vec<u8>, PullError> {
    let fetch = |source| PullError::Fetch { height, source };
    let length = match ask(transport, from, &Request::Length { height, part }).await.map_err(fetch)? {
        (Reply::Length(length), _) => length,
        (other, _) => {
            return Err(fetch(AskError::Failed(format!("unexpected answer {other:?}"))));
        }
    };
    let mut whole = Vec::with_capacity(length.min(BELIEVED_BYTES_MAX) as usize);
    while (whole.len() as u64) < length {
        let request = Request::Piece { height, part, offset: whole.len() as u64, length: PIECE_BYTES };
        match ask(transport, from, &request).await.map_err(fetch)? {
            (Reply::Piece, piece) if !piece.is_empty() => {
                whole.extend_from_slice(&piece);
            }
            (other, _) => {
                return Err(fetch(AskError::Failed(format!("unexpected answer {other:?}"))));
            }
        }
    }
    Ok(whole)
}

/// One message there and back, for as long as the peer is seen to live.
async fn ask(transport: &dyn Transport, from: NodeId, request: &Request) -> Result<(Reply, Bytes), AskError> {
    let silent = async {
        sleep(LOOK_AGAIN).await;
        falls_silent(transport, from, SIGN_OF_LIFE).await
    };
    tokio::select! {
        biased;
        answer = ask_peer(transport, Lane::Blocks, from, request, PIECE) => answer,
        silent = silent => Err(AskError::Unanswered(silent.to_string())),
    }
}

const NO_PANIC: &str = "parts are only put in and taken out";
