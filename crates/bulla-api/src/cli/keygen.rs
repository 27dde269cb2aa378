//! `bulla keygen`: the keys of a new ledger, made once, before it runs.

use std::path::PathBuf;

use bulla_node::config::ClusterConfig;
use clap::Args;
use serde_json::json;

use super::{Exit, Failure, Printer};
use crate::keygen::KeyFilesError;

#[derive(Debug, Args)]
pub(crate) struct Keygen {
    /// The configuration of the cluster
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// A new directory for the keys
    #[arg(long, value_name = "DIR", default_value = "keys")]
    out: PathBuf,
    /// Make the keys with which a ledger goes on that lost its servers, from this backup
    #[arg(long, value_name = "DIR")]
    from_backup: Option<PathBuf>,
    /// With --from-backup, go on after the block of this height rather than the newest
    #[arg(long, value_name = "N", requires = "from_backup")]
    height: Option<u64>,
    /// Only make the keys of this server, by id or name: it is to be added to a ledger that runs
    #[arg(long, value_name = "N", conflicts_with_all = ["from_backup", "certificates"])]
    add: Option<String>,
    /// Only make the certificates again that clients are shown, for a ledger whose servers have new addresses
    #[arg(long, conflicts_with = "from_backup")]
    certificates: bool,
}

impl Keygen {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        let config = load(&self.config)?;
        if self.certificates {
            return self.certify_again(&config, printer);
        }
        if let Some(node) = &self.add {
            return self.add(&config, node, printer);
        }
        if config.nodes.len().is_multiple_of(2) {
            let servers = config.nodes.len();
            return Err(Failure::could_not(format!(
                "{} names {servers} servers, and an even number outlives no more failures than one less; found the ledger \
                 with {} or {}",
                self.config.display(),
                servers - 1,
                servers + 1
            )));
        }
        let keys = match &self.from_backup {
            Some(backup) => {
                let backup = super::backup::open(backup)?;
                crate::keygen::generate_from(&backup, self.height, &config, &self.out)
            }
            None => crate::keygen::generate(&config, &self.out),
        };
        let keys = keys.map_err(|error| Failure::could_not(super::exit::chain(&error)))?;
        let nodes: Vec<_> = keys.nodes.iter().map(|(id, path)| json!({ "node_id": id, "keys": path })).collect();
        let value = json!({
            "ledger_id": keys.ledger_id,
            "origin": keys.origin,
            "authority_key": keys.authority_key,
            "nodes": nodes,
        });
        printer.show(&value, || {
            let mut text = format!("made the keys of ledger {} ({})\n", keys.origin, keys.ledger_id);
            for (id, path) in &keys.nodes {
                text += &format!("  node {id}: take {} to that server, and nowhere else\n", path.display());
            }
            text += &format!("  keep {} off all servers: it can admit new ones\n", keys.authority_key.display());
            text += "  and each of those directories too, once its server is prepared: it can replace that server\n";
            let (config, out) = (self.config.display(), self.out.display());
            let next = match &self.from_backup {
                Some(backup) => format!("backup restore {}", backup.display()),
                None => "init".to_owned(),
            };
            text += &format!("next, on each server: bulla {next} --config {config} --node N --keys {out}\n");
            text + &format!("or, with all servers on this machine: bulla {next} --config {config} --all --keys {out}")
        });
        Ok(Exit::Done)
    }

    fn add(&self, config: &ClusterConfig, node: &str, printer: &Printer) -> Result<Exit, Failure> {
        let node = super::init::find(config, node)?;
        let failed = |error: KeyFilesError| Failure::could_not(super::exit::chain(&error));
        let path = crate::keygen::generate_one(config, node, &self.out).map_err(failed)?;
        let was_restored = crate::keygen::configuration(&path, node).map_err(failed)?.first_height > 0;
        printer.show(&json!({ "node_id": node.id, "keys": path }), || {
            let (config, name, id, path) = (self.config.display(), &node.name, node.id, path.display());
            let next = if was_restored { "backup restore BACKUP" } else { "init" };
            format!(
                "made the keys of {name}: take {path} to that server, and nowhere else\n\
                 next, there: bulla {next} --config {config} --node {id} --keys {path}, and bulla serve --config {config} --node {id}\n\
                 then keep that directory off the server: it can replace it\n\
                 then, from anywhere: bulla cluster add {name}"
            )
        });
        Ok(Exit::Done)
    }

    fn certify_again(&self, config: &ClusterConfig, printer: &Printer) -> Result<Exit, Failure> {
        let made = crate::keygen::certify_again(config, &self.out)
            .map_err(|error| Failure::could_not(super::exit::chain(&error)))?;
        let nodes: Vec<_> = made.iter().map(|(id, path)| json!({ "node_id": id, "keys": path })).collect();
        printer.show(&json!({ "nodes": nodes }), || {
            let line = |(id, path): &(u64, PathBuf)| {
                let data = config.node(*id).expect("they are the servers of the configuration").data.join("identity");
                let (path, data) = (path.display(), data.display());
                format!(
                    "node {id}: copy http.key and http.crt of {path} to {data}; a server that runs takes them at once\n"
                )
            };
            made.iter().map(line).collect()
        });
        Ok(Exit::Done)
    }
}

/// Reads `cluster.toml`.
pub(super) fn load(path: &std::path::Path) -> Result<ClusterConfig, Failure> {
    ClusterConfig::load(path).map_err(|error| Failure::could_not(super::exit::chain(&error)))
}
