//! One thing to do, and who does it.

use std::fmt;

use crate::bulla::{Files, MEMORY};
use crate::failure::Failure;
use crate::figures::Figures;
use crate::programs::{Program, Programs};
use crate::puts::Puts;
use crate::{bulla, etcd, immudb, postgresql, tigerbeetle};

/// What one run does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// What `bulla bench` does with these arguments.
    Bulla(&'static str),
    /// The same with all files in memory: a disk that takes no time.
    BullaInMemory(&'static str),
    TigerBeetle(tigerbeetle::Work),
    Etcd(Puts),
    Immudb(Puts),
    PostgreSql(postgresql::Work),
}

impl Work {
    /// Who does it.
    pub fn program(self) -> Program {
        match self {
            Work::Bulla(_) | Work::BullaInMemory(_) => Program::Bulla,
            Work::TigerBeetle(_) => Program::Tigerbeetle,
            Work::Etcd(_) => Program::Etcd,
            Work::Immudb(_) => Program::Immudb,
            Work::PostgreSql(_) => Program::Postgresql,
        }
    }

    /// Does it for about so many seconds, with servers of its own that are gone afterwards.
    ///
    /// # Errors
    /// When the program is not here or fails, or has not done what it should have.
    pub async fn run(self, programs: &Programs, seconds: u64) -> Result<Figures, Failure> {
        let program = programs.path(self.program())?;
        match self {
            Work::Bulla(arguments) => bulla::run(&program, arguments, Files::OnDisk, seconds).await,
            Work::BullaInMemory(arguments) => bulla::run(&program, arguments, Files::InMemory, seconds).await,
            Work::TigerBeetle(work) => tigerbeetle::run(&program, work, seconds).await,
            Work::Etcd(work) => etcd::run(&program, work, seconds).await,
            Work::Immudb(work) => immudb::run(&program, work, seconds).await,
            Work::PostgreSql(work) => postgresql::run(&program, work, seconds).await,
        }
    }
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Work::Bulla(arguments) => write!(f, "bulla bench {arguments}"),
            Work::BullaInMemory(arguments) => write!(f, "TMPDIR={MEMORY} bulla bench {arguments}"),
            Work::TigerBeetle(work) => write!(f, "tigerbeetle, {work}"),
            Work::Etcd(work) => write!(f, "etcd, members: 3, {work}"),
            Work::Immudb(work) => write!(f, "immudb, servers: 1, {work}"),
            Work::PostgreSql(work) => write!(f, "postgresql, {work}"),
        }
    }
}
