//! No server signs two trees for one table, whatever it has forgotten in between. That its guard remembers what is sealed is
//! held in `sealed_by_all.rs`.

use std::collections::BTreeMap;

use bulla_sealing::{Attestation, Hash};

use super::Looked;

#[derive(Default)]
pub struct SignedOnce {
    /// By the name of the server, and the height.
    roots: BTreeMap<(String, u64), Hash>,
}

impl SignedOnce {
    /// Looks at an attestation that stands in some log, committed or not.
    pub fn look(&mut self, height: u64, Attestation { node_name, root, .. }: Attestation) -> Looked {
        let first = *self.roots.entry((node_name.clone(), height)).or_insert(root);
        match first == root {
            true => Ok(1),
            false => Err(format!("signed once: {node_name} has signed {first} and {root} for table {height}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_may_sign_a_table_again_and_no_other_tree_for_it() {
        let mut signed = SignedOnce::default();
        let mut signs = |name: &str, height, root| {
            let (node_name, root) = (name.to_owned(), Hash([root; 32]));
            signed.look(height, Attestation { node_name, size: 1, root, time_s: 1, signature: [0; 64] })
        };
        for (name, height, root) in [("a", 1, 1), ("a", 1, 1), ("a", 2, 2), ("b", 1, 2)] {
            assert_eq!(signs(name, height, root), Ok(1));
        }
        assert!(signs("a", 1, 2).unwrap_err().starts_with("signed once: "));
    }
}
