//! What a server shows its clients under TLS: a certificate, and that it has the key.

use std::path::PathBuf;
use std::sync::Arc;

use bulla_client::Time;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::end::{Reminder, end_of};
use super::reread::FromFiles;
use crate::keygen::{KeyFilesError, read_private, read_text};

/// The TLS of a server's clients.
pub(crate) struct Shown {
    pub(crate) tls: Arc<ServerConfig>,
    /// When the certificate ends.
    pub(crate) end: Option<Time>,
    reminder: Reminder,
}

impl Shown {
    /// Tells the log when the certificate is about to end, or has. Nobody else does: whoever calls is only refused.
    pub(crate) fn look_at_end(&self, now: Time) {
        let Some(end) = self.end.filter(|end| self.reminder.is_due(*end, now)) else { return };
        match end < now {
            true => tracing::error!(%end, renew = RENEW, "the certificate that clients are shown has expired"),
            false => tracing::warn!(%end, renew = RENEW, "the certificate that clients are shown ends soon"),
        }
    }
}

impl FromFiles for Shown {
    fn read(paths: &[PathBuf]) -> Result<Shown, KeyFilesError> {
        let [certificate, key] = paths else { unreachable!("a certificate and its key are two files") };
        let wrong = |path: &PathBuf, what: String| KeyFilesError::Wrong { path: path.clone(), what, advice: ADVICE };
        let no_pem = |path| move |error| wrong(path, format!("is no PEM: {error}"));

        let chain = read_text(certificate, ADVICE)?;
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<Vec<_>, _>>();
        let chain = chain.map_err(no_pem(certificate))?;
        let end = chain.first().and_then(end_of);
        let private = PrivateKeyDer::from_pem_slice(read_private(key, ADVICE)?.as_bytes()).map_err(no_pem(key))?;
        #[allow(deprecated, reason = "ring has no post-quantum key exchange, and builds much faster than aws-lc")]
        let mut config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring speaks TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_single_cert(chain, private)
            .map_err(|error| wrong(certificate, format!("does not go with {}: {error}", key.display())))?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Shown { tls: Arc::new(config), end, reminder: Reminder::default() })
    }

    fn tell(&self, _before: &Shown) {
        tracing::info!("clients are shown another certificate");
    }
}

const RENEW: &str = "get another one from whoever issued it, or make one with `bulla keygen --certificates`";
const ADVICE: &str = "install the files that `bulla keygen` made, `bulla keygen --certificates` for a ledger that runs, or \
                      name others as `certificate` and `key` under [access]";
