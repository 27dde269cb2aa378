//! Who may use the HTTP API, and how clients know that they talk to the server that they meant.
//!
//! ```text
//!   bulla token ──▶ tokens.toml ──Reread──▶ Tokens ──▶ http/caller: a token's role against what the route asks for
//!   bulla keygen ─▶ http.crt, http.key ──Reread──▶ Shown ──▶ TLS on the listening socket
//! ```
//!
//! Other machines reach a server over TLS and with a token, or it does not start; on loopback nothing is asked. The
//! rule stands with the configuration, see `[access]` in `cluster.toml`.
//!
//! **Invariant:** a token is nowhere but with its owner. The file knows its SHA-256, and no log, error or answer shows it.

mod end;
mod reread;
mod role;
mod shown;
mod tokens;

use std::sync::Arc;

use bulla_client::Time;
use bulla_node::config::{ClusterConfig, ClusterNode};

use crate::keygen::{KeyFilesError, client_files};

use end::Reminder;
pub(crate) use end::end_of;
pub(crate) use reread::Reread;
pub(crate) use role::Role;
pub(crate) use shown::Shown;
pub(crate) use tokens::{NotAdmitted, Token, Tokens, now};

/// What a server asks of its clients, and shows them.
#[derive(Clone, Default)]
pub(crate) struct Access {
    /// The tokens by which callers are known. `None`: everybody may do everything.
    pub(crate) tokens: Option<Arc<Reread<Tokens>>>,
    /// The role that reading entry bundles needs where there are tokens. `None`: they are public.
    pub(crate) entries: Option<Role>,
    /// The certificate for TLS. `None`: there is no TLS.
    pub(crate) shown: Option<Arc<Reread<Shown>>>,
    /// Whether this machine alone is to reach the server, as there are no tokens.
    pub(crate) is_local: bool,
    /// When the certificate ends that the other servers are shown; `None` where there is none.
    pub(crate) peers_end: Option<Time>,
    /// Whether the log was told today which tokens end soon.
    pub(crate) reminder: Arc<Reminder>,
}

impl Access {
    /// The access to the server `me`, as the configuration has it. Files that cannot be used are errors here; later, when
    /// they change, they are only reported.
    pub(crate) fn open(config: &ClusterConfig, me: &ClusterNode) -> Result<Access, KeyFilesError> {
        let tokens = config.access.tokens.as_ref().map(|path| Reread::open(vec![path.clone()])).transpose()?;
        let named = config.access.certificate.clone().zip(config.access.key.clone());
        let (certificate, key) = named.unwrap_or_else(|| client_files(&me.data));
        let shown = config.has_tls(me).then(|| Reread::open(vec![certificate, key])).transpose()?;
        // With TLS a page would need a certificate for its own name.
        let is_local = tokens.is_none() && !config.access.insecure && shown.is_none();
        let (tokens, shown) = (tokens.map(Arc::new), shown.map(Arc::new));
        Ok(Access { tokens, shown, is_local, ..Access::default() })
    }

    /// Tells the log, once a day, which tokens and whether the certificate end soon. To be called every now and then.
    pub(crate) fn look_at_ends(&self, now: Time) {
        if let Some(shown) = &self.shown {
            shown.now().look_at_end(now);
        }
        if let Some(tokens) = &self.tokens {
            for Token { name, expires, .. } in tokens.now().ending(&self.reminder, now) {
                let renew = "make the next one under another name with `bulla token create`";
                tracing::warn!(name, end = %expires, renew, "a token ends soon");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bulla_node::config::Ports;

    use super::*;
    use crate::keygen::{generate, install};

    #[test]
    fn a_server_that_others_can_reach_shows_the_certificate_that_was_made_with_its_keys() {
        let directory = tempfile::tempdir().unwrap();
        let mut config = ClusterConfig::local(directory.path(), &[Ports { http: 7601, peer: 7701 }]);
        assert!(Access::open(&config, &config.nodes[0]).unwrap().shown.is_none());

        config.nodes[0].http = "ledger.example.org:7601".parse().unwrap();
        let missing = Access::open(&config, &config.nodes[0]).map(drop).unwrap_err().to_string();
        assert!(missing.contains("http.crt is missing") && missing.contains("bulla keygen"), "{missing}");
        let keys = directory.path().join("keys");
        generate(&config, &keys).unwrap();
        install(&keys, &config.nodes[0]).unwrap();
        assert!(Access::open(&config, &config.nodes[0]).unwrap().shown.is_some());
    }

    #[test]
    fn only_a_server_without_tokens_and_tls_is_for_this_machine_alone() {
        let directory = tempfile::tempdir().unwrap();
        let local = ClusterConfig::local(directory.path(), &[Ports { http: 7601, peer: 7701 }]);
        let keys = directory.path().join("keys");
        generate(&local, &keys).unwrap();
        install(&keys, &local.nodes[0]).unwrap();
        let tokens = directory.path().join("tokens.toml");
        Tokens::default().save(&tokens).unwrap();

        let is_local = |change: &dyn Fn(&mut ClusterConfig)| {
            let mut config = local.clone();
            change(&mut config);
            Access::open(&config, &config.nodes[0]).unwrap().is_local
        };
        assert!(is_local(&|_| ()));
        assert!(!is_local(&|config| config.access.tokens = Some(tokens.clone())));
        assert!(!is_local(&|config| config.access.insecure = true));
        assert!(!is_local(&|config| config.nodes[0].http = "ledger.example.org:7601".parse().unwrap()));
    }
}
