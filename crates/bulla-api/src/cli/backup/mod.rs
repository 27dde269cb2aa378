//! `bulla backup`: the ledger, copied and verified, so that it outlives all of its servers.

mod create;
mod newest;
mod restore;

use std::path::{Path, PathBuf};

use bulla_node::{ReadOnlyStore, StorageError, identity_files};
use clap::Subcommand;

use super::exit::chain;
use super::verify::verify_files;
use super::{Exit, Failure, Printer, Servers};
use crate::logging::note;

#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    Create(create::Create),
    /// Verify a backup without asking anybody: every leaf, every rule, every signature. Whose they must be, --policy says;
    /// without it, the backup itself
    Verify {
        /// The directory of the backup; nothing in it is changed
        dir: PathBuf,
    },
    Restore(restore::Restore),
}

impl BackupCommand {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        match self {
            BackupCommand::Create(command) => command.run(servers, printer).await,
            BackupCommand::Verify { dir } => {
                is_there(&dir)?;
                let policies = servers.given_policy()?.map(|policy| vec![policy]);
                let verified = verify_files(&dir, None, policies, printer);
                if matches!(verified, Ok(Exit::No)) && !printer.json() {
                    note(&format!("no server mends a backup: {MAKE_ANOTHER}"));
                }
                verified
            }
            BackupCommand::Restore(command) => command.run(printer),
        }
    }
}

const MAKE_ANOTHER: &str = "make another one with `bulla backup create --to NEW`, then destroy this one: payloads that are \
                            erased from now on stay in it";

/// Refuses a directory that is missing, or holds nothing that a backup begins with.
fn is_there(dir: &Path) -> Result<(), Failure> {
    match identity_files::load(dir) {
        Err(StorageError::NoIdentity { .. }) => Err(Failure::could_not(format!(
            "there is no backup in {}; name the directory that `bulla backup create --to DIR` made",
            dir.display()
        ))),
        // Whatever else may be wrong with it is told by whoever reads it.
        _ => Ok(()),
    }
}

/// Opens a backup to read it; a server's own directory is none.
pub(super) fn open(dir: &Path) -> Result<ReadOnlyStore, Failure> {
    is_there(dir)?;
    let backup = ReadOnlyStore::open(dir).map_err(failed)?;
    match backup.identity().is_backup() {
        true => Ok(backup),
        false => Err(Failure::could_not(format!(
            "{} is the data directory of a server, and no backup; `bulla recover` makes one of what a server has that \
             is left",
            dir.display()
        ))),
    }
}

pub(super) fn failed(error: StorageError) -> Failure {
    match &error {
        StorageError::BadBlock { height, reason } => Failure::no(format!(
            "block {height} does not verify, and nothing was added: {reason}; ask another server with --url, and look \
             into this one"
        )),
        StorageError::Corrupt { .. } => Failure::no(chain(&error)),
        _ => Failure::could_not(chain(&error)),
    }
}
