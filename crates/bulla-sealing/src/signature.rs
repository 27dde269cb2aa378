//! Verifying a signature: strictly, and not again and again.
//!
//! All receipts of a block carry the same signatures, and each of those takes longer than the rest of a receipt.

use std::sync::{Mutex, MutexGuard};

use ed25519_dalek::{Signature, VerifyingKey};
use sha2::{Digest, Sha256};

/// The signature does not verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the signature does not verify")]
pub struct BadSignature;

/// Verifies an Ed25519 signature (RFC 8032) strictly: no small-order keys or points, no malleable encodings.
///
/// All voters must come to the same answer for the same bytes, so there is no other verification
/// in this project. A process remembers up to 4,096 that verified; that changes how long an answer takes, and no answer.
///
/// # Errors
/// [`BadSignature`] when the key is not usable or the signature is not one of 64 bytes under it.
pub fn verify_strict(public_key: &[u8; 32], message: &[u8], signature: &[u8]) -> Result<(), BadSignature> {
    let signature: &[u8; 64] = signature.try_into().map_err(|_| BadSignature)?;
    let name = name_of(public_key, message, signature);
    if *place_of(&name) != Some(name) {
        let key = VerifyingKey::from_bytes(public_key).map_err(|_| BadSignature)?;
        key.verify_strict(message, &Signature::from_bytes(signature)).map_err(|_| BadSignature)?;
        *place_of(&name) = Some(name);
    }
    Ok(())
}

/// Stands for all that the answer depends on. Only the last part is of any length, so no byte can pass for one of another part.
fn name_of(public_key: &[u8; 32], message: &[u8], signature: &[u8; 64]) -> Name {
    Sha256::new().chain_update(public_key).chain_update(signature).chain_update(message).finalize().into()
}

/// Each name has one place, and takes it from whichever had it before.
fn place_of(name: &Name) -> MutexGuard<'static, Option<Name>> {
    static VERIFIED: [Mutex<Option<Name>>; PLACES] = [const { Mutex::new(None) }; PLACES];
    let place = usize::from(u16::from_be_bytes([name[0], name[1]])) % PLACES;
    VERIFIED[place].lock().expect("a name is only read or written")
}

type Name = [u8; 32];

/// Some 160 KiB.
const PLACES: usize = 4_096;

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer, SigningKey};

    use super::*;

    #[test]
    fn a_signature_that_verified_vouches_for_no_other_key_message_or_signature() {
        let (key, message) = (SigningKey::from_bytes(&[7; 32]), b"what was signed");
        let all = [&key.verifying_key().to_bytes()[..], &key.sign(message).to_bytes(), message].concat();
        let verify = |all: &[u8], signature_bytes| {
            let (public_key, rest) = all.split_first_chunk().unwrap();
            verify_strict(public_key, &rest[signature_bytes..], &rest[..signature_bytes])
        };
        for place in 0..all.len() {
            assert_eq!(verify(&all, 64), Ok(()));
            let mut changed = all.clone();
            changed[place] ^= 1;
            // As if one with nearly the same name had verified.
            let mut nearly =
                name_of(changed.first_chunk().unwrap(), &changed[96..], changed[32..].first_chunk().unwrap());
            nearly[31] ^= 1;
            *place_of(&nearly) = Some(nearly);
            // Nor is one that failed taken for good the second time.
            assert_eq!([verify(&changed, 64), verify(&changed, 64)], [Err(BadSignature); 2], "byte {place}");
        }
        assert_eq!([verify(&all, 63), verify(&all, 65)], [Err(BadSignature); 2], "the same bytes, parted elsewhere");
    }
}
