//! Keys for a one-node ledger that lives in one directory, without a configuration file.

use std::fs;
use std::path::{Path, PathBuf};

use bulla_node::config::ClusterNode;
use bulla_node::{Identity, Member, dated_instance_id, found, identity_files};
use uuid::Uuid;

use super::authority::Authority;
use super::files::{failed, read_private, replace_private, sync_directory};
use super::generate::write_keys;
use super::install::identity_directory;
use super::tls_files::TlsFiles;
use super::{AUTHORITY_CERTIFICATE, AUTHORITY_KEY, INSTALL_KEYS, KeyFilesError, client_files, clients, install};

/// Founds a ledger whose only node is `node`, in its data directory. All of the identity is written, or nothing.
pub(crate) fn found_standalone(node: &ClusterNode) -> Result<Identity, KeyFilesError> {
    let founder = found(None, &[Member { node_id: node.id, name: node.name.clone() }])?.remove(0);
    let identity = Identity { instance_id: dated_instance_id(Uuid::now_v7()), ..founder };
    identity_files::create(&node.data, &identity)?;
    Ok(identity)
}

/// Gives a node that has no certificates a CA and the keys that `bulla keygen` would have made, so that it can serve TLS and
/// grow into a cluster. Resumes after a crash, and also completes a directory that an embedded node created.
pub(crate) fn complete_keys(node: &ClusterNode, identity: &Identity) -> Result<(), KeyFilesError> {
    if TlsFiles::are_in(&identity_directory(&node.data)) {
        return Ok(());
    }
    let keys = standalone_keys(&node.data);
    if !keys.exists() {
        let partial = keys.with_extension("partial");
        if partial.exists() {
            fs::remove_dir_all(&partial).map_err(failed("remove", &partial))?;
        }
        write_keys(std::slice::from_ref(node), std::slice::from_ref(identity), &partial)?;
        fs::rename(&partial, &keys).map_err(failed("make directory", &keys))?;
        sync_directory(&node.data)?;
    }
    install(&keys, node).map(drop)
}

/// Issues a certificate for the address on which the node listens now. If the CA key was moved away, the last one stays.
pub(crate) fn certify_address(node: &ClusterNode, identity: &Identity) -> Result<(), KeyFilesError> {
    let authority_key = standalone_keys(&node.data).join(AUTHORITY_KEY);
    if !authority_key.exists() {
        return Ok(());
    }
    let authority = Authority::of_key(identity.genesis.members_id(), &read_private(&authority_key, INSTALL_KEYS)?)?;
    let certified = authority.certify_names(clients::names(node))?;
    let (certificate, key) = client_files(&node.data);
    replace_private(&key, certified.key.as_bytes())?;
    replace_private(&certificate, certified.certificate.as_bytes())
}

/// The keys directory inside the data directory of a one-node ledger.
pub(crate) fn standalone_keys(data: &Path) -> PathBuf {
    data.join("keys")
}

/// The CA certificate that clients of this node must trust.
pub(crate) fn authority_certificate(data: &Path) -> PathBuf {
    identity_directory(data).join(AUTHORITY_CERTIFICATE)
}
