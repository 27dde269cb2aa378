//! Puts a node's keys into its data directory: `bulla init`.

use std::path::{Path, PathBuf};

use bulla_node::config::ClusterNode;
use bulla_node::{Identity, StorageError, identity_files};
use bulla_sealing::ConfigLeaf;

use super::files::{Access, read, read_private, write_new};
use super::tls_files::{TlsFiles, new_instance_id};
use super::{COPY_KEYS, GENESIS, HTTP_CERTIFICATE, HTTP_KEY, INSTALL_KEYS, LOG_KEY, NODE_KEY};
use super::{KeyFilesError, node_directory, seed};

/// Makes the data directory of `node` that of a new instance, with its keys from `keys`: the directory
/// that [`super::generate`] made for the ledger, or the one in it for this node. Keys that do not belong together, or belong to
/// another node, are refused before anything is written. After a crash it can be called again.
///
/// # Errors
/// [`KeyFilesError::Installed`] when there is nothing left to do; [`KeyFilesError::Missing`],
/// [`KeyFilesError::Wrong`] and [`KeyFilesError::Tls`] when `keys` is not the directory of this node;
/// [`KeyFilesError::Storage`] when the data directory is that of another node.
pub fn install(keys: &Path, node: &ClusterNode) -> Result<Identity, KeyFilesError> {
    let keys = &directory_of(keys, node);
    let identity = read_identity(keys, node)?;
    let tls = TlsFiles::make(keys, &identity)?;
    let shown = (read(&keys.join(HTTP_KEY), COPY_KEYS)?, read(&keys.join(HTTP_CERTIFICATE), COPY_KEYS)?);

    let (identity, tls) = match identity_files::create(&node.data, &identity) {
        Ok(()) => (identity, tls),
        Err(exists @ StorageError::IdentityExists { .. }) => {
            let found = resume(&node.data, &identity, exists)?;
            let tls = TlsFiles::make(keys, &found)?;
            (found, tls)
        }
        Err(error) => return Err(error.into()),
    };
    let directory = identity_directory(&node.data);
    put(&directory.join(HTTP_KEY), &shown.0, Access::Private)?;
    put(&directory.join(HTTP_CERTIFICATE), &shown.1, Access::Public)?;
    // Last: by these an earlier call is known to have come to its end.
    tls.write(&directory)?;
    Ok(identity)
}

/// The configuration that the keys of `node` are of.
pub(crate) fn configuration(keys: &Path, node: &ClusterNode) -> Result<ConfigLeaf, KeyFilesError> {
    Ok(read_identity(&directory_of(keys, node), node)?.genesis)
}

/// Refuses the data directory of a server whose signing keys others may read.
///
/// # Errors
/// [`KeyFilesError::OpenToOthers`], and [`KeyFilesError::Missing`] when it holds no identity.
pub(crate) fn check_private(data: &Path) -> Result<(), KeyFilesError> {
    let directory = identity_directory(data);
    [NODE_KEY, LOG_KEY].iter().try_for_each(|name| read_private(&directory.join(name), INSTALL_KEYS).map(drop))
}

/// The identity that stands in the directory already, if it is of the same keys and its TLS files
/// are not yet there: then an earlier call was cut off between the two.
fn resume(data: &Path, wanted: &Identity, exists: StorageError) -> Result<Identity, KeyFilesError> {
    let found = identity_files::load(data)?;
    let same = Identity { instance_id: found.instance_id, ..wanted.clone() } == found;
    let directory = identity_directory(data);
    match same {
        true if TlsFiles::are_in(&directory) => Err(KeyFilesError::Installed { path: directory }),
        true => Ok(found),
        false => Err(exists.into()),
    }
}

pub(super) fn read_identity(keys: &Path, node: &ClusterNode) -> Result<Identity, KeyFilesError> {
    let wrong = |file: &str, what: String| KeyFilesError::Wrong { path: keys.join(file), what, advice: COPY_KEYS };
    let genesis = ConfigLeaf::decode(&read(&keys.join(GENESIS), COPY_KEYS)?)
        .map_err(|error| wrong(GENESIS, format!("is not a genesis leaf ({error})")))?;
    let node_key = seed::load(&keys.join(NODE_KEY), COPY_KEYS)?;
    let log_key = seed::load(&keys.join(LOG_KEY), COPY_KEYS)?;

    // A server that is added later is named there by neither.
    let public_key = node_key.verifying_key().to_bytes();
    let founder = genesis.nodes.iter().find(|founder| founder.name == node.name || founder.public_key == public_key);
    match founder {
        Some(founder) if founder.name != node.name => {
            return Err(wrong(NODE_KEY, format!("is the key of {:?}, not of {:?}", founder.name, node.name)));
        }
        Some(founder) if founder.public_key != public_key => {
            return Err(wrong(NODE_KEY, format!("is not the key of {:?} in {GENESIS}", node.name)));
        }
        _ => {}
    }
    if genesis.log_key != log_key.verifying_key().to_bytes() {
        return Err(wrong(LOG_KEY, format!("is not the log's key in {GENESIS}")));
    }
    Ok(Identity {
        node_id: node.id,
        node_name: node.name.clone(),
        instance_id: new_instance_id(keys),
        genesis,
        node_key,
        log_key,
    })
}

/// Where the keys of a node are, in the directory of all or in its own.
fn directory_of(keys: &Path, node: &ClusterNode) -> PathBuf {
    let of_ledger = node_directory(keys, node.id);
    if of_ledger.is_dir() { of_ledger } else { keys.to_owned() }
}

/// Writes a file; one that holds the same already is left as it is.
fn put(path: &Path, bytes: &[u8], access: Access) -> Result<(), KeyFilesError> {
    match write_new(path, bytes, access) {
        Err(KeyFilesError::Exists { .. }) if read(path, INSTALL_KEYS)? == bytes => Ok(()),
        written => written,
    }
}

pub(super) fn identity_directory(data: &Path) -> PathBuf {
    data.join("identity")
}
