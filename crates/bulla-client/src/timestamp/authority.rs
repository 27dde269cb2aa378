//! Who signed a timestamp: CMS SignedData (RFC 5652) held against the certificates of an authority.

use std::cell::Cell;

use der::{Tag, TagNumber};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime, alg_id};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter, KeyUsage, anchor_from_trusted_cert};

use super::algorithms::{self, Hash};
use super::elements::{Elements, Malformed, context};

/// The certificates from which those of an authority's signers must descend.
#[derive(Debug, Clone)]
pub struct TimestampAuthority {
    certificates: Vec<CertificateDer<'static>>,
    anchors: Vec<TrustAnchor<'static>>,
}

/// Why a timestamp is not believed to be of an authority.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// The text has no certificate in PEM, or one that cannot be read.
    #[error("this is no certificate in PEM (-----BEGIN CERTIFICATE-----)")]
    NoCertificate,
    /// The signer's certificate is not in the reply, although the query asked for it.
    #[error("the timestamp comes without the certificate of its signer")]
    WithoutCertificate,
    /// None of the certificates in it descends from the authority's for timestamps, at the time that is stated; or
    /// an algorithm is not supported.
    #[error("{}", untrusted(.0))]
    Untrusted(#[source] webpki::Error),
    /// What is signed is not the content.
    #[error("the timestamp was changed after it was signed")]
    OtherContent,
    /// No certified key made the signature.
    #[error("the signature of the timestamp is not of the authority's signer")]
    BadSignature,
}

fn untrusted(error: &webpki::Error) -> &'static str {
    match error {
        webpki::Error::UnsupportedSignatureAlgorithmContext(_)
        | webpki::Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            "the timestamp or its certificate is signed with an unsupported algorithm; supported are RSA of 2048 to 8192 bits with \
             SHA-256 to SHA-512, ECDSA over P-256, P-384 and P-521 with SHA-2, and Ed25519"
        }
        _ => "the timestamp comes with no certificate for timestamps of this authority that was valid then",
    }
}

fn unsupported() -> AuthorityError {
    let context =
        webpki::UnsupportedSignatureAlgorithmContext { signature_algorithm_id: vec![], supported_algorithms: vec![] };
    AuthorityError::Untrusted(webpki::Error::UnsupportedSignatureAlgorithmContext(context))
}

impl TimestampAuthority {
    /// The authority with these certificates, in PEM: its root, an intermediate one, or its signer's own.
    ///
    /// # Errors
    /// [`AuthorityError::NoCertificate`].
    pub fn from_pem(text: &[u8]) -> Result<TimestampAuthority, AuthorityError> {
        let certificates = CertificateDer::pem_slice_iter(text).collect::<Result<Vec<_>, _>>();
        let certificates = certificates.map_err(|_| AuthorityError::NoCertificate)?;
        let anchor = |one| anchor_from_trusted_cert(one).map(|anchor| anchor.to_owned());
        let anchors = certificates.iter().map(anchor).collect::<Result<Vec<_>, _>>();
        match anchors {
            Ok(anchors) if !anchors.is_empty() => Ok(TimestampAuthority { certificates, anchors }),
            _ => Err(AuthorityError::NoCertificate),
        }
    }

    pub(super) fn verify(&self, signed: &Signed, time_s: u64) -> Result<(), AuthorityError> {
        let certificates: Vec<_> = signed.certificates.iter().map(|one| CertificateDer::from(one.as_slice())).collect();
        let time = UnixTime::since_unix_epoch(std::time::Duration::from_secs(time_s));
        // Which of them is the signer's, its name and number would say. The signature says it better.
        let (mut untrusted, mut unsigned, known) = (None, None, algorithms::of_certificates());
        for certificate in &certificates {
            let certified = EndEntityCert::try_from(certificate).and_then(|one| {
                let verify = |anchors, between| {
                    one.verify_for_usage(&known, anchors, between, time, Usage::default(), None, None).map(drop)
                };
                if !self.certificates.contains(certificate) {
                    verify(&self.anchors, &certificates)?;
                    return Ok(one);
                }
                // A given certificate needs no issuer. Its dates are checked first, then whether it is a CA's, then its usage.
                let names_usage = certificate.windows(TIME_STAMPING.len()).any(|bytes| bytes == TIME_STAMPING);
                match verify(&[], &[]) {
                    Ok(()) | Err(webpki::Error::UnknownIssuer) => {}
                    Err(webpki::Error::CaUsedAsEndEntity) if names_usage => {}
                    Err(error) => return Err(error),
                }
                Ok(one)
            });
            match certified.map(|signer| signed.verify(&signer)) {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => unsigned = Some(error),
                // Those above the signer are no signers; what is wrong with the signer itself is worth telling.
                Err(webpki::Error::CaUsedAsEndEntity) if untrusted.is_some() => {}
                Err(error) => untrusted = Some(AuthorityError::Untrusted(error)),
            }
        }
        Err(unsigned.or(untrusted).unwrap_or(AuthorityError::WithoutCertificate))
    }
}

/// The signer's certificate must be one for timestamps. Those above it, which are looked at after it, need not say what they are
/// for.
#[derive(Debug, Default)]
struct Usage {
    signer_was_seen: Cell<bool>,
}

impl ExtendedKeyUsageValidator for Usage {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        let usage = match self.signer_was_seen.replace(true) {
            false => KeyUsage::required(TIME_STAMPING),
            true => KeyUsage::required_if_present(TIME_STAMPING),
        };
        usage.validate(purposes)
    }
}

/// A SignedData with one signer over a TSTInfo, taken apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Signed {
    content: Vec<u8>,
    certificates: Vec<Vec<u8>>,
    /// Of the content, and of the attributes; `None` if it is not supported.
    digest: Option<Hash>,
    is_pss: bool,
    /// What the attributes say that the content hashes to.
    content_digest: Vec<u8>,
    /// The attributes, as they are signed.
    attributes: Vec<u8>,
    signature: Vec<u8>,
}

impl Signed {
    /// Reads a ContentInfo.
    pub(super) fn parse(bytes: &[u8]) -> Result<Signed, Malformed> {
        let mut outer = Elements::of(bytes)?;
        let mut info = outer.sequence()?;
        info.expect_oid(SIGNED_DATA)?;
        let mut data = Elements::of(info.inside(context(TagNumber::N0))?)?.sequence()?;
        data.small_integer()?;
        data.inside(Tag::Set)?; // The digests, which the signer repeats.
        let mut content_info = data.sequence()?;
        content_info.expect_oid(TST_INFO)?;
        let content = Elements::of(content_info.inside(context(TagNumber::N0))?)?.inside(Tag::OctetString)?;
        let mut certificates = Vec::new();
        if let Some(inside) = data.inside_optional(context(TagNumber::N0))? {
            let mut all = Elements::of(inside)?;
            while !all.is_end() {
                certificates.push(all.whole()?.to_vec());
            }
        }
        data.inside_optional(context(TagNumber::N1))?; // Lists of what was revoked.
        let mut signers = Elements::of(data.inside(Tag::Set)?)?;
        let signer = Signer::parse(signers.sequence()?)?;
        // RFC 3161: the authority's signature, and no other.
        signers.end()?;
        let Signer { digest, is_pss, content_digest, attributes, signature } = signer;
        Ok(Signed { content: content.to_vec(), certificates, digest, is_pss, content_digest, attributes, signature })
    }

    pub(super) fn content(&self) -> &[u8] {
        &self.content
    }

    fn verify(&self, signer: &EndEntityCert<'_>) -> Result<(), AuthorityError> {
        let digest = self.digest.ok_or_else(unsupported)?;
        if digest.of(&self.content) != self.content_digest {
            return Err(AuthorityError::OtherContent);
        }
        // A signature is only called wrong by an algorithm that could have made it. PSS has more parameters than are tried.
        let mut is_wrong = false;
        for algorithm in digest.algorithms() {
            match signer.verify_signature(algorithm, &self.attributes, &self.signature) {
                Ok(()) => return Ok(()),
                Err(webpki::Error::InvalidSignatureForPublicKey) => {
                    let is_rsa = algorithm.public_key_alg_id() == alg_id::RSA_ENCRYPTION;
                    is_wrong |= !is_rsa || (!self.is_pss && (256..=1024).contains(&self.signature.len()));
                }
                Err(_) => {}
            }
        }
        Err(if is_wrong { AuthorityError::BadSignature } else { unsupported() })
    }
}

struct Signer {
    digest: Option<Hash>,
    is_pss: bool,
    content_digest: Vec<u8>,
    attributes: Vec<u8>,
    signature: Vec<u8>,
}

impl Signer {
    fn parse(mut signer: Elements<'_>) -> Result<Signer, Malformed> {
        signer.small_integer()?;
        signer.whole()?; // Whose it is.
        let digest = Hash::of_oid(signer.sequence()?.inside(Tag::ObjectIdentifier)?);
        let mut attributes = signer.whole()?.to_vec();
        // They travel as [0] and are signed as the SET that they are.
        if std::mem::replace(attributes.first_mut().ok_or(Malformed)?, SET_BYTE) != CONTEXT_0_BYTE {
            return Err(Malformed);
        }
        let is_pss = signer.sequence()?.expect_oid(RSA_PSS).is_ok();
        let signature = signer.inside(Tag::OctetString)?.to_vec();
        let content_digest = content_digest(&attributes)?;
        Ok(Signer { digest, is_pss, content_digest, attributes, signature })
    }
}

/// The digest of the content that the attributes name, which must also say that the content is a TSTInfo.
fn content_digest(attributes: &[u8]) -> Result<Vec<u8>, Malformed> {
    let mut all = Elements::of(Elements::of(attributes)?.inside(Tag::Set)?)?;
    let (mut is_tst_info, mut digest) = (false, None);
    while !all.is_end() {
        let mut attribute = all.sequence()?;
        let kind = attribute.inside(Tag::ObjectIdentifier)?;
        let mut values = Elements::of(attribute.inside(Tag::Set)?)?;
        if kind == CONTENT_TYPE {
            values.expect_oid(TST_INFO)?;
            is_tst_info = true;
        } else if kind == MESSAGE_DIGEST {
            digest = Some(values.inside(Tag::OctetString)?.to_vec());
        }
    }
    digest.filter(|_| is_tst_info).ok_or(Malformed)
}

const SET_BYTE: u8 = 0x31;
const CONTEXT_0_BYTE: u8 = 0xa0;
/// 1.2.840.113549.1.7.2
const SIGNED_DATA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x02];
/// 1.2.840.113549.1.9.16.1.4
const TST_INFO: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x09, 0x10, 0x01, 0x04];
/// 1.2.840.113549.1.9.3
const CONTENT_TYPE: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x09, 0x03];
/// 1.2.840.113549.1.9.4
const MESSAGE_DIGEST: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x09, 0x04];
/// 1.2.840.113549.1.1.10
const RSA_PSS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x0a];
/// 1.3.6.1.5.5.7.3.8, id-kp-timeStamping
const TIME_STAMPING: &[u8] = &[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x08];
