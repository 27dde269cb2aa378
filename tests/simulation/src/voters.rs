//! The voters of a small ledger, with the same keys every time.

use bulla_sealing::{ConfigLeaf, ConfigNode, SigningKey};
use bulla_storage::Identity;
use uuid::Uuid;

/// The voters of the ledger that is called `origin`: nodes 1 to `voters`.
///
/// # Panics
/// When `origin` is no name for a ledger.
pub fn identities(origin: &str, voters: u8) -> Vec<Identity> {
    let public = |voter| key(voter).verifying_key().to_bytes();
    let nodes = (1..=voters).map(|voter| ConfigNode { name: format!("node-{voter}"), public_key: public(voter) });
    let log_key = key(200);
    let genesis = ConfigLeaf::genesis(origin, log_key.verifying_key().to_bytes(), nodes.collect());
    let genesis = genesis.expect("a configuration");
    let identity = |voter: u8| Identity {
        node_id: voter.into(),
        node_name: format!("node-{voter}"),
        instance_id: Uuid::from_bytes([voter; 16]),
        genesis: genesis.clone(),
        node_key: key(voter),
        log_key: log_key.clone(),
    };
    (1..=voters).map(identity).collect()
}

/// The key of a voter, by its number.
pub fn key(voter: u8) -> SigningKey {
    SigningKey::from_bytes(&[voter; 32])
}
