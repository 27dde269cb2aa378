//! Packed tables: redb takes as long for a row of 28 bytes as for one of 3,000, so many small ones stand in one of its rows.
//!
//! ```text
//!  redb:  key of the first one -> key, value, checksum | key, value, checksum | ...      one page or a few, in order
//! ```
//! Each has the checksum that it would have alone, so damage is found, told and mended as that of any other row. One whose
//! key is damaged hides no other: where a row does not stand in its place, they are looked through from the first to the last.

use std::ops::{Bound, RangeBounds};

use itertools::Itertools;
use redb::{ReadableTable, StorageError, Table};

use crate::rows::{Bytes, Row, checksum, unsummed};
use crate::sorted::order;
use crate::tables::Of;

/// How a table is packed. All its rows have the same length.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Packed {
    pub(crate) of: Of,
    /// Bytes of a key.
    pub(crate) key: usize,
    /// Bytes of a value and its checksum.
    pub(crate) stored: usize,
}

/// The value that a key is to have; `None` to remove its row.
pub(crate) type Change<'a> = (&'a [u8], Option<&'a [u8]>);

impl Packed {
    /// What is stored for a key: the value and its checksum.
    pub(crate) fn get(
        self,
        table: &impl ReadableTable<Bytes, Bytes>,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let Some((_, pack)) = table.range::<&[u8]>(..=key)?.next_back().transpose()? else { return Ok(None) };
        let pack = pack.value();
        let in_its_place = self.row(pack, self.place(pack, key));
        let found = in_its_place.into_iter().chain(self.rows(pack)).find(|(found, _)| order(found, key).is_eq());
        Ok(found.map(|(_, stored)| stored.to_vec()))
    }

    /// The key of the first row from `key` on; `None` when there is no more. It is `key` itself where damage leaves that open.
    pub(crate) fn next_key(
        self,
        table: &impl ReadableTable<Bytes, Bytes>,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let pack = table.range::<&[u8]>(..=key)?.next_back().transpose()?;
        let pack = pack.as_ref().map_or(&[][..], |(_, pack)| pack.value());
        let place = self.place(pack, key);
        // A damaged key that misleads the search is one of the two that it ends between.
        let mut beside = (place.saturating_sub(1)..=place).filter_map(|place| self.row(pack, place));
        if beside.any(|(found, stored)| unsummed(self.of, found, stored).is_none()) {
            return Ok(Some(key.to_vec()));
        }
        if let Some((next, _)) = self.row(pack, place) {
            return Ok(Some(next.to_vec()));
        }
        let behind = table.range::<&[u8]>((Bound::Excluded(key), Bound::Unbounded))?.next().transpose()?;
        Ok(behind.map(|(next, pack)| match self.first_whole(pack.value()) == Some(next.value()) {
            true => next.value().to_vec(),
            false => key.to_vec(),
        }))
    }

    /// How many rows are below a key, if all are in order.
    fn place(self, pack: &[u8], key: &[u8]) -> usize {
        let row = self.key + self.stored;
        let (mut start, mut end) = (0, pack.len() / row);
        while start < end {
            let middle = start.midpoint(end);
            match order(&pack[middle * row..][..self.key], key).is_lt() {
                true => start = middle + 1,
                false => end = middle,
            }
        }
        start
    }

    /// The first key of a pack whose row is as it was written.
    fn first_whole(self, pack: &[u8]) -> Option<&[u8]> {
        self.rows(pack).find(|(key, stored)| unsummed(self.of, key, stored).is_some()).map(|(key, _)| key)
    }

    fn row(self, pack: &[u8], place: usize) -> Option<(&[u8], &[u8])> {
        let row = self.key + self.stored;
        pack.get(place * row..(place + 1) * row).map(|row| row.split_at(self.key))
    }

    /// The rows between two keys.
    pub(crate) fn between<'a>(
        self,
        table: &'a impl ReadableTable<Bytes, Bytes>,
        range: (Bound<&'a [u8]>, Bound<&'a [u8]>),
    ) -> Result<impl Iterator<Item = Result<Row, StorageError>> + 'a, StorageError> {
        let first = match range.0 {
            Bound::Included(start) | Bound::Excluded(start) => {
                table.range::<&[u8]>(..=start)?.next_back().transpose()?
            }
            Bound::Unbounded => None,
        };
        let start = first.as_ref().map_or(range.0, |(key, _)| Bound::Included(key.value()));
        let packs = table.range::<&[u8]>((start, range.1))?;
        let within = packs.map_ok(move |(_, pack)| {
            (0..self.rows(pack.value()).count()).filter_map(move |place| {
                let (key, stored) = self.row(pack.value(), place)?;
                RangeBounds::<[u8]>::contains(&range, key).then(|| (key.to_vec(), stored.to_vec()))
            })
        });
        Ok(within.flatten_ok())
    }

    /// The highest key.
    pub(crate) fn last_key(self, table: &impl ReadableTable<Bytes, Bytes>) -> Result<Option<Vec<u8>>, StorageError> {
        let pack = table.last()?;
        Ok(pack.and_then(|(_, pack)| self.rows(pack.value()).map(|(key, _)| key.to_vec()).max()))
    }

    /// Makes changes, which come in the order of their keys.
    pub(crate) fn change(
        self,
        table: &mut Table<'_, Bytes, Bytes>,
        mut changes: &[Change<'_>],
    ) -> Result<(), StorageError> {
        while let Some((first, _)) = changes.first() {
            let Place { key, pack, next } = Place::of(table, first)?;
            let end = next
                .as_ref()
                .map_or(changes.len(), |next| changes.iter().take_while(|(key, _)| order(key, next).is_lt()).count());
            let (here, later) = changes.split_at(end);
            changes = later;
            let changed = self.changed(&pack, here);
            let packs = changed.chunks(self.pack_bytes(changed.len(), here.len(), next.is_none()));
            // Under a damaged key, all rows of a pack would stand where nobody looks for them.
            let mut packs = packs.map(|pack| (self.first_whole(pack).unwrap_or(&pack[..self.key]), pack)).peekable();
            if packs.peek().is_none_or(|(first, _)| *first != key) {
                table.remove(&key[..])?;
            }
            for (key, pack) in packs {
                table.insert(key, pack)?;
            }
        }
        Ok(())
    }

    /// The rows of a pack after some changes.
    fn changed(self, pack: &[u8], changes: &[Change<'_>]) -> Vec<u8> {
        let row = self.key + self.stored;
        // They are, unless a key is damaged.
        if !self.rows(pack).is_sorted_by(|(one, _), (next, _)| order(one, next).is_le()) {
            return self.changed(&pack.chunks_exact(row).sorted().flatten().copied().collect_vec(), changes);
        }
        let mut changed = Vec::with_capacity(pack.len() + changes.len() * row);
        let mut rest = &pack[..pack.len() - pack.len() % row];
        for (key, value) in changes {
            let mut below = 0;
            while below < rest.len() && order(&rest[below..][..self.key], key).is_lt() {
                below += row;
            }
            changed.extend_from_slice(&rest[..below]);
            let is_there = below < rest.len() && order(&rest[below..][..self.key], key).is_eq();
            rest = &rest[below + usize::from(is_there) * row..];
            if let Some(value) = value {
                assert_eq!((key.len(), value.len() + 4), (self.key, self.stored), "rows are of one length");
                let start = changed.len();
                changed.extend_from_slice(key);
                changed.extend_from_slice(value);
                changed.extend_from_slice(&checksum(self.of, [&changed[start..]]));
            }
        }
        changed.extend_from_slice(rest);
        changed
    }

    /// Into packs of what length so many bytes are divided, in which so many rows have changed.
    fn pack_bytes(self, bytes: usize, changes: usize, are_last: bool) -> usize {
        // Where every page would be written anyway, several cost little more than one. A change that comes alone parts them again.
        let is_busy = changes >= BUSY_CHANGES * bytes.div_ceil(PACK_BYTES_MAX);
        let row = self.key + self.stored;
        let (rows, rows_max) = (bytes / row, if is_busy { BUSY_PACK_BYTES_MAX } else { PACK_BYTES_MAX } / row);
        // Keys in order of time come behind all others, and none comes between them later: no room is left there.
        match are_last {
            true => rows_max * row,
            false => rows.div_ceil(rows.div_ceil(rows_max).max(1)).max(1) * row,
        }
    }

    fn rows(self, pack: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
        pack.chunks_exact(self.key + self.stored).map(move |row| row.split_at(self.key))
    }
}

/// The pack that a row belongs to. In an empty table it has no key, and no rows.
#[derive(Default)]
struct Place {
    key: Vec<u8>,
    pack: Vec<u8>,
    /// The key of the next one.
    next: Option<Vec<u8>>,
}

impl Place {
    fn of(table: &Table<'_, Bytes, Bytes>, key: &[u8]) -> Result<Place, StorageError> {
        let mut packs = table.range::<&[u8]>(..=key)?;
        // What comes before all others joins the first.
        let pack = match packs.next_back().transpose()? {
            Some(pack) => Some(pack),
            None => table.first()?,
        };
        let Some((key, pack)) = pack else { return Ok(Place::default()) };
        let after = (Bound::Excluded(key.value()), Bound::Unbounded);
        let next = table.range::<&[u8]>(after)?.next().transpose()?;
        let next = next.map(|(key, _)| key.value().to_vec());
        Ok(Place { key: key.value().to_vec(), pack: pack.value().to_vec(), next })
    }
}

/// With its key and what redb adds, it fills a page.
const PACK_BYTES_MAX: usize = 3_600;
/// Eight pages, where so many rows change at once for each.
const BUSY_PACK_BYTES_MAX: usize = 32_600;
const BUSY_CHANGES: usize = 3;

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use redb::backends::InMemoryBackend;
    use redb::{Builder, ReadableTableMetadata, TableDefinition};

    use super::*;

    const TABLE: TableDefinition<'static, Bytes, Bytes> = TableDefinition::new("recorded");

    fn packed() -> Packed {
        Of::Recorded.packed().unwrap()
    }

    fn key(number: u16) -> Vec<u8> {
        [&number.to_be_bytes()[..], &[0; 14]].concat()
    }

    /// Makes changes to the rows of these numbers: each has its own value, or is removed.
    fn change(table: &mut Table<'_, Bytes, Bytes>, numbers: impl Iterator<Item = u16>, value: Option<[u8; 8]>) {
        let keys: Vec<Vec<u8>> = numbers.map(key).collect();
        let value = value.as_ref().map(|value| &value[..]);
        packed().change(table, &keys.iter().map(|key| (&key[..], value)).collect::<Vec<_>>()).unwrap();
    }

    fn in_table(test: impl FnOnce(&mut Table<'_, Bytes, Bytes>)) {
        let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
        let write = database.begin_write().unwrap();
        test(&mut write.open_table(TABLE).unwrap());
    }

    fn within(table: &Table<'_, Bytes, Bytes>, range: (Bound<&[u8]>, Bound<&[u8]>)) -> Vec<Row> {
        packed().between(table, range).unwrap().map(Result::unwrap).collect()
    }

    proptest! {
        #[test]
        fn rows_are_found_as_if_each_stood_alone(
            changes in prop::collection::vec((prop::collection::btree_set(0_u16..2_000, 0..400), any::<bool>()), 1..12),
            range in (0_u16..2_000, 0_u16..2_000),
        ) {
            in_table(|table| {
                let mut expected = BTreeMap::new();
                for (turn, (numbers, are_removed)) in (0_u64..).zip(changes) {
                    let value = (!are_removed).then_some(turn.to_be_bytes());
                    change(table, numbers.iter().copied(), value);
                    for key in numbers.into_iter().map(key) {
                        let stored = value.map(|value| [&value[..], &checksum(Of::Recorded, [&key, &value])].concat());
                        match stored {
                            Some(stored) => drop(expected.insert(key, stored)),
                            None => drop(expected.remove(&key)),
                        }
                    }
                }
                let all: Vec<Row> = expected.clone().into_iter().collect();
                assert_eq!(within(table, (Bound::Unbounded, Bound::Unbounded)), all);
                assert_eq!(packed().last_key(table).unwrap(), all.last().map(|(key, _)| key.clone()));
                let (start, end) = (key(range.0.min(range.1)), key(range.0.max(range.1)));
                assert_eq!(packed().get(table, &start).unwrap(), expected.get(&start).cloned());
                let range = (Bound::Excluded(&start[..]), Bound::Included(&end[..]));
                if start < end {
                    let expected = expected.into_iter().filter(|(key, _)| RangeBounds::<[u8]>::contains(&range, &key[..]));
                    assert_eq!(within(table, range), expected.collect::<Vec<_>>());
                }
            });
        }
    }

    #[test]
    fn rows_that_come_in_the_order_of_their_keys_fill_every_page() {
        in_table(|table| {
            for first in (0..60_000).step_by(1_000) {
                change(table, first..first + 1_000, Some([0; 8]));
            }
            assert_eq!(table.len().unwrap(), 60_000_u64.div_ceil(32_600 / 28));
        });
    }

    #[test]
    fn a_long_pack_stays_while_many_of_its_rows_change_and_is_parted_into_pages_by_one_alone() {
        in_table(|table| {
            change(table, 0..1_000, Some([0; 8]));
            change(table, (0..1_000).step_by(10), Some([1; 8]));
            assert_eq!(table.len().unwrap(), 1);
            change(table, [500].into_iter(), Some([2; 8]));
            assert_eq!(table.len().unwrap(), 1_000_u64.div_ceil(3_600 / 28));
            assert_eq!(within(table, (Bound::Unbounded, Bound::Unbounded)).len(), 1_000);
        });
    }

    #[test]
    fn a_key_that_damage_has_made_low_takes_no_rows_with_it_when_their_pack_is_written() {
        in_table(|table| {
            (0..300).for_each(|number| change(table, [number].into_iter(), Some([0; 8])));
            let mut pack = table.last().unwrap().unwrap().1.value().to_vec();
            pack[10 * 28] ^= 1;
            table.insert(&key(256)[..], &pack[..]).unwrap();
            change(table, [300].into_iter(), Some([0; 8]));
            for number in (0..=300).filter(|number| *number != 266) {
                assert!(packed().get(table, &key(number)).unwrap().is_some(), "{number}");
                assert_eq!(packed().next_key(table, &key(number)).unwrap(), Some(key(number)));
            }
        });
    }

    #[test]
    fn a_row_whose_key_is_damaged_hides_no_other_and_can_be_removed() {
        in_table(|table| {
            change(table, 0..100, Some([0; 8]));
            let mut pack = table.first().unwrap().unwrap().1.value().to_vec();
            pack[50 * 28] ^= 0x80;
            table.insert(&key(0)[..], &pack[..]).unwrap();
            for number in (0..100).filter(|number| *number != 50) {
                assert!(packed().get(table, &key(number)).unwrap().is_some(), "{number}");
                assert_eq!(packed().next_key(table, &key(number)).unwrap(), Some(key(number)));
            }
            change(table, [50 | 0x8000].into_iter(), None);
            change(table, [50].into_iter(), Some([0; 8]));
            assert_eq!(within(table, (Bound::Unbounded, Bound::Unbounded)).len(), 100);
            assert!(packed().get(table, &key(50 | 0x8000)).unwrap().is_none());
        });
    }
}
