//! Roots that differ: who was outvoted, and what becomes of it.
//!
//! A node that a majority of all voters signed another root against is the one that is wrong, and leaves by itself. The
//! others see one voter that differs; the leader has that written into the ledger, with the voter's signature. Where no
//! root can get a majority nobody knows who is wrong: sealing waits, recording goes on, and the leader has written into the
//! ledger who signed what.

use std::sync::Arc;
use std::time::Duration;

use bulla_ledger::RecordId;
use bulla_sealing::{Attestation, Checkpoint, Hash, SignatureType, SignedNote, VerifierKey, leaf_hash};
use bulla_storage::{QuarantineReason, StorageError, Verdict, WaitingTable};
use tokio::time::Instant;

use crate::engine::Engine;
use crate::incident::IncidentReport;
use crate::message::Cause;
use crate::transport::NodeId;

/// A voter signed another root than a majority.
const ROOT_DIFFERS: &str = "root_differs";

/// The voters signed several roots, and none can get a majority.
const ROOTS_DISPUTED: &str = "roots_disputed";

/// A server's ledger was damaged and had to be rebuilt.
const LEDGER_DAMAGED: &str = "ledger_damaged";

/// A server was started with an old copy of its data directory.
const DIRECTORY_OUTDATED: &str = "directory_outdated";

/// A server's data directory was lost, and it was given a new one.
const SERVER_REPLACED: &str = "server_replaced";

/// How often a leader looks whether something is to be reported or closed, if nothing else tells it to.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// How long an outvoted node waits for its own signature to reach the log.
const EVIDENCE: Duration = Duration::from_secs(3);

/// Looks at what the voters signed whenever that changes, until the node stops.
pub(crate) async fn watch_roots(engine: Arc<Engine>) {
    let mut progress = engine.progress.subscribe();
    let mut told = Told::default();
    loop {
        let seen = *progress.borrow_and_update();
        if let Err(error) = look(&engine, &mut told) {
            tracing::error!(%error, "it cannot be told what the servers signed");
            engine.quarantine.enter_if_damaged(&error);
        }
        let news =
            progress.wait_for(|now| (now.other_roots, now.sealed_height) != (seen.other_roots, seen.sealed_height));
        tokio::select! {
            () = engine.stopped() => return,
            _news_or_time_to_look_again = tokio::time::timeout(LOOK_AGAIN, news) => {}
        }
    }
}

/// What one look leaves for the next.
#[derive(Default)]
struct Told {
    /// The height of the last table whose dispute was told.
    disputed: Option<u64>,
    /// Since when this node is outvoted.
    outvoted: Option<Instant>,
}

fn look(engine: &Engine, told: &mut Told) -> Result<(), StorageError> {
    if engine.store.quarantine().is_some() {
        return Ok(());
    }
    let leads = engine.leader() == Some(engine.settings.node_id);
    let voters = engine.store.ledger().configuration().nodes.len();
    let mut earlier_is_undecided = false;
    for table in &engine.store.ledger().disputed_tables() {
        let verdict = table.verdict(voters);
        if verdict == Verdict::Disputed && leads {
            engine.report_dispute(table)?;
        }
        match verdict {
            Verdict::Agreed if leads => {
                for attestation in &table.other_roots {
                    engine.report_deviation(
                        table.height,
                        &attestation.node_name,
                        attestation.root,
                        Some(attestation),
                    )?;
                }
            }
            Verdict::Agreed => {}
            Verdict::Outvoted => {
                // What this node signed is the evidence, so it leaves once that is in the log, but not much later.
                let since = *told.outvoted.get_or_insert_with(Instant::now);
                // Signatures come in any order, and the first table that differs is the one to be named.
                let unsigned = engine.store.ledger().unsigned_by(&engine.store.identity().node_name);
                let evidence_missing = earlier_is_undecided || unsigned.range(..=table.height).next().is_some();
                if evidence_missing && since.elapsed() < EVIDENCE {
                    return Ok(());
                }
                engine.quarantine(QuarantineReason::OtherRoot { height: table.height, root: table.root });
                return Ok(());
            }
            Verdict::Undecided | Verdict::Disputed => {
                earlier_is_undecided |= verdict == Verdict::Undecided;
                if told.disputed < Some(table.height) {
                    told.disputed = Some(table.height);
                    tell_of_dispute(table);
                }
            }
        }
    }
    if leads { engine.close_healed() } else { Ok(()) }
}

fn tell_of_dispute(table: &WaitingTable) {
    for Attestation { node_name, root, .. } in &table.other_roots {
        tracing::error!(
            height = table.height,
            by = node_name,
            theirs = %root,
            ours = %table.root,
            "a server signed another root, and no root has a majority of all servers yet: sealing waits"
        );
    }
}

impl Engine {
    /// Reports what a quarantined peer says of itself.
    pub(crate) fn report_quarantine(
        &self,
        peer: NodeId,
        since_us: u64,
        cause: Cause,
        what: String,
    ) -> Result<(), StorageError> {
        let Some(name) = self.settings.name_of(peer) else {
            return Ok(());
        };
        let incident = match cause {
            Cause::Outvoted { height, root } => {
                let disputed = self.store.ledger().disputed_tables();
                let table = disputed.iter().find(|table| table.height == height);
                let signed = table.and_then(|table| table.other_roots.iter().find(|one| one.node_name == name));
                let root = signed.map_or(Hash(root), |signed| signed.root);
                return self.report_deviation(height, name, root, signed);
            }
            Cause::Damaged => LEDGER_DAMAGED,
            Cause::Outdated => DIRECTORY_OUTDATED,
            Cause::Replaced => SERVER_REPLACED,
        };
        self.report_once(IncidentReport {
            incident: incident.into(),
            server: name.to_owned(),
            height: None,
            leaf_index: None,
            found: leaf_hash(format!("{since_us} {what}").as_bytes()).0,
            what: format!("{name} rebuilds its ledger: {what}"),
            evidence: None,
            healed: false,
        })
    }

    fn report_deviation(
        &self,
        height: u64,
        name: &str,
        root: Hash,
        signed: Option<&Attestation>,
    ) -> Result<(), StorageError> {
        self.report_once(IncidentReport {
            incident: ROOT_DIFFERS.into(),
            server: name.to_owned(),
            height: Some(height),
            leaf_index: None,
            found: root.0,
            what: format!(
                "{name} computed another root for table {height} than most servers, and is rebuilt from them"
            ),
            evidence: signed.and_then(|signed| self.note(signed)).map(|note| note.to_string()),
            healed: false,
        })
    }

    /// Reports a table that cannot be sealed until a person has said who is right: once, whoever leads.
    fn report_dispute(&self, table: &WaitingTable) -> Result<(), StorageError> {
        let nodes = self.store.ledger().configuration().nodes;
        let servers: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        let signed = || table.attested.iter().chain(&table.other_roots);
        let roots: Vec<String> = signed().map(|one| format!("{} signed {}", one.node_name, one.root)).collect();
        let notes: Vec<String> = signed().filter_map(|one| self.note(one)).map(|note| note.to_string()).collect();
        self.report_once(IncidentReport {
            incident: ROOTS_DISPUTED.into(),
            server: servers.join(", "),
            height: Some(table.height),
            leaf_index: None,
            // Which of the roots is in the place of the right one, nobody knows.
            found: leaf_hash(table.table_id.as_bytes()).0,
            what: format!(
                "no root of table {} can get a majority of all servers, so nothing more is sealed until a person has \
                 found out whose copy is right: {}",
                table.height,
                roots.join(", ")
            ),
            evidence: Some(notes.join("\n")),
            healed: false,
        })
    }

    /// What a voter signed, as a note that verifies without any server.
    fn note(&self, signed: &Attestation) -> Option<SignedNote> {
        let config = self.store.ledger().configuration();
        let voter = config.nodes.iter().find(|node| node.name == signed.node_name)?;
        let key = VerifierKey {
            name: voter.name.clone(),
            signature_type: SignatureType::Cosignature,
            public_key: voter.public_key,
        };
        let checkpoint = Checkpoint { origin: config.origin.clone(), size: signed.size, root: signed.root };
        Some(SignedNote { text: checkpoint.to_string(), signatures: vec![signed.note_line(&key)] })
    }

    fn report_once(&self, report: IncidentReport) -> Result<(), StorageError> {
        let record_id = self.incident_id(report.record_id(self.store.identity().genesis.ledger_id))?;
        if self.store.ledger().record(record_id)?.is_none() && self.tell_once(record_id) {
            self.report_incident(report);
        }
        Ok(())
    }

    /// Closes what servers were rebuilt for, once the block that holds the report is sealed: every server has signed a
    /// tree with the report in it, so the one that it is about is whole again.
    fn close_healed(&self) -> Result<(), StorageError> {
        let ledger = self.store.ledger();
        for opened in ledger.open_incidents()? {
            let record_id = opened.transfer.record_id;
            let healed = self.is_rebuilt_for(opened.leaf_index)?
                && ledger.record(record_id)?.is_some_and(|record| record.sealed);
            if healed && self.tell_once(bulla_ledger::incident_closed_id(record_id)) {
                self.close_incident(record_id, "every server signs the same root again");
            }
        }
        Ok(())
    }

    /// Whether the incident at a leaf is one that is over when all have signed the same again.
    fn is_rebuilt_for(&self, leaf_index: u64) -> Result<bool, StorageError> {
        let payload = self.store.ledger().payload(leaf_index)?;
        let told = payload.and_then(|payload| serde_json::from_slice::<serde_json::Value>(&payload.bytes).ok());
        let incident = told.as_ref().and_then(|told| told["incident"].as_str());
        Ok(matches!(
            incident,
            Some(ROOT_DIFFERS | ROOTS_DISPUTED | LEDGER_DAMAGED | DIRECTORY_OUTDATED | SERVER_REPLACED)
        ))
    }

    fn tell_once(&self, record_id: RecordId) -> bool {
        self.told.lock().expect("nobody panics while what was told is held").insert(record_id)
    }
}
