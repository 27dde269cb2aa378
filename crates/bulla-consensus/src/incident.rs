//! Incidents: what went wrong with a server or was done to it, and that it is over, as records of the ledger itself.

use std::sync::Arc;
use std::time::Duration;

use bulla_ledger::{
    Act, Payload, Record, RecordId, Rejection, Transfer, incident_closed_id, incident_id, incident_next_id,
};
use bulla_sealing::leaf_hash;
use bulla_storage::{Answer, Batch, Entry, Item, StorageError};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tokio::time::sleep;
use uuid::Uuid;

use crate::consensus::Consensus;
use crate::engine::Engine;

/// How long to wait before a report that the ledger has not decided on is sent again.
const AGAIN: Duration = Duration::from_secs(1);

/// How many reports may wait to be recorded, at some hundred bytes each.
pub(crate) const NOTICES_MAX: usize = 1 << 16;

/// Something that is wrong with a server or its copy of the ledger, or that an operator did.
///
/// Two reports are of the same thing, and make one record, when they agree in `incident`, `server`, `height` and `found`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentReport {
    /// What went wrong, as one word: `root_differs`, `block_damaged`, `rows_damaged`, `server_replaced`.
    pub incident: String,
    /// The server whose copy it is.
    pub server: String,
    /// The block, if it is in one.
    pub height: Option<u64>,
    /// The leaf, if it is in one.
    pub leaf_index: Option<u64>,
    /// The root that was found in the place of another, or a SHA-256 of the bytes.
    pub found: [u8; 32],
    /// The same in a sentence, for people.
    pub what: String,
    /// What proves it, where something does: signed attestations as notes, with an empty line between them.
    pub evidence: Option<String>,
    /// Whether it is over already. Then it is opened and closed at once, and wakes nobody up.
    pub healed: bool,
}

impl IncidentReport {
    /// Something that is over as soon as it has happened. Two with the same word, server and `occasion` make one record.
    pub fn over(incident: &str, server: &str, occasion: &[u8], what: String) -> IncidentReport {
        let (incident, server, found) = (incident.to_owned(), server.to_owned(), leaf_hash(occasion).0);
        IncidentReport { incident, server, height: None, leaf_index: None, found, what, evidence: None, healed: true }
    }

    /// The record id under which it is reported, by whichever server.
    pub fn record_id(&self, ledger: Uuid) -> RecordId {
        incident_id(ledger, &self.incident, &self.server, self.height.unwrap_or(u64::MAX), &self.found)
    }

    /// The payload of its record.
    fn payload(&self, noticed_by: &str) -> String {
        let IncidentReport { incident, server, height, leaf_index, found, what, evidence, healed } = self;
        let found: String = found.iter().map(|byte| format!("{byte:02x}")).collect();
        json!({
            "incident": incident, "server": server, "height": height, "leaf_index": leaf_index, "found": found,
            "what": what, "evidence": evidence, "noticed_by": noticed_by, "healed": healed,
        })
        .to_string()
    }
}

/// A report on its way into the ledger.
#[derive(Debug, Clone)]
pub(crate) enum Notice {
    Opened(IncidentReport),
    Closed { opened: RecordId, what: String },
}

impl Engine {
    /// Has an incident recorded, by whoever leads and as soon as somebody does. Does not wait for that. Reports that are
    /// not recorded when the node stops are lost; whoever finds the same thing again reports it again.
    pub(crate) fn report_incident(&self, report: IncidentReport) {
        let IncidentReport { incident, server, height, what, .. } = &report;
        match report.healed {
            true => tracing::info!(incident, server, what, "an incident, which is over"),
            false => tracing::error!(incident, server, height, "an incident"),
        }
        self.notice(Notice::Opened(report));
    }

    /// Has the end of an incident recorded that was recorded, or reported by this node, before; likewise.
    pub(crate) fn close_incident(&self, opened: RecordId, what: impl Into<String>) {
        self.notice(Notice::Closed { opened, what: what.into() });
    }

    fn notice(&self, notice: Notice) {
        // Nobody listens any more when the node is stopping.
        if let Err(TrySendError::Full(notice)) = self.notices.try_send(notice) {
            tracing::error!(
                ?notice,
                "{NOTICES_MAX} reports of incidents wait to be recorded; this one stands only here"
            );
        }
    }

    /// The record id under which an incident was recorded, or will be: the one that was derived for it, or the next one
    /// that nobody has taken for anything else.
    pub(crate) fn incident_id(&self, derived: RecordId) -> Result<RecordId, StorageError> {
        self.free_id(derived, |record| record.opens_incident())
    }

    fn is_incident(&self, record_id: RecordId) -> bool {
        let found = self.store.ledger().record(record_id).ok().flatten();
        found
            .is_some_and(|found| matches!(found.entry, Entry::Recorded(record) if record.transfer.act == Act::Incident))
    }

    fn free_id(&self, derived: RecordId, is_it: impl Fn(&Record) -> bool) -> Result<RecordId, StorageError> {
        let mut record_id = derived;
        while let Some(taken) = self.store.ledger().record(record_id)? {
            if matches!(&taken.entry, Entry::Recorded(record) if is_it(record)) {
                break;
            }
            record_id = incident_next_id(record_id);
        }
        Ok(record_id)
    }

    /// The requests that record a notice, all or none; none where what is over was recorded before.
    fn items(&self, notice: &Notice) -> Result<Vec<Item>, String> {
        let mut items = vec![self.item(notice)?];
        if let Notice::Opened(report @ IncidentReport { healed: true, .. }) = notice {
            if self.is_incident(items[0].transfer.record_id) {
                return Ok(Vec::new());
            }
            let opened = report.record_id(self.store.identity().genesis.ledger_id);
            items.push(self.item(&Notice::Closed { opened, what: "it was over when it was reported".into() })?);
        }
        Ok(items)
    }

    /// The request that records a notice, under a fresh salt.
    fn item(&self, notice: &Notice) -> Result<Item, String> {
        let genesis = &self.store.identity().genesis;
        let noticed_by = &self.store.identity().node_name;
        let text = match notice {
            Notice::Opened(report) => report.payload(noticed_by),
            Notice::Closed { what, .. } => {
                json!({ "what": what, "noticed_by": noticed_by, "healed": true }).to_string()
            }
        };
        let mut salt = [0; 32];
        getrandom::fill(&mut salt).map_err(|error| format!("no random salt: {error}"))?;
        let payload = Payload { salt, bytes: text.into_bytes() };
        let commit = payload.commit();
        let transfer = match notice {
            Notice::Opened(report) => {
                let record_id = self.incident_id(report.record_id(genesis.ledger_id));
                Transfer::incident(record_id.map_err(|error| error.to_string())?, commit)
            }
            Notice::Closed { opened, .. } => {
                let opened = self.incident_id(*opened).map_err(|error| error.to_string())?;
                let closes_it =
                    |record: &Record| (record.transfer.act, record.transfer.subject()) == (Act::Incident, Some(opened));
                let record_id = self.free_id(incident_closed_id(opened), closes_it);
                Transfer::close_incident(record_id.map_err(|error| error.to_string())?, opened, commit)
            }
        };
        Ok(Item { transfer, payload: Some(payload) })
    }
}

impl Consensus {
    /// Has an incident recorded, by whoever leads and as soon as somebody does. Does not wait for that.
    pub fn report_incident(&self, report: IncidentReport) {
        self.engine.report_incident(report);
    }

    /// Has the end of an incident recorded that was recorded, or reported by this node, before; likewise.
    pub fn close_incident(&self, opened: RecordId, what: impl Into<String>) {
        self.engine.close_incident(opened, what);
    }
}

/// Brings notices into the ledger, in their order, until the node stops.
pub(crate) async fn record_notices(node: Consensus, mut notices: mpsc::Receiver<Notice>) {
    let engine: Arc<Engine> = node.engine.clone();
    let record = async {
        while let Some(notice) = notices.recv().await {
            while !record(&node, &notice).await {
                sleep(AGAIN).await;
            }
        }
    };
    tokio::select! {
        () = record => {}
        () = engine.stopped() => {}
    }
}

/// Whether the ledger has decided. A rejection is a decision too: another server was quicker, and said the same in other
/// words. Only if the record id was taken for something else, or for what this server has not heard of yet, it is not.
async fn record(node: &Consensus, notice: &Notice) -> bool {
    let items = match node.engine.items(notice) {
        Ok(items) if items.is_empty() => return true,
        Ok(items) => items,
        Err(error) => {
            tracing::warn!(%error, "the report of an incident is not written");
            return false;
        }
    };
    let record_id = items[0].transfer.record_id;
    match node.submit(Batch { atomic: items.len() > 1, items }).await {
        Ok(answers) if answers.iter().any(is_taken) && !node.engine.is_incident(record_id) => false,
        Ok(answers) => {
            tracing::info!(?answers, "an incident is recorded");
            true
        }
        Err(error) => {
            tracing::debug!(%error, "an incident is not recorded yet");
            false
        }
    }
}

fn is_taken(answer: &Answer) -> bool {
    matches!(answer, Answer::Rejected { rejection: Rejection::ExistsWithDifferentContent(_) })
}

#[cfg(test)]
mod tests {
    use bulla_storage::{Store, StoreOptions};
    use tempfile::TempDir;

    use super::*;
    use crate::blocks_suite::settings;
    use crate::event::Event;
    use crate::log_store_suite::new_identity;
    use crate::transport::NoPeers;

    fn report(height: u64) -> IncidentReport {
        IncidentReport {
            incident: "block_damaged".into(),
            server: "node-1".into(),
            height: Some(height),
            leaf_index: None,
            found: [7; 32],
            what: "a byte of its file is not what was stored".into(),
            evidence: None,
            healed: false,
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_incident_opens_and_closes_though_somebody_took_its_record_ids() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
        let node = Consensus::start(settings(1, 1), store.clone(), Arc::new(NoPeers)).await.unwrap();
        assert_eq!(node.wait_leader(Duration::from_secs(60)).await, Some(1));
        let derived = report(3).record_id(identity.genesis.ledger_id);
        let opened = incident_next_id(derived);
        // Recorded, or refused for ever: the ids are spent.
        let party = bulla_ledger::PartyId(Uuid::from_u128(1));
        let take = |record_id| Item { transfer: Transfer::enroll(record_id, party), payload: None };
        let closed = incident_closed_id(opened);
        let items = vec![take(derived), take(closed), take(incident_next_id(closed))];
        node.submit(Batch { atomic: false, items }).await.unwrap();

        let mut events = node.engine.events.subscribe();
        node.report_incident(report(3));
        node.close_incident(derived, "the block was fetched from a peer");
        let mut seen = Vec::new();
        tokio::time::timeout(Duration::from_secs(60), async {
            while seen.len() < 2 {
                if let Event::Incident { record_id, closed, .. } = events.recv().await.unwrap() {
                    seen.push((record_id, closed));
                }
            }
        })
        .await
        .expect("both are recorded");
        assert_eq!(seen, [(opened, None), (incident_next_id(incident_next_id(closed)), Some(opened))]);
        assert_eq!(store.ledger().incident_count().unwrap(), (1, 0));
        node.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_incident_is_recorded_once_however_often_it_is_reported_and_closed_once() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
        let ledger_id = identity.genesis.ledger_id;
        let node = Consensus::start(settings(1, 1), store.clone(), Arc::new(NoPeers)).await.unwrap();
        let mut events = node.engine.events.subscribe();
        // Before anybody leads, perhaps.
        node.report_incident(report(3));
        node.report_incident(report(3));
        node.close_incident(report(3).record_id(ledger_id), "the block was fetched from a peer");
        node.close_incident(report(3).record_id(ledger_id), "the block was fetched from a peer");
        node.report_incident(report(4));
        let mut seen = Vec::new();
        tokio::time::timeout(Duration::from_secs(60), async {
            while seen.len() < 3 {
                if let Event::Incident { record_id, closed, .. } = events.recv().await.unwrap() {
                    seen.push((record_id, closed));
                }
            }
        })
        .await
        .expect("all three are recorded");
        let [third, fourth] = [3, 4].map(|height| report(height).record_id(ledger_id));
        assert_eq!(seen, [(third, None), (incident_closed_id(third), Some(third)), (fourth, None)]);

        let incidents = store.ledger().incidents(None, 10).unwrap();
        let ids = incidents.iter().map(|incident| incident.opened.transfer.record_id);
        assert_eq!(ids.collect::<Vec<_>>(), [third, fourth]);
        assert_eq!(incidents[0].closed.map(|closed| closed.transfer.record_id), Some(incident_closed_id(third)));
        assert_eq!(incidents[1].closed, None);
        let payload = store.ledger().payload(incidents[1].opened.leaf_index).unwrap().unwrap();
        let told: serde_json::Value = serde_json::from_slice(&payload.bytes).unwrap();
        assert_eq!(told["incident"], "block_damaged");
        assert_eq!(told["height"], 4);
        assert_eq!(told["noticed_by"], "node-1");
        node.shutdown().await;
    }
}
