//! All servers hold the same block at each height.

use std::collections::BTreeMap;

use bulla_consensus::NodeId;
use bulla_sealing::Header;

use super::Looked;
use crate::server::Server;

#[derive(Default)]
pub struct OneHistory {
    headers: BTreeMap<u64, Header>,
    looked_to: BTreeMap<NodeId, u64>,
}

impl OneHistory {
    pub fn look(&mut self, servers: &[Server]) -> Looked {
        let mut blocks = 0;
        for server in servers {
            let Some(ledger) = server.ledger() else {
                self.looked_to.remove(&server.node_id());
                continue;
            };
            let stored = ledger.durable().height.map_or(0, |height| height + 1);
            let looked_to = self.looked_to.entry(server.node_id()).or_default();
            for height in *looked_to..stored {
                // A server that is being rebuilt answers nothing.
                let Ok(Some(block)) = ledger.block(height) else { break };
                *looked_to = height + 1;
                blocks += 1;
                let header = self.headers.entry(height).or_insert_with(|| block.header.clone());
                if *header != block.header {
                    let node_id = server.node_id();
                    return Err(format!("one history: node {node_id} has another block {height} than others"));
                }
            }
        }
        Ok(blocks)
    }
}
