//! Founding a ledger, or having a lost one go on: the keys and the first leaf, before any server runs.

use bulla_sealing::{ConfigLeaf, ConfigNode, KeyError, RecoveredFrom, SigningKey};
use bulla_storage::{Identity, ReadOnlyStore, StorageError};
use uuid::Builder;

use crate::members::{Member, MembersError, told_apart};

/// Why a ledger could not be founded.
#[derive(Debug, thiserror::Error)]
pub enum FoundError {
    /// There is no member.
    #[error("a ledger has at least one server; name one")]
    NoMembers,
    /// The members are not told apart.
    #[error(transparent)]
    Members(#[from] MembersError),
    /// The names of origin or members cannot stand in a configuration leaf.
    #[error("the names of the servers or the origin cannot found a ledger")]
    Names(#[from] KeyError),
    /// The operating system gives no random numbers.
    #[error("the operating system gives no random numbers to make keys from")]
    Randomness(#[from] getrandom::Error),
    /// The backup that a ledger is to go on from ends before the block that was named, or has none.
    #[error("the backup has no such block; it has {blocks}, from height 0")]
    NoBlock {
        /// Blocks that it has.
        blocks: u64,
    },
    /// The backup that a ledger is to go on from cannot be read.
    #[error(transparent)]
    Backup(#[from] StorageError),
}

/// Founds a ledger: one identity for each member, all with the same genesis leaf and log key.
///
/// `origin` is the name under which checkpoints are signed, a URL without a scheme; without one it is
/// `bulla/` and the ledger's id. Each identity goes into the data directory of its member, through
/// [`identity_files::create`](bulla_storage::identity_files::create), and nowhere else.
///
/// # Errors
/// See [`FoundError`].
pub fn found(origin: Option<&str>, members: &[Member]) -> Result<Vec<Identity>, FoundError> {
    identities(members, |log_key, nodes| match origin {
        Some(origin) => ConfigLeaf::genesis(origin, log_key, nodes),
        None => ConfigLeaf::genesis_named_by_id(log_key, nodes),
    })
}

/// Has a ledger go on that lost its servers, after a block of its backup (the newest unless one is named): one identity for
/// each member, under keys that sign for nothing of before. [`Store::restore`](bulla_storage::Store::restore) fills their
/// data directories.
///
/// # Errors
/// See [`FoundError`].
pub fn go_on(from: &ReadOnlyStore, height: Option<u64>, members: &[Member]) -> Result<Vec<Identity>, FoundError> {
    let newest = from.durable().height;
    let no_block = || FoundError::NoBlock { blocks: newest.map_or(0, |height| height + 1) };
    let height = height.or(newest).ok_or_else(no_block)?;
    let tree = from.tree(height)?.ok_or_else(no_block)?;
    let before = from.configurations_upto(height).pop().expect("the genesis is from height 0");
    let recovered_from = RecoveredFrom { size: tree.size, root: tree.root };
    identities(members, |log_key, nodes| before.next_epoch(height + 1, recovered_from, log_key, nodes))
}

/// The identity of one more server, for a ledger that runs: `of` is any server's of it. It belongs to the ledger once
/// [`Node::change_member`](crate::Node::change_member) has added it.
///
/// # Errors
/// [`FoundError::Members`] when the id is 0 or that of `of`, [`FoundError::Randomness`].
pub fn join(of: &Identity, member: &Member) -> Result<Identity, FoundError> {
    told_apart(&[Member { node_id: of.node_id, name: of.node_name.clone() }, member.clone()])?;
    Ok(Identity {
        node_id: member.node_id,
        node_name: member.name.clone(),
        instance_id: Builder::from_random_bytes(random()?).into_uuid(),
        genesis: of.genesis.clone(),
        node_key: SigningKey::from_bytes(&random()?),
        log_key: of.log_key.clone(),
    })
}

/// New keys for every member, and the configuration that `configure` makes of the log's and theirs.
fn identities(
    members: &[Member],
    configure: impl FnOnce([u8; 32], Vec<ConfigNode>) -> Result<ConfigLeaf, KeyError>,
) -> Result<Vec<Identity>, FoundError> {
    if members.is_empty() {
        return Err(FoundError::NoMembers);
    }
    told_apart(members)?;
    let log_key = SigningKey::from_bytes(&random()?);
    let mut node_keys = Vec::with_capacity(members.len());
    for _ in members {
        node_keys.push(SigningKey::from_bytes(&random()?));
    }
    let nodes = members
        .iter()
        .zip(&node_keys)
        .map(|(member, key)| ConfigNode { name: member.name.clone(), public_key: key.verifying_key().to_bytes() });
    let genesis = configure(log_key.verifying_key().to_bytes(), nodes.collect())?;
    let mut identities = Vec::with_capacity(members.len());
    for (member, node_key) in members.iter().zip(node_keys) {
        identities.push(Identity {
            node_id: member.node_id,
            node_name: member.name.clone(),
            instance_id: Builder::from_random_bytes(random()?).into_uuid(),
            genesis: genesis.clone(),
            node_key,
            log_key: log_key.clone(),
        });
    }
    Ok(identities)
}

fn random<const N: usize>() -> Result<[u8; N], getrandom::Error> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(servers: &[(u64, &str)]) -> Vec<Member> {
        servers.iter().map(|&(node_id, name)| Member { node_id, name: name.into() }).collect()
    }

    #[test]
    fn a_ledger_is_founded_only_by_servers_that_are_told_apart() {
        let refused = |servers: &[(u64, &str)]| match found(None, &members(servers)) {
            Err(FoundError::Members(error)) => error,
            other => panic!("{other:?}"),
        };
        assert_eq!(refused(&[(0, "a")]), MembersError::NoId);
        assert_eq!(refused(&[(1, "a"), (2, "b"), (1, "c")]), MembersError::SameId { node_id: 1 });
        assert_eq!(refused(&[(1, "a"), (2, "a")]), MembersError::SameName { name: "a".into() });
    }

    #[test]
    fn nobody_joins_under_the_id_of_another_server() {
        let identities = found(None, &members(&[(1, "a")])).unwrap();
        let join = |node_id| join(&identities[0], &members(&[(node_id, "b")])[0]);
        assert!(matches!(join(1), Err(FoundError::Members(MembersError::SameId { node_id: 1 }))));
        assert!(matches!(join(0), Err(FoundError::Members(MembersError::NoId))));
        assert_eq!(join(2).unwrap().node_id, 2);
    }
}
