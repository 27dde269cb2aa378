//! Leaves of one block in memory, laid out as in its file.

use bulla_sealing::{Hash, LEAF_BYTES_MAX, leaf_hashes};

/// Leaves one after another, each behind its length, with their hashes.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Leaves {
    /// `u16 length || leaf`, big-endian, repeated: what a C2SP entry bundle is made of.
    pub(crate) bytes: Vec<u8>,
    /// Where each leaf ends in `bytes`.
    pub(crate) ends: Vec<u32>,
    /// The leaf hashes, of those that are hashed.
    pub(crate) hashes: Vec<Hash>,
}

impl Leaves {
    pub(crate) fn reserve_like(&mut self, other: &Self) {
        self.bytes.reserve(other.bytes.len());
        self.ends.reserve(other.ends.len());
        self.hashes.reserve(other.hashes.len());
    }

    pub(crate) fn len(&self) -> u64 {
        self.ends.len() as u64
    }

    pub(crate) fn push(&mut self, leaf: &[u8]) {
        self.lay(leaf);
        self.hash();
    }

    /// Adds a leaf that is hashed later, with others: many at once take half the time.
    #[inline]
    pub(crate) fn lay(&mut self, leaf: &[u8]) {
        assert!(leaf.len() <= LEAF_BYTES_MAX, "a leaf of {} bytes", leaf.len());
        self.bytes.extend_from_slice(&(leaf.len() as u16).to_be_bytes());
        self.bytes.extend_from_slice(leaf);
        self.ends.push(u32::try_from(self.bytes.len()).expect("a table closes long before 4 GiB"));
    }

    /// Hashes the leaves that are not hashed yet.
    pub(crate) fn hash(&mut self) {
        let hashes = leaf_hashes(self.iter_from(self.hashes.len() as u64));
        self.hashes.extend(hashes);
    }

    /// The leaf at a place in this block.
    #[inline]
    pub(crate) fn get(&self, place: u64) -> Option<&[u8]> {
        let place = usize::try_from(place).ok()?;
        let end = *self.ends.get(place)? as usize;
        let start = match place {
            0 => 0,
            _ => self.ends[place - 1] as usize,
        };
        Some(&self.bytes[start + LENGTH_BYTES..end])
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.iter_from(0)
    }

    pub(crate) fn iter_from(&self, place: u64) -> impl DoubleEndedIterator<Item = &[u8]> {
        (place..self.len()).map(|place| self.get(place).expect("below the length"))
    }

    pub(crate) fn truncate(&mut self, len: usize) {
        self.ends.truncate(len);
        self.hashes.truncate(len);
        self.bytes.truncate(self.ends.last().map_or(0, |end| *end as usize));
    }
}

/// What follows from laid out leaves that were read, in however many pieces.
pub(crate) struct Seen {
    /// CRC-32C of all bytes.
    pub(crate) sum: u32,
    /// As in [`Leaves`].
    pub(crate) ends: Vec<u32>,
    pub(crate) hashes: Vec<Hash>,
}

impl Seen {
    /// Before the first of so many.
    pub(crate) fn of(leaves: u32) -> Self {
        Self { sum: 0, ends: Vec::with_capacity(leaves as usize), hashes: Vec::with_capacity(leaves as usize) }
    }

    /// Takes the whole leaves that a piece begins with, and returns their bytes. The next piece begins with what is left of
    /// this one: `begun` bytes.
    pub(crate) fn take(&mut self, piece: &[u8], begun: usize) -> usize {
        self.sum = crc32c::crc32c_append(self.sum, &piece[begun..]);
        let mut rest = piece;
        let hashes = leaf_hashes(std::iter::from_fn(|| {
            let (length, after) = rest.split_first_chunk()?;
            let (leaf, after) = after.split_at_checked(u16::from_be_bytes(*length).into())?;
            self.ends.push(self.end().checked_add((LENGTH_BYTES + leaf.len()) as u32)?);
            rest = after;
            Some(leaf)
        }));
        self.hashes.extend(hashes);
        piece.len() - rest.len()
    }

    /// Where the last whole leaf ends.
    pub(crate) fn end(&self) -> u32 {
        self.ends.last().copied().unwrap_or(0)
    }
}

/// Bytes of the length before each leaf.
pub(crate) const LENGTH_BYTES: usize = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_is_seen_of_leaves_wherever_a_piece_ends() {
        let mut leaves = Leaves::default();
        [176, 0, 300, 176].into_iter().for_each(|length| leaves.push(&vec![length as u8; length]));
        for end in 0..=leaves.bytes.len() {
            let mut seen = Seen::of(4);
            let taken = seen.take(&leaves.bytes[..end], 0);
            assert_eq!(taken + seen.take(&leaves.bytes[taken..], end - taken), leaves.bytes.len());
            assert_eq!(
                (seen.sum, &seen.ends, &seen.hashes),
                (crc32c::crc32c(&leaves.bytes), &leaves.ends, &leaves.hashes)
            );
        }
    }
}
