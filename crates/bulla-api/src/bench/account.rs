//! What servers and callers have taken up to a moment: servers tell it themselves, as metrics.

use std::time::Duration;

use bulla_client::Client;
use bulla_node::FileBytes;

use crate::cli::chain;
use crate::taken::{Taken, taken};

/// All that was taken up to a moment.
pub(super) struct Account {
    /// In the order in which they were given.
    pub(super) servers: Vec<Server>,
    /// This process, where the system tells.
    pub(super) callers: Option<Taken>,
}

/// What one server tells.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) node_id: u64,
    pub(super) leads: bool,
    pub(super) taken: Taken,
    pub(super) fsyncs: u64,
    /// All that it has, from the first one on.
    pub(super) leaves: u64,
    pub(super) files: FileBytes,
}

impl Account {
    /// Of now, with a client for each server.
    ///
    /// # Errors
    /// Why one does not tell, for people.
    pub(super) async fn of(servers: &[Client]) -> Result<Account, String> {
        let mut account = Account { servers: Vec::new(), callers: taken() };
        for server in servers {
            let metrics = server.metrics().await.map_err(|error| chain(&error))?;
            account.servers.push(Server::read(&metrics).ok_or("the metrics of a server do not have it")?);
        }
        Ok(account)
    }
}

impl Server {
    /// From text for Prometheus: a name, perhaps labels in braces, a blank and a number on each line.
    fn read(metrics: &str) -> Option<Server> {
        let series = |name: &str, label: &str| {
            let mut named = metrics.lines().filter_map(|line| line.strip_prefix(name));
            named.find(|rest| rest.starts_with(['{', ' ']) && rest.contains(label))?.rsplit_once(' ')
        };
        let number = |name, label| Some(series(name, label)?.1.parse::<f64>().ok()? as u64);
        let time = |name, label| number(name, label).map(Duration::from_millis);
        let taken = Taken {
            cpu: time("bulla_cpu_milliseconds_total", "")?,
            log: time("bulla_thread_cpu_milliseconds_total", "\"log\"")?,
            blocks: time("bulla_thread_cpu_milliseconds_total", "\"blocks\"")?,
            written: number("bulla_written_bytes_total", "")?,
            memory: number("bulla_memory_bytes", "")?,
            memory_peak: number("bulla_memory_peak_bytes", "")?,
        };
        let [rows, log, other] = ["\"rows\"", "\"log\"", "\"other\""].map(|kind| number("bulla_file_bytes", kind));
        Some(Server {
            node_id: series("bulla_leader", "")?.0.split('"').nth(1)?.parse().ok()?,
            leads: number("bulla_leader", "")? == 1,
            taken,
            fsyncs: number("bulla_fsyncs_total", "")?,
            leaves: number("bulla_recorded_size", "")?,
            files: FileBytes { rows: rows?, log: log?, other: other? },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const METRICS: &str = r#"# TYPE bulla_cpu_milliseconds_total counter
bulla_cpu_milliseconds_total 900
bulla_thread_cpu_milliseconds_total{thread="blocks"} 200
bulla_thread_cpu_milliseconds_total{thread="log"} 100
bulla_written_bytes_total 5000000000
bulla_memory_peak_bytes 80
bulla_memory_bytes 70
bulla_file_bytes{node="7",kind="other"} 3
bulla_file_bytes{node="7",kind="log"} 2
bulla_file_bytes{node="7",kind="rows"} 1
bulla_leader_id{node="7"} 7
bulla_leader{node="7"} 1
bulla_fsyncs_total{node="7"} 40
bulla_recorded_size{node="7"} 50
"#;

    #[test]
    fn each_figure_is_that_of_its_own_name_and_label() {
        let Server { node_id, leads, taken, fsyncs, leaves, files } = Server::read(METRICS).unwrap();
        assert_eq!((node_id, leads, fsyncs, leaves), (7, true, 40, 50));
        assert_eq!([taken.cpu, taken.log, taken.blocks], [900, 100, 200].map(Duration::from_millis));
        assert_eq!([taken.written, taken.memory, taken.memory_peak], [5_000_000_000, 70, 80]);
        assert_eq!(files, FileBytes { rows: 1, log: 2, other: 3 });
    }

    #[test]
    fn what_a_server_does_not_tell_is_not_taken_for_nothing() {
        assert!(Server::read(&METRICS.replace("bulla_written", "another")).is_none());
    }
}
