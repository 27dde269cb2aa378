//! Other servers: the same log goes on, and from one block on others sign it.

use crate::config::{ConfigLeaf, RecoveredFrom};
use crate::keys::{ConfigNode, KeyError, check_keys};

/// Why a log cannot go on with the servers that were named.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServersError {
    /// More than one server is new or gone, or none is.
    #[error("servers are added and removed one at a time")]
    NotOneAtATime,
    /// What most of them have would be with the one that goes.
    #[error(
        "of {before} servers none can be removed, because those who stay must be more than half of them; add one first"
    )]
    NoMajorityStays {
        /// How many there are.
        before: usize,
    },
    /// Names or keys are not usable together.
    #[error(transparent)]
    Keys(#[from] KeyError),
}

impl ConfigLeaf {
    /// The configuration under which the log goes on with one server more, or one less: the first leaf of block
    /// `first_height`, behind the log `from`.
    ///
    /// Origin and log key stay, so whoever follows the log goes on following it. Those who stay are always more than half
    /// of those before: the signatures of all new servers are also those of most of the old ones.
    ///
    /// # Errors
    /// [`ServersError`].
    ///
    /// # Panics
    /// When `first_height` is 0: the first block is that of the genesis.
    ///
    /// ```
    /// use bulla_sealing::{ConfigLeaf, ConfigNode, Hash, RecoveredFrom, ServersError, SigningKey};
    /// let public = |seed| SigningKey::from_bytes(&[seed; 32]).verifying_key().to_bytes();
    /// let node = |seed| ConfigNode { name: format!("node-{seed}"), public_key: public(seed) };
    /// let genesis = ConfigLeaf::genesis("ledger.example", public(9), vec![node(1), node(2), node(3)])?;
    /// let from = RecoveredFrom { size: 7, root: Hash([5; 32]) };
    /// let two = genesis.next_servers(2, from, vec![node(1), node(2)])?;
    /// assert_eq!((&two.origin, two.prev_config), (&genesis.origin, genesis.leaf_hash()));
    /// assert_eq!(two.next_servers(3, from, vec![node(1)]), Err(ServersError::NoMajorityStays { before: 2 }));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn next_servers(
        &self,
        first_height: u64,
        from: RecoveredFrom,
        nodes: Vec<ConfigNode>,
    ) -> Result<ConfigLeaf, ServersError> {
        assert_ne!(first_height, 0, "the first block has the genesis");
        check_keys(&self.origin, &self.log_key, &nodes, &[])?;
        let before = self.nodes.len();
        let stay = self.nodes.iter().filter(|node| nodes.contains(node)).count();
        match (before - stay, nodes.len() - stay) {
            (0, 1) => {}
            (1, 0) if 2 * stay > before => {}
            (1, 0) => return Err(ServersError::NoMajorityStays { before }),
            _ => return Err(ServersError::NotOneAtATime),
        }
        Ok(ConfigLeaf {
            config_seq: self.config_seq + 1,
            first_height,
            prev_config: self.leaf_hash(),
            nodes,
            recovered_from: Some(from),
            ..self.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::SigningKey;

    use super::*;
    use crate::hash::Hash;

    fn node(name: u8, key: u8) -> ConfigNode {
        let public_key = SigningKey::from_bytes(&[key; 32]).verifying_key().to_bytes();
        ConfigNode { name: format!("node-{name}"), public_key }
    }

    fn next(before: &[u8], after: Vec<ConfigNode>) -> Result<usize, ServersError> {
        let before = before.iter().map(|number| node(*number, *number)).collect();
        let genesis = ConfigLeaf::genesis("ledger.example", node(0, 200).public_key, before).unwrap();
        let next = genesis.next_servers(1, RecoveredFrom { size: 3, root: Hash([1; 32]) }, after)?;
        assert_eq!(ConfigLeaf::decode(&next.encode()).as_ref(), Ok(&next));
        assert_eq!(next.recovered_from, Some(RecoveredFrom { size: 3, root: Hash([1; 32]) }));
        Ok(next.nodes.len())
    }

    #[test]
    fn one_server_at_a_time_comes_or_goes_and_most_stay() {
        let nodes = |numbers: &[u8]| numbers.iter().map(|number| node(*number, *number)).collect::<Vec<_>>();
        assert_eq!(next(&[1], nodes(&[1, 2])), Ok(2));
        assert_eq!(next(&[1, 2, 3], nodes(&[1, 2, 3, 4])), Ok(4));
        assert_eq!(next(&[1, 2, 3], nodes(&[1, 3])), Ok(2));
        assert_eq!(next(&[1, 2], nodes(&[1])), Err(ServersError::NoMajorityStays { before: 2 }));
        for other in [&[1, 2, 3][..], &[1], &[1, 2, 4], &[1, 2, 3, 4, 5], &[4, 5, 6, 7]] {
            assert_eq!(next(&[1, 2, 3], nodes(other)), Err(ServersError::NotOneAtATime), "{other:?}");
        }
    }

    #[test]
    fn a_server_cannot_come_with_the_name_or_key_of_another() {
        let [one, two, three] = [1, 2, 3].map(|number| node(number, number));
        let with = |fourth| next(&[1, 2, 3], vec![one.clone(), two.clone(), three.clone(), fourth]);
        assert!(matches!(with(node(3, 4)), Err(ServersError::Keys(KeyError::SameName { .. }))));
        assert!(matches!(with(node(4, 3)), Err(ServersError::Keys(KeyError::SameKey { .. }))));
        let swapped = next(&[1, 2, 3], vec![one.clone(), two.clone(), node(3, 4)]);
        assert_eq!(swapped, Err(ServersError::NotOneAtATime), "another key is another server");
    }
}
