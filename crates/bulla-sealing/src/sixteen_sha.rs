//! SHA-256 of sixteen messages at once, in the registers of AVX-512.
//!
//! It says `unsafe` for calling what only some processors can do, after asking whether this one can, and for reading and
//! writing 32 or 64 bytes as one register.

#![allow(unsafe_code)]

use std::arch::x86_64::{
    __m512i, _mm256_loadu_si256, _mm256_storeu_si256, _mm512_add_epi32, _mm512_castsi256_si512, _mm512_castsi512_si256,
    _mm512_inserti64x4, _mm512_loadu_si512, _mm512_or_si512, _mm512_ror_epi32, _mm512_set1_epi32, _mm512_set4_epi32,
    _mm512_shuffle_epi8, _mm512_shuffle_i32x4, _mm512_slli_epi32, _mm512_srli_epi32, _mm512_ternarylogic_epi32,
    _mm512_unpackhi_epi32, _mm512_unpackhi_epi64, _mm512_unpacklo_epi32, _mm512_unpacklo_epi64,
};

use crate::hash::Hash;
use crate::short_sha::{BLOCK, Blocks, END_OF_MESSAGE, INITIAL, ROUND};

/// Appends the hashes of padded messages. A few that are left over are left to the caller; so are all, if this processor has
/// no such registers.
pub(crate) fn padded<const N: usize>(messages: &[Blocks<N>], hashes: &mut Vec<Hash>) {
    for (lanes, used) in sixteens(messages) {
        // SAFETY: there are lanes only where the processor has both sets of instructions.
        hashes.extend_from_slice(&unsafe { hash_padded(&lanes) }[..used]);
    }
}

/// The same for `prefix || left || right` of pairs, which are read where they are.
pub(crate) fn pairs(prefix: u8, pairs: &[&[Hash; 2]], hashes: &mut Vec<Hash>) {
    for (lanes, used) in sixteens(pairs) {
        // SAFETY: there are lanes only where the processor has both sets of instructions.
        hashes.extend_from_slice(&unsafe { hash_pairs(prefix, &lanes) }[..used]);
    }
}

/// A message for each lane, and how many of them are wanted: as often as that is possible, and worth it.
fn sixteens<T>(messages: &[T]) -> impl Iterator<Item = ([&T; LANES], usize)> {
    let worth_it = messages.chunks(LANES).take_while(|some| some.len() >= fewest() && is_possible());
    worth_it.map(|some| (std::array::from_fn(|lane| some.get(lane).unwrap_or(&some[0])), some.len()))
}

fn is_possible() -> bool {
    is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512bw")
}

/// Sixteen take less time than so many do in any other way.
fn fewest() -> usize {
    if is_x86_feature_detected!("sha") { 8 } else { 3 }
}

/// FIPS 180-4 section 6.2.2, each word of its variables in sixteen lanes.
#[target_feature(enable = "avx512f,avx512bw")]
fn hash_padded<const N: usize>(messages: &[&Blocks<N>; LANES]) -> [Hash; LANES] {
    let mut state = initial();
    for block in 0..N {
        let mut rows = [all(0); LANES];
        for (row, message) in rows.iter_mut().zip(messages) {
            // SAFETY: a block has the 64 bytes that are read.
            *row = big_endian(unsafe { _mm512_loadu_si512(message[block].as_ptr().cast()) });
        }
        compress(&mut state, &mut transposed(rows));
    }
    digests(state)
}

#[target_feature(enable = "avx512f,avx512bw")]
fn hash_pairs(prefix: u8, pairs: &[&&[Hash; 2]; LANES]) -> [Hash; LANES] {
    let mut rows = [all(0); LANES];
    for (row, [left, right]) in rows.iter_mut().zip(pairs.map(|pair| *pair)) {
        // SAFETY: a hash has the 32 bytes that are read.
        let half = |hash: &Hash| unsafe { _mm256_loadu_si256(hash.0.as_ptr().cast()) };
        *row = big_endian(_mm512_inserti64x4::<1>(_mm512_castsi256_si512(half(left)), half(right)));
    }
    // Behind the prefix each word begins with the last byte of the one before it.
    let shifted = |before, word| _mm512_or_si512(_mm512_slli_epi32::<24>(before), _mm512_srli_epi32::<8>(word));
    let (mut first, mut before) = (transposed(rows), all(prefix.into()));
    for word in &mut first {
        (*word, before) = (shifted(before, *word), *word);
    }
    let mut second = [all(0); 16];
    second[0] = shifted(before, all(u32::from(END_OF_MESSAGE) << 24));
    second[15] = all(8 * (1 + BLOCK as u32));
    let mut state = initial();
    compress(&mut state, &mut first);
    compress(&mut state, &mut second);
    digests(state)
}

#[target_feature(enable = "avx512f")]
#[inline]
fn initial() -> [__m512i; 8] {
    let mut state = [all(0); 8];
    for (lanes, word) in state.iter_mut().zip(INITIAL) {
        *lanes = all(word);
    }
    state
}

#[target_feature(enable = "avx512f,avx512bw")]
#[inline]
fn digests(state: [__m512i; 8]) -> [Hash; LANES] {
    let (mut words, mut hashes) = ([all(0); 16], [Hash::ZERO; LANES]);
    for (word, lanes) in words.iter_mut().zip(state) {
        *word = big_endian(lanes);
    }
    for (hash, row) in hashes.iter_mut().zip(transposed(words)) {
        // SAFETY: a hash has the 32 bytes that are written.
        unsafe { _mm256_storeu_si256(hash.0.as_mut_ptr().cast(), _mm512_castsi512_si256(row)) };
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
            let constant = all(ROUND[16 * $step + $place]);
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

/// The same word in every lane.
#[target_feature(enable = "avx512f")]
#[inline]
fn all(word: u32) -> __m512i {
    _mm512_set1_epi32(word as i32)
}

/// Every word with its bytes the other way round.
#[target_feature(enable = "avx512f,avx512bw")]
#[inline]
fn big_endian(words: __m512i) -> __m512i {
    _mm512_shuffle_epi8(words, _mm512_set4_epi32(0x0C0D_0E0F, 0x0809_0A0B, 0x0405_0607, 0x0001_0203))
}

/// Word number i of every register in register i.
#[target_feature(enable = "avx512f")]
#[inline]
fn transposed(mut words: [__m512i; LANES]) -> [__m512i; LANES] {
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

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};

    use super::*;
    use crate::short_sha::pad;

    #[test]
    fn each_lane_has_the_hash_of_its_own_message() {
        // Miri takes seconds for each, and has those at which something else is done.
        let edges = [0, fewest() - 1, fewest(), LANES, LANES + fewest() - 1, 2 * LANES + fewest()];
        for count in (0..=3 * LANES).filter(|count| !cfg!(miri) || edges.contains(count)) {
            let messages: Vec<[u8; 176]> =
                (0..count).map(|number| std::array::from_fn(|place| (place * (13 + 2 * number)) as u8)).collect();
            let left = if count % LANES < fewest() { count % LANES } else { 0 };
            let hashed = if is_possible() { &messages[..count - left] } else { &[] };
            let expected = |bytes: usize| {
                Vec::from_iter(hashed.iter().map(|message| Hash(Sha256::digest(&message[..bytes]).into())))
            };

            let (mut blocks, mut hashes) = (vec![[[0; BLOCK]; 3]; count], Vec::new());
            messages.iter().zip(&mut blocks).for_each(|(message, blocks)| pad([], message, blocks));
            padded(&blocks, &mut hashes);
            assert_eq!(hashes, expected(176));

            let pair = |message: &[u8; 176]| [1, 33].map(|at| Hash(message[at..at + 32].try_into().unwrap()));
            let (of_messages, mut hashes) = (Vec::from_iter(messages.iter().map(pair)), Vec::new());
            pairs(0, &Vec::from_iter(&of_messages), &mut hashes);
            assert_eq!(hashes, expected(65));
        }
    }
}
