//! Runs that count are kept, with the commit and the machine that they are of.

use std::collections::BTreeMap;
use std::fs;
use std::thread::available_parallelism;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::failure::{Failure, because};
use crate::process;
use crate::programs::Programs;

/// What a run is of: a commit, by its date and its hash, and the programs of others.
#[derive(Debug)]
pub struct Record {
    commit: String,
    /// Whether a profile has guided the build of bulla.
    guided: bool,
    /// Of the peers.
    versions: BTreeMap<&'static str, String>,
}

impl Record {
    /// Of the commit that is checked out.
    ///
    /// # Errors
    /// When anything has changed since, for nobody else could measure that again.
    pub async fn of_this_commit(programs: &Programs, guided: bool) -> Result<Record, Failure> {
        if !git(&["status", "--porcelain", "--untracked-files=no"]).await?.is_empty() {
            return Err(Failure("a record is of a commit: commit what you have changed first".to_owned()));
        }
        let commit = git(&["show", "--no-patch", "--format=%cs-%h", "HEAD"]).await?;
        Ok(Record { commit, guided, versions: programs.versions().await })
    }

    /// Writes down runs of so many seconds, in a file of their own; what there was of such runs of this build is replaced.
    pub fn keep(&self, seconds: u64, rows: &Value) -> Result<(), Failure> {
        let Record { commit, guided, versions } = self;
        let record = json!({
            "commit": commit, "guided": guided, "machine": machine(), "versions": versions, "seconds": seconds,
            "rows": rows,
        });
        let build = if *guided { "-guided" } else { "" };
        let cannot = || because("cannot keep the record");
        fs::create_dir_all(RECORDS).map_err(cannot())?;
        fs::write(format!("{RECORDS}/{commit}{build}-{seconds}s.json"), format!("{record:#}\n")).map_err(cannot())
    }
}

async fn git(arguments: &[&str]) -> Result<String, Failure> {
    let mut git = Command::new("git");
    let told = process::output(git.current_dir(env!("CARGO_MANIFEST_DIR")).args(arguments)).await?;
    Ok(told.trim().to_owned())
}

/// What is known of this one; on other systems than Linux little more than its cores.
fn machine() -> Value {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let field = |text: &str, name| {
        let line = text.lines().find_map(|line| line.strip_prefix(name));
        line.map(|value| value.trim_matches([':', ' ', '\t']).to_owned())
    };
    json!({
        "processor": field(&read("/proc/cpuinfo"), "model name"),
        "cores": available_parallelism().map_or(0, usize::from),
        "memory": field(&read("/proc/meminfo"), "MemTotal"),
        "kernel": read("/proc/sys/kernel/osrelease").trim(),
    })
}

const RECORDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../records");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_is_told_by_what_it_has() {
        let machine = machine();
        assert!(machine["cores"].as_u64() > Some(0), "{machine}");
        assert!(machine["memory"].as_str().is_some_and(|memory| memory.ends_with("kB")), "{machine}");
    }
}
