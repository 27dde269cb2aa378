//! SHA-256 of sixteen messages at once, in the registers of AVX-512: for processors that have no instructions for it.
//!
//! It says `unsafe` for calling what only some processors can do, after asking whether this one can, and for reading and
//! writing 64 bytes as one register.

#![allow(unsafe_code)]

use std::arch::x86_64::{
    __m512i, _mm512_add_epi32, _mm512_loadu_si512, _mm512_ror_epi32, _mm512_set1_epi32, _mm512_set4_epi32,
    _mm512_shuffle_epi8, _mm512_shuffle_i32x4, _mm512_srli_epi32, _mm512_storeu_si512, _mm512_ternarylogic_epi32,
    _mm512_unpackhi_epi32, _mm512_unpackhi_epi64, _mm512_unpacklo_epi32, _mm512_unpacklo_epi64,
};

use crate::hash::Hash;
use crate::short_sha::{BLOCK, Blocks, INITIAL, ROUND};

/// Appends the hashes of padded messages. One or two that are left over are left to the caller; so are all, if this processor
/// has no such registers.
pub(crate) fn padded<const N: usize>(messages: &[Blocks<N>], hashes: &mut Vec<Hash>) {
    if messages.len() < FEWEST || !is_possible() {
        return;
    }
    for messages in messages.chunks(LANES).filter(|messages| messages.len() >= FEWEST) {
        let lanes = std::array::from_fn(|lane| messages.get(lane).unwrap_or(&messages[0]));
        // SAFETY: the processor has both sets of instructions.
        hashes.extend_from_slice(&unsafe { hashed(&lanes) }[..messages.len()]);
    }
}

fn is_possible() -> bool {
    is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512bw")
}

/// FIPS 180-4 section 6.2.2, each word of its variables in sixteen lanes.
#[target_feature(enable = "avx512f,avx512bw")]
fn hashed<const N: usize>(messages: &[&Blocks<N>; LANES]) -> [Hash; LANES] {
    let mut state = INITIAL.map(|word| _mm512_set1_epi32(word as i32));
    for block in 0..N {
        let mut schedule = words(&messages.map(|message| &message[block]));
        compress(&mut state, &mut schedule);
    }
    let mut hashes = [Hash::ZERO; LANES];
    for (place, word) in state.into_iter().enumerate() {
        let mut lanes = [0_u32; LANES];
        // SAFETY: the sixteen words are 64 bytes, which is what is written.
        unsafe { _mm512_storeu_si512(lanes.as_mut_ptr().cast(), word) };
        for (hash, lane) in hashes.iter_mut().zip(lanes) {
            hash.0[4 * place..4 * place + 4].copy_from_slice(&lane.to_be_bytes());
        }
    }
    hashes
}

/// One block. What moves from variable to variable in the standard stays here, and the variables change their parts; all
/// places in the schedule are constants, so that it stays in registers.
#[target_feature(enable = "avx512f")]
#[inline]
fn compress(state: &mut [__m512i; 8], schedule: &mut [__m512i; 16]) {
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = *state;
    macro_rules! round {
        ($step:expr, $place:expr, $a:ident $b:ident $c:ident $d:ident $e:ident $f:ident $g:ident $h:ident) => {
            let constant = _mm512_set1_epi32(ROUND[16 * $step + $place] as i32);
            let sum = xor(_mm512_ror_epi32::<6>($e), _mm512_ror_epi32::<11>($e), _mm512_ror_epi32::<25>($e));
            let chosen = _mm512_ternarylogic_epi32::<CHOOSE>($e, $f, $g);
            let input = _mm512_add_epi32($h, _mm512_add_epi32(schedule[$place], constant));
            $h = _mm512_add_epi32(input, _mm512_add_epi32(sum, chosen));
            $d = _mm512_add_epi32($d, $h);
            let sum = xor(_mm512_ror_epi32::<2>($a), _mm512_ror_epi32::<13>($a), _mm512_ror_epi32::<22>($a));
            $h = _mm512_add_epi32($h, _mm512_add_epi32(sum, _mm512_ternarylogic_epi32::<MAJORITY>($a, $b, $c)));
        };
    }
    macro_rules! sixteen_rounds {
        ($step:expr, $next:ident) => {
            sixteen_rounds!($step, $next, 0);
            sixteen_rounds!($step, $next, 8);
        };
        ($step:expr, $next:ident, $first:expr) => {
            $next!($first);
            round!($step, $first, a b c d e f g h);
            $next!($first + 1);
            round!($step, $first + 1, h a b c d e f g);
            $next!($first + 2);
            round!($step, $first + 2, g h a b c d e f);
            $next!($first + 3);
            round!($step, $first + 3, f g h a b c d e);
            $next!($first + 4);
            round!($step, $first + 4, e f g h a b c d);
            $next!($first + 5);
            round!($step, $first + 5, d e f g h a b c);
            $next!($first + 6);
            round!($step, $first + 6, c d e f g h a b);
            $next!($first + 7);
            round!($step, $first + 7, b c d e f g h a);
        };
    }
    macro_rules! given {
        ($place:expr) => {};
    }
    // The next word of the message schedule, in place of the one sixteen before it.
    macro_rules! extended {
        ($place:expr) => {
            let (early, late) = (schedule[($place + 1) % 16], schedule[($place + 14) % 16]);
            let early = xor(_mm512_ror_epi32::<7>(early), _mm512_ror_epi32::<18>(early), _mm512_srli_epi32::<3>(early));
            let late = xor(_mm512_ror_epi32::<17>(late), _mm512_ror_epi32::<19>(late), _mm512_srli_epi32::<10>(late));
            let before = _mm512_add_epi32(schedule[$place], schedule[($place + 9) % 16]);
            schedule[$place] = _mm512_add_epi32(before, _mm512_add_epi32(early, late));
        };
    }
    sixteen_rounds!(0, given);
    for step in 1..4 {
        sixteen_rounds!(step, extended);
    }
    for (word, worked) in state.iter_mut().zip([a, b, c, d, e, f, g, h]) {
        *word = _mm512_add_epi32(*word, worked);
    }
}

#[target_feature(enable = "avx512f")]
#[inline]
fn xor(one: __m512i, two: __m512i, three: __m512i) -> __m512i {
    _mm512_ternarylogic_epi32::<XOR>(one, two, three)
}

/// Word number i of every block in register i.
#[target_feature(enable = "avx512f,avx512bw")]
#[inline]
fn words(blocks: &[&[u8; BLOCK]; LANES]) -> [__m512i; LANES] {
    let big_endian = _mm512_set4_epi32(0x0C0D_0E0F, 0x0809_0A0B, 0x0405_0607, 0x0001_0203);
    let mut words = [_mm512_set1_epi32(0); LANES];
    for (row, block) in words.iter_mut().zip(blocks) {
        // SAFETY: a block has the 64 bytes that are read.
        *row = _mm512_shuffle_epi8(unsafe { _mm512_loadu_si512(block.as_ptr().cast()) }, big_endian);
    }
    // A register has four quarters of four words. First each four rows exchange words within their quarters ...
    for rows in words.as_chunks_mut::<4>().0 {
        let [a, b, c, d] = *rows;
        let (even, odd) = (_mm512_unpacklo_epi32(a, b), _mm512_unpacklo_epi32(c, d));
        (rows[0], rows[1]) = (_mm512_unpacklo_epi64(even, odd), _mm512_unpackhi_epi64(even, odd));
        let (even, odd) = (_mm512_unpackhi_epi32(a, b), _mm512_unpackhi_epi32(c, d));
        (rows[2], rows[3]) = (_mm512_unpacklo_epi64(even, odd), _mm512_unpackhi_epi64(even, odd));
    }
    // ... then the rows that have the same words of different blocks exchange quarters.
    for place in 0..4 {
        let [a, b, c, d] = [words[place], words[4 + place], words[8 + place], words[12 + place]];
        let (one, other) = (_mm512_shuffle_i32x4::<EVEN>(a, b), _mm512_shuffle_i32x4::<EVEN>(c, d));
        words[place] = _mm512_shuffle_i32x4::<EVEN>(one, other);
        words[8 + place] = _mm512_shuffle_i32x4::<ODD>(one, other);
        let (one, other) = (_mm512_shuffle_i32x4::<ODD>(a, b), _mm512_shuffle_i32x4::<ODD>(c, d));
        words[4 + place] = _mm512_shuffle_i32x4::<EVEN>(one, other);
        words[12 + place] = _mm512_shuffle_i32x4::<ODD>(one, other);
    }
    words
}

/// Quarters 0 and 2 of both registers; 1 and 3.
const EVEN: i32 = 0b10_00_10_00;
const ODD: i32 = 0b11_01_11_01;

// What comes out for the bits (1, 1, 1) down to (0, 0, 0) of three words.
const XOR: i32 = 0b1001_0110;
const CHOOSE: i32 = 0b1100_1010;
const MAJORITY: i32 = 0b1110_1000;

const LANES: usize = 16;
/// Sixteen take less time than so many one after another.
const FEWEST: usize = 3;

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};

    use super::*;
    use crate::short_sha::pad;

    /// Where a processor has instructions for SHA-256 too, no other test comes here.
    #[test]
    fn each_lane_has_the_hash_of_its_own_message() {
        for count in 0..=2 * LANES + FEWEST {
            let messages: Vec<[u8; 176]> =
                (0..count).map(|number| std::array::from_fn(|place| (place + 13 * number) as u8)).collect();
            let mut blocks = vec![[[0; BLOCK]; 3]; count];
            messages.iter().zip(&mut blocks).for_each(|(message, blocks)| pad([], message, blocks));
            let mut hashes = Vec::new();
            padded(&blocks, &mut hashes);
            let left = if count % LANES < FEWEST { count % LANES } else { 0 };
            let hashed = if is_possible() { &messages[..count - left] } else { &[] };
            assert_eq!(hashes, Vec::from_iter(hashed.iter().map(|message| Hash(Sha256::digest(message).into()))));
        }
    }
}
