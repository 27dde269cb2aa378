//! From closed to sealed: stores closed tables, and has this node attest to what it has stored.
//!
//! ```text
//!  apply ──closed table──▶ storing task  ──stored──▶ attesting task ──Attest──▶ leader ──▶ log ──▶ apply
//!                          waits for own log flush    recompute from the file's bytes
//!                          writes the block file      clock, guard, signature
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bulla_sealing::{Attestation, cosign};
use bulla_storage::{ClosedTable, GuardError, StorageError, Store};
use futures::future::try_join_all;
use tokio::sync::{broadcast, mpsc, watch};

use crate::command;
use crate::engine::Engine;
use crate::event::Event;
use crate::planted::{Bug, attest_unstored};
use crate::quarantine::QuarantineDoor;
use crate::settings::Clock;
use crate::state_machine::Progress;
use crate::types::Command;
use crate::workers::Workers;

/// A voter does not sign a table that was closed more than this many seconds ahead of its own clock, unless the same is
/// true of most voters' clocks.
pub const CLOCK_AHEAD_S_MAX: u64 = 300;

/// How often a voter asks again to have its attestation recorded.
const RETRY: Duration = Duration::from_millis(500);

/// Attestations that go to the leader at once. Each waits behind all entries that are under way, which may be a table's worth:
/// one after the other, sealing would fall ever further behind.
const ATTESTED_TOGETHER: usize = 8;

/// Stores closed tables.
pub(crate) struct Storing {
    pub(crate) store: Arc<Store>,
    pub(crate) workers: Workers,
    pub(crate) progress: watch::Sender<Progress>,
    pub(crate) events: broadcast::Sender<Event>,
    pub(crate) stop: watch::Sender<bool>,
}

impl Storing {
    /// Stores them in order, until the state machine is gone: all that have closed since the last time at once, so that a
    /// disk which does not keep up has less to write for each. After a failure this process may store nothing more, so
    /// the node stops.
    pub(crate) async fn store_all(
        self,
        mut closed: mpsc::UnboundedReceiver<Arc<ClosedTable>>,
        mut flushed: watch::Receiver<Option<u64>>,
        quarantine: QuarantineDoor,
    ) {
        let mut tables = Vec::new();
        while closed.recv_many(&mut tables, usize::MAX).await > 0 {
            let last = tables.last().expect("there are some").header().raft_index;
            if !self.is_durable(last, &mut flushed).await {
                return;
            }
            self.workers.disk_time().await;
            let stored = match self.store.ledger().store(&tables) {
                Ok(stored) => stored,
                Err(error) => {
                    tracing::error!(%error, "closed tables cannot be stored; this node stops");
                    quarantine.enter_if_damaged(&error);
                    self.stop.send_replace(true);
                    return;
                }
            };
            tables.clear();
            let newest = stored.last().copied();
            self.progress.send_modify(|progress| progress.stored_height = progress.stored_height.max(newest));
            for height in stored {
                let _nobody_watches = self.events.send(Event::Stored { height });
            }
        }
    }

    /// Apply runs ahead of this node's own disk. A block whose Close is not in the log below it would survive a power cut
    /// that the log does not. Waits until it is; false when it never will be.
    async fn is_durable(&self, close_index: u64, flushed: &mut watch::Receiver<Option<u64>>) -> bool {
        let mut stop = self.stop.subscribe();
        tokio::select! {
            biased;
            flushed = flushed.wait_for(|flushed| flushed.is_some_and(|index| index >= close_index)) => flushed.is_ok(),
            // A log that failed is never flushed.
            _ = stop.wait_for(|stop| *stop) => false,
        }
    }
}

/// Attests to every stored table that waits for this node, until the node stops.
pub(crate) async fn attest_tables(engine: Arc<Engine>) {
    let mut attester = Attester { engine, signed: BTreeMap::new(), refused: None, snapshot_height: None };
    let mut progress = attester.engine.progress.subscribe();
    loop {
        let stored_height = progress.borrow().stored_height;
        attester.attest_all().await;
        attester.take_snapshot().await;
        // Nothing else gives it more to do: what it could not do just now is not tried again at every record.
        let more = progress.wait_for(|progress| progress.stored_height > stored_height);
        tokio::select! {
            () = attester.engine.stopped() => return,
            _more_or_time_to_retry = tokio::time::timeout(RETRY, more) => {}
        }
    }
}

struct Attester {
    engine: Arc<Engine>,
    /// What was signed and is not seen counted yet, by height.
    signed: BTreeMap<u64, Attestation>,
    /// The table that it last said it does not sign.
    refused: Option<u64>,
    snapshot_height: Option<u64>,
}

impl Attester {
    async fn attest_all(&mut self) {
        let store = &self.engine.store;
        let stored_height = store.ledger().durable().height;
        let mut mine = store.ledger().unsigned_by(&store.identity().node_name);
        let is_early = self.engine.settings.workers.have(Bug::AttestsUnstored);
        mine.retain(|height, _| is_early || Some(*height) <= stored_height);
        self.signed.retain(|height, _| mine.contains_key(height));
        for tables in Vec::from_iter(mine).chunks(ATTESTED_TOGETHER) {
            let commands = self.sign_each(tables).await;
            let are_all = commands.len() == tables.len();
            let proposals = commands.into_iter().map(|command| self.engine.propose_attestation(command));
            let proposed = tokio::select! {
                () = self.engine.stopped() => return,
                proposed = try_join_all(proposals) => proposed,
            };
            if let Err(error) = &proposed {
                // Leaders come and go; the loop asks again.
                tracing::debug!(height = tables[0].0, %error, "attestation not recorded yet");
            }
            if proposed.is_err() || !are_all {
                return;
            }
        }
    }

    /// The attestations to these tables, given their heights and when they closed, up to the first that is not signed.
    async fn sign_each(&mut self, tables: &[(u64, u64)]) -> Vec<Command> {
        let mut commands = Vec::new();
        for &(height, closed_us) in tables {
            if *self.engine.stop.borrow() {
                break;
            }
            if !self.signed.contains_key(&height) {
                match self.sign(height, closed_us).await {
                    Ok(attestation) => drop(self.signed.insert(height, attestation)),
                    Err(NotSigned::NotNow(why)) => {
                        if self.refused.replace(height) != Some(height) {
                            tracing::error!(
                                height,
                                why,
                                "this server does not sign the table; it looks again and again"
                            );
                        }
                        break;
                    }
                    // Nothing is tried twice on a disk that failed: started again, the server learns what it has.
                    Err(NotSigned::DiskFailed(error)) => {
                        tracing::error!(height, error = &error as &dyn std::error::Error, "the guard failed; stopping");
                        self.engine.stop.send_replace(true);
                        break;
                    }
                }
            }
            commands.push(command::attest(height, &self.signed[&height]));
        }
        commands
    }

    async fn sign(&self, height: u64, closed_us: u64) -> Result<Attestation, NotSigned> {
        let (store, clock) = (self.engine.store.clone(), self.engine.settings.clock.clone());
        if self.engine.settings.workers.have(Bug::AttestsUnstored)
            && let Some(attestation) = attest_unstored(&store, height, clock())
        {
            return Ok(attestation);
        }
        // If most clocks are behind the table, the ledger's time is what is wrong, and waiting would not correct it.
        let latest_us = closed_us.saturating_sub(CLOCK_AHEAD_S_MAX * 1_000_000);
        let is_ledger_ahead = clock() < latest_us && self.engine.most_clocks_before(latest_us).await;
        let ahead_s_max = if is_ledger_ahead { u64::MAX } else { CLOCK_AHEAD_S_MAX };
        let is_guarded = !self.engine.settings.workers.have(Bug::GuardLeftOut);
        self.engine
            .settings
            .workers
            .run(move || sign(&store, height, closed_us, &clock, ahead_s_max, is_guarded))
            .await
            .unwrap_or_else(|stopped| Err(NotSigned::NotNow(stopped.to_string())))
    }

    /// Lets Raft forget the entries that stored blocks have made superfluous.
    async fn take_snapshot(&mut self) {
        let durable = self.engine.store.ledger().durable();
        // What a restored ledger began with came from no log of this one.
        let stored_height = durable.replay_from.and(durable.height);
        if stored_height > self.snapshot_height && self.engine.raft.trigger().snapshot().await.is_ok() {
            self.snapshot_height = stored_height;
        }
    }
}

/// Why a table is not signed.
enum NotSigned {
    NotNow(String),
    DiskFailed(StorageError),
}

/// Recomputes the tree of the stored block from the bytes of its file and signs it, once the guard has it on disk.
fn sign(
    store: &Store,
    height: u64,
    closed_us: u64,
    clock: &Clock,
    ahead_s_max: u64,
    is_guarded: bool,
) -> Result<Attestation, NotSigned> {
    let not_now = |error: &dyn std::error::Error| NotSigned::NotNow(error.to_string());
    let now_us = clock();
    let ahead_s = closed_us.saturating_sub(now_us) / 1_000_000;
    if ahead_s > ahead_s_max {
        let why = format!("the table was closed {ahead_s} s ahead of this server's clock; set the clocks right");
        return Err(NotSigned::NotNow(why));
    }
    let checkpoint = store.ledger().checkpoint_from_disk(height).map_err(|error| not_now(&error))?;
    store.ledger().forget_pages_if_long(height);
    if is_guarded {
        store.guard().record(height, checkpoint.size, checkpoint.root).map_err(|error| match error {
            GuardError::Storage(error @ StorageError::Io { .. }) => NotSigned::DiskFailed(error),
            error => not_now(&error),
        })?;
    }
    let identity = store.identity();
    Ok(cosign(&identity.node_key, &identity.node_name, &checkpoint, now_us / 1_000_000))
}
