//! A log as honest servers would write it, by the reference ledger; and read again in both ways that there are.

use bulla_client::{BrokenLeaf, Replay};
use bulla_ledger::{Outcome, ReferenceLedger, State, Transfer};
use bulla_sealing::{
    Checkpoint, ConfigLeaf, ConfigNode, Hash, Header, Policy, RecoveredFrom, Run, SigningKey, StateMap, leaf_hash,
    state_value, subtree_root, table_id,
};

#[derive(Clone)]
pub struct Log {
    pub leaves: Vec<Vec<u8>>,
    pub headers: Vec<Header>,
    pub config: ConfigLeaf,
    pub policy: Policy,
    ledger: ReferenceLedger,
}

impl Log {
    /// The configuration of three servers, and nothing else yet.
    pub fn new() -> Log {
        let config = ConfigLeaf::genesis("ledger.example", key(9), servers([1, 2, 3])).unwrap();
        let policy = Policy::from_config(&config).unwrap();
        Log { leaves: vec![config.encode()], headers: Vec::new(), config, policy, ledger: ReferenceLedger::new(1) }
    }

    /// Records these and closes the block, at ten microseconds for each block that there is then.
    pub fn block(mut self, requests: &[Transfer]) -> Log {
        let (height, ledger_id) = (self.headers.len() as u64, self.config.ledger_id);
        for transfer in requests {
            let outcome = self.ledger.submit(transfer, None, 10 * (height + 1));
            let Outcome::Accepted(effects) = outcome else { panic!("{transfer:?}: {outcome:?}") };
            self.leaves.push(effects.record.encode().to_vec());
        }
        let states = self.ledger.assets().filter_map(|asset| State::of_asset(&asset));
        let mut map = StateMap::new();
        for state in states.chain(self.ledger.positions().map(State::Position)) {
            map.replace(&[(Hash(state.key()), state_value(&state.encode()))]);
        }
        let (first_leaf, prev_header) =
            self.headers.last().map_or((0, Hash::ZERO), |last| (last.log_size(), last.leaf_hash()));
        let RecoveredFrom { size, root } = self.end();
        let header = Header {
            ledger_id,
            table_id: table_id(ledger_id, height, &prev_header),
            leaf_index: size,
            height,
            first_leaf,
            record_count: size - first_leaf,
            opened_us: 10 * height,
            closed_us: 10 * (height + 1),
            raft_term: 1,
            raft_index: 1,
            records_root: subtree_root(&hashes(&self.leaves[first_leaf as usize..])),
            log_root: root,
            state_root: map.root(),
            prev_header,
            config: self.config.leaf_hash(),
        };
        self.leaves.push(header.encode().to_vec());
        self.headers.push(header);
        self.ledger.skip_leaf();
        self
    }

    /// One more block, which has nothing but this configuration.
    pub fn under(mut self, config: ConfigLeaf) -> Log {
        self.leaves.push(config.encode());
        self.ledger.skip_leaf();
        Log { config, ..self }.block(&[])
    }

    pub fn with_last_header(mut self, change: impl FnOnce(&mut Header)) -> Log {
        let mut header = self.headers.last().unwrap().clone();
        change(&mut header);
        *self.leaves.last_mut().unwrap() = header.encode().to_vec();
        self
    }

    pub fn end(&self) -> RecoveredFrom {
        RecoveredFrom { size: self.leaves.len() as u64, root: subtree_root(&hashes(&self.leaves)) }
    }

    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint { origin: self.config.origin.clone(), size: self.end().size, root: self.end().root }
    }

    /// Reads all of it leaf by leaf and block by block, which must agree.
    pub fn replay(&self, verified_before: u64) -> Result<Replay, BrokenLeaf> {
        let mut by_leaf = Replay::new(&self.policy);
        by_leaf.was_verified(verified_before);
        let mut by_block = by_leaf.clone();
        let one = self.leaves.iter().try_for_each(|leaf| by_leaf.leaf(leaf, leaf_hash(leaf)));
        let leaves_of = |header: &Header| &self.leaves[header.first_leaf as usize..=header.leaf_index as usize];
        assert_eq!(one, self.headers.iter().try_for_each(|header| at_once(&mut by_block, leaves_of(header))));
        one?;
        for replay in [&by_leaf, &by_block] {
            replay.finish(&self.checkpoint())?;
            assert_eq!(replay.blocks(), self.headers.len() as u64);
        }
        Ok(by_leaf)
    }

    #[track_caller]
    pub fn breaks_at(&self, leaf_index: u64, words: &str) {
        let broken = self.replay(0).map(drop).unwrap_err();
        assert!(broken.leaf_index == leaf_index && broken.what.contains(words) && !broken.unknown, "{broken}");
    }
}

/// Reads these leaves as the next block.
pub fn at_once(replay: &mut Replay, leaves: &[Vec<u8>]) -> Result<(), BrokenLeaf> {
    let hashes = hashes(leaves);
    let (last, records) = hashes.split_last().unwrap();
    replay.block(&leaves.iter().map(Vec::as_slice).collect::<Vec<_>>(), &Run::new(replay.size(), records), *last)
}

pub fn hashes(leaves: &[Vec<u8>]) -> Vec<Hash> {
    leaves.iter().map(|leaf| leaf_hash(leaf)).collect()
}

pub fn key(seed: u8) -> [u8; 32] {
    SigningKey::from_bytes(&[seed; 32]).verifying_key().to_bytes()
}

/// The last digit of a seed is the server's name, and all of it the key.
pub fn servers<const N: usize>(seeds: [u8; N]) -> Vec<ConfigNode> {
    seeds.map(|seed| ConfigNode { name: format!("node-{}", seed % 10), public_key: key(seed) }).into()
}
