//! A log read from its first leaf: every record held against the rules, every header against all before it.

use std::collections::BTreeMap;

use bulla_ledger::{DecodeError, Judge, Outcome, Place, Record, leaf_kind};
use bulla_sealing::{
    Checkpoint, ConfigLeaf, Frontier, Hash, Header, KIND_CONFIG, KIND_HEADER, Policy, RecoveredFrom, Run, StateMap,
    ledger_origin, table_id,
};

use crate::replay_rows::Rows;

/// The first leaf that is not what must stand there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("leaf {leaf_index}, in block {height}: {what}")]
pub struct BrokenLeaf {
    /// Which leaf.
    pub leaf_index: u64,
    /// The block that it belongs to.
    pub height: u64,
    /// What is wrong with it.
    pub what: String,
    /// It may be right in a format newer than this code.
    pub unknown: bool,
}

/// Where the log is, after the leaves so far. Made from the policy alone; keeps every party, class, asset, position and
/// record id in memory.
#[derive(Debug, Clone)]
pub struct Replay {
    policy: Policy,
    rows: Rows,
    log: Frontier,
    /// Leaves of the block that has no header yet.
    records: Frontier,
    /// What was so after the last header whose states were computed. The rows know what has changed since.
    states: StateMap,
    states_from: u64,
    /// The leaf that comes next.
    next: u64,
    height: u64,
    first_leaf: u64,
    prev_header: Hash,
    /// The configuration in force.
    config: Option<ConfigLeaf>,
    /// The key of every server that there was since the log has its origin.
    server_keys: BTreeMap<String, [u8; 32]>,
    /// Whether the servers of the policy have ever been in force, of those under its origin.
    has_its_servers: Option<bool>,
    opened_us: u64,
    last_time_us: u64,
}

impl Replay {
    /// Before the first leaf of the ledger that the policy is about.
    pub fn new(policy: &Policy) -> Replay {
        Replay {
            policy: policy.clone(),
            rows: Rows::default(),
            log: Frontier::new(),
            records: Frontier::new(),
            states: StateMap::new(),
            states_from: 0,
            next: 0,
            height: 0,
            first_leaf: 0,
            prev_header: Hash::ZERO,
            config: None,
            server_keys: BTreeMap::new(),
            has_its_servers: None,
            opened_us: 0,
            last_time_us: 0,
        }
    }

    /// The log was verified before, from its first leaf up to this size: of the headers below, only the last one's state
    /// root is held against the states that the records lead to. Those are all states since the first leaf, so nothing
    /// that is so after that header is left out; only in which block each came about is not seen again.
    pub fn was_verified(&mut self, size: u64) {
        self.states_from = size;
    }

    /// Reads the next leaf. `hash` is its leaf hash, which the caller has made from these bytes.
    ///
    /// # Errors
    /// When it is not what the rules, the clock and the leaves before it make of it. The log ends there.
    pub fn leaf(&mut self, leaf: &[u8], hash: Hash) -> Result<(), BrokenLeaf> {
        match self.next {
            _ if self.begins_epoch(leaf) => self.configuration(leaf)?,
            _ if leaf_kind(leaf) == Ok(KIND_HEADER) => {
                let records_root = self.records.root();
                self.header(leaf, hash, records_root)?;
                self.records = Frontier::new();
                return Ok(());
            }
            _ => {
                let record = Record::decode(leaf).map_err(|error| self.no_record(leaf, error))?;
                self.record(&record, &mut Judge::default())?;
            }
        }
        self.log.push(hash);
        self.records.push(hash);
        Ok(())
    }

    /// Reads the next block: its leaves, the header last; the run of all but the header; and the header's leaf hash. The
    /// caller has hashed these bytes.
    ///
    /// # Errors
    /// When a leaf is not what the rules, the clock and the leaves before it make of it. The log ends there.
    ///
    /// # Panics
    /// When the run does not begin where the log ends, or within a block.
    pub fn block(&mut self, leaves: &[&[u8]], records: &Run, header_hash: Hash) -> Result<(), BrokenLeaf> {
        assert_eq!((self.log.size(), self.records.size()), (records.first_leaf(), 0), "blocks follow each other");
        assert_eq!(leaves.len() as u64, records.size() + 1, "the run has all leaves but the last");
        let (header, mut leaves) = leaves.split_last().expect("there is one");
        if let Some((config, others)) = leaves.split_first()
            && self.begins_epoch(config)
        {
            self.configuration(config)?;
            leaves = others;
        }
        let (mut decoded, mut judge) = (Vec::with_capacity(TOGETHER), Judge::default());
        for leaves in leaves.chunks(TOGETHER) {
            decoded.clear();
            let mut undecoded = None;
            for leaf in leaves {
                match Record::decode(leaf) {
                    Ok(record) => decoded.push(record),
                    Err(error) => {
                        undecoded = Some((leaf, error));
                        break;
                    }
                }
            }
            self.rows.fetch(&decoded);
            decoded.iter().try_for_each(|record| self.record(record, &mut judge))?;
            if let Some((leaf, error)) = undecoded {
                return Err(self.no_record(leaf, error));
            }
        }
        if Record::decode(header).is_ok() {
            return Err(self.wrong("a record stands where the block's header should be"));
        }
        self.log.append(records);
        self.header(header, header_hash, records.root())
    }

    /// Leaves so far.
    pub fn size(&self) -> u64 {
        self.log.size()
    }

    /// Root of the log so far.
    pub fn root(&self) -> Hash {
        self.log.root()
    }

    /// The root that the log would have if leaves with these hashes came next, whatever the rules say of them.
    pub fn root_with(&self, leaf_hashes: &[Hash]) -> Hash {
        let mut log = self.log.clone();
        log.extend(leaf_hashes);
        log.root()
    }

    /// Blocks so far.
    pub fn blocks(&self) -> u64 {
        self.height
    }

    /// Holds the end of the log against what was signed: a log is sealed only at a header.
    ///
    /// # Errors
    /// When it is another log, or ends within a block.
    pub fn finish(&self, signed: &Checkpoint) -> Result<(), BrokenLeaf> {
        if self.has_its_servers == Some(false) {
            return Err(self.wrong("the ledger had other servers than the policy has"));
        }
        let ends_with_header = self.height > 0 && self.records.size() == 0;
        match (self.size() == signed.size && self.root() == signed.root, ends_with_header) {
            (true, true) => Ok(()),
            (false, _) => Err(self.wrong(format!("the signed root of {} leaves is not this log's", signed.size))),
            (true, false) => Err(self.wrong("the log was signed where no block ends")),
        }
    }

    /// Whether a leaf is a configuration, and stands where there may be one: at the beginning of a block.
    fn begins_epoch(&self, leaf: &[u8]) -> bool {
        self.next == 0 || (self.records.size() == 0 && leaf_kind(leaf) == Ok(KIND_CONFIG))
    }

    /// The configuration under which the log begins, or goes on with other servers or restored.
    fn configuration(&mut self, leaf: &[u8]) -> Result<(), BrokenLeaf> {
        let config = ConfigLeaf::decode(leaf)
            .map_err(|error| self.broken(format!("the configuration does not decode: {error}"), error.is_unknown()))?;
        let here = RecoveredFrom { size: self.next, root: self.log.root() };
        let follows = match &self.config {
            None => config.config_seq == 0,
            Some(before) => {
                let (height, nodes) = (self.height, config.nodes.clone());
                before.next_servers(height, here, nodes.clone()).is_ok_and(|next| next == config)
                    || before.next_epoch(height, here, config.log_key, nodes).is_ok_and(|next| next == config)
            }
        };
        if !follows || config.ledger_id != self.policy.ledger_id() {
            return Err(self.wrong("the configuration does not follow from the leaves before it"));
        }
        if self.config.as_ref().is_some_and(|before| before.origin != config.origin) {
            self.server_keys.clear();
        }
        for node in &config.nodes {
            if *self.server_keys.entry(node.name.clone()).or_insert(node.public_key) != node.public_key {
                return Err(self.wrong(format!("server {} came back with another key", node.name)));
            }
        }
        let stated = Policy::from_config(&config).map_err(|error| self.wrong(error.to_string()))?;
        // A policy is of the servers of one time. Other epochs are named alike, and have keys of their own.
        let is_its_log = (stated.origin(), stated.log_key()) == (self.policy.origin(), self.policy.log_key());
        let is_other_epoch = stated.origin() != self.policy.origin()
            && ledger_origin(stated.origin()) == ledger_origin(self.policy.origin());
        if !is_its_log && !is_other_epoch {
            return Err(self.wrong("the ledger was founded with other keys or names than the policy has"));
        }
        if is_its_log {
            self.has_its_servers = Some(self.has_its_servers == Some(true) || stated.has_same_servers(&self.policy));
        }
        (self.config, self.next) = (Some(config), self.next + 1);
        Ok(())
    }

    fn record(&mut self, record: &Record, judge: &mut Judge) -> Result<(), BrokenLeaf> {
        if record.time_us < self.last_time_us {
            return Err(self.wrong("the record is earlier than the one before it"));
        }
        let transfer = &record.transfer;
        if !self.rows.spent.add(transfer.record_id) {
            return Err(self.wrong(format!("record id {} is used a second time", transfer.record_id)));
        }
        let place = Place { leaf_index: self.next, time_us: record.time_us };
        let Ok(outcome) = judge.judge(transfer, None, &self.rows, place);
        match outcome {
            Outcome::Accepted(effects) if effects.record == *record => self.rows.apply(effects),
            Outcome::Accepted(_) => return Err(self.wrong("the record is not what the rules make of its request")),
            Outcome::Rejected(rejection) => {
                return Err(self.wrong(format!("the record should have been refused: {rejection}")));
            }
            Outcome::AlreadyAccepted { .. } | Outcome::AlreadyRejected(_) => unreachable!("the record id is fresh"),
        }
        self.last_time_us = record.time_us;
        self.next += 1;
        Ok(())
    }

    fn header(&mut self, leaf: &[u8], hash: Hash, records_root: Hash) -> Result<(), BrokenLeaf> {
        let header = Header::decode(leaf)
            .map_err(|error| self.broken(format!("the header does not decode: {error}"), error.is_unknown()))?;
        let ledger_id = self.policy.ledger_id();
        let with_states = self.next + 1 >= self.states_from;
        if with_states {
            self.rows.tell(&mut self.states);
        }
        let fields = [
            ("ledger_id", header.ledger_id == ledger_id),
            ("height", header.height == self.height),
            ("prev_header", header.prev_header == self.prev_header),
            ("table_id", header.table_id == table_id(ledger_id, self.height, &self.prev_header)),
            ("first_leaf", header.first_leaf == self.first_leaf),
            ("leaf_index", header.leaf_index == self.next),
            ("records_root", header.records_root == records_root),
            ("log_root", header.log_root == self.log.root()),
            ("state_root", !with_states || header.state_root == self.states.root()),
            ("config", self.config.as_ref().is_some_and(|config| header.config == config.leaf_hash())),
            ("opened_us", header.opened_us == self.opened_us),
            ("closed_us", header.closed_us >= self.last_time_us),
        ];
        if let Some((field, _)) = fields.into_iter().find(|(_, follows)| !follows) {
            return Err(self.wrong(format!("the header's {field} does not follow from the leaves before it")));
        }
        self.log.push(hash);
        self.next += 1;
        self.height += 1;
        self.first_leaf = self.next;
        self.prev_header = hash;
        (self.opened_us, self.last_time_us) = (header.closed_us, header.closed_us);
        Ok(())
    }

    fn no_record(&self, leaf: &[u8], error: DecodeError) -> BrokenLeaf {
        match leaf_kind(leaf) {
            Ok(KIND_HEADER) => self.wrong("a header stands before the end of its block"),
            _ => self.broken(format!("the record does not decode: {error}"), error.cannot_verify()),
        }
    }

    fn wrong(&self, what: impl Into<String>) -> BrokenLeaf {
        self.broken(what.into(), false)
    }

    fn broken(&self, what: String, unknown: bool) -> BrokenLeaf {
        BrokenLeaf { leaf_index: self.next, height: self.height, what, unknown }
    }
}

/// Records whose rows are fetched from memory together.
const TOGETHER: usize = 128;
