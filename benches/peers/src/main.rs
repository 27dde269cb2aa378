//! Is bulla as much faster than others as it must be? Both do the same work on the same machine, in turn.
//!
//! ```text
//!  rows: a work, a peer, a target ──▶ turns: the peer, bulla, the next peer ... and back ──▶ ratios ──▶ met or missed
//! ```

mod bounds;
mod bulla;
mod calm;
mod etcd;
mod failure;
mod figures;
mod grpc;
mod immudb;
mod postgresql;
mod process;
mod programs;
mod protobuf;
mod puts;
mod record;
mod report;
mod rows;
mod tigerbeetle;
mod turns;
mod verdict;
mod work;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use failure::{Failure, because};
use programs::{Program, Programs};
use record::Record;
use rows::{ROWS, Row};
use turns::Turns;
use verdict::Verdict;

/// Measure bulla beside others that do the same work, in turn on this machine
///
/// Everybody's servers start in a temporary directory and end with this. A peer that is not here is skipped. Whoever has
/// not done what it should have has no figures.
#[derive(Debug, Parser)]
#[command(name = "peers")]
struct Arguments {
    /// Where the program of a peer is, such as tigerbeetle=/opt/tigerbeetle
    #[arg(long = "peer", value_name = "NAME=FILE", value_parser = programs::given)]
    given: Vec<(Program, PathBuf)>,
    /// Where the program of bulla is; else it is looked for beside this one
    #[arg(long, value_name = "FILE")]
    bulla: Option<PathBuf>,
    /// Measure the program that benches/guided-build has made
    #[arg(long, conflicts_with = "bulla")]
    guided: bool,
    /// Hold it against this peer only
    #[arg(long, value_name = "NAME")]
    only: Option<Program>,
    /// Also measure what bounds the hardest promises here, and imitate other designs; needs gigabytes in /dev/shm
    #[arg(long)]
    bounds: bool,
    /// How often each does its work
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    repeat: u32,
    /// How long each works about, in seconds
    #[arg(long, value_name = "S", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Keep the figures in benches/records, with the commit that is checked out and the machine
    #[arg(long, conflicts_with = "bulla")]
    keep: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[tokio::main]
async fn main() -> ExitCode {
    let measured = tokio::select! {
        measured = Arguments::parse().run() => measured,
        interrupted = interrupted() => interrupted.and(Err(Failure("interrupted; all servers are ended".to_owned()))),
    };
    match measured {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("{failure}");
            ExitCode::FAILURE
        }
    }
}

impl Arguments {
    async fn run(self) -> Result<(), Failure> {
        let bulla = if self.guided { Some(programs::guided()?) } else { self.bulla };
        let bulla = bulla.map(|path| (Program::Bulla, path));
        let programs = Programs::new(self.given.into_iter().chain(bulla).collect())?;
        programs.path(Program::Bulla)?;
        let record = if self.keep { Some(Record::of_this_commit(&programs, self.guided).await?) } else { None };
        let wanted = |row: &&Row| self.only.is_none_or(|only| row.peer.program() == only);
        let promises = ROWS.iter().filter(wanted).copied();
        let rows: Vec<Row> = match self.bounds {
            true => promises.flat_map(bounds::behind).collect(),
            false => promises.collect(),
        };

        let there = |row: &&Row| programs.path(row.peer.program()).is_ok();
        let measured: Vec<Row> = rows.iter().filter(there).copied().collect();
        let turns = Turns::take(&measured, self.repeat, self.seconds, &programs, |line| eprintln!("{line}")).await;
        let judge = |row: Row| match programs.path(row.peer.program()) {
            Ok(_) => (row, Verdict::of(&row, &turns)),
            Err(missing) => (row, Verdict::Skipped(missing)),
        };
        let judged: Vec<(Row, Verdict)> = rows.into_iter().map(judge).collect();
        let told = report::to_json(&judged);
        if let Some(record) = record {
            record.keep(self.seconds, &told)?;
        }
        match self.json {
            true => println!("{told}"),
            false => print!("{}", report::words(&judged)),
        }
        match judged.iter().any(|(_, verdict)| matches!(verdict, Verdict::Failed(_))) {
            true => Err(Failure("not everything could be measured".to_owned())),
            false => Ok(()),
        }
    }
}

/// Resolves at Ctrl-C, or when somebody asks this to end. Whatever runs then ends with whoever waits for it.
async fn interrupted() -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate()).map_err(because("cannot listen for signals"))?;
    tokio::select! {
        _ = terminate.recv() => Ok(()),
        pressed = tokio::signal::ctrl_c() => pressed.map_err(because("cannot listen for signals")),
    }
}
