//! PostgreSQL: one server, with or without a standby, and a table with a chain of hashes.

use std::fmt;
use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::process::Command;
use tokio::time::sleep;

use crate::failure::{Failure, because};
use crate::figures::Figures;
use crate::process::{self, Servers};

/// What is inserted: rows that the server makes up itself, so that nobody has to send and read them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Work {
    /// Clients that insert at once, each a transaction at a time.
    pub clients: u32,
    /// Rows in a transaction.
    pub batch: u32,
    /// Whether a second server must have a transaction on its disk before that is acknowledged.
    pub standby: bool,
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers = 1 + u8::from(self.standby);
        write!(f, "servers: {servers}, clients: {}, rows in a transaction: {}", self.clients, self.batch)
    }
}

/// Starts the servers and has their own `pgbench`, which is beside them, insert for so many seconds.
///
/// # Errors
/// When one of them fails, or not everything is in the table and in the chain.
pub async fn run(program: &Path, work: Work, seconds: u64) -> Result<Figures, Failure> {
    let mut servers = Servers::new()?;
    let home = Home { program, directory: servers.directory().to_owned(), user: user(servers.directory())? };
    let mut directories = vec!["first"];
    process::output(home.command("initdb").args(["--auth=trust", "--username=postgres", "--no-sync", "first"])).await?;
    let waits_for = if work.standby { "synchronous_standby_names=*" } else { "synchronous_standby_names=" };
    servers.start(home.server("first").args(["-c", waits_for]))?;
    servers.during(home.until("select 1", "1")).await?;
    if work.standby {
        let copy = ["--pgdata=second", "--write-recovery-conf", "--checkpoint=fast", "--username=postgres"];
        process::output(home.command("pg_basebackup").args(copy)).await?;
        // Of a socket in this directory, which nobody else has.
        servers.start(home.server("second").args(["-p", "5433"]))?;
        servers.during(home.until("select sync_state from pg_stat_replication", "sync")).await?;
        directories.push("second");
    }
    let figures = servers.during(measure(&home, work, seconds)).await?;
    // Killed, they would leave shared memory behind.
    for data in directories {
        process::output(home.command("pg_ctl").args(["stop", "--mode=immediate", "-D", data])).await?;
    }
    servers.end().await?;
    Ok(figures)
}

async fn measure(home: &Home<'_>, work: Work, seconds: u64) -> Result<Figures, Failure> {
    home.sql(include_str!("schema.sql")).await?;
    let script = home.directory.join("insert.sql");
    let insert = format!(
        "insert into transfers (asset, from_party, to_party, quantity)
         select random() * 10000, random() * 10000, random() * 10000, 1 from generate_series(1, {});",
        work.batch
    );
    fs::write(&script, insert.replace('\n', " ")).map_err(because("cannot write a script for pgbench"))?;
    let mut pgbench = home.command("pgbench");
    pgbench.args(["--no-vacuum", "--protocol=prepared", "--jobs=2", "--username=postgres"]);
    pgbench.args([format!("--client={}", work.clients), format!("--time={seconds}")]).arg("--file").arg(&script);
    let told = Told::parse(&process::output(&mut pgbench).await?)?;

    let (rows, links) = (told.transactions * u64::from(work.batch), told.transactions);
    let found = home.sql(include_str!("verify.sql")).await?;
    match found.trim() == format!("{rows}|{links}") {
        true => Ok(Figures { per_s: told.per_s * f64::from(work.batch), p99_ms: None, busy_per_s: None }),
        false => Err(Failure(format!("after {rows} rows in {links} links, those that are there and hold are {found}"))),
    }
}

/// Where everything is, and who runs it.
struct Home<'a> {
    program: &'a Path,
    directory: PathBuf,
    user: (u32, u32),
}

impl Home<'_> {
    /// One of the programs beside the server's.
    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(self.program.with_file_name(name));
        command.uid(self.user.0).gid(self.user.1).current_dir(&self.directory).env("PGHOST", &self.directory);
        command
    }

    /// A server of this directory, with more memory and fewer checkpoints than it has by itself. Everything is durable, as it is
    /// by itself.
    fn server(&self, data: &str) -> Command {
        let mut server = self.command("postgres");
        server.args(["-D", data, "-k"]).arg(&self.directory);
        server.args(["-c", "listen_addresses=", "-c", "shared_buffers=1GB", "-c", "max_wal_size=8GB"]);
        server
    }

    /// Waits until a statement returns this.
    async fn until(&self, statement: &str, returns: &str) -> Result<(), Failure> {
        while !self.sql(statement).await.is_ok_and(|returned| returned.trim() == returns) {
            sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    /// What a statement returns: its columns between bars.
    async fn sql(&self, statement: &str) -> Result<String, Failure> {
        let mut psql = self.command("psql");
        psql.args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--username=postgres"]);
        process::output(psql.args(["--set=ON_ERROR_STOP=1", "--command", statement])).await
    }
}

/// User and group that run the server, who get the directory: whoever runs this, but never root, whom it refuses.
fn user(directory: &Path) -> Result<(u32, u32), Failure> {
    let failed = "cannot find a user for PostgreSQL";
    let owner = directory.metadata().map_err(because(failed))?;
    if owner.uid() != 0 {
        return Ok((owner.uid(), owner.gid()));
    }
    let users = fs::read_to_string("/etc/passwd").map_err(because(failed))?;
    let advice = "PostgreSQL does not run as root, and there is no user `postgres`: run this as somebody else";
    let (uid, gid) = ids(&users, "postgres").ok_or_else(|| Failure(advice.to_owned()))?;
    chown(directory, Some(uid), Some(gid)).map_err(because(failed))?;
    Ok((uid, gid))
}

/// The numbers of a user in `/etc/passwd`, whose lines are `name:password:user:group:...`.
fn ids(users: &str, name: &str) -> Option<(u32, u32)> {
    let mut fields =
        users.lines().map(|line| line.split(':')).find(|fields| fields.clone().next() == Some(name))?.skip(2);
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}

/// What pgbench tells.
#[derive(Debug, PartialEq)]
struct Told {
    transactions: u64,
    per_s: f64,
}

impl Told {
    fn parse(told: &str) -> Result<Told, Failure> {
        let after = |name: &str| {
            let value = told.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
            value.ok_or_else(|| Failure(format!("pgbench tells no {name:?}:\n{told}")))
        };
        Ok(Told {
            transactions: after("number of transactions actually processed:")?
                .parse()
                .map_err(because("pgbench tells no number"))?,
            per_s: after("tps =")?.parse().map_err(because("pgbench tells no number"))?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pgbench_tells_how_many_transactions_there_were_and_how_fast() {
        let told = "scaling factor: 1\nnumber of transactions actually processed: 284\nnumber of failed transactions: 0 (0.000%)\n\
                    latency average = 14.035 ms\ninitial connection time = 4.1 ms\ntps = 142.500678 (without initial connection time)\n";
        assert_eq!(Told::parse(told), Ok(Told { transactions: 284, per_s: 142.500678 }));
        assert!(Told::parse("tps = 1").unwrap_err().0.contains("actually processed"));
    }

    #[test]
    fn a_user_is_found_by_name() {
        let users = "root:x:0:0:root:/root:/bin/sh\npostgres:x:101:104:PostgreSQL,,,:/var/lib/postgresql:/bin/bash\n";
        assert_eq!(ids(users, "postgres"), Some((101, 104)));
        assert_eq!(ids(users, "nobody"), None);
    }
}
