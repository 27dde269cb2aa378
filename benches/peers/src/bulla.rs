//! Bulla: its own `bench`, which checks that everything is where it was handed to.

use std::path::Path;

use serde_json::Value;
use tokio::process::Command;

use crate::failure::{Failure, because};
use crate::figures::Figures;
use crate::process;

/// Runs `bulla bench` with these arguments for so many seconds.
///
/// # Errors
/// When it tells no figures: then not everything was where it must be.
pub async fn run(program: &Path, arguments: &str, seconds: u64) -> Result<Figures, Failure> {
    let mut bench = Command::new(program);
    bench.args(["--json", "bench", "--seconds", &seconds.to_string()]).args(arguments.split(' '));
    figures(&process::output(&mut bench).await?)
}

fn figures(told: &str) -> Result<Figures, Failure> {
    let told: Value = serde_json::from_str(told).map_err(because("`bulla bench --json` tells no JSON"))?;
    if told["machine"]["durable"] == false {
        return Err(Failure("temporary files are in memory here; set TMPDIR to a directory on a disk".to_owned()));
    }
    let measured = &told["measured"];
    let per_s = measured["sealed_per_s"].as_f64();
    let per_s = per_s.ok_or_else(|| Failure(format!("`bulla bench --json` does not tell what was sealed: {told}")))?;
    Ok(Figures { per_s, p99_ms: measured["recorded_ms"]["p99"].as_f64() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_counts_is_what_was_sealed() {
        let told = r#"{"measured":{"recorded_per_s":9000,"sealed_per_s":8000,"recorded_ms":{"p50":1.5,"p99":7.5}}}"#;
        assert_eq!(figures(told), Ok(Figures { per_s: 8_000.0, p99_ms: Some(7.5) }));
        assert!(figures(r#"{"measured":{}}"#).is_err());
        assert!(figures(r#"{"measured":{"sealed_per_s":8000},"machine":{"durable":false}}"#).is_err());
    }
}
