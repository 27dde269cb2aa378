//! Whose signature it is: of a server that belongs to the ledger, or did. A name stays with its key for as long as the log has
//! its origin, so one that leaves and comes back need not sign again what it has signed.

use bulla_sealing::{
    Attestation, AttestationError, Checkpoint, ConfigLeaf, ConfigNode, NoteSignature, SignedNote, verify_attestation,
};

use crate::chain::Charter;
use crate::ledger::Ledger;
use crate::seal::same_tree;

/// What a server is to a ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Belonging {
    /// It signs.
    Signs {
        /// The number of the configuration in force.
        config_seq: u64,
    },
    /// It has never signed under this origin: a learner, or one that is not even that. Nobody tells a learner when it is sent
    /// away, so its copy may be of any age.
    NotAdded,
    /// It signs no more. Its copy gets no newer, and nothing is erased in it.
    Removed,
}

impl Ledger {
    /// What the server of this name is to the ledger, as far as this copy says.
    pub fn belonging(&self, name: &str) -> Belonging {
        let charter = self.charter();
        match (charter.asks(name), charter.known(name)) {
            (true, _) => Belonging::Signs { config_seq: charter.config.config_seq },
            (false, Some(_)) => Belonging::Removed,
            (false, None) => Belonging::NotAdded,
        }
    }
}

impl Charter {
    /// Whether a server of this name is to sign now.
    pub(crate) fn asks(&self, name: &str) -> bool {
        self.config.has_node(name)
    }

    /// The first of these servers that has the name of another one, which belongs to the ledger or did.
    pub(crate) fn namesake<'a>(&self, nodes: &'a [ConfigNode]) -> Option<&'a ConfigNode> {
        nodes.iter().find(|node| self.known(&node.name).is_some_and(|known| known != *node))
    }

    fn known(&self, name: &str) -> Option<&ConfigNode> {
        let earlier = self.earlier.iter().rev().map(|epoch| &epoch.config);
        let of_origin = |config: &&ConfigLeaf| config.origin == self.config.origin;
        let configs = std::iter::once(&self.config).chain(earlier.take_while(of_origin));
        configs.flat_map(|config| &config.nodes).find(|node| node.name == name)
    }

    /// What an attestation to this tree is worth; `None` when no server that is known by then has its name.
    pub(crate) fn verify(&self, ours: &Checkpoint, attestation: &Attestation) -> Option<Result<(), AttestationError>> {
        let node = self.known(&attestation.node_name)?;
        Some(verify_attestation(&node.public_key, ours, attestation))
    }

    /// Whether a note seals this tree: all servers of its time have signed it.
    pub(crate) fn is_seal_of(&self, note: &SignedNote, ours: &Checkpoint) -> bool {
        self.policy_for(note).verify(note).is_ok_and(|sealed| same_tree(&sealed.checkpoint, ours))
    }

    /// The attestations to this tree that a seal was made of; `None` when one of them does not verify. A seal under another
    /// origin has none.
    pub(crate) fn attestations_in(&self, note: &SignedNote, ours: &Checkpoint) -> Option<Vec<Attestation>> {
        if note.text != ours.to_string() {
            return Some(Vec::new());
        }
        let attestation = |line: &NoteSignature| {
            let (time_s, signature) = line.signature.split_first_chunk()?;
            let (node_name, time_s) = (line.name.clone(), u64::from_be_bytes(*time_s));
            let signature = signature.try_into().ok()?;
            let attestation = Attestation { node_name, size: ours.size, root: ours.root, time_s, signature };
            (self.verify(ours, &attestation) == Some(Ok(()))).then_some(attestation)
        };
        note.signatures.iter().filter(|line| self.known(&line.name).is_some()).map(attestation).collect()
    }
}
