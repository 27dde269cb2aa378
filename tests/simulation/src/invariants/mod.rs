//! What must be true whatever happens: a file for each promise, which is looked at after every tick that can have broken it.

mod acknowledged;
mod at_most_once;
mod conservation;
mod erased;
mod one_history;
mod one_holder;
mod one_leader;
mod order;
mod plain;
mod raft;
mod receipts;
mod sealed_by_all;
mod signed_once;
mod whole;

use std::collections::BTreeMap;

use bulla_consensus::{Lane, NodeId, inside};
use bulla_storage::StorageError;

use super::clients::Told;
use super::server::Server;

/// How much there was to look at, or which promise is broken, and how.
type Looked = Result<u64, String>;

/// What the promises remember of a run.
#[derive(Default)]
pub struct Invariants {
    acknowledged: acknowledged::Acknowledged,
    erased: erased::Erased,
    one_history: one_history::OneHistory,
    one_leader: one_leader::OneLeader,
    order: order::Order,
    plain: plain::Plain,
    raft: raft::Raft,
    /// The first of Raft's own promises that was broken. The run goes on, to show what that does to the ledger's.
    pub broken_in_raft: Option<String>,
    receipts: receipts::Receipts,
    sealed_by_all: sealed_by_all::SealedByAll,
    signed_once: signed_once::SignedOnce,
    whole: whole::Whole,
    /// How much each of them has looked at: one that saw nothing holds nothing.
    pub looked: BTreeMap<&'static str, u64>,
}

impl Invariants {
    /// Looks at a message between two servers.
    ///
    /// # Errors
    /// When a promise is broken: which, and how. So do all others.
    pub fn message(&mut self, from: NodeId, lane: Lane, request: &[u8]) -> Result<(), String> {
        self.held("one leader", |all| all.one_leader.message(from, lane, request))
    }

    /// Who leads in the newest term that anybody has heard of.
    pub fn leader(&self) -> Option<NodeId> {
        self.one_leader.newest().map(|(_, leader)| leader)
    }

    /// That term.
    pub fn term(&self) -> Option<u64> {
        self.one_leader.newest().map(|(term, _)| term)
    }

    /// Looks at what the servers have come to in the last tick.
    pub fn look(&mut self, servers: &[Server], told: &Told) -> Result<(), String> {
        if self.broken_in_raft.is_none() {
            self.broken_in_raft = self.held("raft", |all| all.raft.look(servers)).err();
        }
        self.held("one history", |all| all.one_history.look(servers))?;
        self.held("sealed by all", |all| all.sealed_by_all.look(servers))?;
        self.held("whole", |all| all.whole.look(servers))?;
        self.held("acknowledged", |all| all.acknowledged.look(servers, told))?;
        self.held("order", |all| all.order.look(told))?;
        for (id, entry) in self.raft.new_entries() {
            self.erased.entry(id.index, &entry);
            if let Some((height, attestation)) = inside::attestation(entry) {
                self.held("signed once", |all| all.signed_once.look(height, attestation))?;
            }
        }
        for server in servers {
            for (promise, looked) in if_readable(server, self.plain.look(server))?.unwrap_or_default() {
                self.held(promise, |_| looked)?;
            }
            self.held("receipts", |all| if_readable(server, all.receipts.look(server))?.unwrap_or(Ok(0)))?;
            self.held("erased", |all| all.erased.look(server, told))?;
        }
        Ok(())
    }

    /// Looks at a server that was started.
    pub fn started(&mut self, server: &Server) -> Result<(), String> {
        self.acknowledged.started(server.node_id());
        self.erased.started(server.node_id());
        self.plain.started(server.node_id());
        self.receipts.started(server.node_id());
        self.raft.started(server.node_id());
        self.sealed_by_all.started(server)
    }

    /// Hears that a server has lost what it had, for good.
    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.sealed_by_all.lost_its_disk(node_id);
        self.erased.lost_its_disk(node_id);
        self.whole.lost_its_disk(node_id);
        self.raft.lost_its_disk(node_id);
    }

    /// Looks at everything, once all servers have everything. None of it counts as looked at: that is to tell of the ticks.
    pub fn at_the_end(&mut self, servers: &[Server], told: &Told) -> Result<(), String> {
        self.look(servers, told)?;
        for server in servers {
            let ledger = server.ledger().ok_or("a server does not run at the end")?;
            let verified = ledger.verify_all(&mut |_| {});
            verified.map_err(|error| format!("the ledger of node {} does not verify: {error}", server.node_id()))?;
            acknowledged::check_all(ledger, told)?;
            let anew = plain::Plain::default().look(server).map_err(|error| error.to_string())?;
            anew.into_iter().try_for_each(|(_, looked)| looked.map(drop))?;
            self.receipts.at_the_end(server, told)?;
            erased::at_the_end(server, told)?;
        }
        Ok(())
    }

    fn held(&mut self, promise: &'static str, look: impl FnOnce(&mut Self) -> Looked) -> Result<(), String> {
        let looked = look(self)?;
        *self.looked.entry(promise).or_default() += looked;
        Ok(())
    }
}

/// A server whose disk fails, or that is being rebuilt, shows nothing for a while. One that finds damage has broken a promise.
fn if_readable<T>(server: &Server, read: Result<T, StorageError>) -> Result<Option<T>, String> {
    match read {
        Err(error @ StorageError::Corrupt { .. }) => Err(format!("whole: node {}: {error}", server.node_id())),
        read => Ok(read.ok()),
    }
}
