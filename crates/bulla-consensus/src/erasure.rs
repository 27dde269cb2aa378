//! Erasure on this node: some time after a payload was erased, its bytes are destroyed in the Raft log and the ledger.

use std::sync::Arc;
use std::time::Duration;

use bulla_storage::{QuarantineReason, StorageError};
use tokio::time::sleep;

use crate::engine::Engine;
use crate::event::Event;
use crate::planted::Bug;

/// How long to wait before what could not be done is tried again.
pub(crate) const AGAIN: Duration = Duration::from_secs(5);

/// Payloads that were erased, and whose bytes still stand in this node's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErasureStatus {
    /// When the block with the first notice was closed, or the last one before a restart; POSIX microseconds.
    pub since_us: u64,
    /// When they have to be gone.
    pub due_us: u64,
    /// Why they could not be destroyed the last time.
    pub problem: Option<String>,
}

/// Why bytes are still there.
#[derive(Debug, thiserror::Error)]
enum StillThere {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error("the ledger is damaged: {0}")]
    Damaged(String),
    #[error("raft keeps its entries: {0}")]
    Raft(String),
    #[error("somebody reads the rows of before")]
    Read,
    #[error("the disk has no room to write the log again")]
    NoRoom,
}

/// Destroys what was erased, until the node stops. Whatever is erased within one interval goes at once.
///
/// ```text
///  notice applied ─▶ its table stored ─▶ half the bound ─▶ log purged up to there ─▶ log written again, rows shredded
///  nobody is told    due, also after     others join in                              bytes are gone
///  the payload       a restart
/// ```
pub(crate) async fn destroy_erased(engine: Arc<Engine>) {
    let destroy = async {
        let mut progress = engine.progress.subscribe();
        // What was due when the node stopped has waited long enough.
        let mut patience = Duration::ZERO;
        loop {
            match engine.store.ledger().shred_due() {
                Ok(None) => {
                    engine.erasing.send_replace(None);
                    patience = Duration::from_millis(engine.settings.erase_ms_max / 2);
                    if progress.changed().await.is_err() {
                        return;
                    }
                }
                Ok(Some(due)) => {
                    engine.tell_of_erasure(due);
                    sleep(patience).await;
                    while let Err(error) = shred(&engine).await {
                        if let StillThere::Storage(StorageError::Database { .. }) = error {
                            // A database that the disk failed takes nothing more until it is opened anew.
                            tracing::error!(%error, "erased payloads cannot be destroyed; this node stops");
                            engine.stop.send_replace(true);
                        }
                        tracing::warn!(%error, "erased payloads are not destroyed yet");
                        let problem = Some(engine.store.without_path(&error.to_string()));
                        engine.erasing.send_modify(|told| {
                            if let Some(told) = told {
                                told.problem = problem;
                            }
                        });
                        sleep(engine.make_way(error)).await;
                    }
                    // What has become due meanwhile has a time of its own.
                    engine.erasing.send_replace(None);
                }
                Err(error) => {
                    tracing::warn!(%error, "whether payloads are to be destroyed is not known");
                    sleep(AGAIN).await;
                }
            }
        }
    };
    tokio::select! {
        () = destroy => {}
        () = engine.stopped() => {}
    }
}

impl Engine {
    /// Does what can be done about what is in the way, and says how long to wait then.
    fn make_way(&self, error: StillThere) -> Duration {
        let StillThere::Damaged(what) = error else { return AGAIN };
        if self.peers().next().is_some() {
            self.quarantine(QuarantineReason::Damaged { what });
        }
        // A scrub may mend it, and every try has that one go through a table from its beginning.
        AGAIN.max(Duration::from_millis(self.settings.erase_ms_max / 2))
    }

    /// Says since when something waits to be destroyed, if nothing did before.
    fn tell_of_erasure(&self, due: u64) {
        let closed = self.store.ledger().table(due).ok().flatten().and_then(|table| table.header);
        // The ledger's time may be ahead, and the deadline must not move with it.
        let since_us = closed.map_or(u64::MAX, |header| header.closed_us).min((self.settings.clock)());
        let due_us = since_us.saturating_add(self.settings.erase_ms_max.saturating_mul(1_000));
        self.erasing.send_if_modified(|told| match told {
            Some(_) => false,
            None => told.replace(ErasureStatus { since_us, due_us, problem: None }).is_none(),
        });
    }
}

async fn shred(engine: &Arc<Engine>) -> Result<(), StillThere> {
    let Some(due) = engine.store.ledger().shred_due()? else {
        return Ok(());
    };
    engine.purge_log().await.map_err(StillThere::Raft)?;
    if !engine.store.has_room()? {
        return Err(StillThere::NoRoom);
    }
    engine.sides_sent.lock().expect("nobody panics with the side data in hand").clear();
    let alone = engine.pulling.clone().lock_owned().await;
    let (store, writes_again) = (engine.store.clone(), !engine.settings.workers.have(Bug::LogKeepsErased));
    let shredded = engine.settings.workers.run(move || {
        // Nobody pulls, also when nobody waits for this any more.
        let _alone = alone;
        if writes_again {
            store.raft_log().write_again()?;
        }
        store.ledger().shred(due).map_err(|error| match error {
            StorageError::Corrupt { .. } => StillThere::Damaged(store.without_path(&error.to_string())),
            other => other.into(),
        })
    });
    match shredded.await.map_err(|stopped| StillThere::Raft(stopped.to_string()))?? {
        true => {
            tracing::info!(height = due, "erased payloads are destroyed");
            let _nobody_watches = engine.events.send(Event::Shredded { height: due });
            Ok(())
        }
        false => Err(StillThere::Read),
    }
}
