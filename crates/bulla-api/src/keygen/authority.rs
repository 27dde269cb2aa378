//! The authority of one ledger, and the issuer of each of its nodes: they certify who is who, and nothing else.
//!
//! ```text
//!  authority ──▶ issuer of node 3 ──▶ a data directory of node 3     made with it: `bulla init`, `bulla node replace`
//!           └──▶ what clients are shown
//! ```

use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, PKCS_ECDSA_P256_SHA256,
};
use uuid::Uuid;

use crate::peer::{LocalNode, instance_dns_name, node_dns_name};

/// A ledger's certificate authority, new.
pub(super) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
}

/// What certifies the data directories of one node, and can certify nothing else.
pub(super) struct NodeIssuer {
    node: LocalNode,
    issuer: Issuer<'static, KeyPair>,
}

/// A certificate and its private key, both PEM.
pub(super) struct Certified {
    pub(super) certificate: String,
    pub(super) key: String,
}

impl Authority {
    pub(super) fn new(ledger_id: Uuid) -> Result<Authority, rcgen::Error> {
        Authority::with_key(ledger_id, KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?)
    }

    /// The one that has this key, in PEM.
    pub(super) fn of_key(ledger_id: Uuid, key: &str) -> Result<Authority, rcgen::Error> {
        Authority::with_key(ledger_id, KeyPair::from_pem(key)?)
    }

    fn with_key(ledger_id: Uuid, key: KeyPair) -> Result<Authority, rcgen::Error> {
        let params = certifying(format!("bulla ledger {ledger_id}"), 1);
        let certificate = params.self_signed(&key)?.pem();
        Ok(Authority { issuer: Issuer::new(params, key), certificate })
    }

    pub(super) fn certificate(&self) -> &str {
        &self.certificate
    }

    pub(super) fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// A new key, certified to be that of the issuer of a node.
    pub(super) fn certify_issuer(&self, node: LocalNode) -> Result<Certified, rcgen::Error> {
        certify(issuer_of(node), &self.issuer)
    }

    /// A new key, certified to be that of the server with these host names and addresses, towards clients. No peer takes
    /// it for a node: it is for one end only, and names none.
    pub(super) fn certify_names(&self, names: Vec<String>) -> Result<Certified, rcgen::Error> {
        certify(serving(names, vec![ExtendedKeyUsagePurpose::ServerAuth])?, &self.issuer)
    }
}

impl NodeIssuer {
    /// The one that has this key, in PEM.
    pub(super) fn of_key(node: LocalNode, key: &str) -> Result<NodeIssuer, rcgen::Error> {
        Ok(NodeIssuer { node, issuer: Issuer::new(issuer_of(node), KeyPair::from_pem(key)?) })
    }

    /// A new key, certified to be that of a data directory of the node for both ends of a connection.
    pub(super) fn certify(&self, instance_id: Uuid) -> Result<Certified, rcgen::Error> {
        let names = vec![node_dns_name(self.node), instance_dns_name(self.node, instance_id)];
        let ends = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        certify(serving(names, ends)?, &self.issuer)
    }
}

fn certify(mut params: CertificateParams, by: &Issuer<'_, KeyPair>) -> Result<Certified, rcgen::Error> {
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    Ok(Certified { certificate: params.signed_by(&key, by)?.pem(), key: key.serialize_pem() })
}

/// It is believed of the name of its node and those below it, and of no address (RFC 5280, 4.2.1.10).
fn issuer_of(node: LocalNode) -> CertificateParams {
    let mut params = certifying(format!("bulla issuer {} {}", node.node_id, node.ledger_id), 0);
    let all_addresses = [CidrSubnet::V4([0; 4], [0; 4]), CidrSubnet::V6([0; 16], [0; 16])];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName(node_dns_name(node))],
        excluded_subtrees: all_addresses.map(GeneralSubtree::IpAddress).into(),
    });
    params
}

/// Of one that certifies others, with so many that do the same below it.
fn certifying(common_name: String, below: u8) -> CertificateParams {
    let mut params = named(common_name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(below));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// Of one that stands at these ends of connections.
fn serving(names: Vec<String>, ends: Vec<ExtendedKeyUsagePurpose>) -> Result<CertificateParams, rcgen::Error> {
    let mut params = named(names[0].clone());
    params.subject_alt_names = CertificateParams::new(names)?.subject_alt_names;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = ends;
    Ok(params)
}

/// Parameters of a certificate valid from 1975 to 4096.
fn named(common_name: String) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::PeerTls;

    #[test]
    fn a_server_that_is_added_to_a_ledger_of_an_earlier_release_is_believed() {
        let node = LocalNode { ledger_id: Uuid::from_u128(7), node_id: 4 };
        let authority = Authority::new(node.ledger_id).unwrap();
        let without_issuers = certifying(format!("bulla ledger {}", node.ledger_id), 0);
        let as_it_was = without_issuers.self_signed(authority.issuer.key()).unwrap().pem();
        let issuer = authority.certify_issuer(node).unwrap();
        let own = NodeIssuer::of_key(node, &issuer.key).unwrap().certify(Uuid::max()).unwrap();
        PeerTls::from_pem(node, &(own.certificate + &issuer.certificate), &own.key, &as_it_was).unwrap();
    }

    #[test]
    fn the_issuer_of_a_node_is_believed_of_no_other_node_and_of_no_host() {
        let node = |node_id| LocalNode { ledger_id: Uuid::from_u128(7), node_id };
        let authority = Authority::new(node(1).ledger_id).unwrap();
        let of_first = authority.certify_issuer(node(1)).unwrap();
        let first = NodeIssuer::of_key(node(1), &of_first.key).unwrap();
        let is_believed = |also: &str| {
            let names = serving(vec![node_dns_name(node(1)), also.to_owned()], Vec::new()).unwrap();
            let Certified { certificate, key } = certify(names, &first.issuer).unwrap();
            PeerTls::from_pem(node(1), &(certificate + &of_first.certificate), &key, authority.certificate()).is_ok()
        };
        assert!(is_believed(&instance_dns_name(node(1), Uuid::max())));
        for other in [&node_dns_name(node(2)), &node_dns_name(node(11)), "localhost", "127.0.0.1", "::1"] {
            assert!(!is_believed(other), "{other}");
        }
    }
}
