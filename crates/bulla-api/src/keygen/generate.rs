//! Makes the keys that found a ledger, or with which a lost one goes on: `bulla keygen`.

use std::path::{Path, PathBuf};

use bulla_node::config::{ClusterConfig, ClusterNode};
use bulla_node::{FoundError, Identity, Member, NodeId, ReadOnlyStore, found, go_on};
use uuid::Uuid;

use super::authority::Authority;
use super::files::{Access, make_directory, sync_directory, write_new};
use super::{AUTHORITY_CERTIFICATE, AUTHORITY_KEY, GENESIS, ISSUER_CERTIFICATE, ISSUER_KEY, LOG_KEY, NODE_KEY};
use super::{KeyFilesError, clients, node_directory, seed};

/// The keys of a new ledger, as they were written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewKeys {
    /// The id of the ledger that they found.
    pub ledger_id: Uuid,
    /// The first line of its checkpoints.
    pub origin: String,
    /// The key that can certify further nodes. It belongs on no server.
    pub authority_key: PathBuf,
    /// The directory to take to each server, in the order of the configuration.
    pub nodes: Vec<(NodeId, PathBuf)>,
}

/// Makes the authority, the log's key and every node's keys, into the directory `out`.
///
/// Every call founds another ledger, under another id.
///
/// # Errors
/// [`KeyFilesError::Exists`] before anything is written, when one of the files is there already;
/// [`KeyFilesError::Found`], [`KeyFilesError::Io`], [`KeyFilesError::Certificates`].
pub fn generate(config: &ClusterConfig, out: &Path) -> Result<NewKeys, KeyFilesError> {
    make(config, out, |members| found(config.ledger.origin.as_deref(), members))
}

/// The same for a ledger that goes on from a backup, after the block of this height or else the newest. Every call makes
/// another epoch of it.
///
/// # Errors
/// As [`generate`].
pub fn generate_from(
    backup: &ReadOnlyStore,
    height: Option<u64>,
    config: &ClusterConfig,
    out: &Path,
) -> Result<NewKeys, KeyFilesError> {
    make(config, out, |members| go_on(backup, height, members))
}

fn make(
    config: &ClusterConfig,
    out: &Path,
    identities: impl FnOnce(&[Member]) -> Result<Vec<Identity>, FoundError>,
) -> Result<NewKeys, KeyFilesError> {
    let nodes: Vec<_> = config.nodes.iter().map(|node| (node.id, node_directory(out, node.id))).collect();
    let authority_key = out.join(AUTHORITY_KEY);
    let authority_certificate = out.join(AUTHORITY_CERTIFICATE);
    let planned = nodes.iter().map(|(_, directory)| directory).chain([&authority_key, &authority_certificate]);
    for path in planned {
        if path.exists() {
            return Err(KeyFilesError::Exists { path: path.clone() });
        }
    }

    let members: Vec<Member> =
        config.nodes.iter().map(|node| Member { node_id: node.id, name: node.name.clone() }).collect();
    let identities = identities(&members)?;
    write_keys(&config.nodes, &identities, out)?;
    let genesis = identities[0].genesis.clone();
    Ok(NewKeys { ledger_id: genesis.ledger_id, origin: genesis.origin, authority_key, nodes })
}

/// Writes a new CA and the keys of each node into `out`.
pub(super) fn write_keys(nodes: &[ClusterNode], identities: &[Identity], out: &Path) -> Result<(), KeyFilesError> {
    let authority = Authority::new(identities[0].genesis.members_id())?;
    make_directory(out)?;
    write_new(&out.join(AUTHORITY_KEY), authority.key().as_bytes(), Access::Private)?;
    write_new(&out.join(AUTHORITY_CERTIFICATE), authority.certificate().as_bytes(), Access::Public)?;
    for (node, identity) in nodes.iter().zip(identities) {
        write_node(&authority, node, identity, &node_directory(out, node.id))?;
    }
    sync_directory(out)
}

/// Writes everything that goes to one server into a new directory.
pub(super) fn write_node(
    authority: &Authority,
    node: &ClusterNode,
    identity: &Identity,
    directory: &Path,
) -> Result<(), KeyFilesError> {
    make_directory(directory)?;
    let issuer = authority.certify_issuer(identity.into())?;
    seed::write(&directory.join(NODE_KEY), &identity.node_key)?;
    seed::write(&directory.join(LOG_KEY), &identity.log_key)?;
    write_new(&directory.join(GENESIS), &identity.genesis.encode(), Access::Public)?;
    write_new(&directory.join(ISSUER_KEY), issuer.key.as_bytes(), Access::Private)?;
    write_new(&directory.join(ISSUER_CERTIFICATE), issuer.certificate.as_bytes(), Access::Public)?;
    write_new(&directory.join(AUTHORITY_CERTIFICATE), authority.certificate().as_bytes(), Access::Public)?;
    clients::write(authority, node, directory)?;
    sync_directory(directory)
}
