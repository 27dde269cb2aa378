//! `bulla node`: what is done to one server, on its own machine.

use std::path::PathBuf;

use bulla_node::{CertifiedInstance, Node};
use clap::Subcommand;

use super::exit::chain;
use super::init::{find, show_ready};
use super::keygen::load;
use super::{Exit, Failure, Printer};
use crate::keygen::{KeyFilesError, install};

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Have a new data directory take the place of one that is lost
    ///
    /// A server has lost its disk, or says that it was refused? On that server, with the others running:
    ///
    ///   1. Make sure that the old one does not run any more, anywhere
    ///   2. bulla node replace N --keys DIR
    ///   3. bulla serve --node N
    ///
    /// It fetches everything from the others and takes part when it has it; nothing that was acknowledged is lost. `bulla cluster status` says what it waits for. Replace one server at a time.
    ///
    /// The others take nothing from the lost directory any more and send it nothing, whoever has it; unless DIR has no issuer.key, which earlier releases did not make. But it signs with the keys that the lost one had, and so can whoever has that disk: to be rid of those, or if DIR was lost with it, remove the server instead, and add one with a new id and new keys: `bulla cluster add --help`.
    #[command(verbatim_doc_comment)]
    Replace {
        /// The server, by its name or id in the configuration
        server: String,
        /// The configuration of the cluster
        #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
        config: PathBuf,
        /// The directory that `bulla keygen` made
        #[arg(long, value_name = "DIR", default_value = "keys")]
        keys: PathBuf,
    },
}

impl NodeCommand {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        let NodeCommand::Replace { server, config: path, keys } = self;
        let config = load(&path)?;
        let node = find(&config, &server)?;
        if config.nodes.len() == 1 {
            let advice = "this ledger has one server, so nobody else has its records; have it go on from its backup: `bulla \
                          backup restore BACKUP --all --keys NEW`";
            return Err(Failure::could_not(advice));
        }
        let was_restored = match install(&keys, node) {
            Ok(identity) => {
                if CertifiedInstance(None).is(identity.instance_id) {
                    eprintln!("{SAME_CERTIFICATE}");
                }
                identity.genesis.recovered_from.is_some()
            }
            // It was set up anew, and refused.
            Err(KeyFilesError::Installed { .. }) => false,
            Err(error) => return Err(Failure::could_not(chain(&error))),
        };
        Node::replace(&node.data).map_err(|error| Failure::could_not(chain(&error)))?;
        show_ready(&[node], &path, was_restored, printer);
        Ok(Exit::Done)
    }
}

const SAME_CERTIFICATE: &str = "bulla: these keys are of an earlier release, and the lost disk has the same: if it may be in other \
                                hands, remove this server and add one with a new id";
