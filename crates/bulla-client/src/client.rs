//! The client: a cluster as a caller holds it.

mod copy;
mod prove;
mod prove_asset;
mod read;
mod seen;
mod stamp;
mod tiles;
mod write;

use std::fmt;
use std::time::Duration;

use bulla_sealing::Policy;

pub use self::prove::{GivenPromise, ProvenCheckpoint, ProvenRecord};
pub use self::prove_asset::GivenCertificate;
use self::seen::Seen;
pub use self::stamp::ProvenTimestamp;
use crate::ClientError;
use crate::exchange::Exchange;

/// How to reach a cluster, and whom to believe.
#[derive(Clone)]
pub struct ClientOptions {
    /// Where its servers listen, such as `https://ledger.example.org:7400`; any of them will do. They are
    /// tried in turn.
    pub endpoints: Vec<String>,
    /// Who vouches for the names of `https` servers: certificates in PEM. `None`: whom this machine trusts.
    pub authority: Option<String>,
    /// The token by which the servers know the caller. It is sent over TLS, or to this machine, and nowhere else.
    pub token: Option<String>,
    /// The keys that a receipt or checkpoint must be signed with. It comes from the caller, never
    /// from the server: a server that could choose the keys could prove anything.
    pub policy: Option<Policy>,
    /// Whether reads of the ledger have all that any server acknowledged before. A server that cannot make sure of that
    /// refuses, and the next one is asked. Otherwise each answers from its own copy, however old.
    pub linearizable: bool,
    /// Attempts for one call, over all endpoints; at least 1.
    pub attempts_max: u32,
    /// Time for one attempt, of which five seconds at most to connect. A call that waits for sealing takes as long as the
    /// server lets it. A server that hangs is left after seven seconds where there is another one.
    pub timeout: Duration,
}

impl ClientOptions {
    /// Six attempts of 40 seconds each, without a policy.
    pub fn new(endpoints: impl IntoIterator<Item = impl Into<String>>) -> ClientOptions {
        ClientOptions {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            authority: None,
            token: None,
            policy: None,
            linearizable: false,
            attempts_max: 6,
            timeout: Duration::from_secs(40),
        }
    }
}

/// Calls the HTTP API of a cluster, and checks what it can of the answers.
///
/// A refused or failed attempt that may succeed elsewhere or later is repeated, each time under the
/// same record id, so that a record is never made twice.
pub struct Client {
    exchange: Exchange,
    policy: Option<Policy>,
    seen: Seen,
}

impl Client {
    /// A client; nothing is sent yet.
    ///
    /// # Errors
    /// [`ClientError::NoEndpoint`], [`ClientError::BadEndpoint`], [`ClientError::BadAuthority`], [`ClientError::BadToken`]
    /// and [`ClientError::TokenInTheClear`].
    pub fn new(options: ClientOptions) -> Result<Client, ClientError> {
        let exchange = Exchange::new(&options)?;
        Ok(Client { exchange, policy: options.policy, seen: Seen::default() })
    }

    /// Whom this client believes.
    pub fn policy(&self) -> Option<&Policy> {
        self.policy.as_ref()
    }
}

// Whoever reads a log must not be able to call in the name of who wrote it.
impl fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClientOptions { endpoints, token, .. } = self;
        f.debug_struct("ClientOptions")
            .field("endpoints", endpoints)
            .field("token", &token.is_some())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("policy", &self.policy.is_some()).finish_non_exhaustive()
    }
}
