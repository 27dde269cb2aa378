//! A one-node ledger in one directory: what `bulla serve --data` creates and reopens.
//!
//! ```text
//!   DIR/               an ordinary data directory
//!     policy.txt       the public keys that verify its receipts
//!     keys/            its CA and node keys, as `bulla keygen` lays them out
//!     tokens.toml      if it exists, clients need a token
//! ```

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use bulla_node::config::{Address, ClusterConfig, ClusterNode};
use bulla_node::{Identity, StorageError, directory_contents, identity_files};

use super::connect::SERVER;
use super::exit::{Failure, chain};
use super::policy::of_directory;
use super::visible::shell_word;
use crate::keygen::{self, KeyFilesError};

/// A one-node ledger that is ready to be served.
pub(super) struct Standalone {
    /// Its only node has no peers.
    pub(super) config: ClusterConfig,
    pub(super) identity: Identity,
    /// Whether this start created it.
    pub(super) created: bool,
}

impl Standalone {
    /// Opens the ledger in `data`, and creates it if the directory is missing or empty.
    pub(super) fn prepare(data: &Path, listen: Address) -> Result<Standalone, Failure> {
        let tokens = Some(tokens_file(data)).filter(|file| file.exists());
        if tokens.is_none() && !listen.is_loopback() {
            return Err(Failure::could_not(format!(
                "{listen} is not a loopback address, so clients need TLS and a token; create one first with \
                 `bulla token create admin --role admin --data {}`",
                shell_word(data)
            )));
        }
        let _one_at_a_time = lock(data)?;
        let found = existing(data)?;
        let (id, name) = found.as_ref().map_or((1, "node-1"), |found| (found.node_id, &found.node_name));
        let node = ClusterNode { id, name: name.to_owned(), peer: listen.clone(), http: listen, data: data.to_owned() };
        let mut config = ClusterConfig::local(data, &[]);
        config.access.tokens = tokens;
        config.nodes.push(node.clone());

        let failed = |error: KeyFilesError| Failure::could_not(chain(&error));
        let created = found.is_none();
        let identity = found.map_or_else(|| keygen::found_standalone(&node), Ok).map_err(failed)?;
        keygen::complete_keys(&node, &identity).map_err(failed)?;
        if config.has_tls(&node) {
            keygen::certify_address(&node, &identity).map_err(failed)?;
        }
        let (file, policy) = (policy_file(data), of_directory(data)?.to_text());
        if fs::read_to_string(&file).ok().as_ref() != Some(&policy) {
            crate::files::write(&file, policy)
                .map_err(|error| Failure::caused(format_args!("cannot write {}", file.display()), &error))?;
        }
        Ok(Standalone { config, identity, created })
    }

    pub(super) fn node(&self) -> &ClusterNode {
        &self.config.nodes[0]
    }

    /// Where the ledger is, and what to type next.
    pub(super) fn welcome(&self, url: &str) -> String {
        let (data, ledger_id) = (&self.node().data, self.identity.genesis.ledger_id);
        let absolute = |path: PathBuf| shell_word(&std::path::absolute(&path).unwrap_or(path));
        let mut variables = vec![format!("BULLA_POLICY={}", absolute(policy_file(data)))];
        if url != SERVER {
            variables.push(format!("BULLA_URL={}", shell_word(url.as_ref())));
        }
        if self.config.has_tls(self.node()) {
            variables.push(format!("BULLA_CA={}", absolute(keygen::authority_certificate(data))));
        }
        let verb = if self.created { "Created" } else { "Opened" };
        let mut text = format!("{verb} ledger {ledger_id} in {}.\nIt is ready on {url}\n", data.display());
        text += &format!("Policy file, which verifies its receipts: {}\n", policy_file(data).display());
        if self.node().http.is_unspecified() {
            text += "Its certificate is valid for localhost only. For other machines, --listen on the name that they use.\n";
        }
        text += &format!("\nNext, in another terminal:\n  export {}\n", variables.join(" "));
        if self.config.access.tokens.is_some() {
            text += "  export BULLA_TOKEN=...    # from `bulla token create`\n";
        }
        text + if self.created { "  bulla party add \"Ada Byron\"" } else { "  bulla asset list" }
    }
}

pub(super) fn policy_file(data: &Path) -> PathBuf {
    data.join("policy.txt")
}

pub(super) fn tokens_file(data: &Path) -> PathBuf {
    data.join("tokens.toml")
}

/// Creates the directory if need be, and keeps other commands from setting it up until the result is dropped.
pub(super) fn lock(data: &Path) -> Result<File, Failure> {
    let made = DirBuilder::new().recursive(true).mode(0o700).create(data);
    let locked = made.and_then(|()| File::open(data)).and_then(|directory| directory.lock().map(|()| directory));
    locked.map_err(|error| Failure::caused(format_args!("cannot use {} as a data directory", data.display()), &error))
}

/// The identity of the one-node ledger in `data`; `None` if one may be created there.
pub(super) fn existing(data: &Path) -> Result<Option<Identity>, Failure> {
    let refuse = |why: String| Err(Failure::could_not(format!("{} {why}", data.display())));
    let identity = match identity_files::load(data) {
        Ok(identity) => identity,
        Err(StorageError::NoIdentity { .. }) => {
            let contents = directory_contents(data).unwrap_or_default();
            let mut names = contents.iter().filter_map(|path| path.file_name());
            return match names.find(|name| !BEFORE_FIRST_START.iter().any(|known| name == known)) {
                Some(name) => refuse(format!("holds {name:?} and no ledger; name a new or empty directory")),
                None => Ok(None),
            };
        }
        Err(error) => return Err(Failure::could_not(chain(&error))),
    };
    if identity.is_backup() {
        return refuse("is a backup, not a data directory; restore it with `bulla backup restore`".to_owned());
    }
    match of_directory(data)?.nodes() {
        [only] if only.name == identity.node_name => Ok(Some(identity)),
        _ => refuse(format!(
            "is the data directory of {} in a cluster; start it with `bulla serve --config FILE --node {}`",
            identity.node_name, identity.node_id
        )),
    }
}

/// What `bulla token create` leaves in a directory.
const BEFORE_FIRST_START: [&str; 2] = ["tokens.toml", "tokens.new"];
