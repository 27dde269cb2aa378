//! Entries on their way to the disk: Raft may read them as soon as it has appended them.

use std::collections::BTreeMap;

use crate::types::Entry;

/// The newest entries of the log, which the log on the disk does not have yet.
///
/// ```text
///  purged │ on disk │ unwritten │ last
///                   ^ first
/// ```
#[derive(Default)]
pub(crate) struct Unwritten(BTreeMap<u64, (Entry, usize)>);

impl Unwritten {
    /// Takes in an entry and how many bytes it has.
    pub(crate) fn push(&mut self, entry: Entry, bytes: usize) {
        let replaced = self.0.insert(entry.log_id.index, (entry, bytes));
        assert!(replaced.is_none(), "an entry is appended once; what it replaces was truncated before");
    }

    /// Forgets all entries from `index` on.
    pub(crate) fn truncate_from(&mut self, index: u64) {
        self.0.split_off(&index);
    }

    /// Forgets all entries up to and including `index`.
    pub(crate) fn forget_to(&mut self, index: u64) {
        self.0 = self.0.split_off(&(index + 1));
    }

    /// Of all entries.
    pub(crate) fn bytes(&self) -> usize {
        self.0.values().map(|(_, bytes)| bytes).sum()
    }

    /// The first index that is here, if any.
    pub(crate) fn first(&self) -> Option<u64> {
        self.0.first_key_value().map(|(index, _)| *index)
    }

    /// The entries of `start..end` that are here, up to `bytes_max` but at least one.
    pub(crate) fn read(&self, start: u64, end: u64, bytes_max: usize) -> Vec<Entry> {
        let mut bytes = 0;
        let within = self.0.range(start..end).take_while(|(_, (_, length))| {
            let fits = bytes == 0 || bytes + length <= bytes_max;
            bytes += length;
            fits
        });
        within.map(|(_, (entry, _))| entry.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Payload;
    use crate::wire;

    /// Ten entries of ten bytes.
    fn ten() -> Unwritten {
        let mut unwritten = Unwritten::default();
        (0..10).for_each(|index| {
            unwritten.push(Entry { log_id: wire::log_id(1, index), payload: Payload::Blank }, 10);
        });
        unwritten
    }

    fn indexes(entries: &[Entry]) -> Vec<u64> {
        entries.iter().map(|entry| entry.log_id.index).collect()
    }

    #[test]
    fn a_read_stops_at_its_byte_limit_but_brings_at_least_one_entry() {
        assert_eq!(indexes(&ten().read(2, 9, 35)), [2, 3, 4]);
        assert_eq!(indexes(&ten().read(2, 9, 1)), [2]);
        assert_eq!(indexes(&ten().read(8, 100, 1_000)), [8, 9]);
    }

    #[test]
    fn what_is_written_or_truncated_is_forgotten_and_nothing_else() {
        let mut unwritten = ten();
        unwritten.truncate_from(8);
        unwritten.forget_to(2);
        assert_eq!(unwritten.first(), Some(3));
        assert_eq!(indexes(&unwritten.read(0, 100, 1_000)), [3, 4, 5, 6, 7]);
    }
}
