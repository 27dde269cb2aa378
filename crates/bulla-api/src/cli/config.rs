//! `bulla config`: writes a commented configuration file.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use bulla_node::config::{ClusterConfig, ClusterNode, Ports};
use clap::{Args, Subcommand};
use serde_json::json;

use super::standalone;
use super::visible::shell_word;
use super::{Exit, Failure, Printer};
use crate::keygen::standalone_keys;

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    Init(Init),
}

/// Write a commented cluster.toml with every setting
///
/// All nodes get loopback addresses; edit `http` and `peer` to put them on machines of their own.
///
/// Example: bulla config init --nodes 3
#[derive(Debug, Args)]
pub(crate) struct Init {
    /// How many nodes: an odd number, at most 63
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=63))]
    nodes: u16,
    /// Grow this one-node ledger, made by `bulla serve --data`, into the cluster: it becomes the first node
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The file to write; it must not exist
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    out: PathBuf,
}

impl ConfigCommand {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        let ConfigCommand::Init(init) = self;
        if init.nodes.is_multiple_of(2) {
            let (nodes, fewer, more) = (init.nodes, init.nodes - 1, init.nodes + 1);
            return Err(Failure::could_not(format!(
                "{nodes} nodes tolerate no more failures than {fewer}; use --nodes {fewer} or --nodes {more}"
            )));
        }
        let ports: Vec<Ports> = (1..=init.nodes).map(|n| Ports { http: 7600 + n, peer: 7700 + n }).collect();
        let mut nodes = ClusterConfig::local(Path::new("data"), &ports).nodes;
        let mut tokens = None;
        if let Some(data) = &init.data {
            init.take_over(data, &mut nodes)?;
            tokens = standalone::tokens_file(data).exists().then(|| standalone::tokens_file(&nodes[0].data));
        }
        let text = commented(&nodes, tokens.as_deref());
        text.parse::<ClusterConfig>().map_err(|error| Failure::caused("no configuration was written", &error))?;
        write_new(&init.out, &text)?;
        printer.show(&json!({ "config": init.out, "nodes": init.nodes }), || init.next_steps(&nodes));
        Ok(Exit::Done)
    }
}

impl Init {
    /// Makes the node in `data` the first of `nodes`, and numbers the others after it.
    fn take_over(&self, data: &Path, nodes: &mut [ClusterNode]) -> Result<(), Failure> {
        let identity = standalone::existing(data)?.ok_or_else(|| {
            Failure::could_not(format!("there is no ledger in {}; leave out --data to start a new one", data.display()))
        })?;
        for (node, id) in nodes.iter_mut().zip(identity.node_id..) {
            (node.id, node.name) = (id, format!("node-{id}"));
            node.data.set_file_name(&node.name);
        }
        // A relative path in the file starts at the file.
        let is_beside = self.out.parent().is_none_or(|directory| directory.as_os_str().is_empty());
        let absolute = || std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
        nodes[0].data = if is_beside { data.to_owned() } else { absolute() };
        nodes[0].name = identity.node_name;
        Ok(())
    }

    fn next_steps(&self, nodes: &[ClusterNode]) -> String {
        let config = match self.out == Path::new("cluster.toml") {
            true => String::new(),
            false => format!(" --config {}", shell_word(&self.out)),
        };
        let serve = |node: &ClusterNode| format!("bulla serve{config} --node {}", node.id);
        let mut steps = Vec::new();
        let mut added = &nodes[..0];
        if let Some(data) = &self.data {
            let keys = Some(standalone_keys(data)).filter(|keys| keys.exists());
            let keys = keys.map_or("keys".to_owned(), |keys| shell_word(&keys));
            added = &nodes[1..];
            for ClusterNode { id, .. } in added {
                steps.push(format!("bulla keygen{config} --add {id} --out {keys}"));
                steps.push(format!("bulla init{config} --node {id} --keys {keys}"));
            }
        } else {
            steps.extend([format!("bulla keygen{config}"), format!("bulla init{config} --all")]);
        }
        steps.extend(nodes.iter().map(serve));
        steps.extend(added.iter().map(|node| format!("bulla cluster add {}", node.name)));
        let first = if self.data.is_some() { "Stop the node, then run" } else { "Next, run" };
        format!(
            "Wrote {}. {first} these, each `serve` in its own terminal:\n  {}",
            self.out.display(),
            steps.join("\n  ")
        )
    }
}

/// The settings reference, with these nodes for its own. The origin is left to its default, which is unique.
fn commented(nodes: &[ClusterNode], tokens: Option<&Path>) -> String {
    let quoted = |text: &str| toml::Value::from(text).to_string();
    let table = |ClusterNode { id, name, http, peer, data }: &ClusterNode| {
        let (name, data) = (quoted(name), quoted(&data.to_string_lossy()));
        format!("[[node]]\nid = {id}\nname = {name}\nhttp = \"{http}\"\npeer = \"{peer}\"\ndata = {data}\n")
    };
    let (head, rest) = REFERENCE.split_once("\n[[node]]\n").expect("the reference has nodes");
    let (_, rest) = rest.split_once("\n\n#").expect("a comment follows the nodes");
    let rest = match tokens {
        Some(file) => {
            rest.replace("# tokens = \"tokens.toml\"", &format!("tokens = {}", quoted(&file.to_string_lossy())))
        }
        None => rest.to_owned(),
    };
    let tables: Vec<String> = nodes.iter().map(table).collect();
    format!("{}\n{}\n#{rest}", head.replace("\norigin = ", "\n# origin = "), tables.join("\n"))
}

fn write_new(path: &Path, text: &str) -> Result<(), Failure> {
    let failed = |error: std::io::Error| Failure::caused(format_args!("cannot write {}", path.display()), &error);
    let mut file = File::create_new(path).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            Failure::could_not(format!("{} exists; move it away, or name another file with --out", path.display()))
        }
        _ => failed(error),
    })?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).map_err(|error| {
        let _nothing_more_to_do = std::fs::remove_file(path);
        failed(error)
    })
}

/// A link to `cluster.toml` at the top of the repository, so that a package has it too.
const REFERENCE: &str = include_str!("../../cluster.toml");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_the_comments_and_defaults_of_the_reference_and_the_given_nodes() {
        let mut expected: ClusterConfig = REFERENCE.parse().unwrap();
        expected.ledger.origin = None;
        expected.nodes.truncate(1);
        expected.nodes[0].data = "my \"ledger\"\\\n[seal]".into();
        expected.access.tokens = Some("a b/tokens.toml".into());
        let text = commented(&expected.nodes, expected.access.tokens.as_deref());
        assert_eq!(text.parse::<ClusterConfig>().unwrap(), expected);
        let comments = REFERENCE.lines().filter(|line| line.starts_with('#') && !line.starts_with("# tokens ="));
        comments.for_each(|comment| assert!(text.contains(comment), "{comment}"));
    }
}
