//! Whatever a machine goes through, what its disk holds is whole: only who has lost a disk needs to be rebuilt.

use std::collections::BTreeSet;

use bulla_consensus::NodeId;

use super::Looked;
use crate::server::Server;

#[derive(Default)]
pub struct Whole {
    /// Who has a reason.
    excused: BTreeSet<NodeId>,
}

impl Whole {
    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.excused.insert(node_id);
    }

    pub fn look(&self, servers: &[Server]) -> Looked {
        let mut stores = 0;
        for server in servers.iter().filter(|server| !self.excused.contains(&server.node_id())) {
            let Some(store) = server.store() else { continue };
            if let Some(mark) = store.quarantine() {
                return Err(format!("whole: node {} is quarantined: {}", server.node_id(), mark.reason));
            }
            stores += 1;
        }
        Ok(stores)
    }
}
