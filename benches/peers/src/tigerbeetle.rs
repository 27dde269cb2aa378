//! TigerBeetle: its own `benchmark`, against replicas that run as in production.

use std::fmt;
use std::path::Path;

use tokio::process::Command;

use crate::failure::Failure;
use crate::figures::Figures;
use crate::process::{self, Servers};

/// What its benchmark does: transfers between 10,000 accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Work {
    /// Replicas, each a process; they are at most as many as `PORTS`.
    pub replicas: usize,
    /// Transfers in a request.
    pub batch: u32,
    /// Clients that send at once, each a request at a time.
    pub clients: u32,
    /// Transfers for each second that this is to take. It counts transfers and not time.
    pub transfers_per_s: u64,
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Work { replicas, batch, clients, .. } = self;
        write!(f, "replicas: {replicas}, clients: {clients}, transfers in a request: {batch}")
    }
}

/// Formats replicas, starts them and has them measured for about so many seconds.
///
/// # Errors
/// When a replica or the benchmark ends before its time.
pub async fn run(program: &Path, work: Work, seconds: u64) -> Result<Figures, Failure> {
    let mut servers = Servers::new()?;
    let ports = process::free_ports::<PORTS>()?;
    let addresses: Vec<String> = ports[..work.replicas].iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let addresses = format!("--addresses={}", addresses.join(","));
    for replica in 0..work.replicas {
        let file = servers.directory().join(format!("{replica}.tigerbeetle"));
        let place = [format!("--replica={replica}"), format!("--replica-count={}", work.replicas)];
        process::output(Command::new(program).args(["format", "--cluster=0"]).args(place).arg(&file)).await?;
        servers.start(Command::new(program).args(["start", &addresses]).arg(&file))?;
    }
    let mut benchmark = Command::new(program);
    benchmark.args(["benchmark", &addresses, "--query-count=0"]).args([
        format!("--transfer-count={}", work.transfers_per_s * seconds),
        format!("--transfer-batch-count={}", work.batch),
        format!("--clients={}", work.clients),
    ]);
    let told = servers.during(process::output(&mut benchmark)).await?;
    servers.end().await?;
    figures(&told)
}

/// What the benchmark tells of the transfers that it had accepted: `name = number unit`, a line each.
fn figures(told: &str) -> Result<Figures, Failure> {
    let number = |wanted: &str| {
        let named = |line: &str| {
            line.split_once('=').filter(|(name, _)| name.trim() == wanted)?.1.split(' ').nth(1)?.parse().ok()
        };
        told.lines()
            .find_map(named)
            .ok_or_else(|| Failure(format!("tigerbeetle's benchmark tells no {wanted}:\n{told}")))
    };
    Ok(Figures { per_s: number("load accepted")?, p99_ms: Some(number("batch latency p99")?), busy_per_s: None })
}

const PORTS: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn its_benchmark_tells_what_was_accepted_and_how_long_batches_took() {
        let told = "123 batches in 4.56 s\ntransfer batch size = 8189 txs\ntransfer batch delay = 0ns\nload accepted = 220113 tx/s\n\
                    batch latency p1   = 12 ms\nbatch latency p50  = 30 ms\nbatch latency p99  = 71 ms\nbatch latency p100 = 90 ms\n";
        assert_eq!(figures(told), Ok(Figures { per_s: 220_113.0, p99_ms: Some(71.0), busy_per_s: None }));
        assert!(figures("batch latency p99  = 71 ms").unwrap_err().0.contains("no load accepted"));
    }
}
