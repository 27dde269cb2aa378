//! What a node is opened with.

use std::path::{Path, PathBuf};

use bulla_consensus::{Clock, NodeId, Settings, Workers};
use bulla_storage::StoreOptions;

use crate::config::{ClusterConfig, LimitsSection, RaftSection, ScrubSection, SealSection, StorageSection};
use crate::members::Member;

/// What a node is opened with: where its data is, who the members are, and the limits.
#[derive(Debug, Clone)]
pub struct NodeOptions {
    /// The data directory. Its identity must have been made before, except for [`Node::single`](crate::Node::single).
    pub data_dir: PathBuf,
    /// This node's id.
    pub node_id: NodeId,
    /// All servers of the configuration, this node among them. Which of them belong to the ledger, the ledger says.
    pub members: Vec<Member>,
    /// Where clients reach the members, as far as the configuration says so: URLs by node id. Nothing depends on them.
    pub urls: Vec<(NodeId, String)>,
    /// When tables close.
    pub seal: SealSection,
    /// What one client may ask at once. Four of these count here: the sizes of a batch and of the queue, and
    /// `request_ms_max`, after which a submission is given up. The others are for HTTP.
    pub limits: LimitsSection,
    /// Times and sizes of Raft.
    pub raft: RaftSection,
    /// Memory for pages and the log, 1 GiB and 64 MiB unless it says otherwise; how many states memory is to hold; and how much of the disk is left free.
    pub storage: StorageSection,
    /// How fast and how often everything stored is read again.
    pub scrub: ScrubSection,
}

/// As [`NodeOptions::single`].
impl<P: AsRef<Path> + ?Sized> From<&P> for NodeOptions {
    fn from(data_dir: &P) -> NodeOptions {
        NodeOptions::single(data_dir.as_ref())
    }
}

/// As [`NodeOptions::single`].
impl From<PathBuf> for NodeOptions {
    fn from(data_dir: PathBuf) -> NodeOptions {
        NodeOptions::single(data_dir)
    }
}

impl NodeOptions {
    /// A ledger with one server, node 1, named `node-1`: what [`Node::single`](crate::Node::single) opens, and founds the
    /// first time.
    pub fn single(data_dir: impl Into<PathBuf>) -> NodeOptions {
        NodeOptions {
            data_dir: data_dir.into(),
            node_id: 1,
            members: vec![Member { node_id: 1, name: "node-1".into() }],
            urls: Vec::new(),
            seal: SealSection::default(),
            limits: LimitsSection::default(),
            raft: RaftSection::default(),
            storage: StorageSection::default(),
            scrub: ScrubSection::default(),
        }
    }

    /// Node `node_id` of the cluster that `config` describes; `None` when it names no such node.
    pub fn of_cluster(config: &ClusterConfig, node_id: NodeId) -> Option<NodeOptions> {
        let node = config.nodes.iter().find(|node| node.id == node_id)?;
        // An address that means every interface of its own machine means nothing to others.
        let reachable = config.nodes.iter().filter(|node| !node.http.is_unspecified());
        Some(NodeOptions {
            data_dir: node.data.clone(),
            node_id,
            members: config.nodes.iter().map(|node| Member { node_id: node.id, name: node.name.clone() }).collect(),
            urls: reachable.map(|node| (node.id, config.url(node))).collect(),
            seal: config.seal.clone(),
            limits: config.limits.clone(),
            raft: config.raft.clone(),
            storage: config.storage.clone(),
            scrub: config.scrub.clone(),
        })
    }

    /// What the configuration says to consensus.
    pub(crate) fn settings(&self, clock: Clock) -> Settings {
        Settings {
            node_id: self.node_id,
            servers: self.members.iter().map(|member| (member.node_id, member.name.clone())).collect(),
            table_records_max: u64::from(self.seal.records_max),
            table_records_enough: u64::from(self.seal.records_enough),
            table_age_ms_enough: u64::from(self.seal.age_ms_enough),
            table_bytes_max: u64::from(self.seal.bytes_max),
            table_age_ms_max: u64::from(self.seal.age_ms_max),
            batch_records_max: self.limits.batch_records_max as usize,
            batch_bytes_max: self.limits.batch_bytes_max as usize,
            queue_bytes_max: self.limits.queue_bytes_max as usize,
            states_max: self.storage.states_max,
            submit_ms_max: u64::from(self.limits.request_ms_max),
            heartbeat_ms: u64::from(self.raft.heartbeat_ms),
            election_ms_min: u64::from(self.raft.election_ms_min),
            election_ms_max: u64::from(self.raft.election_ms_max),
            entry_bytes_max: self.raft.entry_bytes_max as usize,
            in_flight_entries_max: self.raft.in_flight_entries_max as usize,
            linger_ms_max: u64::from(self.raft.linger_ms_max),
            append_entries_max: u64::from(self.raft.append_entries_max),
            append_bytes_max: self.raft.append_bytes_max as usize,
            lag_entries_max: self.raft.lag_entries_max,
            snapshot_ms_max: u64::from(self.raft.snapshot_ms_max),
            erase_ms_max: self.storage.erase_ms_max,
            scrub_bytes_per_s: self.scrub.bytes_per_s_max,
            scrub_pause_ms: u64::from(self.scrub.pause_ms),
            clock,
            workers: Workers::Threads,
        }
    }

    /// What the configuration says to the store.
    pub(crate) fn store_options(&self) -> StoreOptions {
        StoreOptions {
            ledger_cache_bytes: self.storage.ledger_cache_bytes as usize,
            log_cache_bytes: self.storage.log_cache_bytes as usize,
            disk_reserve_bytes: self.storage.disk_reserve_bytes,
            ..StoreOptions::default()
        }
    }
}
