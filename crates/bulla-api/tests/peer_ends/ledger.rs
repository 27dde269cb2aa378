//! Three servers and their keys, in a directory of their own.

use std::path::PathBuf;

use bulla_api::keygen::{NewKeys, generate};
use bulla_api::peer::LocalNode;
use bulla_node::config::{ClusterConfig, Ports};
use tempfile::TempDir;

pub struct Ledger {
    pub directory: TempDir,
    pub config: ClusterConfig,
    pub keys: NewKeys,
}

impl Ledger {
    pub fn new() -> Ledger {
        let directory = TempDir::new().unwrap();
        let config = ClusterConfig::local(directory.path(), &[Ports { http: 1, peer: 2 }; 3]);
        let keys = generate(&config, &directory.path().join("keys")).unwrap();
        Ledger { directory, config, keys }
    }

    pub fn keys_of(&self, node_id: u64) -> PathBuf {
        self.directory.path().join(format!("keys/node-{node_id}"))
    }

    pub fn node(&self, node_id: u64) -> LocalNode {
        LocalNode { ledger_id: self.keys.ledger_id, node_id }
    }
}
