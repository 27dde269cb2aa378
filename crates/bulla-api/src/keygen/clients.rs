//! The certificate that a server shows its clients: of the ledger's authority, for the addresses at which it is reached.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bulla_node::NodeId;
use bulla_node::config::{ClusterConfig, ClusterNode};
use bulla_sealing::ConfigLeaf;

use super::authority::Authority;
use super::files::{Access, read, read_private, write_new};
use super::{AUTHORITY_KEY, GENESIS, HTTP_CERTIFICATE, HTTP_KEY, KeyFilesError, node_directory};

/// Makes a certificate with its key for each server again, for the addresses that the configuration has now, among the
/// keys that [`super::generate`] made: the directories in which they are, in the order of the configuration.
///
/// # Errors
/// [`KeyFilesError::Exists`] when the old ones are still there; [`KeyFilesError::Missing`] when `keys` is not the
/// directory with all keys of the ledger.
pub fn certify_again(config: &ClusterConfig, keys: &Path) -> Result<Vec<(NodeId, PathBuf)>, KeyFilesError> {
    let directories = config.nodes.iter().map(|node| (node.id, node_directory(keys, node.id))).collect::<Vec<_>>();
    for path in directories.iter().flat_map(|(_, directory)| [HTTP_KEY, HTTP_CERTIFICATE].map(|n| directory.join(n))) {
        if path.exists() {
            return Err(KeyFilesError::Exists { path });
        }
    }
    let genesis = directories[0].1.join(GENESIS);
    let ledger = ConfigLeaf::decode(&read(&genesis, ALL_KEYS)?).map_err(|error| KeyFilesError::Wrong {
        path: genesis,
        what: format!("is not a genesis leaf ({error})"),
        advice: ALL_KEYS,
    })?;
    let authority = Authority::of_key(ledger.members_id(), &read_private(&keys.join(AUTHORITY_KEY), ALL_KEYS)?)?;
    for (node, (_, directory)) in config.nodes.iter().zip(&directories) {
        write(&authority, node, directory)?;
    }
    Ok(directories)
}

/// Makes the certificate of one server and its key.
pub(super) fn write(authority: &Authority, node: &ClusterNode, directory: &Path) -> Result<(), KeyFilesError> {
    let certified = authority.certify_names(names(node))?;
    write_new(&directory.join(HTTP_KEY), certified.key.as_bytes(), Access::Private)?;
    write_new(&directory.join(HTTP_CERTIFICATE), certified.certificate.as_bytes(), Access::Public)
}

/// Certificate and key of a server, where they are installed.
pub(crate) fn client_files(data: &Path) -> (PathBuf, PathBuf) {
    let identity = super::install::identity_directory(data);
    (identity.join(HTTP_CERTIFICATE), identity.join(HTTP_KEY))
}

/// Every host as which somebody may call it: as in the configuration, and from the machine itself.
pub(super) fn names(node: &ClusterNode) -> Vec<String> {
    let configured = [&node.http, &node.peer].into_iter().filter(|address| !address.is_unspecified());
    let hosts = configured.map(|address| address.host()).chain(["localhost", "127.0.0.1", "::1"]);
    hosts.map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect()
}

const ALL_KEYS: &str = "name the directory that `bulla keygen` made for the whole ledger with --out";
