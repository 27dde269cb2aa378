//! Rounds in which everything goes wrong once.

use std::time::{Duration, Instant};

use super::fault::Fault;
use super::load::Load;
use super::report::Report;
use super::site::Site;
use crate::cables::Cables;

/// A cluster that lives through one round after the other.
pub struct Soak {
    site: Site,
    round: u32,
}

impl Soak {
    /// Founds a ledger and starts its servers. `program` is what
    /// [`ProcessCluster::start`](crate::processes::ProcessCluster::start) wants; until they are upgraded they run an
    /// `earlier` one, if there is one. Without `cables` they are on loopback, and no round is complete.
    pub async fn start(program: &str, servers: usize, earlier: Option<&str>, cables: Result<Cables, String>) -> Soak {
        Soak { site: Site::start(program, servers, earlier, cables).await, round: 0 }
    }

    /// Has every fault happen once while callers go on calling, then checks all that they were told. Sleeps and cuts last
    /// `at_least` so long.
    ///
    /// # Panics
    /// When a promise is broken.
    pub async fn round(&mut self, report: &mut Report, at_least: Duration) {
        report.servers = self.site.servers().len();
        let load = Load::start(&self.site.cluster.urls(), CALLERS, self.round).await;
        let mut happened = Vec::new();
        for fault in Fault::ALL {
            // Else the silence of the next fault would be that of a server which still fetches the blocks of a minute.
            if !at_least.is_zero() {
                self.all_take_part().await;
            }
            let began = Instant::now();
            match fault.happen(&mut self.site, &load, at_least).await {
                Ok(()) => happened.push((fault, began, Instant::now())),
                Err(why) => report.cannot_happen(fault, why),
            }
        }
        let history = load.end().await;
        for (fault, began, ended) in happened {
            report.happened(fault, history.fared(began, ended));
        }
        self.all_take_part().await;
        let calls = history.0.len() as u64;
        history.check_everywhere(&self.site.cluster).await;
        report.held(calls, self.site.memory_bytes(), self.site.stored_bytes());
        self.round += 1;
    }

    async fn all_take_part(&self) {
        for node_id in self.site.servers() {
            self.site.takes_part(node_id).await;
        }
    }
}

const CALLERS: usize = 8;
