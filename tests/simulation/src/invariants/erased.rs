//! What was erased stands in no file of a server: from the moment that it says so, and whatever it goes through then.

use std::collections::{BTreeMap, BTreeSet};

use bulla_consensus::{Event, NodeId};
use bulla_ledger::RecordId;
use bulla_sealing::Header;
use memchr::memmem;
use tokio::sync::broadcast::Receiver;
use uuid::Uuid;
use uuid::fmt::Hyphenated;

use super::Looked;
use crate::clients::{SAID, Told};
use crate::server::Server;

/// No run records nearly as much: destroying must not make files grow.
const FILE_BYTES_MAX: usize = 32 << 20;

#[derive(Default)]
pub struct Erased {
    /// What each server tells since it was started.
    events: BTreeMap<NodeId, Receiver<Event>>,
    /// The last block whose notices each server has said to be done with.
    shredded: BTreeMap<NodeId, Header>,
    /// Who has said that, or was started, and was not looked at since.
    due: BTreeSet<NodeId>,
    /// The last entry of any log that brings each payload. A request that is repeated late brings it once more.
    brought: BTreeMap<RecordId, u64>,
}

impl Erased {
    pub fn entry(&mut self, index: u64, bytes: &[u8]) {
        for record_id in said_in(bytes) {
            let last = self.brought.entry(record_id).or_default();
            *last = index.max(*last);
        }
    }

    pub fn started(&mut self, node_id: NodeId) {
        self.events.remove(&node_id);
        self.due.insert(node_id);
    }

    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.shredded.remove(&node_id);
    }

    pub fn look(&mut self, server: &Server, told: &Told) -> Looked {
        let node_id = server.node_id();
        if let Some((Ok(member), ledger)) = server.member().zip(server.ledger()) {
            let events = self.events.entry(node_id).or_insert_with(|| member.watch());
            while let Ok(event) = events.try_recv() {
                if let Event::Shredded { height } = event
                    && let Ok(Some(block)) = ledger.block(height)
                {
                    self.shredded.insert(node_id, block.header);
                    self.due.insert(node_id);
                }
            }
        }
        let Some(upto) = self.shredded.get(&node_id).filter(|_| self.due.remove(&node_id)) else { return Ok(0) };
        check(server, |record_id| {
            told.erased.get(record_id).is_some_and(|notice| *notice < upto.leaf_index)
                && self.brought.get(record_id).is_some_and(|index| *index < upto.raft_index)
        })
    }
}

/// Once no server has anything left to destroy.
pub fn at_the_end(server: &Server, told: &Told) -> Looked {
    if told.erased.is_empty() { Ok(0) } else { check(server, |record_id| told.erased.contains_key(record_id)) }
}

/// What was said and need not be gone is found, or nothing would be.
fn check(server: &Server, must_be_gone: impl Fn(&RecordId) -> bool) -> Looked {
    let mut said = 0;
    for (path, bytes) in server.disk.contents().files() {
        let (node_id, path) = (server.node_id(), path.display());
        if bytes.len() > FILE_BYTES_MAX {
            return Err(format!("erased: {path} of node {node_id} has grown to {} bytes", bytes.len()));
        }
        for record_id in said_in(bytes) {
            if must_be_gone(&record_id) {
                return Err(format!("erased: what was said with {record_id:?} stands in {path} of node {node_id}"));
            }
            said += 1;
        }
    }
    Ok(said)
}

/// The records whose payloads stand in these bytes.
fn said_in(bytes: &[u8]) -> impl Iterator<Item = RecordId> {
    let ids = memmem::find_iter(bytes, SAID).filter_map(|at| bytes.get(at + SAID.len()..)?.get(..Hyphenated::LENGTH));
    ids.filter_map(|id| Uuid::try_parse_ascii(id).ok()).map(RecordId)
}
