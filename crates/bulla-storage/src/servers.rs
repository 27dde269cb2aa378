//! Other servers: from one table on others sign, and the blocks themselves say who.
//!
//! ```text
//!  block 4, sealed by a b c │ block 5: config leaf a b, records, header │ block 6 ...   sealed by a b
//! ```
//! No row says who the servers are. The header of each block names the configuration in force by its hash, and whoever
//! opens the ledger, or adopts blocks of it, goes from one to the next. A file beside them repeats it for the day on which
//! the blocks themselves are not to be believed: then the servers have to be known to be asked for better ones.

use std::sync::Arc;

use bulla_sealing::{ConfigLeaf, ConfigNode, Policy, RecoveredFrom, ServersError, leaf_hash};

use crate::chain::Charter;
use crate::directory::{Directory, partial, publish, write_private};
use crate::disk::DiskPath;
use crate::epochs::{decode_configs, encode_configs};
use crate::error::StorageError;
use crate::identity;
use crate::ledger::Ledger;
use crate::quarantine::Quarantine;
use crate::rows::Rows;
use crate::states::stored_header;
use crate::stored::Stored;

/// What became of a change of servers. The same on every node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServersOutcome {
    /// These are the servers from the open table on, or were already.
    Changed {
        /// The highest sealed height: blocks that waited only for the server that went are sealed now.
        sealed: Option<u64>,
    },
    /// The open table is another one, or has something in it: close it and try again.
    NotNow,
    /// They cannot follow those that there are.
    Refused(ServersError),
    /// One of them has the name of another server, which belongs to the ledger or did. Signatures are known by their names.
    NameTaken {
        /// The name.
        name: String,
    },
}

/// What a verifier must be told of the ledger that a data directory belongs to, also while a server uses it.
///
/// # Errors
/// [`StorageError::NoIdentity`], [`StorageError::Corrupt`]; [`StorageError::Io`] when it cannot be read.
pub fn policy_of(dir: impl Into<DiskPath>) -> Result<Policy, StorageError> {
    let directory = Directory::new(dir);
    let identity = identity::load(directory.root())?;
    Ok(Charter::load(&directory, &identity)?.with_kept(&directory, u64::MAX)?.policy)
}

/// Whether a data directory cannot tell who belongs to the ledger now, so that the others have to: its server was not added
/// yet, or has forgotten things.
///
/// # Errors
/// As [`policy_of`].
pub fn has_to_hear_who_belongs(dir: impl Into<DiskPath>) -> Result<bool, StorageError> {
    let directory = Directory::new(dir);
    let identity = identity::load(directory.root())?;
    let mark = Quarantine::read(&directory.quarantine())?;
    Ok(mark.is_some_and(|mark| mark.reason.has_forgotten())
        || !Charter::load(&directory, &identity)?.with_kept(&directory, u64::MAX)?.asks(&identity.node_name))
}

impl Ledger {
    /// Has these servers sign from the table of `height` on, and every block that still waits to be sealed, if that table
    /// is the open one and nothing is in it.
    ///
    /// Durable, like a record, once the table is stored.
    pub fn change_servers(&self, height: u64, nodes: Vec<ConfigNode>) -> ServersOutcome {
        let _no_table_closes = self.states();
        let mut state = self.state_mut();
        let state = &mut *state;
        let before = self.charter();
        if nodes == before.config.nodes {
            return ServersOutcome::Changed { sealed: state.seals.sealed_height };
        }
        if state.open.height != height || !state.open.is_empty() {
            return ServersOutcome::NotNow;
        }
        if let Some(ConfigNode { name, .. }) = before.namesake(&nodes) {
            return ServersOutcome::NameTaken { name: name.clone() };
        }
        let from = RecoveredFrom { size: state.chain.log.size(), root: state.chain.log.root() };
        match before.config.next_servers(height, from, nodes) {
            Err(error) => ServersOutcome::Refused(error),
            Ok(config) => {
                let charter = Arc::new(before.under(config));
                state.open.push_leaf(&charter.config_leaf, 0);
                state.chain.absorb(&mut state.open);
                state.seals.seal_complete(&charter);
                self.set_charter(charter);
                ServersOutcome::Changed { sealed: state.seals.sealed_height }
            }
        }
    }

    /// The configurations that others need to know for the stored blocks, oldest first. One that began since is left out.
    pub fn stored_configurations(&self) -> Vec<ConfigLeaf> {
        let (blocks, known) = (self.durable().height.map_or(0, |height| height + 1), self.founding.config.config_seq);
        let mut configs = self.configurations();
        configs.retain(|config| config.first_height < blocks || config.config_seq <= known);
        configs
    }

    /// The configuration in force: who signs.
    pub fn configuration(&self) -> ConfigLeaf {
        self.charter().config.clone()
    }

    /// What a verifier must be told of the configuration in force.
    pub fn policy(&self) -> Policy {
        self.charter().policy.clone()
    }

    /// Keeps what a peer says of the configurations since the one in force here, for the blocks that it sends. They are
    /// believed when those blocks have them.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when they do not follow from each other; when the disk is full or fails.
    pub fn stage_configurations(&self, configs: &[ConfigLeaf]) -> Result<(), StorageError> {
        let path = self.directory.incoming_configurations();
        match self.charter().followed_by_all(configs)? {
            Some(_) => write(&path, configs),
            None => path.remove(),
        }
    }

    /// Takes over what others say of the configurations, durably: this ledger is to be rebuilt, and must know from whom.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when they do not follow from those known here; when the disk is full or fails.
    pub fn believe_configurations(&self, configs: &[ConfigLeaf]) -> Result<(), StorageError> {
        if let Some(charter) = self.charter().followed_by_all(configs)? {
            write(&self.directory.configurations(), configs)?;
            let _state = self.state_mut();
            self.set_charter(Arc::new(charter));
        }
        Ok(())
    }

    /// The charter as of the blocks that are staged.
    pub(crate) fn staged_charter(&self) -> Result<Arc<Charter>, StorageError> {
        let charter = self.charter();
        let staged = read(&self.directory.incoming_configurations())?;
        Ok(charter.followed_by_all(&staged)?.map_or(charter, Arc::new))
    }

    /// Repeats beside the blocks what they say of the servers, if there was a change.
    pub(crate) fn keep_configurations(&self) -> Result<(), StorageError> {
        match self.charter().config.config_seq > self.founding.config.config_seq {
            true => write(&self.directory.configurations(), &self.configurations()),
            false => Ok(()),
        }
    }
}

fn write(path: &DiskPath, configs: &[ConfigLeaf]) -> Result<(), StorageError> {
    let incomplete = partial(path);
    incomplete.remove()?;
    write_private(&incomplete, &kept(configs))?;
    publish(&incomplete, path)
}

/// None when there is no such file, or it is damaged: then the blocks say it, or other servers.
fn read(path: &DiskPath) -> Result<Vec<ConfigLeaf>, StorageError> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let bytes = path.read().map_err(StorageError::io("read", path))?;
    Ok(from_kept(&bytes).unwrap_or_else(|| {
        tracing::error!(path = %path.display(), "what is kept of the configurations is damaged");
        Vec::new()
    }))
}

/// The bytes of the file that keeps these.
pub(crate) fn kept(configs: &[ConfigLeaf]) -> Vec<u8> {
    let mut bytes = encode_configs(configs);
    bytes.extend_from_slice(&crc32c::crc32c(&bytes).to_be_bytes());
    bytes
}

fn from_kept(bytes: &[u8]) -> Option<Vec<ConfigLeaf>> {
    let (leaves, _) = bytes.split_last_chunk().filter(|(leaves, sum)| crc32c::crc32c(leaves).to_be_bytes() == **sum)?;
    decode_configs(leaves)
}

/// Whether these are the bytes of such a file.
pub(crate) fn is_whole(bytes: &[u8]) -> bool {
    from_kept(bytes).is_some()
}

impl Charter {
    /// The charter with what a directory keeps beside its blocks, up to what begins with block `last`.
    fn with_kept(self, directory: &Directory, last: u64) -> Result<Self, StorageError> {
        let mut kept = read(&directory.configurations())?;
        kept.retain(|config| config.first_height <= last);
        // What does not follow is of another ledger, or another epoch of it.
        Ok(self.followed_by_all(&kept).ok().flatten().unwrap_or(self))
    }

    /// The charter that `config` puts in the place of this one.
    fn under(&self, config: ConfigLeaf) -> Self {
        let mut earlier = self.earlier.clone();
        earlier.push(self.epoch());
        Self { earlier, ..Self::stating(config, self.log_key.clone()) }
    }

    /// The charter with which those of `configs` are in force that come after its own; `None` when there are none.
    fn followed_by_all(&self, configs: &[ConfigLeaf]) -> Result<Option<Self>, StorageError> {
        let mut last = None;
        for config in configs.iter().filter(|config| config.config_seq > self.config.config_seq) {
            let before = last.as_ref().unwrap_or(self);
            let height = config.first_height;
            let reason = "its configuration does not follow from the one before it".to_owned();
            last = Some(before.followed_by(config).ok_or(StorageError::BadBlock { height, reason })?);
        }
        Ok(last)
    }

    fn followed_by(&self, config: &ConfigLeaf) -> Option<Self> {
        let follows = self.config.next_servers(config.first_height, config.recovered_from?, config.nodes.clone());
        (follows.as_ref() == Ok(config) && self.namesake(&config.nodes).is_none()).then(|| self.under(config.clone()))
    }

    /// The charter as of the last stored block: what the identity of the directory says, and what has changed since. Where
    /// there is no block that could say it, what the others said.
    ///
    /// What was only heard of is not in force before its block: the log brings signatures that were enough until then, and
    /// whoever came later never gives one.
    pub(crate) fn as_of_blocks(&self, stored: &Stored<'_, impl Rows>, blocks: u64) -> Result<Self, StorageError> {
        let kept = |last| self.clone().with_kept(&stored.blocks.directory, last);
        let Some(last) = blocks.checked_sub(1).filter(|last| *last >= self.config.first_height) else {
            return kept(u64::MAX);
        };
        let mut charter = kept(last)?;
        let newest = stored_header(stored, last)?.config;
        loop {
            let in_force = leaf_hash(&charter.config_leaf);
            if in_force == newest {
                return Ok(charter);
            }
            // The last block known to be under it, and the first one known not to be.
            let (mut under, mut after) = (charter.config.first_height, last);
            while after - under > 1 {
                let middle = under + (after - under) / 2;
                match stored_header(stored, middle)?.config == in_force {
                    true => under = middle,
                    false => after = middle,
                }
            }
            let header = stored_header(stored, after)?;
            let leaf = stored.file(after)?.leaf(header.first_leaf, header.config)?;
            let next = ConfigLeaf::decode(&leaf).ok().and_then(|config| charter.followed_by(&config));
            charter = next.ok_or_else(|| {
                let what = format!("the configuration of block {after}");
                StorageError::corrupt(what, "it does not follow from the one before it")
            })?;
        }
    }
}

#[cfg(test)]
mod tests {
    use bulla_sealing::{Checkpoint, Hash, LogSigner, SigningKey, cosign, signed_checkpoint};

    use super::*;
    use crate::flipped::flipped;

    #[test]
    fn every_flipped_bit_of_what_is_kept_is_noticed() {
        let public = |seed| SigningKey::from_bytes(&[seed; 32]).verifying_key().to_bytes();
        let node = ConfigNode { name: "node-1".into(), public_key: public(1) };
        let good = kept(&[ConfigLeaf::genesis("ledger.example", public(9), vec![node]).unwrap()]);
        assert!(is_whole(&good));
        flipped(&good).for_each(|(at, bad)| assert!(!is_whole(&bad), "byte {at}"));
    }

    #[test]
    fn configurations_are_kept_as_they_were_at_first() {
        let key = |seed| SigningKey::from_bytes(&[seed; 32]).verifying_key().to_bytes();
        let nodes = vec![ConfigNode { name: "node-1".into(), public_key: key(1) }];
        let config = ConfigLeaf::genesis("ledger.example", key(9), nodes).unwrap();
        let leaf = config.encode();
        let leaves = [&(leaf.len() as u16).to_be_bytes()[..], &leaf].concat().repeat(2);
        let first = [&leaves[..], &crc32c::crc32c(&leaves).to_be_bytes()].concat();
        assert_eq!(from_kept(&first), Some(vec![config; 2]));
    }

    #[test]
    fn nobody_seals_what_came_after_their_time() {
        let key = |seed| SigningKey::from_bytes(&[seed; 32]);
        let node = |seed| ConfigNode { name: format!("node-{seed}"), public_key: key(seed).verifying_key().to_bytes() };
        let (log_key, origin) = (key(9), "ledger.example");
        let log_public = log_key.verifying_key().to_bytes();
        let genesis = ConfigLeaf::genesis(origin, log_public, vec![node(1), node(2)]).unwrap();
        let before = Charter::stating(genesis, log_key.clone());
        let from = RecoveredFrom { size: 5, root: Hash([5; 32]) };
        let after = before.under(before.config.next_servers(1, from, vec![node(1), node(2), node(3)]).unwrap());

        // By the servers of before.
        let is_sealed = |size| {
            let tree = Checkpoint { origin: origin.to_owned(), size, root: Hash([7; 32]) };
            let of_log = LogSigner::new(log_key.clone(), origin).sign(&tree);
            let of_nodes = [1, 2].map(|seed| cosign(&key(seed), &node(seed).name, &tree, 1_700_000_000));
            let note = signed_checkpoint(&before.policy, &tree, &of_log, &of_nodes).unwrap();
            after.is_seal_of(&note, &tree)
        };
        assert!(is_sealed(5));
        assert!(!is_sealed(9), "the server that was added has not signed it");
    }
}
