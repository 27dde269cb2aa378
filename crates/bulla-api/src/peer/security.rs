//! Who the other end is: TLS 1.3 with certificates of the ledger's own authority on both sides.

use std::fmt;
use std::sync::Arc;

use bulla_node::config::Address;
use bulla_node::{CertifiedInstance, TransportError};
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::pki_types::pem::Error::NoItemsFound;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::proof::{Proof, instance_of, server_name};
use super::{LocalNode, PeerSetupError};

/// How the servers of a ledger make sure of each other.
#[derive(Debug, Clone)]
pub enum PeerSecurity {
    /// Mutual TLS: what a deployment uses.
    Tls(PeerTls),
    /// Plaintext, each end believing what the other says of itself. Only between loopback
    /// addresses: for development and for tests.
    Insecure,
}

/// A node's certificate and key, and the authority that vouches for its peers.
#[derive(Clone)]
pub struct PeerTls {
    me: LocalNode,
    certificate: CertificateDer<'static>,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

/// Why certificate, key and authority do not make a node of the ledger.
#[derive(Debug, thiserror::Error)]
pub enum PeerTlsError {
    /// The text is not PEM, or holds something else.
    #[error("{what} cannot be read as PEM")]
    Pem {
        /// Which of the three texts.
        what: &'static str,
        /// What the reader of PEM found.
        #[source]
        source: rustls::pki_types::pem::Error,
    },
    /// The certificate was not issued by the authority, or has expired.
    #[error("the certificate was not issued by this ledger's authority, or is not valid today")]
    Certificate(#[source] rustls::Error),
    /// The certificate begins later than today.
    #[error("the certificate is not valid yet")]
    NotValidYet(#[source] rustls::Error),
    /// The certificate is that of another node, or of another ledger.
    #[error("the certificate is not that of {0}")]
    OtherNode(LocalNode),
    /// The certificate is that of another data directory of the node.
    #[error("the certificate is that of another data directory")]
    OtherDirectory,
    /// The key does not belong to the certificate, or something else that rustls does not accept.
    #[error("certificate and key cannot be used")]
    Unusable(#[source] rustls::Error),
    /// The authority's certificate cannot serve as one.
    #[error("the authority's certificate cannot be used")]
    Authority(#[source] rustls::server::VerifierBuilderError),
}

impl PeerTls {
    /// Makes a node's TLS out of its certificate, its private key and the authority's certificate,
    /// each as PEM text, and checks that the certificate is that of `me`. That of its issuer may follow it.
    ///
    /// # Errors
    /// [`PeerTlsError`], when a peer would refuse what was given.
    pub fn from_pem(me: LocalNode, certificate: &str, key: &str, authority: &str) -> Result<PeerTls, PeerTlsError> {
        let pem = |what| move |source| PeerTlsError::Pem { what, source };
        let chain = CertificateDer::pem_slice_iter(certificate.as_bytes()).collect::<Result<Vec<_>, _>>();
        let chain = chain.map_err(pem("the certificate"))?;
        let (certificate, issuers) = chain.split_first().ok_or(NoItemsFound).map_err(pem("the certificate"))?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(pem("the private key"))?;
        let authority =
            CertificateDer::from_pem_slice(authority.as_bytes()).map_err(pem("the authority's certificate"))?;

        let mut authorities = RootCertStore::empty();
        authorities.add(authority).map_err(PeerTlsError::Unusable)?;
        let authorities = Arc::new(authorities);
        #[allow(deprecated, reason = "ring has no post-quantum key exchange, and builds much faster than aws-lc")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(authorities.clone(), provider.clone())
            .build()
            .map_err(PeerTlsError::Authority)?;
        check_own_certificate(&verifier, certificate, issuers, me)?;
        let client_verifier = WebPkiClientVerifier::builder_with_provider(authorities, provider.clone())
            .build()
            .map_err(PeerTlsError::Authority)?;

        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("ring speaks TLS 1.3")
            .with_webpki_verifier(verifier)
            .with_client_auth_cert(chain.clone(), key.clone_key())
            .map_err(PeerTlsError::Unusable)?;
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("ring speaks TLS 1.3")
            .with_client_cert_verifier(client_verifier)
            .with_single_cert(chain.clone(), key)
            .map_err(PeerTlsError::Unusable)?;
        // A resumed session would not show the certificates again, and connections are made seldom.
        client.resumption = Resumption::disabled();
        server.send_tls13_tickets = 0;
        Ok(PeerTls { me, certificate: certificate.clone(), client: Arc::new(client), server: Arc::new(server) })
    }

    /// Whose certificate this is.
    pub fn node(&self) -> LocalNode {
        self.me
    }

    /// Which of its data directories the certificate names.
    pub fn instance(&self) -> CertifiedInstance {
        instance_of(&self.certificate)
    }
}

// The configurations hold a private key.
impl fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerTls").field("me", &self.me).finish_non_exhaustive()
    }
}

/// What is read of a socket at once.
const READ_BUFFER_BYTES: usize = 128 << 10;

/// A connection to a peer, with or without TLS. Reading it is buffered.
pub(super) type PeerStream = Box<dyn ReadWrite>;

pub(super) trait ReadWrite: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ReadWrite for S {}

/// A connection, and what its other end has proved of itself.
pub(super) struct Secured {
    pub(super) stream: PeerStream,
    pub(super) proof: Proof,
}

/// A connection that was not secured: why, and the socket on which the other end learns it.
pub(super) struct Unsecured {
    pub(super) why: String,
    pub(super) socket: TcpStream,
}

impl PeerSecurity {
    /// What the others are shown.
    pub(crate) fn certificate(&self) -> Option<&CertificateDer<'static>> {
        match self {
            PeerSecurity::Tls(tls) => Some(&tls.certificate),
            PeerSecurity::Insecure => None,
        }
    }

    /// Refuses the certificate of another node than `me`.
    pub(super) fn check_is(&self, me: LocalNode) -> Result<(), PeerSetupError> {
        match self {
            PeerSecurity::Tls(tls) if tls.me != me => {
                Err(PeerSetupError::CertificateOfAnother { me, certified: tls.me })
            }
            _ => Ok(()),
        }
    }

    /// Refuses plaintext at an address that other machines can reach.
    pub(super) fn check_address(&self, address: &Address) -> Result<(), PeerSetupError> {
        match self {
            PeerSecurity::Insecure if !address.is_loopback() => {
                Err(PeerSetupError::PlaintextBeyondLoopback(address.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Secures a connection that this end made, and makes sure that the other end is `node`.
    pub(super) async fn secure(&self, socket: TcpStream, node: LocalNode) -> Result<Secured, TransportError> {
        match self {
            PeerSecurity::Insecure => Ok(Secured { stream: Box::new(buffered(socket)), proof: Proof::Loopback }),
            PeerSecurity::Tls(tls) => {
                let connector = TlsConnector::from(tls.client.clone());
                match connector.connect(server_name(node), buffered(socket)).await {
                    Ok(stream) => Ok(Secured { proof: Proof::shown_in(stream.get_ref().1), stream: Box::new(stream) }),
                    Err(error) => Err(refused_or_unreachable(&error)),
                }
            }
        }
    }

    /// Secures a connection that somebody else made.
    pub(super) async fn accept(&self, socket: TcpStream) -> Result<Secured, Unsecured> {
        match self {
            PeerSecurity::Insecure => accept_loopback(socket),
            PeerSecurity::Tls(tls) => {
                let acceptor = TlsAcceptor::from(tls.server.clone());
                let stream = acceptor
                    .accept(buffered(socket))
                    .into_fallible()
                    .await
                    .map_err(|(error, socket)| Unsecured { why: error.to_string(), socket: socket.into_inner() })?;
                Ok(Secured { proof: Proof::shown_in(stream.get_ref().1), stream: Box::new(stream) })
            }
        }
    }
}

/// Tells "the peer does not accept our certificate, or we not its" from "the connection broke".
///
/// Under TLS 1.3 the caller is done before the answerer has looked at its certificate, so the
/// refusal may come with the first read, as an alert.
pub(super) fn refused_or_unreachable(error: &std::io::Error) -> TransportError {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(refusal) => TransportError::Refused(format!("TLS: {refusal}")),
        None => TransportError::Unreachable(error.to_string()),
    }
}

/// The buffer stands below TLS, which by itself asks the operating system for 4 KiB at a time.
fn buffered(socket: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(READ_BUFFER_BYTES, socket)
}

fn accept_loopback(socket: TcpStream) -> Result<Secured, Unsecured> {
    match socket.peer_addr() {
        Ok(address) if address.ip().is_loopback() => {
            Ok(Secured { stream: Box::new(buffered(socket)), proof: Proof::Loopback })
        }
        _ => Err(Unsecured { why: "plaintext from beyond loopback".to_owned(), socket }),
    }
}

fn check_own_certificate(
    verifier: &WebPkiServerVerifier,
    certificate: &CertificateDer<'_>,
    issuers: &[CertificateDer<'_>],
    me: LocalNode,
) -> Result<(), PeerTlsError> {
    let verified = verifier.verify_server_cert(certificate, issuers, &server_name(me), &[], UnixTime::now());
    match verified {
        Ok(_) => Ok(()),
        Err(rustls::Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => Err(PeerTlsError::OtherNode(me)),
        Err(
            error @ rustls::Error::InvalidCertificate(
                CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
            ),
        ) => Err(PeerTlsError::NotValidYet(error)),
        Err(error) => Err(PeerTlsError::Certificate(error)),
    }
}
