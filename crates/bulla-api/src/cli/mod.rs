//! The command line: every command in a file of its own, with its arguments and its help.

mod asset;
mod asset_proof;
mod backup;
mod bench;
mod block;
mod certificate;
mod class;
mod cluster;
mod completion;
mod config;
mod connect;
mod demo;
mod drill;
mod exit;
mod expected;
mod import;
mod init;
mod keygen;
mod names;
mod node;
mod party;
mod policy;
mod print;
mod progress;
mod promise;
mod receipt;
mod record;
mod recover;
mod sample;
mod serve;
mod standalone;
mod timestamp;
mod token;
mod transfer;
mod verify;
mod visible;
mod witness;
mod write;

#[cfg(test)]
mod tests;

use std::process::ExitCode;

use bulla_node::config::local_path;
use clap::builder::{PathBufValueParser, TypedValueParser, ValueParser};
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::logging;
pub(crate) use connect::Servers;
pub(crate) use demo::Demo;
pub(crate) use drill::TamperDrill;
pub(crate) use exit::{Exit, Failure, chain};
pub(crate) use import::{Cluster, words as import_words};
pub(crate) use names::Names;
pub(crate) use policy::of_directory as policy_of;
pub(crate) use print::{Printer, count, print};
pub(crate) use progress::{bar as progress_bar, wheel as progress_wheel};
pub(crate) use verify::directory as verify_directory;

const EXIT_CODES: &str = "\
Exit codes:
  0  done; for verify and receipt verify: everything is proven
  1  the ledger said no, or verification proved that something was changed
  2  it could not be done: wrong usage, unreadable file, unwritable output, broken configuration, or no verdict
  3  no server answered, or the cluster cannot serve right now; try again
  4  recorded, but not sealed by every server within the time to wait";

/// bulla records who handed which asset to whom. Several servers keep the same records, sign them
/// together in sealed blocks, and anybody can prove later that nothing was changed.
///
/// New here? `bulla demo` shows all of it on this machine in under a minute.
#[derive(Debug, Parser)]
#[command(name = "bulla", version, after_help = EXIT_CODES, max_term_width = 100)]
pub(crate) struct Arguments {
    #[command(flatten)]
    common: Common,
    #[command(subcommand)]
    command: Command,
}

/// What every command takes.
#[derive(Debug, clap::Args)]
pub(crate) struct Common {
    /// Print JSON, for programs: the result to standard output, what went wrong to standard error
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    servers: Servers,
}

#[derive(Debug, Subcommand)]
enum Command {
    Demo(Demo),
    /// Try what happens on bad days, on a scratch cluster
    #[command(subcommand)]
    Drill(drill::DrillCommand),
    /// Write a configuration file for a cluster
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Make the keys of a new ledger
    Keygen(keygen::Keygen),
    Init(init::Init),
    Serve(serve::Serve),
    /// Replace a server that has lost its disk
    #[command(subcommand)]
    Node(node::NodeCommand),
    /// Say who may call the servers: make, list and end tokens
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Copy the ledger, and verify the copy
    #[command(subcommand)]
    Backup(backup::BackupCommand),
    Recover(recover::Recover),
    /// Look at the cluster
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// Add and list parties: people, companies, places that own or hold assets
    #[command(subcommand)]
    Party(party::PartyCommand),
    /// Add and list asset classes
    #[command(subcommand)]
    Class(class::ClassCommand),
    /// Register, show and list assets
    #[command(subcommand)]
    Asset(asset::AssetCommand),
    /// Hand an asset, or a quantity of it, from one party to another
    Transfer(transfer::TransferCommand),
    /// End a unique asset: sold for scrap, lost, destroyed
    Retire(transfer::Retire),
    /// Take a quantity of an asset out of the world: used up, paid out
    Redeem(transfer::Redeem),
    Import(import::Import),
    /// Make up a company and its hand-overs, to try things with
    Sample(sample::SampleCommand),
    /// Look at sealed blocks
    #[command(subcommand)]
    Block(block::Block),
    /// Show a record, or erase what was kept with it
    #[command(subcommand)]
    Record(record::RecordCommand),
    /// Get receipts, and verify them without asking anybody
    #[command(subcommand)]
    Receipt(receipt::ReceiptCommand),
    /// Get a server's promise that it has a record, and see whether it was kept
    #[command(subcommand)]
    Promise(promise::PromiseCommand),
    /// Get certificates of where an asset is and how it came there, and verify them without asking anybody
    #[command(subcommand)]
    Certificate(certificate::CertificateCommand),
    /// Get timestamps of what was sealed, and verify them without asking anybody
    #[command(subcommand)]
    Timestamp(timestamp::TimestampCommand),
    Verify(verify::Verify),
    Bench(bench::Bench),
    Witness(witness::WitnessCommand),
    /// Print the policy: the keys that receipts must be signed with
    Policy(policy::PolicyCommand),
    /// Print the completion script for a shell
    Completion(completion::Completion),
}

/// The command line as clap knows it. Commands that talk to no cluster accept the settings of
/// [`Servers`], as all do, and do not list them in their help.
pub(crate) fn command() -> clap::Command {
    let servers = Servers::augment_args(clap::Command::new("servers"));
    let unlisted: Vec<clap::Arg> = servers.get_arguments().map(|setting| setting.clone().hide(true)).collect();
    let all =
        ["demo", "drill", "config", "keygen", "init", "serve", "node", "token", "sample", "recover", "completion"]
            .into_iter()
            .fold(Arguments::command(), |all, name| all.mut_subcommand(name, |one| one.args(unlisted.clone())))
            // A witness has policies of its own.
            .mut_subcommand("witness", |one| one.args(unlisted.iter().filter(|setting| setting.get_id() != "policy")));
    with_local_paths(all)
}

/// Has every argument that is a path understand `~` and refuse a URL.
fn with_local_paths(command: clap::Command) -> clap::Command {
    let local = PathBufValueParser::new().try_map(|path| local_path("".as_ref(), &path));
    let is_path = |argument: &clap::Arg| argument.get_value_parser().type_id() == ValueParser::path_buf().type_id();
    command
        .mut_args(|argument| if is_path(&argument) { argument.value_parser(local.clone()) } else { argument })
        .mut_subcommands(with_local_paths)
}

/// The whole program `bulla`: reads its arguments, does what they say, prints, and says how it went.
pub fn main() -> ExitCode {
    let (json, done) = match command().try_get_matches().and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => (arguments.common.json, run(arguments)),
        Err(usage) if usage.use_stderr() => usage.exit(),
        Err(help) => {
            print::check(help.print());
            (false, Ok(Exit::Done))
        }
    };
    let done = done.and_then(|exit| match print::output_error() {
        None => Ok(exit),
        Some(error) => Err(Failure::output(exit, error)),
    });
    let exit = done.unwrap_or_else(|failure| {
        logging::note(&match json {
            true => failure.to_json(),
            false => format!("bulla: {}", visible::indented(&failure.to_string(), 7)),
        });
        failure.exit
    });
    logging::flush();
    exit.into()
}

fn run(arguments: Arguments) -> Result<Exit, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::could_not(format!("cannot start: {error}")))?;
    let Arguments { common, command } = arguments;
    let printer = Printer::new(common.json);
    let servers = &common.servers;
    let done = runtime.block_on(async {
        match command {
            Command::Demo(command) => command.run(&printer).await,
            Command::Drill(command) => command.run(&printer).await,
            Command::Config(command) => command.run(&printer),
            Command::Keygen(command) => command.run(&printer),
            Command::Init(command) => command.run(&printer),
            Command::Serve(command) => command.run(&printer).await,
            Command::Node(command) => command.run(&printer),
            Command::Token(command) => command.run(&printer),
            Command::Backup(command) => command.run(servers, &printer).await,
            Command::Recover(command) => command.run(&printer),
            Command::Cluster(command) => command.run(servers, &printer).await,
            Command::Party(command) => command.run(servers, &printer).await,
            Command::Class(command) => command.run(servers, &printer).await,
            Command::Asset(command) => command.run(servers, &printer).await,
            Command::Transfer(command) => command.run(servers, &printer).await,
            Command::Retire(command) => command.run(servers, &printer).await,
            Command::Redeem(command) => command.run(servers, &printer).await,
            Command::Import(command) => command.run(servers, &printer).await,
            Command::Sample(command) => command.run(&printer),
            Command::Block(command) => command.run(servers, &printer).await,
            Command::Record(command) => command.run(servers, &printer).await,
            Command::Receipt(command) => command.run(servers, &printer).await,
            Command::Promise(command) => command.run(servers, &printer).await,
            Command::Certificate(command) => command.run(servers, &printer).await,
            Command::Timestamp(command) => command.run(servers, &printer).await,
            Command::Verify(command) => command.run(servers, &printer).await,
            Command::Bench(command) => command.run(servers, &printer).await,
            Command::Witness(command) => command.run(&printer).await,
            Command::Policy(command) => command.run(servers, &printer).await,
            Command::Completion(command) => command.run(&printer),
        }
    });
    // A task that never ends must not keep a finished command from ending.
    runtime.shutdown_background();
    done
}
