//! The blocks of a ledger that is rebuilt: several are on their way while one is verified, and those before it are folded in.
//!
//! ```text
//!  bring    7 ────────▶  10 ────────▶      the peer reads and checks it, sends it, and this disk takes it
//!              8 ────────▶  11 ────────▶
//!                 9 ────────▶
//!  verify               7  8  9  10        from the disk, on top of the log before it
//!  fold                    7  8  9  10
//! ```
//! What was brought ahead is a partial file until it is its turn, and so never passes for this server's own. See decision 84.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use bulla_sealing::Frontier;
use bulla_storage::{Adoption, CheckedBlock, Lacking, StagedBlock, StagedProof, StorageError, Store};
use futures::{StreamExt, stream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use crate::fetch::Fetcher;
use crate::message::Part;
use crate::pull::{PullError, receive};
use crate::rebuild::{AGAIN, NotYet, Rebuild, wrong};
use crate::transport::NodeId;

/// Blocks that are brought beside the one whose turn it is.
const AHEAD_MAX: usize = 2;

/// Verified blocks in memory that wait to be folded in.
const VERIFIED_MAX: usize = 2;

/// A block that is on its way, and who sends it. Fails if it does not come, or need not.
type Coming = oneshot::Receiver<(NodeId, StagedBlock)>;

/// One attempt to get what is lacking.
struct Refill<'a> {
    rebuild: &'a Rebuild<'a>,
    /// Who is asked first. If it sends no block, whoever has a good one takes its place.
    first: AtomicU64,
    blocks: Fetcher<'a>,
    sides: Fetcher<'a>,
}

impl Rebuild<'_> {
    /// Folds in what is lacking while more of it comes.
    pub(crate) async fn fetch_and_fold(&self, first: NodeId, adoption: Adoption) -> Result<Adoption, NotYet> {
        let (lacking, log) = (adoption.lacking(), adoption.log().clone());
        let (coming, to_verify) = mpsc::channel(AHEAD_MAX);
        let (verified, to_fold) = mpsc::channel(VERIFIED_MAX);
        let fetcher = |part| Fetcher::new(&**self.fence, part, lacking.sides.end.saturating_sub(1));
        let refill =
            Refill { rebuild: self, first: first.into(), blocks: fetcher(Part::Block), sides: fetcher(Part::Side) };
        let ((), fetched, folded) = tokio::join!(
            refill.bring_ahead(lacking.blocks.clone(), &coming),
            refill.verify(&lacking, log, to_verify, verified),
            self.fold(adoption, to_fold),
        );
        match (fetched, folded) {
            (Ok(()), Ok(adoption)) => Ok(adoption),
            (Err(not_yet), Ok(adoption)) => {
                self.blocking(move |store| store.ledger().give_up(adoption)).await.map_err(wrong)?;
                Err(not_yet)
            }
            (_, Err(why)) => {
                // What came meanwhile would pass for this server's own at the next attempt.
                lacking.blocks.into_iter().try_for_each(|came| self.store.ledger().unstage(came)).map_err(wrong)?;
                Err(why)
            }
        }
    }

    /// Folds in what is verified, one height after the other, until no more comes.
    async fn fold(
        &self,
        mut adoption: Adoption,
        mut verified: mpsc::Receiver<Option<CheckedBlock>>,
    ) -> Result<Adoption, NotYet> {
        while let Some(block) = verified.recv().await {
            let fold = move |store: &Store| store.ledger().adopt_next(adoption, block);
            adoption = self.blocking(fold).await.map_err(wrong)?;
        }
        Ok(adoption)
    }
}

impl Refill<'_> {
    /// Brings blocks before it is their turn, until no more are wanted. What fails is tried again then, and told. What was
    /// begun is waited for, so that nothing is written behind the back of the next attempt.
    async fn bring_ahead(&self, heights: Range<u64>, coming: &mpsc::Sender<Coming>) {
        let wanted = stream::unfold(heights, move |mut heights| async move {
            let (height, (came, comes)) = (heights.next()?, oneshot::channel());
            coming.send(comes).await.ok()?;
            Some(((height, came), heights))
        });
        let all = wanted.for_each_concurrent(None, |(height, came)| async move {
            let (store, from) = (&self.rebuild.store, self.first());
            if !store.ledger().is_staged(height)
                && store.has_room().unwrap_or(false)
                && let Ok(file) = self.bring(from, height).await
            {
                let _nobody_waits = came.send((from, file));
            }
        });
        all.await;
    }

    /// Stages what is lacking, each block verified on top of the log before it. Own blocks are good where all have signed
    /// them; all others come from peers.
    async fn verify(
        &self,
        lacking: &Lacking,
        mut log: Frontier,
        mut coming: mpsc::Receiver<Coming>,
        verified: mpsc::Sender<Option<CheckedBlock>>,
    ) -> Result<(), NotYet> {
        for height in lacking.sides.clone() {
            while !self.rebuild.store.has_room().map_err(wrong)? {
                if verified.is_closed() {
                    // Folding failed, and says why.
                    return Ok(());
                }
                self.rebuild.tell("room on its disk".into());
                sleep(AGAIN).await;
            }
            self.rebuild.tell(format!("block {height} of {} to be verified", lacking.sides.end - 1));
            let mut block = None;
            if lacking.blocks.contains(&height) {
                let came = coming.recv().await.expect("each block that is lacking is announced").await;
                let (sender, came) = came.ok().unzip();
                let (from, fetched) = self.fetch_block(sender.unwrap_or(self.first()), height, &log, came).await?;
                if sender.is_none() {
                    self.first.store(from, Ordering::Relaxed);
                }
                log = fetched.log.clone();
                block = Some(fetched);
            } else {
                self.fetch_side(self.first(), height).await.map_err(pulled)?;
            }
            if verified.send(block).await.is_err() {
                // Folding failed, and says why.
                break;
            }
        }
        Ok(())
    }

    /// Fetches a block, unless it just `came` from `first`, stages and verifies it. Tells who had a good one.
    async fn fetch_block(
        &self,
        first: NodeId,
        height: u64,
        before: &Frontier,
        mut came: Option<StagedBlock>,
    ) -> Result<(NodeId, CheckedBlock), NotYet> {
        if came.is_none() && self.rebuild.store.ledger().is_staged(height) {
            self.fetch_side(first, height).await.map_err(pulled)?;
            match self.check(height, before).await {
                Ok(block) if block.proof == StagedProof::Sealed => return Ok((first, block)),
                // One that the disk cannot read is as good as damaged: the others have it.
                Ok(_) | Err(StorageError::BadBlock { .. } | StorageError::Io { .. }) => {
                    self.rebuild.blocking(move |store| store.set_aside_staged(height)).await.map_err(wrong)?;
                }
                Err(error) => return Err(wrong(error)),
            }
        }
        let mut why = NotYet::Wait("another server that answers".into());
        for peer in std::iter::once(first).chain(self.rebuild.peers().filter(|peer| *peer != first)) {
            why = match self.fetch_from(peer, height, before, came.take()).await {
                Ok(block) => match block.proof {
                    StagedProof::Sealed | StagedProof::Agreed => return Ok((peer, block)),
                    StagedProof::TooFew(few) => NotYet::Wait(format!("more signatures of block {height}: {few}")),
                },
                Err(error) => {
                    tracing::warn!(peer, height, %error, "a server sent no good block");
                    pulled(error)
                }
            };
        }
        Err(why)
    }

    async fn fetch_from(
        &self,
        peer: NodeId,
        height: u64,
        before: &Frontier,
        came: Option<StagedBlock>,
    ) -> Result<CheckedBlock, PullError> {
        let is_old = self.sides.has(peer, height);
        self.fetch_side(peer, height).await?;
        let file = match came {
            Some(file) => file,
            None => self.bring(peer, height).await?,
        };
        self.rebuild.blocking(move |_| file.finish()).await?;
        let block = self.check(height, before).await?;
        if !(is_old && matches!(block.proof, StagedProof::TooFew(_))) {
            return Ok(block);
        }
        // Its signatures may have become more since the run that brought them.
        self.fetch_side(peer, height).await?;
        Ok(self.check(height, before).await?)
    }

    /// Has a block of a peer on this disk, not staged yet.
    async fn bring(&self, peer: NodeId, height: u64) -> Result<StagedBlock, PullError> {
        let block = self.blocks.fetch(peer, height).await?;
        Ok(self.rebuild.blocking(move |store| receive(store.ledger(), height, &block)?.synced()).await?)
    }

    async fn fetch_side(&self, peer: NodeId, height: u64) -> Result<(), PullError> {
        let side = self.sides.fetch(peer, height).await?;
        Ok(self.rebuild.blocking(move |store| store.ledger().stage_side(height, &side)).await?)
    }

    fn first(&self) -> NodeId {
        self.first.load(Ordering::Relaxed)
    }

    async fn check(&self, height: u64, before: &Frontier) -> Result<CheckedBlock, StorageError> {
        let before = before.clone();
        self.rebuild.blocking(move |store| store.ledger().check_staged(height, &before)).await
    }
}

fn pulled(error: PullError) -> NotYet {
    match error {
        PullError::Fetch { .. } | PullError::AnotherLeads | PullError::NoRoom | PullError::Stopped => {
            NotYet::Wait(error.to_string())
        }
        PullError::Storage(error) => wrong(error),
        PullError::Malformed(_) => NotYet::Wrong(error.to_string()),
    }
}
