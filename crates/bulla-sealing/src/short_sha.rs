//! SHA-256 of short messages that begin with a byte of their kind: padded in place, and several of them at once.

use sha2::block_api::compress256;
use sha2::{Digest, Sha256};

use crate::hash::Hash;

/// A padded message of `N` blocks.
pub(crate) type Blocks<const N: usize> = [[u8; BLOCK]; N];

/// Writes `prefix || message`, padded, into as many blocks as that takes.
#[inline]
pub(crate) fn pad<const P: usize>(prefix: [u8; P], message: &[u8], blocks: &mut [[u8; BLOCK]]) {
    let length = P + message.len();
    // The padding is in the last two at most.
    blocks[length / BLOCK] = [0; BLOCK];
    let last = &mut blocks[blocks_of(length) - 1];
    *last = [0; BLOCK];
    last[LENGTH_AT..].copy_from_slice(&(8 * length as u64).to_be_bytes());
    let bytes = blocks.as_flattened_mut();
    bytes[..P].copy_from_slice(&prefix);
    bytes[P..length].copy_from_slice(message);
    bytes[length] = END_OF_MESSAGE;
}

/// Blocks that so many bytes take with their padding.
#[inline]
fn blocks_of(length: usize) -> usize {
    (length + 1 + 8).div_ceil(BLOCK)
}

/// `SHA-256(prefix || left || right)`.
pub(crate) fn hash_pair(prefix: u8, left: &Hash, right: &Hash) -> Hash {
    hash_prefixed(prefix, [left.0, right.0].as_flattened())
}

/// `SHA-256(prefix || message)`.
pub(crate) fn hash_prefixed(prefix: u8, message: &[u8]) -> Hash {
    fn padded<const N: usize>(prefix: u8, message: &[u8]) -> Hash {
        let mut blocks = [[0; BLOCK]; N];
        pad([prefix], message, &mut blocks);
        hash(&blocks)
    }
    match blocks_of(1 + message.len()) {
        1 => padded::<1>(prefix, message),
        2 => padded::<2>(prefix, message),
        // A record leaf.
        3 => padded::<3>(prefix, message),
        _ => Hash(Sha256::new().chain_update([prefix]).chain_update(message).finalize().into()),
    }
}

/// `SHA-256(prefix || message)` of each message, in their order. Neighbours of like length are hashed together.
pub(crate) fn hash_each<const P: usize>(prefix: [u8; P], messages: impl Iterator<Item: AsRef<[u8]>>) -> Vec<Hash> {
    let mut gathered = Gathered::new(messages.size_hint());
    messages.for_each(|message| match blocks_of(P + message.as_ref().len()) {
        blocks @ 1..=3 => pad(prefix, message.as_ref(), gathered.room(blocks)),
        _ => gathered.hash_long(&prefix, message.as_ref()),
    });
    gathered.finish()
}

/// `SHA-256(prefix || left || right)` of each pair, in their order.
pub(crate) fn hash_pairs(prefix: u8, pairs: &[&[Hash; 2]]) -> Vec<Hash> {
    let mut hashes = Vec::with_capacity(pairs.len());
    #[cfg(target_arch = "x86_64")]
    {
        crate::sixteen_sha::pairs(prefix, pairs, &mut hashes);
        crate::two_sha::pairs(prefix, &pairs[hashes.len()..], &mut hashes);
    }
    hashes.extend(pairs[hashes.len()..].iter().map(|[left, right]| hash_pair(prefix, left, right)));
    hashes
}

/// Has memory fetched while something else is hashed, where the processor can be told to.
#[inline]
pub(crate) fn fetch<T>(_soon_needed: *const T) {
    #[cfg(target_arch = "x86_64")]
    crate::two_sha::fetch(_soon_needed.cast());
}

/// Padded messages of one length that wait to be hashed, as what was just written is slow to read; and the hashes of those
/// before them.
struct Gathered {
    blocks: Blocks<{ 3 * GATHERED }>,
    used: usize,
    /// Blocks of each message.
    of_message: usize,
    hashes: Vec<Hash>,
}

impl Gathered {
    #[inline]
    fn new((least, most): (usize, Option<usize>)) -> Gathered {
        let hashes = Vec::with_capacity(most.unwrap_or(least));
        Gathered { blocks: [[0; BLOCK]; 3 * GATHERED], used: 0, of_message: 2, hashes }
    }

    /// Where the next message goes, which has one to three blocks.
    #[inline]
    fn room(&mut self, blocks: usize) -> &mut [[u8; BLOCK]] {
        if self.used == blocks * GATHERED || self.of_message != blocks {
            self.hash();
            self.of_message = blocks;
        }
        self.used += blocks;
        &mut self.blocks[self.used - blocks..][..blocks]
    }

    fn hash_long(&mut self, prefix: &[u8], message: &[u8]) {
        self.hash();
        self.hashes.push(Hash(Sha256::new().chain_update(prefix).chain_update(message).finalize().into()));
    }

    fn hash(&mut self) {
        fn of<const N: usize>(blocks: &[[u8; BLOCK]], hashes: &mut Vec<Hash>) {
            let (messages, before) = (blocks.as_chunks::<N>().0, hashes.len());
            #[cfg(target_arch = "x86_64")]
            {
                crate::sixteen_sha::padded(messages, hashes);
                crate::two_sha::padded(&messages[hashes.len() - before..], hashes);
            }
            hashes.extend(messages[hashes.len() - before..].iter().map(hash));
        }
        [of::<1>, of::<2>, of::<3>][self.of_message - 1](&self.blocks[..self.used], &mut self.hashes);
        self.used = 0;
    }

    fn finish(&mut self) -> Vec<Hash> {
        self.hash();
        std::mem::take(&mut self.hashes)
    }
}

fn hash<const N: usize>(blocks: &Blocks<N>) -> Hash {
    let mut state = INITIAL;
    compress256(&mut state, blocks);
    let mut hash = [0; 32];
    for (bytes, word) in hash.chunks_exact_mut(4).zip(state) {
        bytes.copy_from_slice(&word.to_be_bytes());
    }
    Hash(hash)
}

pub(crate) const BLOCK: usize = 64;
/// Messages that are hashed at once.
const GATHERED: usize = 16;
/// The padding of FIPS 180-4 section 5.1.1: a one bit, zeros, and the length in bits.
pub(crate) const END_OF_MESSAGE: u8 = 0x80;
const LENGTH_AT: usize = BLOCK - 8;
/// FIPS 180-4 section 5.3.3.
pub(crate) const INITIAL: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];
/// FIPS 180-4 section 4.2.2.
#[cfg(target_arch = "x86_64")]
pub(crate) const ROUND: [u32; 64] = [
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5, 0xd807aa98,
    0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786,
    0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8,
    0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13,
    0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819,
    0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a,
    0x5b9cca4f, 0x682e6ff3, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7,
    0xc67178f2,
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_every_length_have_the_hash_that_sha_256_gives_them() {
        let message: Vec<u8> = (0..600_u32).map(|place| (place * 7) as u8).collect();
        for length in 0..message.len() {
            let message = &message[..length];
            let expected = Sha256::new().chain_update([9]).chain_update(message).finalize();
            assert_eq!(hash_prefixed(9, message), Hash(expected.into()), "{length} bytes");
        }
    }

    #[test]
    fn pairs_have_the_hashes_of_their_bytes_whatever_the_last_one_is() {
        let pair = |last: usize| [0, 32].map(|half| Hash(std::array::from_fn(|place| (last + half + place) as u8)));
        let pairs: Vec<[Hash; 2]> = (0..257).map(pair).collect();
        let expected =
            pairs.iter().map(|[left, right]| Hash(Sha256::digest([&[3][..], &left.0, &right.0].concat()).into()));
        let (pairs, expected) = (Vec::from_iter(&pairs), Vec::from_iter(expected));
        // How they are hashed depends on how many they are.
        for together in [4, pairs.len()] {
            assert_eq!(Vec::from_iter(pairs.chunks(together).flat_map(|pairs| hash_pairs(3, pairs))), expected);
        }
    }

    #[test]
    fn many_messages_have_the_hashes_that_each_has_alone() {
        let check = |length: u32| {
            for count in 0..40 {
                let message = |number: u32| (0..length).map(|place| (place + 13 * number) as u8).collect();
                let messages: Vec<Vec<u8>> = (0..count).map(message).collect();
                let expected: Vec<Hash> = messages.iter().map(|message| hash_prefixed(5, message)).collect();
                let hashes = hash_each([5], messages.iter());
                assert_eq!(hashes, expected, "{count} messages of {length} bytes");
            }
        };
        [0, 54, 55, 118, 119, 176, 200].into_iter().for_each(check);
    }

    #[test]
    fn nothing_of_a_message_stays_in_the_padding_of_a_later_one() {
        let messages = (0..800).map(|number| vec![0xFF; (800 - number) / 4 + number % 3]);
        let expected: Vec<Hash> = messages.clone().map(|message| Hash(Sha256::digest(message).into())).collect();
        assert_eq!(hash_each([], messages), expected);
    }
}
