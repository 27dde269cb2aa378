//! The rows of assets that some tables changed. They are long, so they stay where they were put, and only their keys are merged.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bulla_ledger::{Asset, PartyId};

use crate::sorted::{Between, Sorted};

/// Each as it was last, and with whom it was before the first of these tables.
#[derive(Debug)]
pub(crate) struct AssetRows {
    spans: Sorted<16, Span>,
    /// What each table changed, by the last bits of its height.
    tables: BTreeMap<u32, Arc<Vec<Changed>>>,
}

/// What a table made of an asset, and its owner and holder before.
#[derive(Debug, Clone, Copy)]
struct Changed {
    row: [u8; Asset::LEN],
    was_with: [PartyId; 2],
}

/// The first and the last change of an asset.
#[derive(Debug, Clone, Copy)]
struct Span {
    first: At,
    last: At,
}

#[derive(Debug, Clone, Copy)]
struct At {
    table: u32,
    place: u32,
}

impl AssetRows {
    /// Those that the table of `height` changed; `was_with` is given the place of each among them.
    pub(crate) fn new(height: u64, rows: &[Asset], was_with: impl Fn(usize) -> [PartyId; 2]) -> Self {
        let keys = Vec::from_iter(rows.iter().map(|row| *row.asset_id.as_bytes()));
        let sorted = Sorted::new(&keys, |place| Changed { row: rows[place].encode(), was_with: was_with(place) });
        let table = height as u32;
        let (spans, changed) = sorted.with_values(|place| {
            let at = At { table, place: place as u32 };
            Span { first: at, last: at }
        });
        Self { spans, tables: [(table, Arc::new(changed))].into() }
    }

    /// These rows, and over them newer ones.
    pub(crate) fn and(&self, newer: &Self) -> Self {
        let spans = self.spans.and(&newer.spans, |older, newer| Span { first: older.first, ..newer });
        let tables = self.tables.iter().chain(&newer.tables).map(|(table, changed)| (*table, Arc::clone(changed)));
        Self { spans, tables: tables.collect() }
    }

    /// How many assets there are.
    pub(crate) fn len(&self) -> usize {
        self.spans.len()
    }

    /// How many rows are in memory for them: one for each table that changed one.
    pub(crate) fn kept(&self) -> usize {
        self.tables.values().map(|changed| changed.len()).sum()
    }

    /// How many tables they are of.
    pub(crate) fn tables(&self) -> usize {
        self.tables.len()
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.spans.get(key).map(|span| &self.changed(span.last).row[..])
    }

    pub(crate) fn places(&self, range: Between<'_>) -> Range<usize> {
        self.spans.places(range)
    }

    /// The rows at those of these places that there are.
    pub(crate) fn at(&self, places: Range<usize>) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.spans.at(places).map(|(key, span)| (key, &self.changed(span.last).row[..]))
    }

    /// Every asset as it is, and its owner and holder before.
    pub(crate) fn each(&self) -> impl Iterator<Item = (Asset, [PartyId; 2])> {
        self.spans.at(0..self.len()).map(|(_, span)| {
            let asset = Asset::decode(&self.changed(span.last).row).expect("it was encoded here");
            (asset, self.changed(span.first).was_with)
        })
    }

    fn changed(&self, at: At) -> &Changed {
        &self.tables[&at.table][at.place as usize]
    }
}
