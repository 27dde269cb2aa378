//! All that is told of a run: how it went, what it cost, and how that stands to what the machine can do.

use std::ops::Range;

use serde_json::{Value, json};

use super::cost::Cost;
use super::machine::Limits;
use super::measured::Measured;

/// What a run came to.
pub(crate) struct Report {
    pub(super) measured: Measured,
    /// Or why that is not known.
    pub(super) cost: Result<Cost, String>,
    /// Those that came into the log meanwhile.
    pub(crate) leaves: Range<u64>,
}

impl Report {
    /// For people and for programs, with a line that says what has been `checked`.
    pub(crate) fn tell(&self, checked: &str, limits: Option<&Limits>) -> (String, Value) {
        let cost = self.cost.as_ref();
        let (sealed_per_s, written_bytes) = (self.measured.sealed_per_s(), cost.ok().map(|cost| cost.written_bytes));
        let (beside, machine) = limits.map(|limits| limits.beside(sealed_per_s, written_bytes)).unzip();
        let of_cost = cost.map_or_else(|why| format!("what it cost is not known: {why}"), Cost::words);
        let beside = beside.map_or(String::new(), |words| format!("\n{words}"));
        let value = json!({
            "measured": self.measured.to_json(),
            "each_server": cost.ok().map(Cost::each_to_json),
            "processes": cost.ok().map(Cost::processes_to_json),
            "cost_unknown": cost.err(),
            "machine": machine,
        });
        (format!("{}{checked}\n{of_cost}{beside}", self.measured.words()), value)
    }

    /// The page of a run that people were told in these words.
    pub(crate) fn page(&self, words: &str) -> String {
        super::page::page(&self.measured, words)
    }

    /// Transfers a second that were recorded.
    pub(crate) fn recorded_per_s(&self) -> f64 {
        self.measured.recorded.rate()
    }

    /// The most memory that any server has had, bytes; or why that is not known.
    pub(crate) fn memory_bytes(&self) -> Result<u64, &String> {
        self.cost.as_ref().map(|cost| cost.memory_bytes)
    }
}
