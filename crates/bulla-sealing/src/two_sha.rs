//! SHA-256 of several messages at once, with the instructions that processors have for it.
//!
//! It says `unsafe` for calling what only some processors can do, after asking whether this one can, for reading and
//! writing 16 bytes as one register, and for two hints that do nothing but save time.

#![allow(unsafe_code)]

use std::arch::x86_64::{
    __m128i, _MM_HINT_T0, _mm_add_epi32, _mm_alignr_epi8, _mm_loadu_si128, _mm_prefetch, _mm_set_epi32, _mm_set1_epi8,
    _mm_sha256msg1_epu32, _mm_sha256msg2_epu32, _mm_sha256rnds2_epu32, _mm_shuffle_epi8, _mm_shuffle_epi32,
    _mm_storeu_si128, _mm_unpackhi_epi64, _mm_unpacklo_epi64,
};
use std::sync::OnceLock;

use crate::hash::Hash;
use crate::short_sha::{BLOCK, Blocks, INITIAL, ROUND, pad};

/// Appends the hashes of padded messages: two in the time of one, as each step waits for the one before it in the same message
/// only. Those that are left over are left to the caller; so are all, if this processor has no instructions for SHA-256.
pub(crate) fn padded<const N: usize>(messages: &[Blocks<N>], hashes: &mut Vec<Hash>) {
    if is_possible() {
        // SAFETY: the processor has the instructions.
        unsafe { hash_padded(messages.as_chunks().0, hashes) }
    }
}

/// The same for `prefix || left || right` of pairs, which are read where they are.
pub(crate) fn pairs(prefix: u8, pairs: &[&[Hash; 2]], hashes: &mut Vec<Hash>) {
    if is_possible() {
        // SAFETY: the processor has the instructions.
        unsafe { hash_pairs(prefix, pairs.as_chunks().0, hashes) }
    }
}

/// Has the processor fetch what is at an address, and goes on meanwhile.
#[inline]
pub(crate) fn fetch(address: *const i8) {
    // SAFETY: every processor of this kind has the instruction, which reads nothing and takes any address.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(address) }
}

fn is_possible() -> bool {
    is_x86_feature_detected!("sha") && is_x86_feature_detected!("ssse3")
}

/// One block of each message: FIPS 180-4 section 6.2.2. `$input` is words and constants of four rounds, added. Written out, so
/// that all stays in registers.
macro_rules! compress {
    ($states:ident, |$message:ident, $four:ident| $input:expr) => {
        let before = $states;
        compress!($states, $message, $four, $input, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
        for (state, before) in $states.iter_mut().zip(before) {
            *state = [_mm_add_epi32(state[0], before[0]), _mm_add_epi32(state[1], before[1])];
        }
    };
    ($states:ident, $message:ident, $four:ident, $input:expr, $($each:literal)*) => {$(
        for ($message, [abef, cdgh]) in $states.iter_mut().enumerate() {
            let $four = $each;
            let input = $input;
            *cdgh = _mm_sha256rnds2_epu32(*cdgh, *abef, input);
            *abef = here(_mm_sha256rnds2_epu32(*abef, *cdgh, _mm_shuffle_epi32::<HIGH_HALF>(input)));
        }
    )*};
}

#[target_feature(enable = "sha,ssse3")]
fn hash_padded<const N: usize>(messages: &[[Blocks<N>; 2]], hashes: &mut Vec<Hash>) {
    for (messages, hashes) in messages.iter().zip(room(hashes, messages.len())) {
        let mut states = [initial(); 2];
        for (one, other) in messages[0].iter().zip(&messages[1]) {
            compress_two(&mut states, [one, other]);
        }
        *hashes = [digest(states[0]), digest(states[1])];
    }
}

/// Within the loop, the compiler would keep the variables in memory, which takes three times as long.
#[target_feature(enable = "sha,ssse3")]
#[inline(never)]
fn compress_two(kept: &mut [[__m128i; 2]; 2], [one, other]: [&[u8; BLOCK]; 2]) {
    let (mut states, mut schedules) = (*kept, [words(one), words(other)]);
    compress!(states, |message, four| scheduled(&mut schedules[message], four));
    *kept = states;
}

#[target_feature(enable = "sha,ssse3")]
fn hash_pairs(prefix: u8, pairs: &[[&[Hash; 2]; 4]], hashes: &mut Vec<Hash>) {
    let last_blocks = LAST_BLOCKS.get_or_init(|| (0..=u8::MAX).map(|byte| last_block(byte)).collect());
    for (&[a, b, c, d], hashes) in pairs.iter().zip(room(hashes, pairs.len())) {
        let last = |pair: &[Hash; 2]| &last_blocks[usize::from(pair[1].0[31])];
        let last = [last(a), last(b), last(c), last(d)];
        let ([a, b], [c, d]) = (first_blocks(prefix, a, b), first_blocks(prefix, c, d));
        // Without a schedule there are registers for four.
        let mut states = [a, b, c, d];
        compress!(states, |message, four| last[message][four]);
        *hashes = [digest(states[0]), digest(states[1]), digest(states[2]), digest(states[3])];
    }
}

#[target_feature(enable = "sha,ssse3")]
#[inline]
fn first_blocks(prefix: u8, one: &[Hash; 2], other: &[Hash; 2]) -> [[__m128i; 2]; 2] {
    let (mut states, mut schedules) = ([initial(); 2], [first_words(prefix, one), first_words(prefix, other)]);
    compress!(states, |message, four| scheduled(&mut schedules[message], four));
    states
}

/// Room for so many times `N` more hashes.
fn room<const N: usize>(hashes: &mut Vec<Hash>, times: usize) -> &mut [[Hash; N]] {
    let before = hashes.len();
    hashes.resize(before + times * N, Hash::ZERO);
    hashes[before..].as_chunks_mut().0
}

/// Prefix and pair have 65 bytes, so their second block is one of 256: what goes into its rounds is known beforehand.
static LAST_BLOCKS: OnceLock<Vec<[__m128i; 16]>> = OnceLock::new();

#[target_feature(enable = "sha,ssse3")]
fn last_block(byte: u8) -> [__m128i; 16] {
    let mut blocks = [[0; BLOCK]; 2];
    pad([byte], &[byte; BLOCK], &mut blocks);
    let mut schedule = words(&blocks[1]);
    std::array::from_fn(|four| scheduled(&mut schedule, four))
}

/// Of the eight variables, one register has a, b, e and f, and the other has c, d, g and h: that is how the instructions want
/// them.
#[target_feature(enable = "sha,ssse3")]
#[inline]
fn initial() -> [__m128i; 2] {
    let [a, b, c, d, e, f, g, h] = INITIAL.map(u32::cast_signed);
    [_mm_set_epi32(a, b, e, f), _mm_set_epi32(c, d, g, h)]
}

/// What goes into four rounds. The words of sixteen rounds on take the place of those that are used.
#[target_feature(enable = "sha,ssse3")]
#[inline]
fn scheduled(schedule: &mut [__m128i; 4], four: usize) -> __m128i {
    let [used, next, late, last] = *schedule;
    let sum = _mm_add_epi32(_mm_sha256msg1_epu32(used, next), _mm_alignr_epi8::<4>(last, late));
    *schedule = [next, late, last, if four < 12 { here(_mm_sha256msg2_epu32(sum, last)) } else { used }];
    let [a, b, c, d] = ROUND.as_chunks().0[four];
    _mm_add_epi32(used, _mm_set_epi32(d as i32, c as i32, b as i32, a as i32))
}

/// Has a value computed where it stands. Else the compiler does all of one message before it begins with the other.
#[cfg(not(miri))]
#[inline(always)]
fn here(mut value: __m128i) -> __m128i {
    // SAFETY: there is no instruction in it.
    unsafe { std::arch::asm!("/* {} */", inout(xmm_reg) value, options(nostack, preserves_flags)) };
    value
}

/// Miri runs no assembly, not even none.
#[cfg(miri)]
use std::convert::identity as here;

/// The sixteen words of a block.
#[target_feature(enable = "sha,ssse3")]
#[inline]
fn words(block: &[u8; BLOCK]) -> [__m128i; 4] {
    let words = |at: usize| _mm_shuffle_epi8(load(&block[at..]), big_endian());
    [words(0), words(16), words(32), words(48)]
}

/// Those of the first block of a prefix and a pair.
#[target_feature(enable = "sha,ssse3")]
#[inline]
fn first_words(prefix: u8, [Hash(left), Hash(right)]: &[Hash; 2]) -> [__m128i; 4] {
    let bytes = [_mm_set1_epi8(prefix as i8), load(left), load(&left[16..]), load(right), load(&right[16..])];
    let words = |at: usize| _mm_shuffle_epi8(_mm_alignr_epi8::<15>(bytes[at + 1], bytes[at]), big_endian());
    [words(0), words(1), words(2), words(3)]
}

#[target_feature(enable = "sha,ssse3")]
#[inline]
fn load(bytes: &[u8]) -> __m128i {
    let bytes: &[u8; 16] = bytes.first_chunk().expect("16 bytes are left");
    // SAFETY: these are the 16 bytes that are read.
    unsafe { _mm_loadu_si128(bytes.as_ptr().cast()) }
}

#[target_feature(enable = "sha,ssse3")]
#[inline]
fn digest([abef, cdgh]: [__m128i; 2]) -> Hash {
    let (abef, cdgh) = (_mm_shuffle_epi32::<REVERSED>(abef), _mm_shuffle_epi32::<REVERSED>(cdgh));
    let halves = [_mm_unpacklo_epi64(abef, cdgh), _mm_unpackhi_epi64(abef, cdgh)];
    let mut hash = Hash::ZERO;
    for (bytes, half) in hash.0.as_chunks_mut::<16>().0.iter_mut().zip(halves) {
        // SAFETY: these are the 16 bytes that are written.
        unsafe { _mm_storeu_si128(bytes.as_mut_ptr().cast(), _mm_shuffle_epi8(half, big_endian())) };
    }
    hash
}

/// Turns the bytes of four words round.
#[target_feature(enable = "sha,ssse3")]
#[inline]
fn big_endian() -> __m128i {
    _mm_set_epi32(0x0C0D_0E0F, 0x0809_0A0B, 0x0405_0607, 0x0001_0203)
}

const HIGH_HALF: i32 = 0b00_00_11_10;
const REVERSED: i32 = 0b00_01_10_11;

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};

    use super::*;

    /// Short enough for Miri, which has the instructions on any processor.
    #[test]
    fn each_lane_has_the_hash_of_its_own_message() {
        let halves: Vec<[Hash; 2]> = (0..5).map(|number| [Hash([number; 32]), Hash([0xFF - number; 32])]).collect();
        let messages = Vec::from_iter(halves.iter().map(|[left, right]| [&[1][..], &left.0, &right.0].concat()));
        let mut blocks = [[[0; BLOCK]; 2]; 5];
        messages.iter().zip(&mut blocks).for_each(|(message, blocks)| pad([], message, blocks));
        let (mut of_blocks, mut of_pairs) = (Vec::new(), Vec::new());
        fetch(blocks.as_ptr().cast());
        padded(&blocks, &mut of_blocks);
        pairs(1, &Vec::from_iter(&halves), &mut of_pairs);
        let hashed = if is_possible() { &messages[..4] } else { &[] };
        let expected = Vec::from_iter(hashed.iter().map(|message| Hash(Sha256::digest(message).into())));
        assert_eq!([of_blocks, of_pairs], [expected.clone(), expected]);
    }
}
