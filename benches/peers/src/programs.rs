//! Whose programs are run, and where they are.

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::path::PathBuf;

use clap::ValueEnum;
use tokio::process::Command;

use crate::failure::Failure;
use crate::process;

/// Somebody's program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Program {
    /// The one that is measured.
    #[value(skip)]
    Bulla,
    Tigerbeetle,
    Etcd,
    Immudb,
    Postgresql,
}

impl Program {
    /// As it is called on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Program::Bulla => "bulla",
            Program::Tigerbeetle => "tigerbeetle",
            Program::Etcd => "etcd",
            Program::Immudb => "immudb",
            Program::Postgresql => "postgresql",
        }
    }

    /// What to do when it is not found.
    fn advice(self) -> &'static str {
        match self {
            Program::Bulla => "run `cargo build --profile dist --bin bulla`, or name it with --bulla FILE",
            Program::Tigerbeetle => "name it with --peer tigerbeetle=FILE",
            Program::Etcd => "install it (Debian: etcd-server), or name it with --peer etcd=FILE",
            Program::Immudb => "name it with --peer immudb=FILE",
            Program::Postgresql => "install it (Debian: postgresql), or name its server with --peer postgresql=FILE",
        }
    }

    /// Its file, and those that must be beside it.
    fn files(self) -> &'static [&'static str] {
        match self {
            Program::Bulla => &["bulla"],
            Program::Tigerbeetle => &["tigerbeetle"],
            Program::Etcd => &["etcd"],
            Program::Immudb => &["immudb"],
            Program::Postgresql => &["postgres", "initdb", "pg_basebackup", "pg_ctl", "pgbench", "psql"],
        }
    }

    /// Where it is unless it is given: bulla beside this program, others on the path or where Debian puts them.
    fn usual(self) -> Option<PathBuf> {
        let directories: Vec<PathBuf> = match self {
            Program::Bulla => vec![env::current_exe().ok()?.parent()?.to_owned()],
            _ => {
                let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
                let path = env::var_os("PATH").unwrap_or_default();
                env::split_paths(&path).chain(versions.map(|version| version.path().join("bin"))).collect()
            }
        };
        let has_all = |directory: &&PathBuf| self.files().iter().all(|file| directory.join(file).is_file());
        directories.iter().find(has_all).map(|directory| directory.join(self.files()[0]))
    }
}

/// Where the programs are that are not in their usual places.
#[derive(Debug)]
pub struct Programs(Vec<(Program, PathBuf)>);

impl Programs {
    /// # Errors
    /// When one is not where it is said to be.
    pub fn new(given: Vec<(Program, PathBuf)>) -> Result<Programs, Failure> {
        match given.iter().find(|(_, path)| !path.exists()) {
            Some((program, path)) => Err(Failure(format!("{} is not at {}", program.name(), path.display()))),
            None => Ok(Programs(given)),
        }
    }

    /// Where a program is.
    ///
    /// # Errors
    /// When it is not on this machine, with what to do about it.
    pub fn path(&self, program: Program) -> Result<PathBuf, Failure> {
        let given = self.0.iter().find(|(given, _)| *given == program).map(|(_, path)| path.clone());
        let found = given.or_else(|| program.usual());
        found.ok_or_else(|| Failure(format!("{} is not here: {}", program.name(), program.advice())))
    }

    /// What each peer that is here, and says so, calls its version; by the name of the peer.
    pub async fn versions(&self) -> BTreeMap<&'static str, String> {
        let mut versions = BTreeMap::new();
        for program in Program::value_variants() {
            let Ok(path) = self.path(*program) else { continue };
            let asks = if matches!(program, Program::Tigerbeetle | Program::Immudb) { "version" } else { "--version" };
            let told = process::output(Command::new(path).arg(asks)).await.unwrap_or_default();
            versions.extend(told.lines().next().map(|line| (program.name(), line.to_owned())));
        }
        versions
    }
}

/// Where `benches/guided-build` has put its program, if that was built in the same directory as this one.
///
/// # Errors
/// When it is not there, with what to do about it.
pub fn guided() -> Result<PathBuf, Failure> {
    let path = env::current_exe().ok().and_then(|this| Some(this.parent()?.with_file_name("guided").join("bulla")));
    path.filter(|path| path.is_file())
        .ok_or_else(|| Failure("there is no guided build: run benches/guided-build".to_owned()))
}

/// Reads `NAME=FILE`.
///
/// # Errors
/// In words for the command line.
pub fn given(text: &str) -> Result<(Program, PathBuf), String> {
    let (name, path) = text.split_once('=').ok_or("write NAME=FILE, such as tigerbeetle=/opt/tigerbeetle")?;
    let names = || Program::value_variants().iter().map(|program| program.name()).collect::<Vec<_>>().join(", ");
    let program = Program::from_str(name, false).map_err(|_| format!("there is no peer {name:?}, only {}", names()))?;
    Ok((program, path.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_given_by_name_and_file() {
        assert_eq!(given("tigerbeetle=/a/b=c"), Ok((Program::Tigerbeetle, "/a/b=c".into())));
        assert_eq!(
            given("oracle=/a").unwrap_err(),
            "there is no peer \"oracle\", only tigerbeetle, etcd, immudb, postgresql"
        );
        assert!(given("/a/tigerbeetle").unwrap_err().contains("NAME=FILE"));
    }

    #[test]
    fn a_program_that_is_not_where_it_is_said_to_be_is_an_error() {
        let error = Programs::new(vec![(Program::Tigerbeetle, "/nowhere/tb".into())]).unwrap_err();
        assert_eq!(error.0, "tigerbeetle is not at /nowhere/tb");
    }
}
