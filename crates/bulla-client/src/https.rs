//! HTTP as every part of this crate speaks it: over TLS where the URL says so, and then only with who proves its name.

use std::sync::Arc;
use std::time::Duration;

use reqwest::ClientBuilder;
use rustls::crypto::ring;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use rustls_platform_verifier::Verifier;

use crate::ClientError;

/// Begins a client whose requests take no longer than `timeout`, to servers that the authorities of this machine vouch
/// for.
pub(crate) fn trusting_this_machine(timeout: Duration, urls: &[&str]) -> ClientBuilder {
    // They are read from many files, which nobody should wait for in vain.
    let is_needed = urls.iter().any(|url| url.starts_with("https:"));
    let provider = provider();
    match is_needed.then(|| Verifier::new(provider)) {
        Some(Ok(verifier)) => {
            let verified = config().dangerous().with_custom_certificate_verifier(Arc::new(verifier));
            begin(timeout, verified.with_no_client_auth())
        }
        // A machine without authorities trusts nobody, and says so when it comes to that.
        Some(Err(_)) | None => trusting(timeout, RootCertStore::empty()),
    }
}

/// The same, to servers that these authorities vouch for, and no others.
pub(crate) fn trusting(timeout: Duration, authorities: RootCertStore) -> ClientBuilder {
    begin(timeout, config().with_root_certificates(authorities).with_no_client_auth())
}

/// The authorities whose certificates stand in `pem`; at least one.
pub(crate) fn authorities(pem: &str) -> Result<RootCertStore, ClientError> {
    let mut authorities = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
        let certificate = certificate.map_err(|error| ClientError::BadAuthority { what: error.to_string() })?;
        authorities.add(certificate).map_err(|error| ClientError::BadAuthority { what: error.to_string() })?;
    }
    match authorities.is_empty() {
        true => Err(ClientError::BadAuthority { what: "there is no certificate in it".to_owned() }),
        false => Ok(authorities),
    }
}

fn config() -> rustls::ConfigBuilder<ClientConfig, rustls::WantsVerifier> {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("ring speaks TLS 1.2 and 1.3")
}

fn begin(timeout: Duration, tls: ClientConfig) -> ClientBuilder {
    reqwest::Client::builder().timeout(timeout).tls_backend_preconfigured(tls)
}

#[allow(deprecated, reason = "ring has no post-quantum key exchange, and builds much faster than aws-lc")]
fn provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(ring::default_provider())
}
