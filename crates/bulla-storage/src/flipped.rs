//! For tests: bytes with one bit flipped, each in turn.

/// Which byte it is, and all of them.
pub(crate) fn flipped(good: &[u8]) -> impl Iterator<Item = (usize, Vec<u8>)> {
    (0..8 * good.len()).map(|bit| {
        let mut bad = good.to_vec();
        bad[bit / 8] ^= 1 << (bit % 8);
        (bit / 8, bad)
    })
}
