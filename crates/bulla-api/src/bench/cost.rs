//! What a transfer costs: processor time by process and thread, writes, fsyncs, disk and memory.

use std::time::Duration;

use bulla_ledger::Transfer;
use serde_json::{Value, json};

use super::account::{Account, Server};
use super::check::Blocks;
use super::measured::Measured;

/// What lies between two accounts, for each transfer.
pub(super) struct Cost {
    /// The leader first, if it is one of them.
    servers: Vec<Threads>,
    has_leader: bool,
    embedded: bool,
    callers_us: Option<f64>,
    /// Questions that the leader answered in a second of its processor time, whatever else it did in that.
    reads_per_core_s: Option<f64>,
    /// By all servers together.
    pub(super) written_bytes: f64,
    /// Of each server, in the whole run.
    fsyncs: f64,
    transfers: f64,
    /// The most that any server ever had.
    pub(super) memory_bytes: u64,
    /// Of blocks, for each leaf of the run, setting up included; of rows and the log, for each that there is; and all together.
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
    /// Of a run that made these blocks. The callers are `embedded` in the leader, or a process of their own.
    ///
    /// # Errors
    /// When the accounts are not of the same processes.
    pub(super) fn of(
        [before, after]: [Account; 2],
        embedded: bool,
        measured: &Measured,
        blocks: Blocks,
    ) -> Result<Cost, String> {
        let mut both: Vec<(Server, Server)> = before.servers.into_iter().zip(after.servers).collect();
        let goes_on = |(before, after): &(Server, Server)| {
            before.node_id == after.node_id
                && before.fsyncs < after.fsyncs
                && before.taken.written <= after.taken.written
        };
        if !both.iter().all(goes_on) {
            return Err("a server was started again, or another one answered in its place".to_owned());
        }
        // Readers ask the first one.
        let reads = measured.reads().filter(|_| both[0].0.leads);
        both.sort_by_key(|(before, _)| (!before.leads, before.node_id));
        both.dedup_by_key(|(before, _)| before.node_id);

        let transfers = measured.transfers() as f64;
        let us = |before: Duration, after: Duration| after.saturating_sub(before).as_micros() as f64 / transfers;
        let threads = |(before, after): &(Server, Server)| Threads {
            all: us(before.taken.cpu, after.taken.cpu),
            log: us(before.taken.log, after.taken.log),
            blocks: us(before.taken.blocks, after.taken.blocks),
        };
        let grown =
            |of: fn(&Server) -> u64| both.iter().map(|(before, after)| of(after) - of(before)).sum::<u64>() as f64;
        let (servers, has_leader): (Vec<Threads>, _) = (both.iter().map(threads).collect(), both[0].0.leads);
        let callers = before.callers.zip(after.callers).filter(|_| !embedded);
        let Server { files, leaves, .. } = both[0].1;
        let [rows, log, other] = [files.rows, files.log, files.other].map(|bytes| bytes as f64 / leaves as f64);
        let of_blocks = blocks.bytes as f64 / blocks.leaves as f64;
        Ok(Cost {
            has_leader,
            embedded,
            callers_us: callers.map(|(before, after)| us(before.cpu, after.cpu)),
            reads_per_core_s: reads.map(|reads| 1e6 * reads as f64 / (servers[0].all * transfers)),
            written_bytes: grown(|server| server.taken.written) / transfers,
            fsyncs: grown(|server| server.fsyncs) / servers.len() as f64,
            transfers,
            memory_bytes: both.iter().map(|(_, after)| after.taken.memory_peak).max().unwrap_or_default(),
            disk_bytes: [of_blocks, rows, log, of_blocks + rows + log + other],
            servers,
        })
    }

    /// As people read it.
    pub(super) fn words(&self) -> String {
        let mut words = "microseconds of processor time a transfer:      all     log  blocks    rest\n".to_owned();
        for (at, Threads { all, log, blocks }) in self.servers.iter().enumerate() {
            let who = match (at == 0 && self.has_leader, self.embedded) {
                (true, true) => "the leader, and the callers within it",
                (true, false) => "the leader",
                (false, _) => "a follower",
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
    pub(super) fn each_to_json(&self) -> Value {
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
    pub(super) fn processes_to_json(&self) -> Value {
        let one = |Threads { all, log, blocks }: &Threads| json!({ "all": all, "log": log, "blocks": blocks });
        let (leader, followers) = self.servers.split_at(self.has_leader.into());
        json!({
            "leader_us_per_transfer": leader.first().map(one),
            "followers_us_per_transfer": Vec::from_iter(followers.iter().map(one)),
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
