//! The bytes of one file: as they are read, as they are durable, and as a power cut tears them.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use super::contents::{Edit, FileNumber, Part, Undecided};

#[derive(Debug, Clone, Default)]
pub(super) struct File {
    pub(super) seen: Arc<Vec<u8>>,
    pub(super) durable: Arc<Vec<u8>>,
    /// Since the last fsync, in order.
    pub(super) unsynced: Vec<Edit>,
}

impl File {
    pub(super) fn new(bytes: Arc<Vec<u8>>) -> Self {
        Self { seen: bytes.clone(), durable: bytes, unsynced: Vec::new() }
    }

    pub(super) fn edit(&mut self, edit: &Edit) {
        edit.apply(Arc::make_mut(&mut self.seen));
        self.unsynced.push(edit.clone());
    }

    pub(super) fn sync(&mut self) {
        let unsynced = mem::take(&mut self.unsynced);
        if !unsynced.is_empty() {
            let durable = Arc::make_mut(&mut self.durable);
            unsynced.iter().for_each(|edit| edit.apply(durable));
        }
    }

    /// What is on the disk when only some of what was not synced has come there.
    pub(super) fn torn(
        &self,
        file: FileNumber,
        sector: u64,
        share: &mut impl FnMut(Undecided) -> usize,
    ) -> Arc<Vec<u8>> {
        if self.unsynced.is_empty() {
            return self.durable.clone();
        }
        // Memory is written sector by sector, each as it is at that moment: with the first few of its changes.
        let (mut changes, mut other) = (BTreeMap::<u64, usize>::new(), BTreeSet::new());
        for (start, piece) in self.unsynced.iter().flat_map(|edit| edit.sectors(sector)) {
            *changes.entry(start).or_default() += 1;
            other.extend(Some(start).filter(|_| !piece.stands_in(&self.durable)));
        }
        let given = self.unsynced.iter().filter_map(Edit::length);
        let shortest = given.clone().fold(self.durable.len() as u64, u64::min);
        for (&start, count) in &mut changes {
            let (lengthens, is_as_before) = (start + sector > shortest, !other.contains(&start));
            let what = Part::Sector { file, start, lengthens, is_as_before };
            *count = share(Undecided { what, changes: *count });
        }
        let lengths = share(Undecided { what: Part::Length(file), changes: given.count() });
        let (mut bytes, mut length, mut lengths_seen) = (self.durable.to_vec(), self.durable.len() as u64, 0);
        for edit in &self.unsynced {
            if let Edit::SetLen(to) = edit {
                length = *to;
                lengths_seen += 1;
                if lengths_seen <= lengths {
                    edit.apply(&mut bytes);
                }
            }
            for (start, piece) in edit.sectors(sector) {
                let left = changes.get_mut(&start).expect("counted above");
                if *left > 0 {
                    *left -= 1;
                    // Bytes past the end are there only if the file has become so long before.
                    if piece.end() > bytes.len() as u64 {
                        bytes.resize(length.max(piece.end()) as usize, 0);
                    }
                    piece.apply(&mut bytes);
                }
            }
            length = length.max(edit.end());
        }
        Arc::new(bytes)
    }
}

impl Edit {
    pub(super) fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::SetLen(length) => bytes.resize(*length as usize, 0),
            Self::Write(at, data) => {
                let (start, end) = (*at as usize, self.end() as usize);
                if bytes.len() < end {
                    bytes.resize(end, 0);
                }
                bytes[start..end].copy_from_slice(data);
            }
        }
    }

    /// Where the sectors begin that it writes, and what of it goes there.
    fn sectors(&self, sector: u64) -> Vec<(u64, Edit)> {
        let Self::Write(at, data) = self else { return Vec::new() };
        let mut sectors = Vec::new();
        let mut start = *at;
        while start < self.end() {
            let begins = start - start % sector;
            let end = self.end().min(begins + sector);
            let piece = &data[(start - at) as usize..(end - at) as usize];
            sectors.push((begins, Edit::Write(start, piece.into())));
            start = end;
        }
        sectors
    }

    fn stands_in(&self, bytes: &[u8]) -> bool {
        matches!(self, Self::Write(at, data) if bytes.get(*at as usize..).is_some_and(|rest| rest.starts_with(data)))
    }

    fn length(&self) -> Option<u64> {
        if let Self::SetLen(length) = self { Some(*length) } else { None }
    }

    /// Where what it writes ends.
    fn end(&self) -> u64 {
        match self {
            Self::Write(at, data) => at + data.len() as u64,
            Self::SetLen(_) => 0,
        }
    }
}
