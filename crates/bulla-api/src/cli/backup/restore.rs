//! `bulla backup restore`: a ledger that lost all of its servers goes on from its backup.

use std::path::{Path, PathBuf};

use bulla_node::config::{ClusterConfig, ClusterNode};
use bulla_node::{StorageError, Store, StoreOptions, identity_files};
use clap::Args;
use serde_json::json;

use super::super::exit::chain;
use super::super::init::find;
use super::super::keygen::load;
use super::super::print::count;
use super::super::verify::directory as verify_directory;
use super::super::{Exit, Failure, Printer};
use super::{failed, open};
use crate::keygen::{KeyFilesError, configuration, generate_from, install};

/// Have a ledger that lost its servers go on from a backup, on new ones
///
/// It goes on as the same log, with everything that the backup has, but under new keys and another origin: that is
/// written into the log for everybody to see. Give verifiers the new policy (`bulla policy`), and let them keep the old
/// one, under which old receipts verify for ever. Callers over https need the new ca.crt. Whatever was recorded after the
/// backup is lost unless it is sent again, which is safe under the same record ids; and payloads that were erased after it are
/// back until they are erased again.
///
/// Make sure that no server of before ever runs again: it would go on with the ledger by itself.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The backup; nothing in it is changed
    dir: PathBuf,
    /// The configuration of the new cluster
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Fill the data directory of this server, by id or name
    #[arg(long, value_name = "N", required_unless_present = "all", conflicts_with = "all")]
    node: Option<String>,
    /// Fill the data directories of all servers: for a cluster on one machine. Makes the keys too, unless they are there
    #[arg(long)]
    all: bool,
    /// The keys that `bulla keygen --from-backup` made, once for all servers
    #[arg(long, value_name = "DIR", default_value = "keys")]
    keys: PathBuf,
    /// Go on after the block of this height, rather than the newest. Where the keys were made before, they say it
    #[arg(long, value_name = "N")]
    height: Option<u64>,
}

impl Restore {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        let config = load(&self.config)?;
        let nodes: Vec<&ClusterNode> = match &self.node {
            Some(node) => vec![find(&config, node)?],
            None => config.nodes.iter().collect(),
        };
        nodes.iter().try_for_each(|node| is_free(&node.data))?;
        // Nothing is written before all of it is verified, and nobody changes it meanwhile.
        let backup = open(&self.dir)?;
        verify_directory(&self.dir)?;
        if self.all && !self.keys.exists() {
            generate_from(&backup, self.height, &config, &self.keys).map_err(|error| not_made(&error))?;
        }
        nodes.iter().try_for_each(|node| self.check_keys(node))?;
        let (mut leaves, mut blocks, mut to_erase) = (0, 0, Vec::new());
        for node in &nodes {
            let identity = match install(&self.keys, node) {
                // It was cut off after that.
                Err(KeyFilesError::Installed { .. }) => identity_files::load(&node.data).map_err(failed)?,
                installed => installed.map_err(|error| not_made(&error))?,
            };
            Store::restore(&node.data, &identity, &backup, StoreOptions::default()).map_err(failed)?;
            leaves = identity.genesis.recovered_from.map_or(0, |from| from.size);
            blocks = identity.genesis.first_height;
            // A newer backup is only the beginning of a server: the others have the notices, and it takes them from there.
            if !backup.configurations().contains(&identity.genesis) {
                to_erase = backup.erased_after(blocks - 1).map_err(failed)?;
            }
        }
        let to_erase: Vec<_> = to_erase.into_iter().map(|record_id| record_id.0).collect();
        let value: Vec<_> = nodes
            .iter()
            .map(|node| {
                json!({
                    "node_id": node.id, "data": node.data, "blocks": blocks, "leaves": leaves, "erase_again": to_erase
                })
            })
            .collect();
        printer.show(&value, || {
            let mut text = format!("the ledger goes on after {}, {leaves} leaves\n", count(blocks, "block"));
            for node in &nodes {
                let (data, config) = (node.data.display(), self.config.display());
                text += &format!("  {data} is ready: bulla serve --config {config} --node {}\n", node.id);
            }
            text +=
                "its keys are new: give verifiers the new policy, and let them keep the old one for what is older\n";
            text += &authority(&config, &self.keys);
            text += "payloads that were erased after the backup was made are back until they are erased again\n";
            if !to_erase.is_empty() {
                text += "these were erased after the block from which the ledger goes on; once it runs, erase them again:\n";
            }
            for record_id in &to_erase {
                text += &format!("  bulla record erase {record_id} --yes\n");
            }
            text + "no server of before may ever run again"
        });
        Ok(Exit::Done)
    }

    /// Refuses keys that found another ledger, or go on from another block than the one that was named.
    fn check_keys(&self, node: &ClusterNode) -> Result<(), Failure> {
        let (dir, keys) = (self.dir.display(), self.keys.display());
        let config = configuration(&self.keys, node).map_err(|error| {
            not_made(&error)
                .and(&format!("it is made once for all servers: `bulla keygen --from-backup {dir} --out DIR`"))
        })?;
        if config.recovered_from.is_none() {
            return Err(Failure::could_not(format!(
                "the keys in {keys} are those that the ledger was founded with, which servers of before may still have; \
                 make new ones with `bulla keygen --from-backup {dir} --out DIR`, and name them with --keys"
            )));
        }
        match self.height {
            Some(height) if height.checked_add(1) != Some(config.first_height) => Err(Failure::could_not(format!(
                "the keys in {keys} go on after block {}, not after block {height}; name another directory with --keys",
                config.first_height - 1
            ))),
            _ => Ok(()),
        }
    }
}

/// What callers need from now on, where servers show them certificates of the ledger's own authority: it is new as well.
fn authority(config: &ClusterConfig, keys: &Path) -> String {
    let shows_own = |node: &ClusterNode| config.access.certificate.is_none() && config.has_tls(node);
    match config.nodes.iter().any(shows_own) {
        true => format!(
            "callers need the new {} in the place of the old one: --ca, or BULLA_CA\n",
            keys.join("ca.crt").display()
        ),
        false => String::new(),
    }
}

/// Refuses a data directory that holds anything but what an earlier run of this command left.
fn is_free(data: &Path) -> Result<(), Failure> {
    let occupied = |what: &str| {
        let data = data.display();
        Err(Failure::could_not(format!("{data} holds {what}; move it away, and keep it until the ledger runs again")))
    };
    match identity_files::load(data) {
        Ok(found) if found.genesis.recovered_from.is_some() => Ok(()),
        Ok(_) => occupied("a server of before"),
        Err(StorageError::NoIdentity { .. }) => {
            match bulla_node::directory_contents(data).map_err(failed)?.is_empty() {
                true => Ok(()),
                false => occupied("something else"),
            }
        }
        Err(error) => Err(failed(error)),
    }
}

fn not_made(error: &KeyFilesError) -> Failure {
    Failure::could_not(chain(error))
}

#[cfg(test)]
mod tests {
    use bulla_node::config::Ports;

    use super::*;

    #[test]
    fn callers_over_https_are_to_trust_the_new_authority() {
        let mut config = ClusterConfig::local(Path::new("here"), &[Ports { http: 7601, peer: 7701 }]);
        assert_eq!(authority(&config, Path::new("new-keys")), "");
        config.nodes[0].http = "ledger.example.org:7601".parse().unwrap();
        assert!(authority(&config, Path::new("new-keys")).contains("new-keys/ca.crt"));
    }
}
