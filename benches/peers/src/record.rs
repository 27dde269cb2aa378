//! Runs that count are kept, with the commit and the machine that they are of.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::thread::available_parallelism;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::failure::{Failure, because};
use crate::process;
use crate::programs::{Program, Programs};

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
    /// When anything has changed since, or since bulla was built, for nobody else could measure that again.
    pub async fn of_this_commit(programs: &Programs, guided: bool) -> Result<Record, Failure> {
        if !git(&["status", "--porcelain", "--untracked-files=no"]).await?.is_empty() {
            return Err(Failure("a record is of a commit: commit what you have changed first".to_owned()));
        }
        let program = programs.path(Program::Bulla)?;
        if program.parent().is_some_and(|directory| directory.ends_with("release")) {
            return Err(Failure("a record is of the dist profile: build and run with `--profile dist`".to_owned()));
        }
        check_built(&program)?;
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

/// Fails unless the program is newer than all sources that cargo has listed beside it (its dep-info file).
fn check_built(program: &Path) -> Result<(), Failure> {
    let again = |why: &str| Failure(format!("a record is of a commit, and {why}: build {} again", program.display()));
    let listed = fs::read_to_string(program.with_extension("d")).unwrap_or_default();
    let (_, sources) = listed.split_once(": ").ok_or_else(|| again("the sources of bulla are not known"))?;
    let written = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).ok();
    let built = written(program);
    // A space within a name stands behind a backslash.
    for source in sources.replace("\\ ", "\0").split_whitespace().map(|source| source.replace('\0', " ")) {
        if written(source.as_ref()).is_none_or(|source| Some(source) > built) {
            return Err(again(&format!("{source} has changed")));
        }
    }
    Ok(())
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
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    #[test]
    fn no_record_is_kept_of_a_program_whose_sources_are_unknown_or_gone_or_newer() {
        let directory = tempfile::tempdir().unwrap();
        let [program, source] = ["bulla", "a source.rs"].map(|name| directory.path().join(name));
        let write =
            |path, s| fs::File::create(path).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(s)).unwrap();
        write(&program, 20);
        assert!(check_built(&program).unwrap_err().0.contains("not known"));
        fs::write(program.with_extension("d"), format!("bulla: {}\n", source.to_str().unwrap().replace(' ', "\\ ")))
            .unwrap();
        assert!(check_built(&program).is_err());
        write(&source, 10);
        check_built(&program).unwrap();
        write(&source, 30);
        assert!(check_built(&program).unwrap_err().0.contains("a source.rs has changed"));
    }

    #[test]
    fn a_machine_is_told_by_what_it_has() {
        let machine = machine();
        assert!(machine["cores"].as_u64() > Some(0), "{machine}");
        assert!(machine["memory"].as_str().is_some_and(|memory| memory.ends_with("kB")), "{machine}");
    }
}
