//! What a certificate says of the other end of a connection: which node it is, and which data directory of it.

use bulla_node::CertifiedInstance;
use rustls::CommonState;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use uuid::Uuid;
use webpki::EndEntityCert;

use super::LocalNode;

/// What the other end has proved of itself.
pub(super) enum Proof {
    Certificate(CertificateDer<'static>),
    /// That it is on this machine: it is believed.
    Loopback,
}

impl Proof {
    /// Of a handshake that is over.
    pub(super) fn shown_in(connection: &CommonState) -> Proof {
        let certificate = connection.peer_certificates().and_then(<[_]>::first);
        Proof::Certificate(certificate.expect("the handshake demands a certificate").clone())
    }

    /// Whether the other end may call itself `node`.
    pub(super) fn check_is(&self, node: LocalNode) -> Result<(), String> {
        let Proof::Certificate(certificate) = self else { return Ok(()) };
        let is_named =
            ParsedCertificate::try_from(certificate).and_then(|parsed| verify_server_name(&parsed, &server_name(node)));
        is_named.map_err(|_| format!("the other end calls itself {node}, but its certificate does not"))
    }

    /// Its data directory; `None` where there are no certificates.
    pub(super) fn instance(&self) -> Option<CertifiedInstance> {
        let Proof::Certificate(certificate) = self else { return None };
        Some(instance_of(certificate))
    }
}

/// The DNS name that stands in every certificate of a node: `node-<id>.<ledger>.bulla`.
/// It is never looked up anywhere.
pub fn node_dns_name(node: LocalNode) -> String {
    format!("node-{}.{}.bulla", node.node_id, node.ledger_id.hyphenated())
}

/// The one that stands beside it for a data directory: `<instance>.node-<id>.<ledger>.bulla`.
pub(crate) fn instance_dns_name(node: LocalNode, instance_id: Uuid) -> String {
    format!("{}.{}", instance_id.hyphenated(), node_dns_name(node))
}

/// Of a certificate that was verified.
pub(super) fn instance_of(certificate: &CertificateDer<'_>) -> CertifiedInstance {
    let parsed = EndEntityCert::try_from(certificate).expect("it was parsed to be verified");
    CertifiedInstance(parsed.valid_dns_names().find_map(|name| Uuid::try_parse(name.split_once('.')?.0).ok()))
}

pub(super) fn server_name(node: LocalNode) -> ServerName<'static> {
    ServerName::try_from(node_dns_name(node)).expect("a node's name has the form of a DNS name")
}
