//! Bulla: its own `bench`, which checks that everything is where it was handed to.

use std::path::Path;

use serde_json::Value;
use tokio::process::Command;

use crate::failure::{Failure, because};
use crate::figures::Figures;
use crate::process;

/// A directory that Linux has in memory.
pub const MEMORY: &str = "/dev/shm";

/// Where the servers keep their files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Files {
    OnDisk,
    InMemory,
}

/// Runs `bulla bench` with these arguments for so many seconds. Where there are readers, the figures are theirs.
///
/// # Errors
/// When it tells no figures: then not everything was where it must be.
pub async fn run(program: &Path, arguments: &str, files: Files, seconds: u64) -> Result<Figures, Failure> {
    let mut bench = Command::new(program);
    bench.args(["--json", "bench", "--seconds", &seconds.to_string()]).args(arguments.split(' '));
    if files == Files::InMemory {
        bench.env("TMPDIR", MEMORY);
    }
    figures(&process::output(&mut bench).await?, files)
}

fn figures(told: &str, files: Files) -> Result<Figures, Failure> {
    let told: Value = serde_json::from_str(told).map_err(because("`bulla bench --json` tells no JSON"))?;
    if files == Files::OnDisk && told["machine"]["durable"] == false {
        return Err(Failure("temporary files are in memory here; set TMPDIR to a directory on a disk".to_owned()));
    }
    let measured = &told["measured"];
    let untold = |what| Failure(format!("`bulla bench --json` does not tell {what}: {told}"));
    if let Some(per_s) = measured["read_per_s"].as_f64() {
        return Ok(Figures { per_s, p99_ms: measured["read_ms"]["p99"].as_f64(), busy_per_s: None });
    }
    let per_s = measured["sealed_per_s"].as_f64().ok_or_else(|| untold("what was sealed"))?;
    let busy_per_s = Some(busy_per_s(&told).ok_or_else(|| untold("what a transfer took of the processors"))?);
    Ok(Figures { per_s, p99_ms: measured["recorded_ms"]["p99"].as_f64(), busy_per_s })
}

fn busy_per_s(told: &Value) -> Option<f64> {
    let servers_us = told["servers"].as_f64()? * told["each_server"]["cpu_us_per_transfer"].as_f64()?;
    // Those of an embedded server are part of it.
    let callers_us = told["processes"]["callers_us_per_transfer"].as_f64().unwrap_or(0.0);
    Some(told["machine"]["cores"].as_f64()? * 1e6 / (servers_us + callers_us))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOLD: &str = r#"{
        "measured": {"recorded_per_s": 9000, "sealed_per_s": 8000, "recorded_ms": {"p50": 1.5, "p99": 7.5}, "read_per_s": null},
        "servers": 3, "each_server": {"cpu_us_per_transfer": 50}, "processes": {"callers_us_per_transfer": 10},
        "machine": {"cores": 2, "durable": true}
    }"#;

    #[test]
    fn what_counts_is_what_was_sealed() {
        assert_eq!(
            figures(TOLD, Files::OnDisk),
            Ok(Figures { per_s: 8_000.0, p99_ms: Some(7.5), busy_per_s: Some(12_500.0) })
        );
        assert!(figures(r#"{"measured":{}}"#, Files::OnDisk).is_err());
    }

    #[test]
    fn what_is_not_durable_has_figures_only_where_that_was_meant() {
        let told = TOLD.replace("true", "false");
        assert_eq!([Files::OnDisk, Files::InMemory].map(|files| figures(&told, files).is_ok()), [false, true]);
    }

    #[test]
    fn of_a_run_with_readers_their_answers_count() {
        assert_eq!(figures(&TOLD.replace("null", "30000"), Files::OnDisk).unwrap().per_s, 30_000.0);
    }
}
