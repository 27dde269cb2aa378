//! Healing: what a finding's remedy says, done with the peers' help.

use bulla_storage::{Finding, Ledger, QuarantineReason, Remedy, RowKey, StorageError, Store};

use crate::engine::Engine;
use crate::fetch::fetch_whole;
use crate::message::Part;
use crate::pull::{PullError, receive};
use crate::transport::NodeId;

impl Engine {
    /// Puts right what a finding says; says how, or why that is not possible.
    pub(crate) async fn heal(&self, remedy: &Remedy, finding: &Finding) -> Result<String, String> {
        match remedy {
            Remedy::Fetch { height } => self.heal_block(*height).await,
            Remedy::Side { height, rows } => self.heal_side(*height, rows).await,
            Remedy::Rewrite(fixes) => {
                let fixes = fixes.clone();
                self.with_ledger(move |ledger| ledger.rewrite(&fixes)).await.map_err(told)?;
                Ok("rewritten from the verified blocks of this server".into())
            }
            Remedy::Guard { height } => {
                let height = *height;
                self.with_store(move |store| store.mend_guard(height)).await.map_err(told)?;
                Ok("written again as the seal shows it, which this server signed".into())
            }
            Remedy::Purge => {
                self.purge_log().await?;
                self.with_store(|store| store.raft_log().write_again()).await.map_err(told)?;
                Ok("purged, because the blocks have all of it".into())
            }
            Remedy::Servers => {
                self.with_store(|store| store.mend_servers()).await.map_err(told)?;
                Ok("written again from what else this server has".into())
            }
            Remedy::WriteAgain => {
                self.with_store(|store| store.raft_log().write_again()).await.map_err(told)?;
                Ok("written again from the memory of this server".into())
            }
            Remedy::Rebuild if self.peers().next().is_none() => {
                Err("a person: there is no other server to rebuild the ledger from; restore the data directory".into())
            }
            Remedy::Rebuild => {
                let what = format!("{}: {}", finding.what, finding.detail);
                self.quarantine(QuarantineReason::Damaged { what });
                Err("the ledger to be rebuilt from the peers".into())
            }
            Remedy::Annex { mended } => mended.clone(),
            Remedy::Operator => Err("a person: replace this server, or restore the file from where it was kept".into()),
        }
    }

    async fn heal_block(&self, height: u64) -> Result<String, String> {
        let mut why = "no peer to fetch it from: restore the file from a backup".to_owned();
        for peer in self.peers() {
            match self.fetch_block(peer, height).await {
                Ok(()) => return Ok(format!("fetched from {} and verified", self.name_of(peer))),
                Err(error) => {
                    tracing::warn!(height, peer, %error, "a peer's block is not taken in place of the damaged one");
                    why = format!("a peer that has the block; {} did not help: {error}", self.name_of(peer));
                }
            }
        }
        Err(why)
    }

    async fn fetch_block(&self, peer: NodeId, height: u64) -> Result<(), PullError> {
        let block = self.fetch(peer, height, Part::Block).await?;
        // Adopting blocks clears away whatever is staged. A peer that falls silent must not hold that up.
        let _alone = self.pulling.lock().await;
        self.with_ledger(move |ledger| {
            receive(ledger, height, &block)?.finish()?;
            ledger.replace_block(height)
        })
        .await
    }

    /// A peer may take long to answer, and a server that stops does not wait for it.
    async fn fetch(&self, peer: NodeId, height: u64, part: Part) -> Result<Vec<u8>, PullError> {
        tokio::select! {
            () = self.stopped() => Err(PullError::Stopped),
            fetched = fetch_whole(&*self.transport, peer, height, part) => fetched,
        }
    }

    async fn heal_side(&self, height: u64, rows: &[RowKey]) -> Result<String, String> {
        let mut why = "no peer to fetch it from: restore the data directory from a backup".to_owned();
        for peer in self.peers() {
            let healed = async {
                let side = self.fetch(peer, height, Part::Side).await?;
                let rows = rows.to_vec();
                self.with_ledger(move |ledger| ledger.mend_from_side(height, &rows, &side)).await
            };
            match healed.await {
                Ok(()) => return Ok(format!("fetched from {} and verified", self.name_of(peer))),
                Err(error) => {
                    why = format!("a peer that has it; {} did not help: {error}", self.name_of(peer));
                }
            }
        }
        Err(why)
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = NodeId> {
        let voters = self.voters().into_iter().map(|(node_id, _)| node_id);
        voters.filter(|node_id| *node_id != self.settings.node_id)
    }

    fn name_of(&self, node_id: NodeId) -> &str {
        self.settings.name_of(node_id).unwrap_or("a peer")
    }

    pub(crate) async fn with_ledger<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Ledger) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, PullError> {
        self.with_store(move |store| work(store.ledger())).await
    }

    /// On a thread that may wait for the disk.
    async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Store) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, PullError> {
        let store = self.store.clone();
        match self.settings.workers.run(move || work(&store)).await {
            Ok(done) => Ok(done?),
            Err(stopped) => Err(PullError::Malformed(stopped.to_string())),
        }
    }
}

/// An error for people.
pub(crate) fn told(error: impl std::fmt::Display) -> String {
    error.to_string()
}
