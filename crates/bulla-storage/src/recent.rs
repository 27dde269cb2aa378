//! Facts that were looked up lately: most requests are about what others were about a moment ago.

use std::cell::RefCell;

use bulla_ledger::{
    Asset, AssetId, Class, ClassId, Party, PartyId, Position, Prior, RecordId, Row, Source, Subject, Transfer,
};

use crate::changed_rows::{ChangedRows, Keyed, TOGETHER};
use crate::error::StorageError;
use crate::layers::{Base, returned};

/// Rows as the last closed table left them, those that were asked for lately.
#[derive(Debug, Default)]
pub(crate) struct Recent {
    assets: Kept<Asset>,
    positions: Kept<Position>,
    parties: Kept<Party>,
}

impl Recent {
    /// A table closes that changed these rows.
    pub(crate) fn close(&mut self, rows: &ChangedRows) {
        self.assets.put_all(rows.assets.rows());
        self.positions.put_all(rows.positions.rows());
        self.parties.put_all(rows.parties.rows());
    }

    /// As [`ChangedRows::fetch`].
    fn fetch<'a>(&self, transfers: impl Iterator<Item = &'a Transfer> + Clone) {
        // Where there are few, a table soon has them all itself.
        if self.positions.rows.rows().len() > FEW_POSITIONS {
            self.positions.rows.fetch_positions(transfers.clone());
        }
        let unique = transfers.filter(|transfer| !transfer.quantity_asset);
        self.assets.rows.fetch(unique.clone().map(|transfer| transfer.asset_id));
        self.parties.rows.fetch(unique.map(|transfer| transfer.to));
    }
}

/// What was so when the last table closed, and what is looked up of it.
pub(crate) struct Known<'a, B> {
    pub(crate) recent: RefCell<&'a mut Recent>,
    pub(crate) below: B,
}

impl<B> Known<'_, B> {
    /// A row that is kept, or else found below and kept from now on.
    #[inline(always)]
    fn row<V: Row>(
        &self,
        key: V::Key,
        fact: &mut Option<V>,
        kept: impl Fn(&mut Recent) -> &mut Kept<V>,
        below: impl FnOnce() -> Result<Option<V>, StorageError>,
    ) -> Result<(), StorageError> {
        let mut recent = self.recent.borrow_mut();
        let kept = kept(&mut recent);
        match kept.rows.get(key) {
            Some(row) => *fact = Some(*row),
            None => *fact = below()?.inspect(|row| kept.put(*row)),
        }
        Ok(())
    }
}

impl<B: Base> Source for Known<'_, B> {
    type Error = StorageError;

    fn prior(&self, record_id: RecordId) -> Result<Option<Prior>, StorageError> {
        self.below.prior(record_id)
    }

    fn subject(&self, record_id: RecordId) -> Result<Option<Subject>, StorageError> {
        self.below.subject(record_id)
    }

    fn asset(&self, asset_id: AssetId) -> Result<Option<Asset>, StorageError> {
        returned(|fact| self.asset_into(asset_id, fact))
    }

    fn position(&self, asset_id: AssetId, party_id: PartyId) -> Result<Option<Position>, StorageError> {
        returned(|fact| self.position_into(asset_id, party_id, fact))
    }

    #[inline(always)]
    fn asset_into(&self, asset_id: AssetId, fact: &mut Option<Asset>) -> Result<(), StorageError> {
        self.row(asset_id, fact, |recent| &mut recent.assets, || self.below.asset(asset_id))
    }

    #[inline(always)]
    fn position_into(
        &self,
        asset_id: AssetId,
        party_id: PartyId,
        fact: &mut Option<Position>,
    ) -> Result<(), StorageError> {
        self.row((asset_id, party_id), fact, |recent| &mut recent.positions, || self.below.position(asset_id, party_id))
    }

    #[inline(always)]
    fn party(&self, party_id: PartyId) -> Result<Option<Party>, StorageError> {
        returned(|fact| self.row(party_id, fact, |recent| &mut recent.parties, || self.below.party(party_id)))
    }

    fn class(&self, class_id: ClassId) -> Result<Option<Class>, StorageError> {
        self.below.class(class_id)
    }
}

impl<B: Base> Base for Known<'_, B> {
    #[inline(always)]
    fn is_spent(&self, record_id: RecordId) -> Result<bool, StorageError> {
        self.below.is_spent(record_id)
    }

    fn fetch<'a>(&self, transfers: impl Iterator<Item = &'a Transfer> + Clone) {
        self.recent.borrow().fetch(transfers);
    }
}

/// At most `MAX` rows. Then a new one takes the place of the one that came first, and if that is still asked for it is looked
/// up once more: cheaper than noting for each when it was last asked for.
#[derive(Debug)]
struct Kept<T, const MAX: usize = ROWS_MAX> {
    rows: Keyed<T>,
    oldest: u32,
}

impl<T: Row, const MAX: usize> Kept<T, MAX> {
    fn put_all(&mut self, rows: &[T]) {
        for rows in rows.chunks(TOGETHER) {
            self.rows.fetch(rows.iter().map(T::key));
            rows.iter().for_each(|row| self.put(*row));
        }
    }

    fn put(&mut self, row: T) {
        if self.rows.rows().len() < MAX || self.rows.get(row.key()).is_some() {
            self.rows.put(row);
        } else {
            self.rows.put_at(self.oldest, row);
            self.oldest = (self.oldest + 1) % MAX as u32;
        }
    }
}

impl<T, const MAX: usize> Default for Kept<T, MAX> {
    fn default() -> Self {
        Self { rows: Keyed::default(), oldest: 0 }
    }
}

const FEW_POSITIONS: usize = 1 << 15;
/// Of each kind: 224 MiB for assets, when there are that many.
const ROWS_MAX: usize = 1 << 21;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_rows_give_way_and_what_is_changed_is_never_seen_as_it_was() {
        let party = |(id, leaf_index)| Party { party_id: PartyId::from_bytes([id; 16]), leaf_index };
        let mut kept = Kept::<Party, 3>::default();
        kept.put_all(&[(1, 0), (2, 0), (3, 0), (3, 1), (4, 0), (1, 1)].map(party));
        assert_eq!(kept.rows.least(9, |_| true), [(1, 1), (3, 1), (4, 0)].map(party));
        kept.put_all(&[(5, 0), (6, 0)].map(party));
        assert_eq!(kept.rows.least(9, |_| true), [(1, 1), (5, 0), (6, 0)].map(party));
    }
}
