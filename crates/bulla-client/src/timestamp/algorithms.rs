//! The signature algorithms of timestamps and their certificates: those of TLS, and every NIST curve with every SHA-2.

use std::sync::LazyLock;

use p256::ecdsa::signature::hazmat::PrehashVerifier;
use rustls_pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use webpki::ring;

use super::reply::SHA256;

pub(super) type Algorithm = &'static dyn SignatureVerificationAlgorithm;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hash {
    Sha224,
    Sha256,
    Sha384,
    Sha512,
}

#[derive(Debug, Clone, Copy)]
enum Curve {
    P256,
    P384,
    P521,
}

#[derive(Debug)]
struct Ecdsa(Curve, Hash);

static ECDSA: LazyLock<Vec<Ecdsa>> = LazyLock::new(|| {
    let hashes = [Hash::Sha224, Hash::Sha256, Hash::Sha384, Hash::Sha512];
    [Curve::P256, Curve::P384, Curve::P521]
        .into_iter()
        .flat_map(|curve| hashes.map(|hash| Ecdsa(curve, hash)))
        .collect()
});

/// Those with which a certificate may be signed.
pub(super) fn of_certificates() -> Vec<Algorithm> {
    webpki::ALL_VERIFICATION_ALGS.iter().copied().chain(ECDSA.iter().map(|one| one as Algorithm)).collect()
}

impl Hash {
    pub(super) fn of_oid(oid: &[u8]) -> Option<Hash> {
        // 2.16.840.1.101.3.4.2.n
        match oid.strip_prefix(&SHA256[..8])? {
            [1] => Some(Hash::Sha256),
            [2] => Some(Hash::Sha384),
            [3] => Some(Hash::Sha512),
            [4] => Some(Hash::Sha224),
            _ => None,
        }
    }

    pub(super) fn of(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Hash::Sha224 => Sha224::digest(bytes).to_vec(),
            Hash::Sha256 => Sha256::digest(bytes).to_vec(),
            Hash::Sha384 => Sha384::digest(bytes).to_vec(),
            Hash::Sha512 => Sha512::digest(bytes).to_vec(),
        }
    }

    /// The algorithms that use it.
    pub(super) fn algorithms(self) -> impl Iterator<Item = Algorithm> {
        let others = match self {
            Hash::Sha224 => vec![],
            Hash::Sha256 => vec![ring::RSA_PKCS1_2048_8192_SHA256, ring::RSA_PSS_2048_8192_SHA256_LEGACY_KEY],
            Hash::Sha384 => vec![ring::RSA_PKCS1_2048_8192_SHA384, ring::RSA_PSS_2048_8192_SHA384_LEGACY_KEY],
            // RFC 8419: Ed25519 goes with SHA-512.
            Hash::Sha512 => {
                vec![ring::RSA_PKCS1_2048_8192_SHA512, ring::RSA_PSS_2048_8192_SHA512_LEGACY_KEY, ring::ED25519]
            }
        };
        others.into_iter().chain(ECDSA.iter().filter(move |one| one.1 == self).map(|one| one as Algorithm))
    }
}

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let digest = self.1.of(message);
        // The libraries refuse a digest much shorter than the curve; leading zeros leave its value as it is.
        let padded = |bytes: usize| [vec![0; bytes.saturating_sub(digest.len())], digest.clone()].concat();
        macro_rules! verify {
            ($curve:ident, $bytes:expr) => {
                $curve::ecdsa::VerifyingKey::from_sec1_bytes(key).and_then(|key| {
                    key.verify_prehash(&padded($bytes), &$curve::ecdsa::Signature::from_der(signature)?)
                })
            };
        }
        let verified = match self.0 {
            Curve::P256 => verify!(p256, 32),
            Curve::P384 => verify!(p384, 48),
            Curve::P521 => verify!(p521, 64),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.0 {
            Curve::P256 => alg_id::ECDSA_P256,
            Curve::P384 => alg_id::ECDSA_P384,
            Curve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        match self.1 {
            // 1.2.840.10045.4.3.1
            Hash::Sha224 => AlgorithmIdentifier::from_slice(&[6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 1]),
            Hash::Sha256 => alg_id::ECDSA_SHA256,
            Hash::Sha384 => alg_id::ECDSA_SHA384,
            Hash::Sha512 => alg_id::ECDSA_SHA512,
        }
    }
}
