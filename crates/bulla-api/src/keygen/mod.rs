//! The keys of a ledger before it runs: made once, installed on each server, loaded at every start.
//!
//! ```text
//!  cluster.toml ──generate──▶ keys/ca.key  keys/ca.crt              stays off the servers
//!                             keys/node-<id>/                       one directory to each server
//!                               node.key  log.key  genesis.leaf       who signs blocks
//!                               issuer.key  issuer.crt  ca.crt        who certifies its data directories
//!                               http.key  http.crt                    what clients are shown
//!                                  │
//!                               install ──▶ <data>/identity/ ──load_peer_security──▶ PeerSecurity
//!                                           tls.key  tls.crt, which are new; not the key of the issuer
//! ```
//!
//! **Invariant:** a file that holds a private key is made for its owner alone (0600), and none that could hold
//! the only key with which a ledger can sign is ever overwritten.
//!
//! It refuses to know what the keys will sign. Certificates do not expire: peers must not part on a
//! day that nobody remembers, and a server leaves a ledger by leaving its configuration.

use std::path::{Path, PathBuf};

use bulla_node::NodeId;

mod add;
mod authority;
mod clients;
mod error;
mod files;
mod generate;
mod install;
mod seed;
mod standalone;
mod tls_files;
mod witness;

pub use add::generate_one;
pub use clients::certify_again;
pub(crate) use clients::client_files;
pub use error::KeyFilesError;
pub(crate) use files::{read_private, read_text, replace_private, write_private};
pub use generate::{NewKeys, generate, generate_from};
pub use install::install;
pub(crate) use install::{check_private, configuration};
pub(crate) use standalone::{authority_certificate, certify_address, complete_keys, found_standalone, standalone_keys};
pub use tls_files::load_peer_security;
pub(crate) use witness::{load_witness_key, make_witness_key};

/// The directory of a node's keys, among those of its ledger.
fn node_directory(keys: &Path, node_id: NodeId) -> PathBuf {
    keys.join(format!("node-{node_id}"))
}

const NODE_KEY: &str = "node.key";
const LOG_KEY: &str = "log.key";
const GENESIS: &str = "genesis.leaf";
const ISSUER_KEY: &str = "issuer.key";
const ISSUER_CERTIFICATE: &str = "issuer.crt";
const TLS_KEY: &str = "tls.key";
const TLS_CERTIFICATE: &str = "tls.crt";
const HTTP_KEY: &str = "http.key";
const HTTP_CERTIFICATE: &str = "http.crt";
const AUTHORITY_CERTIFICATE: &str = "ca.crt";
const AUTHORITY_KEY: &str = "ca.key";

const COPY_KEYS: &str = "copy the whole directory that `bulla keygen` made for this node";
const INSTALL_KEYS: &str = "install this node's keys with `bulla init`";
