//! Servers that things happen to: how they reach each other, and the disk that they are on.

use std::collections::BTreeMap;
use std::fs::read_dir;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use super::links::Links;
use super::own_disk::OwnDisk;
use crate::cables::{Cables, SWITCH};
use crate::processes::ProcessCluster;

/// A running cluster of real processes.
pub struct Site {
    /// The servers, all of which reach each other through `links` only.
    pub cluster: ProcessCluster,
    /// The network between them.
    pub links: Links,
    /// What all of them have their data on, or why it is where everything else is.
    pub disk: Result<OwnDisk, String>,
    /// Whether each is in a network of its own, or why all are on loopback.
    pub is_cabled: Result<(), String>,
    /// The one that keeps an earlier release when the others are upgraded, until they are started again the next time.
    pub stays_behind: Option<u64>,
}

impl Site {
    /// Founds a ledger and starts all its servers. `program` is what [`ProcessCluster::start`] wants; until they are upgraded
    /// they run an `earlier` one, if there is one.
    pub async fn start(program: &str, servers: usize, earlier: Option<&str>, cables: Result<Cables, String>) -> Site {
        let mut cluster = ProcessCluster::prepare(earlier.unwrap_or(program), servers).await;
        cluster.install(program);
        let is_cabled = cables.map(|cables| cluster.plug_into(cables));
        let disk = OwnDisk::in_place_of(&cluster.directory().join("data"), DISK_BYTES);
        if let Ok(disk) = &disk {
            cluster.run_through(disk.through(cluster.directory()));
        }
        let address = |text: String| text.parse::<SocketAddr>().expect("an IP address");
        let peers: BTreeMap<u64, SocketAddr> =
            cluster.config().nodes.iter().map(|node| (node.id, address(node.peer.to_string()))).collect();
        let links = Links::between(&peers, if is_cabled.is_ok() { SWITCH } else { Ipv4Addr::LOCALHOST }).await;
        for from in peers.keys() {
            let mut config = cluster.config().clone();
            for node in config.nodes.iter_mut().filter(|node| node.id != *from) {
                node.peer = links.entrance(*from, node.id).to_string().parse().expect("an address");
            }
            cluster.configure(*from, &config);
        }
        for node_id in peers.keys() {
            cluster.start_server(*node_id).await;
        }
        Site { cluster, links, disk, is_cabled, stays_behind: Some(1) }
    }

    /// The leader that all agree on, and a follower.
    pub async fn roles(&self) -> (u64, u64) {
        let leader = self.cluster.leader().await;
        (leader, self.others(leader)[0])
    }

    /// All servers.
    pub fn servers(&self) -> Vec<u64> {
        self.cluster.config().nodes.iter().map(|node| node.id).collect()
    }

    /// All servers but one.
    pub fn others(&self, node_id: u64) -> Vec<u64> {
        self.servers().into_iter().filter(|other| *other != node_id).collect()
    }

    /// Where this process finds the data directory of a server.
    pub fn data_dir(&self, node_id: u64) -> PathBuf {
        let data = &self.cluster.config().node(node_id).expect("a server").data;
        let name = data.file_name().expect("a directory of its own");
        match &self.disk {
            Ok(disk) => disk.seen_at().join(name),
            Err(_) => data.clone(),
        }
    }

    /// The most memory that a server has had since it was started, in bytes.
    pub fn memory_bytes(&self) -> u64 {
        self.servers().into_iter().map(|node_id| self.cluster.memory_bytes(node_id)).max().expect("there are servers")
    }

    /// What the first server has on the disk, in bytes.
    pub fn stored_bytes(&self) -> u64 {
        fn below(path: &Path) -> u64 {
            let entries = read_dir(path).into_iter().flatten().flatten();
            entries
                .map(|entry| entry.metadata().map_or(0, |it| if it.is_dir() { below(&entry.path()) } else { it.len() }))
                .sum()
        }
        below(&self.data_dir(1))
    }
}

/// A file that takes only the room of what is written into it.
const DISK_BYTES: u64 = 16 << 30;
