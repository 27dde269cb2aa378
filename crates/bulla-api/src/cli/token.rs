//! `bulla token`: who may call the servers, and as what.

use std::fs::File;
use std::path::{Path, PathBuf};

use bulla_client::Time;
use clap::{Args, Subcommand};
use serde_json::json;

use super::exit::chain;
use super::keygen::load;
use super::print::{output_error, table, undelivered};
use super::{Exit, Failure, Printer, standalone};
use crate::access::{Role, Token, Tokens, now};
use crate::keygen::write_private;

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Make a token, and show it this once
    Create {
        /// Whose it is: refusals, logs and the notices of erasures say so
        name: String,
        /// What its owner may do
        #[arg(long)]
        role: Role,
        /// For how many days it is good
        #[arg(long, value_name = "N", default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=3650))]
        days: u64,
        /// Write it to this new file, which only you can read, rather than print it
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        of: Ledger,
    },
    /// List the tokens, those that ended as well
    List {
        #[command(flatten)]
        of: Ledger,
    },
    /// End a token: from then on every server that has the file refuses it
    Revoke {
        /// Whose it is
        name: String,
        #[command(flatten)]
        of: Ledger,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Ledger {
    /// The configuration of the cluster, which names the file of the tokens
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// The directory of a one-node ledger, as given to `bulla serve --data`
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    data: Option<PathBuf>,
}

impl TokenCommand {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        match self {
            TokenCommand::Create { name, role, days, out, of } => {
                let (_alone, path, mut tokens) = of.tokens()?;
                let expires = Time::from_micros(now().micros + days * DAY_US);
                let secret = tokens.create(&name, role, now(), expires).map_err(|error| failed(&error))?;
                // The secret is delivered before the token is saved, so that no token exists that nobody has.
                if let Some(out) = &out {
                    write_private(out, format!("{secret}\n").as_bytes()).map_err(|error| failed(&error))?;
                }
                let told = out.is_none().then_some(&secret);
                let made = json!({ "name": name, "role": role, "expires": expires, "out": out, "token": told });
                printer.show(&made, || match &out {
                    // Nothing else, so that a program can have it from here.
                    None => secret.clone(),
                    Some(out) => {
                        let out = out.display();
                        format!(
                            "{out} holds the token of {name}, with the role {role} until {expires}\n{}",
                            of.reload(&path)
                        )
                    }
                });
                let saved = match if out.is_some() { output_error() } else { undelivered() } {
                    Some(error) => Err(Failure::caused("cannot write to standard output", error)),
                    None => tokens.save(&path).map_err(|error| failed(&error)),
                };
                if let (Err(_), Some(out)) = (&saved, &out) {
                    let _its_secret_opens_nothing = std::fs::remove_file(out);
                }
                saved.map_err(|failure| failure.and("no token was created"))?;
            }
            TokenCommand::List { of } => {
                let (_alone, _, tokens) = of.tokens()?;
                printer.show(&tokens.all(), || match tokens.all() {
                    [] => "no tokens".to_owned(),
                    all => table(["NAME", "ROLE", "CREATED", "EXPIRES", ""], all.iter().map(row)),
                });
            }
            TokenCommand::Revoke { name, of } => {
                let (_alone, path, mut tokens) = of.tokens()?;
                let token = tokens.revoke(&name, now()).map_err(|error| failed(&error))?.clone();
                tokens.save(&path).map_err(|error| failed(&error))?;
                printer.show(&token, || format!("the token of {name} has ended\n{}", of.reload(&path)));
            }
        }
        Ok(Exit::Done)
    }
}

impl Ledger {
    /// How a change reaches the nodes.
    fn reload(&self, path: &Path) -> String {
        match self.data {
            Some(_) => "if the node was started before the first token was created, restart it".to_owned(),
            None => format!("servers on other machines learn it when you copy {} there", path.display()),
        }
    }

    /// The file of the tokens, and what it holds. As long as the first file is open, no other command changes them.
    fn tokens(&self) -> Result<(File, PathBuf, Tokens), Failure> {
        if let Some(data) = &self.data {
            standalone::existing(data)?;
            let (alone, path) = (standalone::lock(data)?, standalone::tokens_file(data));
            let tokens = Tokens::load(&path).map_err(|error| failed(&error))?;
            return Ok((alone, path, tokens));
        }
        // The file of the tokens is another one after each change.
        let alone = File::open(&self.config).and_then(|config| config.lock().map(|()| config));
        let alone = alone.map_err(|error| {
            Failure::caused(format_args!("cannot read the configuration {}", self.config.display()), &error)
        })?;
        let path = load(&self.config)?.access.tokens.ok_or_else(|| {
            let config = self.config.display();
            Failure::could_not(format!(
                "{config} names no tokens; write `tokens = \"tokens.toml\"` under [access] in it"
            ))
        })?;
        let tokens = Tokens::load(&path).map_err(|error| failed(&error))?;
        Ok((alone, path, tokens))
    }
}

fn row(token: &Token) -> [String; 5] {
    let state = match token.revoked {
        Some(at) => format!("revoked at {at}"),
        None if token.expires <= now() => "expired".to_owned(),
        None => String::new(),
    };
    [token.name.clone(), token.role.to_string(), token.created.to_string(), token.expires.to_string(), state]
}

fn failed(error: &(dyn std::error::Error + 'static)) -> Failure {
    Failure::could_not(chain(error))
}

/// Microseconds.
const DAY_US: u64 = 86_400_000_000;
