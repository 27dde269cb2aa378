//! A block is sealed only when every server that signs has it on its disk, and there it stays.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_storage::{Ledger, StorageError};

use super::Looked;
use crate::server::Server;

#[derive(Default)]
pub struct SealedByAll {
    /// How many blocks each server was seen to have stored.
    stored: BTreeMap<NodeId, u64>,
    /// How many blocks are sealed, as any server knows.
    sealed: u64,
    /// How many of them each server has signed.
    signed: BTreeMap<NodeId, u64>,
    /// Who lost what it had, and does not have it again yet: so many blocks. Those that it had signed may be sealed later.
    forgetful: BTreeMap<NodeId, u64>,
}

impl SealedByAll {
    pub fn look(&mut self, servers: &[Server]) -> Looked {
        let (mut newest, mut signatures) = (None, 0);
        for server in servers {
            let Some(ledger) = server.ledger() else { continue };
            let stored = self.stored.entry(server.node_id()).or_default();
            *stored = ledger.durable().height.map_or(0, |height| height + 1).max(*stored);
            let knows = ledger.sealed_height().map_or(0, |height| height + 1);
            if knows > self.sealed {
                (self.sealed, newest) = (knows, Some(server));
            }
        }
        let Some(by) = newest else { return Ok(0) };
        let note = match by.ledger().map(Ledger::checkpoint) {
            Some(Ok(Some(note))) => note,
            Some(Err(error @ StorageError::Corrupt { .. })) => {
                return Err(format!("sealed by all: node {} has sealed what it cannot show: {error}", by.node_id()));
            }
            // One that is rebuilt meanwhile tells nobody what it knows.
            _ => return Ok(0),
        };
        let sealed = self.sealed;
        let has_signed = |name: &str| note.signatures.iter().any(|line| line.name == name);
        // A table that waited while the servers changed is sealed by those of then.
        let configs = by.ledger().map(Ledger::configurations).unwrap_or_default();
        let its_own = configs.iter().rposition(|config| config.first_height < sealed).unwrap_or(0);
        if !configs[its_own..].iter().any(|config| config.nodes.iter().all(|node| has_signed(&node.name))) {
            return Err(format!(
                "sealed by all: not all have signed block {}, which is sealed on node {}",
                sealed - 1,
                by.node_id()
            ));
        }
        for server in servers.iter().filter(|server| has_signed(&server.identity.node_name)) {
            if self.stored.get(&server.node_id()).copied().unwrap_or(0) < sealed {
                let (by, lacks) = (by.node_id(), server.node_id());
                return Err(format!(
                    "sealed by all: block {} is sealed on node {by}, and node {lacks} has not stored it",
                    sealed - 1
                ));
            }
            self.signed.insert(server.node_id(), sealed);
            signatures += 1;
        }
        Ok(signatures)
    }

    /// What a server has signed it has, whatever became of it since.
    pub fn started(&mut self, server: &Server) -> Result<(), String> {
        let Some(store) = server.store().filter(|store| store.quarantine().is_none()) else { return Ok(()) };
        let (node_id, signed) = (server.node_id(), self.signed.get(&server.node_id()).copied().unwrap_or(0));
        let stored = store.ledger().durable().height.map_or(0, |height| height + 1);
        let guarded = store.guard().last_height().map_or(0, |height| height + 1);
        if let Some(had) = self.forgetful.get(&node_id) {
            if stored.min(guarded) >= signed.max(*had) {
                self.forgetful.remove(&node_id);
            }
            return Ok(());
        }
        if stored < signed {
            return Err(format!(
                "sealed by all: node {node_id} signed {signed} blocks and has {stored} after a restart"
            ));
        }
        match guarded < signed {
            true => Err(format!("signed once: node {node_id} signed {signed} blocks, and its guard knows {guarded}")),
            false => Ok(()),
        }
    }

    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.forgetful.insert(node_id, self.stored.get(&node_id).copied().unwrap_or(0));
    }
}
