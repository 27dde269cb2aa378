//! The blocks of a ledger that is rebuilt: fetched and verified one after the other, and folded in while more of them come.

use bulla_sealing::Frontier;
use bulla_storage::{Adoption, CheckedBlock, Lacking, StagedProof, StorageError, Store};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::fetch::Fetcher;
use crate::message::Part;
use crate::pull::{PullError, stage};
use crate::rebuild::{AGAIN, NotYet, Rebuild, wrong};
use crate::transport::NodeId;

/// Verified blocks in memory that wait to be folded in.
const AHEAD_MAX: usize = 1;

/// One attempt to get what is lacking.
struct Refill<'a> {
    rebuild: &'a Rebuild<'a>,
    blocks: Fetcher<'a>,
    sides: Fetcher<'a>,
}

impl Rebuild<'_> {
    /// Folds in what is lacking while more of it comes.
    pub(crate) async fn fetch_and_fold(&self, first: NodeId, adoption: Adoption) -> Result<Adoption, NotYet> {
        let (lacking, log) = (adoption.lacking(), adoption.log().clone());
        let (verified, to_fold) = mpsc::channel(AHEAD_MAX);
        let fetcher = |part| Fetcher::new(&**self.fence, part, lacking.sides.end.saturating_sub(1));
        let refill = Refill { rebuild: self, blocks: fetcher(Part::Block), sides: fetcher(Part::Side) };
        match tokio::join!(refill.fetch(first, &lacking, log, verified), self.fold(adoption, to_fold)) {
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
    /// Stages what is lacking, each block verified on top of the log before it. Own blocks are good where all have signed
    /// them; all others come from `first`, or whoever has good ones, and takes its place if it sends none.
    async fn fetch(
        &self,
        mut first: NodeId,
        lacking: &Lacking,
        mut log: Frontier,
        verified: mpsc::Sender<Option<CheckedBlock>>,
    ) -> Result<(), NotYet> {
        let ledger = self.rebuild.store.ledger();
        let mut came = None;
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
                // The next one comes into memory meanwhile. If it does not, that is told when it is its turn.
                let next = async {
                    let is_lacking = lacking.blocks.contains(&(height + 1)) && !ledger.is_staged(height + 1);
                    if is_lacking { self.blocks.fetch(first, height + 1).await.ok() } else { None }
                };
                let (fetched, next_came) = tokio::join!(self.fetch_block(first, height, &log, came), next);
                let (from, fetched) = fetched?;
                (log, came) = (fetched.log.clone(), next_came);
                if came.is_none() {
                    first = from;
                }
                block = Some(fetched);
            } else {
                self.fetch_side(first, height).await.map_err(pulled)?;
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
        mut came: Option<Vec<u8>>,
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
        came: Option<Vec<u8>>,
    ) -> Result<CheckedBlock, PullError> {
        let is_old = self.sides.has(peer, height);
        self.fetch_side(peer, height).await?;
        let file = match came {
            Some(file) => file,
            None => self.blocks.fetch(peer, height).await?,
        };
        self.rebuild.blocking(move |store| stage(store.ledger(), height, &file)).await?;
        let block = self.check(height, before).await?;
        if !(is_old && matches!(block.proof, StagedProof::TooFew(_))) {
            return Ok(block);
        }
        // Its signatures may have become more since the run that brought them.
        self.fetch_side(peer, height).await?;
        Ok(self.check(height, before).await?)
    }

    async fn fetch_side(&self, peer: NodeId, height: u64) -> Result<(), PullError> {
        let side = self.sides.fetch(peer, height).await?;
        Ok(self.rebuild.blocking(move |store| store.ledger().stage_side(height, &side)).await?)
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
