//! Who a data directory belongs to: node, instance, ledger and keys.

use std::path::Path;

use bulla_sealing::{ConfigLeaf, SigningKey};
use uuid::Uuid;

use crate::directory::{Directory, FORMAT_VERSION, make_dir, partial, publish, write_private};
use crate::disk::DiskPath;
use crate::error::StorageError;

/// The identity of one node of one ledger.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    /// Unique in the ledger, never used again.
    pub node_id: u64,
    /// The node's name in `genesis`.
    pub node_name: String,
    /// Made once with the directory; two never share it. Where it has a certificate of its own, this says when it was made.
    pub instance_id: Uuid,
    /// The first leaf of the ledger, or, if it was restored, of the epoch that began then.
    pub genesis: ConfigLeaf,
    /// Signs this node's attestations.
    pub node_key: SigningKey,
    /// Signs checkpoints; the same on every node of the ledger.
    pub log_key: SigningKey,
}

/// Writes the identity into a directory that has none; makes the directory if need be. All of it or nothing.
///
/// # Errors
/// [`StorageError::IdentityExists`]; [`StorageError::IdentityMismatch`] when the keys are not those that `genesis`
/// names.
pub fn create(dir: impl Into<DiskPath>, identity: &Identity) -> Result<(), StorageError> {
    let dir = dir.into();
    let home = Directory::new(&dir).identity();
    check_keys(&home, identity)?;
    if home.exists() {
        return Err(StorageError::IdentityExists { path: dir.to_path_buf() });
    }
    make_dir(&dir)?;
    let incomplete = partial(&home);
    incomplete.remove()?;
    make_dir(&incomplete)?;
    write_private(&incomplete.join(NODE_FILE), node_text(identity).as_bytes())?;
    write_private(&incomplete.join(GENESIS_FILE), &identity.genesis.encode())?;
    write_private(&incomplete.join(NODE_KEY_FILE), key_text(&identity.node_key).as_bytes())?;
    write_private(&incomplete.join(LOG_KEY_FILE), key_text(&identity.log_key).as_bytes())?;
    incomplete.sync_dir()?;
    publish(&incomplete, &home)
}

/// Reads the identity of a directory.
///
/// # Errors
/// [`StorageError::NoIdentity`], [`StorageError::IdentityMissing`], [`StorageError::FormatVersion`];
/// [`StorageError::Corrupt`] when a file is damaged or the files do not belong together.
pub fn load(dir: impl Into<DiskPath>) -> Result<Identity, StorageError> {
    let dir = dir.into();
    let home = Directory::new(&dir).identity();
    if !home.exists() {
        return Err(none_in(&Directory::new(&dir)));
    }
    let corrupt = |file: &str, detail: &str| StorageError::corrupt(home.join(file).display().to_string(), detail);
    let node = String::from_utf8(read(&home, NODE_FILE)?).map_err(|_| corrupt(NODE_FILE, "it is no text"))?;
    let (node_id, node_name, instance_id) = parse_node(&home.join(NODE_FILE), &node)?;
    let genesis =
        ConfigLeaf::decode(&read(&home, GENESIS_FILE)?).map_err(|error| corrupt(GENESIS_FILE, &error.to_string()))?;
    let key = |file| parse_key(&read(&home, file)?).ok_or_else(|| corrupt(file, "it is no key"));
    let (node_key, log_key) = (key(NODE_KEY_FILE)?, key(LOG_KEY_FILE)?);
    let identity = Identity { node_id, node_name, instance_id, genesis, node_key, log_key };
    match check_keys(&home, &identity) {
        Ok(()) => Ok(identity),
        Err(error) => Err(StorageError::corrupt(home.display().to_string(), error.to_string())),
    }
}

/// What is wrong with a directory without an identity. A new one over a ledger would be that of another ledger.
pub(crate) fn none_in(directory: &Directory) -> StorageError {
    let path = directory.root().to_path_buf();
    match directory.has_ledger() {
        true => StorageError::IdentityMissing { path },
        false => StorageError::NoIdentity { path },
    }
}

impl Identity {
    /// The identity of a backup: it belongs to no server. Its id is 0, which no server has, and its keys are zeros, which
    /// sign for nobody.
    pub fn of_backup(genesis: ConfigLeaf) -> Self {
        let nobody = SigningKey::from_bytes(&[0; 32]);
        Self {
            node_id: NOBODY,
            node_name: "backup".to_owned(),
            instance_id: Uuid::nil(),
            genesis,
            node_key: nobody.clone(),
            log_key: nobody,
        }
    }

    /// Whether this is a backup's, and no server's.
    pub fn is_backup(&self) -> bool {
        self.node_id == NOBODY
    }

    /// Whether two identities are the same; if not, names the first field that differs.
    pub(crate) fn expect(&self, expected: &Self, path: &Path) -> Result<(), StorageError> {
        let public = |key: &SigningKey| hex(key.verifying_key().as_bytes());
        let fields = [
            ("ledger", self.genesis.ledger_id.to_string(), expected.genesis.ledger_id.to_string()),
            ("epoch", self.genesis.origin.clone(), expected.genesis.origin.clone()),
            ("node id", self.node_id.to_string(), expected.node_id.to_string()),
            ("node name", self.node_name.clone(), expected.node_name.clone()),
            ("instance", self.instance_id.to_string(), expected.instance_id.to_string()),
            ("node key", public(&self.node_key), public(&expected.node_key)),
            ("log key", public(&self.log_key), public(&expected.log_key)),
        ];
        expect_equal(path, fields)
    }

    /// Stands in the database and in every file of the log, so that none can be swapped for another node's.
    pub(crate) fn stamp(&self) -> Vec<u8> {
        let ledger_id = self.genesis.ledger_id;
        [&ledger_id.as_bytes()[..], &self.node_id.to_be_bytes(), self.instance_id.as_bytes()].concat()
    }
}

// Not derived: a key must not end up in a log.
impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity")
            .field("node_id", &self.node_id)
            .field("node_name", &self.node_name)
            .field("instance_id", &self.instance_id)
            .field("ledger_id", &self.genesis.ledger_id)
            .finish_non_exhaustive()
    }
}

/// The keys are those that the configuration names. A backup has none, and a server that is added later is not named yet.
fn check_keys(home: &Path, identity: &Identity) -> Result<(), StorageError> {
    if identity.is_backup() {
        return Ok(());
    }
    let Identity { genesis, node_name, .. } = identity;
    let node = genesis.nodes.iter().find(|node| node.name == *node_name);
    let public = |key: &SigningKey| hex(key.verifying_key().as_bytes());
    let expected = node.map_or_else(|| public(&identity.node_key), |node| hex(&node.public_key));
    let fields = [
        ("node key", public(&identity.node_key), expected),
        ("log key", public(&identity.log_key), hex(&genesis.log_key)),
    ];
    expect_equal(home, fields)
}

fn expect_equal<const N: usize>(path: &Path, fields: [(&'static str, String, String); N]) -> Result<(), StorageError> {
    match fields.into_iter().find(|(_, found, expected)| found != expected) {
        Some((field, found, expected)) => {
            Err(StorageError::IdentityMismatch { path: path.to_owned(), field, found, expected })
        }
        None => Ok(()),
    }
}

fn node_text(identity: &Identity) -> String {
    let Identity { node_id, node_name, instance_id, .. } = identity;
    format!("format = {FORMAT_VERSION}\nnode_id = {node_id}\ninstance_id = {instance_id}\nnode_name = {node_name}\n")
}

fn parse_node(path: &Path, text: &str) -> Result<(u64, String, Uuid), StorageError> {
    let corrupt = || StorageError::corrupt(path.display().to_string(), "it is not what was written at its creation");
    let (format, rest) = field(text, "format = ").ok_or_else(corrupt)?;
    let found = format.parse().map_err(|_| corrupt())?;
    if found != FORMAT_VERSION {
        return Err(StorageError::FormatVersion { path: path.to_owned(), found, supported: FORMAT_VERSION });
    }
    let (node_id, rest) = field(rest, "node_id = ").ok_or_else(corrupt)?;
    let (instance_id, rest) = field(rest, "instance_id = ").ok_or_else(corrupt)?;
    let (node_name, rest) = field(rest, "node_name = ").ok_or_else(corrupt)?;
    match (node_id.parse(), Uuid::try_parse(instance_id), rest) {
        (Ok(node_id), Ok(instance_id), "") => Ok((node_id, node_name.to_owned(), instance_id)),
        _ => Err(corrupt()),
    }
}

/// The value of the first line, which must be this field, and the lines after it.
fn field<'a>(text: &'a str, name: &str) -> Option<(&'a str, &'a str)> {
    text.strip_prefix(name)?.split_once('\n')
}

fn read(home: &DiskPath, file: &str) -> Result<Vec<u8>, StorageError> {
    let path = home.join(file);
    path.read().map_err(StorageError::io("read", &path))
}

fn key_text(key: &SigningKey) -> String {
    format!("{}\n", hex(key.as_bytes()))
}

fn parse_key(text: &[u8]) -> Option<SigningKey> {
    let digits = std::str::from_utf8(text).ok()?.strip_suffix('\n')?;
    let hash: bulla_sealing::Hash = digits.parse().ok()?;
    Some(SigningKey::from_bytes(&hash.0))
}

fn hex(bytes: &[u8; 32]) -> String {
    bulla_sealing::Hash(*bytes).to_string()
}

const NOBODY: u64 = 0;
const NODE_FILE: &str = "node";
const GENESIS_FILE: &str = "genesis.leaf";
const NODE_KEY_FILE: &str = "node.key";
const LOG_KEY_FILE: &str = "log.key";

#[cfg(test)]
pub(crate) mod tests {
    use bulla_sealing::ConfigNode;

    use super::*;

    /// The only server of a ledger.
    pub(crate) fn identity() -> Identity {
        let [node_key, log_key] = [1, 2].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let public = |key: &SigningKey| key.verifying_key().to_bytes();
        let nodes = vec![ConfigNode { name: "node-1".into(), public_key: public(&node_key) }];
        let genesis = ConfigLeaf::genesis("bulla/test", public(&log_key), nodes).unwrap();
        let (node_name, instance_id) = ("node-1".into(), uuid::Uuid::nil());
        Identity { node_id: 1, node_name, instance_id, genesis, node_key, log_key }
    }
}
