//! What a server says of another one that wants to be let in: who it is known to be, and what it is known to have done.

use std::sync::Arc;
use std::time::Duration;

use bincode::{Decode, Encode};
use bulla_sealing::ConfigLeaf;
use bulla_storage::{Incarnation, SealingStatus, Store};

use crate::consensus::Consensus;
use crate::fence::{Claim, Fence, MAY_BE_OLD, Purpose};
use crate::incident::IncidentReport;
use crate::log_store::LogEnd;
use crate::settings::Settings;
use crate::transport::NodeId;

/// The answer to a server that knocks.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Admission {
    /// It is the server that is known, or has taken its place. Nothing is taken from the one before it any more.
    Welcome(Memory),
    /// Another directory is known as this server.
    OtherDirectory,
    /// A later start of its directory, or of the one that took its place, is known.
    Outdated {
        /// The number of that start.
        number: u64,
    },
    /// Another process answers as this server.
    Doubled,
    /// It cannot be said now; the text is for people.
    Failed(String),
}

/// What one server remembers of another, and of itself, from the moment on in which it let that one in.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Memory {
    /// The highest table of which the other one's signature is in the ledger.
    pub(crate) signed_height: Option<u64>,
    /// The last entry that the other one has acknowledged to it, if it leads.
    pub(crate) matched_index: Option<u64>,
    /// How far its own log goes; `None` when it has forgotten something itself, or is a copy that may have.
    pub(crate) log_end: Option<LogEnd>,
    pub(crate) known: Vec<(NodeId, [u8; Incarnation::LEN])>,
}

impl Memory {
    /// Which starts of which servers it knows.
    pub(crate) fn known(&self) -> Vec<(NodeId, Incarnation)> {
        self.known.iter().map(|(node_id, one)| (*node_id, Incarnation::decode(one))).collect()
    }
}

/// What the answering server has at hand.
pub(crate) struct Doorkeeper {
    pub(crate) settings: Settings,
    pub(crate) store: Arc<Store>,
    pub(crate) fence: Arc<Fence>,
    /// While it takes part.
    pub(crate) run: Option<Consensus>,
}

impl Doorkeeper {
    /// Answers the server `from`, which claims to be this start of its directory. That is written down, unless it only asks
    /// whether it would be let in.
    pub(crate) async fn answer(self, from: NodeId, claimed: Incarnation, purpose: Purpose) -> Admission {
        if self.fence.known().get(&from) != Some(&claimed) && self.another_answers_as(from, &claimed).await {
            self.tell_of_double(from, &claimed);
            return Admission::Doubled;
        }
        let workers = self.settings.workers.clone();
        // It writes to the disk, and reads.
        let answered = workers.run(move || {
            let judged = match purpose {
                Purpose::MayEnter => Ok(self.fence.judge(from, &claimed)),
                _ => self.fence.recognise(from, claimed, purpose == Purpose::Replace),
            };
            match judged {
                Ok(Claim::Known | Claim::Newer) => Admission::Welcome(self.remember(from)),
                Ok(_) if !self.fence.is_let_in() => Admission::Failed(MAY_BE_OLD.to_owned()),
                Ok(Claim::OtherDirectory) => Admission::OtherDirectory,
                Ok(Claim::Outdated { number }) => Admission::Outdated { number },
                Err(error) => Admission::Failed(error.to_string()),
            }
        });
        answered.await.expect("nothing cancels it, and it does not panic")
    }

    /// Calls the server back: of two processes that run as one server, the one that is reached there stays.
    async fn another_answers_as(&self, from: NodeId, claimed: &Incarnation) -> bool {
        match self.fence.knock(from, Purpose::WhoIsThere, CALL_BACK).await {
            Ok(answer) => {
                let answered = <&[u8; Incarnation::LEN]>::try_from(&answer[..]).map(Incarnation::decode);
                answered.is_ok_and(|answers| answers.run_id != claimed.run_id)
            }
            Err(_nobody) => false,
        }
    }

    /// The second process has the keys of a server, and nobody may be looking at its log.
    fn tell_of_double(&self, from: NodeId, claimed: &Incarnation) {
        // One that was replaced is told of once, or whoever has found it could fill the ledger with ever new starts.
        let which = if self.fence.was_replaced(from, claimed) { claimed.instance_id } else { claimed.run_id };
        if !self.fence.refuse_double(which) {
            return;
        }
        let server = self.settings.name_of(from).unwrap_or("a server");
        tracing::error!(server, "a second process runs as this server and is refused; find it, and stop it");
        if let Some(run) = &self.run {
            let what =
                format!("a process asked to be let in as {server} while another one answered as it, and was refused");
            run.report_incident(IncidentReport::over("server_doubled", server, which.as_bytes(), what));
        }
    }

    /// Entries and votes that the server gave before it was let in now are covered: this is asked after that.
    fn remember(&self, from: NodeId) -> Memory {
        let has_forgotten = self.store.quarantine().is_some_and(|mark| mark.reason.has_forgotten());
        let log_end = match &self.run {
            _ if has_forgotten || self.fence.is_copy() => None,
            Some(run) => Some(run.engine.log_tail.end()),
            None => LogEnd::durable(self.store.raft_log()).ok(),
        };
        let progress = self.run.as_ref().and_then(Consensus::members_progress).unwrap_or_default();
        let ledger = self.store.ledger();
        let name = self.settings.name_of(from);
        Memory {
            signed_height: name.and_then(|name| signed_height(&ledger.sealing_status(), &ledger.configuration(), name)),
            matched_index: progress.iter().find(|one| one.node_id == from).and_then(|one| one.matched_index),
            log_end,
            known: self.fence.known().iter().map(|(node_id, one)| (*node_id, one.encode())).collect(),
        }
    }
}

/// The highest table that a server is known to have signed.
fn signed_height(sealing: &SealingStatus, config: &ConfigLeaf, name: &str) -> Option<u64> {
    let signed = sealing.closed.iter().filter(|table| {
        let mut signatures = table.attested.iter().chain(&table.other_roots);
        signatures.any(|attestation| attestation.node_name == name)
    });
    // What is sealed was signed by everybody, unless it is older than the configuration: then perhaps by others.
    let sealed = sealing.sealed_height.filter(|height| config.has_node(name) && *height >= config.first_height);
    signed.map(|table| table.height).max().or(sealed)
}

/// How long another process has to answer.
const CALL_BACK: Duration = Duration::from_secs(1);
