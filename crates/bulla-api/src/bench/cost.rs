//! What a transfer costs servers of our own: processor time by process and thread, writes, fsyncs, disk and memory.

use std::time::Duration;

use bulla_ledger::Transfer;
use serde_json::{Value, json};

use super::Measured;
use super::taken::{Taken, bytes_on_disk, taken};
use crate::cli::Failure;
use crate::scratch::Cluster;

/// All that was taken up to a moment.
pub(crate) struct Account {
    /// In the order of the cluster. One that is embedded is this process.
    servers: Vec<Taken>,
    /// This process, unless a server is part of it.
    callers: Option<Taken>,
    /// Of all servers together, as they count them themselves.
    fsyncs: u64,
}

impl Account {
    /// Of now. The first server is either `embedded`, or a process as the others.
    pub(crate) async fn of(cluster: &Cluster, embedded: bool) -> Result<Account, Failure> {
        let of = |pid| taken(pid).unwrap_or_default();
        let here = of(std::process::id());
        let servers = embedded.then_some(here).into_iter().chain(cluster.pids().map(of)).collect();
        let mut fsyncs = 0;
        for at in 0..cluster.len() {
            let metrics = cluster.client_at(at)?.metrics().await?;
            let counts = metrics.lines().filter(|line| line.starts_with("bulla_fsyncs_total{"));
            fsyncs += counts.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum::<u64>();
        }
        Ok(Account { servers, callers: (!embedded).then_some(here), fsyncs })
    }
}

/// What lies between two accounts, for each transfer.
pub(crate) struct Cost {
    /// The leader first.
    servers: Vec<Threads>,
    callers_us: Option<f64>,
    /// Questions that the leader answered in a second of its processor time, whatever else it did in that.
    reads_per_core_s: Option<f64>,
    /// By all servers together.
    pub(crate) written_bytes: f64,
    /// Of each server, in the whole run.
    fsyncs: f64,
    transfers: f64,
    /// The most that any server ever had.
    pub(crate) memory_bytes: u64,
    /// Of blocks, rows, the log and all, for each leaf that there is: setting up is counted as well.
    disk_bytes: [f64; 4],
}

/// Microseconds of processor time: of a whole server, of its thread for the log, and of that for blocks.
#[derive(Clone, Copy)]
struct Threads {
    all: f64,
    log: f64,
    blocks: f64,
}

impl Cost {
    /// Of a run in which the server at the place `leader` was called.
    pub(crate) async fn of(
        cluster: &Cluster,
        [before, after]: &[Account; 2],
        leader: usize,
        measured: &Measured,
    ) -> Result<Cost, Failure> {
        let leaves = cluster.client_at(0)?.cluster().await?.recorded_size;
        let transfers = measured.transfers() as f64;
        let us = |before: Duration, after: Duration| after.saturating_sub(before).as_micros() as f64 / transfers;
        let both = || before.servers.iter().zip(&after.servers);
        let threads = |(before, after): (&Taken, &Taken)| Threads {
            all: us(before.cpu, after.cpu),
            log: us(before.log, after.log),
            blocks: us(before.blocks, after.blocks),
        };
        let mut servers: Vec<Threads> = both().map(threads).collect();
        servers.swap(0, leader);
        Ok(Cost {
            callers_us: before.callers.zip(after.callers).map(|(before, after)| us(before.cpu, after.cpu)),
            reads_per_core_s: measured.reads().map(|reads| 1e6 * reads as f64 / (servers[0].all * transfers)),
            written_bytes: both().map(|(before, after)| after.written - before.written).sum::<u64>() as f64 / transfers,
            fsyncs: (after.fsyncs - before.fsyncs) as f64 / servers.len() as f64,
            transfers,
            memory_bytes: after.servers.iter().map(|server| server.memory).max().unwrap_or_default(),
            disk_bytes: bytes_on_disk(cluster.data(0)).map(|bytes| bytes as f64 / leaves as f64),
            servers,
        })
    }

    /// As people read it.
    pub(crate) fn words(&self) -> String {
        let mut words = "microseconds of processor time a transfer:      all     log  blocks    rest\n".to_owned();
        for (at, Threads { all, log, blocks }) in self.servers.iter().enumerate() {
            let who = match (at, self.callers_us) {
                (0, None) => "the leader, and the callers within it",
                (0, Some(_)) => "the leader",
                _ => "a follower",
            };
            words += &format!("  {who:<41}{all:>8.2}{log:>8.2}{blocks:>8.2}{:>8.2}\n", all - log - blocks);
        }
        words.extend(self.callers_us.map(|us| format!("  {:<41}{us:>8.2}\n", "the callers")));
        words.extend(
            self.reads_per_core_s.map(|reads| format!("the leader answers {reads:.0} reads a second and core\n")),
        );
        let [blocks, rows, log, all] = self.disk_bytes;
        words
            + &format!(
                "each server writes {:.0} bytes a transfer, {:.1} times what came, with one fsync for {:.1} of them, and has had \
                 {} MiB of memory at most\n\
                 it keeps {all:.0} bytes a record: {blocks:.0} in blocks, {rows:.0} in rows, {log:.0} in the log",
                self.written_by_each(),
                self.amplification(),
                self.transfers / self.fsyncs,
                self.memory_bytes >> 20,
            )
    }

    /// What each server takes on average.
    pub(crate) fn each_to_json(&self) -> Value {
        let mean = |of: fn(&Threads) -> f64| self.servers.iter().map(of).sum::<f64>() / self.servers.len() as f64;
        let [blocks, rows, log, all] = self.disk_bytes;
        json!({
            "cpu_us_per_transfer": mean(|it| it.all), "log_cpu_us_per_transfer": mean(|it| it.log),
            "blocks_cpu_us_per_transfer": mean(|it| it.blocks),
            "written_bytes_per_transfer": self.written_by_each(), "write_amplification": self.amplification(),
            "fsyncs": self.fsyncs.round(), "transfers_per_fsync": self.transfers / self.fsyncs,
            "memory_bytes_max": self.memory_bytes,
            "disk_bytes_per_record": { "blocks": blocks, "rows": rows, "log": log, "all": all },
        })
    }

    /// Processor time by process.
    pub(crate) fn processes_to_json(&self) -> Value {
        let one = |Threads { all, log, blocks }: &Threads| json!({ "all": all, "log": log, "blocks": blocks });
        json!({
            "leader_us_per_transfer": one(&self.servers[0]),
            "followers_us_per_transfer": Vec::from_iter(self.servers[1..].iter().map(one)),
            "callers_us_per_transfer": self.callers_us,
            "leader_reads_per_core_s": self.reads_per_core_s.map(f64::round),
        })
    }

    fn written_by_each(&self) -> f64 {
        self.written_bytes / self.servers.len() as f64
    }

    /// Bytes written for each byte of a request.
    fn amplification(&self) -> f64 {
        self.written_by_each() / Transfer::LEN as f64
    }
}
