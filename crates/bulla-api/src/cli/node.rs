//! `bulla node`: what is done to one server, on its own machine.

use std::path::PathBuf;

use bulla_node::{CertifiedInstance, Node, identity_files};
use clap::Subcommand;

use super::exit::chain;
use super::init::{find, show_ready};
use super::keygen::load;
use super::{Exit, Failure, Printer};
use crate::keygen::{KeyFilesError, install};
use crate::logging::note;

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
    /// The others refuse the lost directory from then on, whoever has it, if this one is made anew and DIR has an issuer.key. But whoever has that disk has the keys that sign. If it may be in hostile hands, remove the server instead, and add one with a new id and new keys: `bulla cluster add --help`.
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
        let failed = |error: &(dyn std::error::Error + 'static)| Failure::could_not(chain(error));
        let (identity, was_restored) = match install(&keys, node) {
            Ok(identity) => {
                let was_restored = identity.genesis.recovered_from.is_some();
                (identity, was_restored)
            }
            // It was set up anew, and refused.
            Err(KeyFilesError::Installed { .. }) => {
                (identity_files::load(&node.data).map_err(|error| failed(&error))?, false)
            }
            Err(error) => return Err(failed(&error)),
        };
        Node::replace(&node.data).map_err(|error| failed(&error))?;
        if CertifiedInstance(None).is(identity.instance_id) {
            note(SAME_CERTIFICATE);
        }
        show_ready(&[node], &path, was_restored, printer);
        Ok(Exit::Done)
    }
}

const SAME_CERTIFICATE: &str = "bulla: these keys are of an earlier release, and the lost disk has the same: if it may be in other \
                                hands, remove this server and add one with a new id";
