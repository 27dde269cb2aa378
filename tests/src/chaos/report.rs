//! What came of a soak, on a page for people and in a line for machines.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde_json::{Value, json};

use super::fault::Fault;
use super::history::Fared;

/// What came of the rounds so far.
#[derive(Debug, Default)]
pub struct Report {
    /// Servers of the cluster.
    pub servers: usize,
    /// Since the start.
    pub time: Duration,
    /// The promise that was broken, in the words of the check that saw it.
    pub broken: Option<String>,
    calls: u64,
    faults: BTreeMap<Fault, Vec<Fared>>,
    not_run: BTreeMap<Fault, String>,
    /// The most that a server had, after each round.
    memory_bytes: Vec<u64>,
    stored_bytes: u64,
}

impl Report {
    /// Something went wrong, and callers were answered all the same.
    pub fn happened(&mut self, fault: Fault, fared: Fared) {
        self.faults.entry(fault).or_default().push(fared);
    }

    /// Something cannot go wrong on this machine.
    pub fn cannot_happen(&mut self, fault: Fault, why: String) {
        self.not_run.insert(fault, why);
    }

    /// A round is over, and every promise held for all its calls.
    pub fn held(&mut self, calls: u64, memory_bytes: u64, stored_bytes: u64) {
        self.calls += calls;
        self.memory_bytes.push(memory_bytes);
        self.stored_bytes = stored_bytes;
    }

    /// Every fault happened at least once, and no promise was broken.
    pub fn is_complete(&self) -> bool {
        self.broken.is_none() && Fault::ALL.iter().all(|fault| self.faults.contains_key(fault))
    }

    /// What could not go wrong, and why.
    pub fn not_run(&self) -> impl Iterator<Item = String> {
        self.not_run.iter().map(|(fault, why)| format!("{fault:?}: {why}"))
    }

    /// The same as the page.
    pub fn to_json(&self) -> Value {
        let faults = self.faults.iter().map(|(fault, fared)| {
            let [silence, p99, lasted] = columns(fared).map(|times| times.map(|time| time.as_secs_f64() * 1e3));
            let told = json!({
                "times": fared.len(),
                "lasted_ms": { "median": lasted[0], "max": lasted[1] },
                "silence_ms": { "median": silence[0], "max": silence[1] },
                "p99_ms": { "median": p99[0], "max": p99[1] },
            });
            (format!("{fault:?}"), told)
        });
        json!({
            "servers": self.servers,
            "seconds": self.time.as_secs(),
            "rounds": self.memory_bytes.len(),
            "is_complete": self.is_complete(),
            "broken": self.broken,
            "calls": self.calls,
            "faults": faults.collect::<BTreeMap<_, _>>(),
            "not_run": self.not_run().collect::<Vec<_>>(),
            "memory_bytes": self.memory_bytes,
            "stored_bytes": self.stored_bytes,
        })
    }
}

/// In Markdown.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rounds = self.memory_bytes.len();
        let minutes = self.time.as_secs() / 60;
        writeln!(f, "# {} servers, {rounds} rounds of everything that goes wrong, {minutes} minutes\n", self.servers)?;
        match &self.broken {
            Some(broken) => writeln!(f, "**A promise was broken in round {}:** {broken}\n", rounds + 1)?,
            None => writeln!(
                f,
                "All {} calls that were acknowledged stand where callers were told, once, at every server, in an order that \
                 fits the clock. Everything is sealed, and the ledger verifies.\n",
                self.calls
            )?,
        }
        writeln!(
            f,
            "| what went wrong | times | it lasted | nobody was answered for | 99 of 100 calls took at most |\n|---|---|---|---|---|"
        )?;
        for (fault, fared) in &self.faults {
            let [silence, p99, lasted] = columns(fared).map(|[median, max]| format!("{median:.1?}, at most {max:.1?}"));
            writeln!(f, "| {fault:?} | {} | {lasted} | {silence} | {p99} |", fared.len())?;
        }
        writeln!(f, "\nTimes are medians of all rounds, and the most of any.\n")?;
        for why in self.not_run() {
            writeln!(f, "**Not run:** {why}\n")?;
        }
        let mib = |bytes: Option<&u64>| bytes.map_or(0, |bytes| bytes >> 20);
        let (first, last, most) = (self.memory_bytes.first(), self.memory_bytes.last(), self.memory_bytes.iter().max());
        write!(
            f,
            "A server had {} MiB of memory after the first round, {} after the last, {} at most, and has {} MiB on its disk.",
            mib(first),
            mib(last),
            mib(most),
            self.stored_bytes >> 20
        )
    }
}

/// Of the longest silences, of the slowest calls and of how long it lasted: the median and the most.
fn columns(fared: &[Fared]) -> [[Duration; 2]; 3] {
    let of = |what: fn(&Fared) -> Duration| {
        let mut times: Vec<Duration> = fared.iter().map(what).collect();
        times.sort();
        [times[times.len() / 2], *times.last().expect("it happened")]
    };
    [of(|fared| fared.silence), of(|fared| fared.p99), of(|fared| fared.lasted)]
}
