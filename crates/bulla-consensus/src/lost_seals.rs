//! Seals that this server has lost. If their rows are gone when it starts, nothing brings them back: its log has only what
//! came after the last stored block, and nobody signs twice. So the others are asked who signed.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::engine::Engine;
use crate::event::Event;
use crate::fetch::fetch_whole;
use crate::incident::IncidentReport;
use crate::message::Part;

/// How long a table may be the next to be sealed before the others are asked about it.
const PATIENCE: Duration = Duration::from_secs(2);

/// How long this node may take to apply what the leader has.
const CATCH_UP: Duration = Duration::from_secs(60);

/// Goes through the blocks up to `stored`, the last one that was stored when this node started, until they are sealed.
pub(crate) async fn find_lost_seals(engine: Arc<Engine>, stored: Option<u64>) {
    let find = async {
        // The first one that was lost, and the last one of which nobody knew more.
        let (mut lost, mut asked) = (None, None);
        while let Some(height) = engine.store.ledger().next_to_seal().filter(|height| Some(*height) <= stored) {
            // Where one was lost the next one is likely to be, too.
            if lost.is_none() {
                sleep(PATIENCE).await;
            }
            let is_late = engine.store.ledger().next_to_seal() == Some(height) && asked != Some(height);
            match if is_late { engine.ask_who_signed(height).await } else { None } {
                Some(true) => lost = lost.or(Some(height)),
                answered => {
                    asked = answered.map(|_| height).or(asked);
                    lost.take().into_iter().for_each(|first| engine.report_lost_seals(first));
                }
            }
        }
        lost.into_iter().for_each(|first| engine.report_lost_seals(first));
    };
    tokio::select! {
        () = find => {}
        () = engine.stopped() => {}
    }
}

impl Engine {
    /// Counts what the peers have of signatures of the next block to be sealed. Whether that was all it lacked; `None` when
    /// no peer answers.
    async fn ask_who_signed(&self, height: u64) -> Option<bool> {
        // What is being pulled brings its signatures, and a peer sends side data to one at a time.
        if self.pulling.try_lock().is_err() {
            return None;
        }
        let mut answered = None;
        for peer in self.peers() {
            let side = match fetch_whole(&*self.transport, peer, height, Part::Side).await {
                Ok(side) => side,
                Err(error) => {
                    tracing::debug!(peer, height, %error, "a server does not say who signed a block");
                    continue;
                }
            };
            // Whatever the peer knows was in the leader's log by then. Only what that does not bring is lost.
            self.catch_up(CATCH_UP).await?;
            if self.store.ledger().next_to_seal() != Some(height) {
                return Some(false);
            }
            match self.with_ledger(move |ledger| ledger.count_signatures(height, &side)).await {
                Ok(true) => {
                    self.tell_sealed(height);
                    return Some(true);
                }
                Ok(false) => answered = Some(false),
                Err(error) => tracing::warn!(peer, height, %error, "a server does not know who signed a block"),
            }
        }
        answered
    }

    /// Tells those who wait for a block and perhaps some after it, as the log would have.
    fn tell_sealed(&self, first: u64) {
        let sealed = self.store.ledger().sealed_height();
        self.progress.send_modify(|progress| progress.sealed_height = progress.sealed_height.max(sealed));
        for height in first..sealed.map_or(first, |sealed| sealed + 1) {
            let _nobody_watches = self.events.send(Event::Sealed { height });
        }
    }

    fn report_lost_seals(&self, first: u64) {
        let now_us = (self.settings.clock)();
        let what =
            format!("the seals from block {first} on were missing, and made again of the other servers' signatures");
        let (server, occasion) = (&self.store.identity().node_name, format!("seals {first} {now_us}"));
        let report = IncidentReport::over("side_data_damaged", server, occasion.as_bytes(), what);
        self.report_incident(IncidentReport { height: Some(first), ..report });
    }
}
