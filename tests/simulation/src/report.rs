//! What came of a run, and of many.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use serde_json::{Value, json};

/// What came of one run, or of several together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// Runs.
    pub runs: u64,
    /// Simulated seconds.
    pub seconds: u64,
    /// What went wrong, by its name, and how often.
    pub faults: BTreeMap<String, u64>,
    /// Messages between servers that did not arrive.
    pub messages_lost: u64,
    /// How often clients asked for something.
    pub attempts: u64,
    /// Records that were acknowledged.
    pub acknowledged: u64,
    /// Blocks that were sealed.
    pub blocks: u64,
    /// How much each promise was held against, by its name.
    pub looked: BTreeMap<String, u64>,
    /// The longest that it took until something was well again, by its name, in simulated milliseconds.
    pub slowest_ms: BTreeMap<String, u64>,
    /// A digest of everything that happened, in order.
    pub trace: u64,
    /// Which promise was broken, when, and by which seed.
    pub broken: Vec<(u64, String)>,
}

impl Report {
    /// As one process tells it to another.
    pub fn to_json(&self) -> Value {
        json!({
            "runs": self.runs,
            "seconds": self.seconds,
            "faults": self.faults,
            "messages_lost": self.messages_lost,
            "attempts": self.attempts,
            "acknowledged": self.acknowledged,
            "blocks": self.blocks,
            "looked": self.looked,
            "slowest_ms": self.slowest_ms,
            "trace": self.trace,
            "broken": self.broken,
        })
    }

    /// Reads what `to_json` made; `None` when that is something else.
    pub fn from_json(value: &Value) -> Option<Self> {
        let number = |name: &str| value.get(name)?.as_u64();
        let counts = |name: &str| {
            let counts = value.get(name)?.as_object()?.iter();
            counts.map(|(name, count)| Some((name.clone(), count.as_u64()?))).collect::<Option<_>>()
        };
        let broken = value.get("broken")?.as_array()?.iter();
        Some(Self {
            runs: number("runs")?,
            seconds: number("seconds")?,
            faults: counts("faults")?,
            messages_lost: number("messages_lost")?,
            attempts: number("attempts")?,
            acknowledged: number("acknowledged")?,
            blocks: number("blocks")?,
            looked: counts("looked")?,
            slowest_ms: counts("slowest_ms")?,
            trace: number("trace")?,
            broken: broken
                .map(|one| Some((one.get(0)?.as_u64()?, one.get(1)?.as_str()?.to_owned())))
                .collect::<Option<_>>()?,
        })
    }
}

impl AddAssign for Report {
    fn add_assign(&mut self, other: Self) {
        self.runs += other.runs;
        self.seconds += other.seconds;
        for (counts, others) in [(&mut self.faults, other.faults), (&mut self.looked, other.looked)] {
            others.into_iter().for_each(|(name, count)| *counts.entry(name).or_default() += count);
        }
        for (name, ms) in other.slowest_ms {
            self.slowest_ms.entry(name).and_modify(|slowest| *slowest = ms.max(*slowest)).or_insert(ms);
        }
        self.messages_lost += other.messages_lost;
        self.attempts += other.attempts;
        self.acknowledged += other.acknowledged;
        self.blocks += other.blocks;
        self.trace ^= other.trace;
        self.broken.extend(other.broken);
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { runs, seconds, messages_lost, attempts, acknowledged, blocks, broken, .. } = self;
        writeln!(f, "{runs} runs, {:.1} simulated hours", *seconds as f64 / 3_600.0)?;
        let faults: Vec<String> = self.faults.iter().map(|(name, count)| format!("{count} x {name}")).collect();
        writeln!(f, "went wrong: {}; {messages_lost} messages lost", faults.join(", "))?;
        writeln!(f, "{acknowledged} records acknowledged in {attempts} attempts, {blocks} blocks sealed")?;
        self.slowest_ms.iter().try_for_each(|(what, ms)| writeln!(f, "{what} after {ms} ms at the latest"))?;
        match broken.is_empty() {
            true => write!(f, "nothing lost, duplicated or forked; everybody came together again"),
            false => broken.iter().try_for_each(|(seed, what)| writeln!(f, "seed {seed}: {what}")),
        }
    }
}
