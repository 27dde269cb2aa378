//! Gaps between the record ids that are spent: ids that follow each other fall into the same one, and one look serves all.
//!
//! ```text
//!  spent:  ●●●●●●●●●●●●●●●●●●●            ●                              ●
//!  new:                       ○○○○○○○○    └ of a clock that is ahead     └ random
//! ```
//! That a new id is above all others says as much for nothing, but only until one of those two is recorded.

use std::ops::Range;
use std::sync::Mutex;

use crate::contain::contain;
use crate::error::StorageError;
use crate::rows::Rows;
use crate::tables::Of;

/// Record ids, as numbers, of which some rows have none: from the last one that was looked for up to the next that is there.
#[derive(Default)]
pub(crate) struct Gap(Mutex<Range<u128>>);

/// Whether a record id is known to have no row, among the recorded or the refused.
pub(crate) fn is_in_a_gap(rows: &impl Rows, key: &[u8; 16]) -> Result<bool, StorageError> {
    let id = u128::from_be_bytes(*key);
    let mut gap = rows.gap().0.lock().expect("what redb panics with is contained");
    if !gap.contains(&id) {
        let end = |of| {
            // A key of another length is damaged, and nothing is known then.
            let number = |next: Vec<u8>| next.try_into().map_or(id, u128::from_be_bytes);
            contain(rows.path(), || Ok(rows.next_key(of, key)?.map_or(u128::MAX, number)))
        };
        *gap = id..end(Of::Recorded)?.min(end(Of::Refused)?);
    }
    Ok(gap.contains(&id))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use proptest::prelude::*;
    use redb::Builder;
    use redb::backends::InMemoryBackend;

    use super::*;
    use crate::changes::Changes;
    use crate::rows::summed;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn an_id_is_in_a_gap_unless_it_has_a_row_whatever_was_asked_and_put_before(
            turns in prop::collection::vec((prop::collection::btree_set(0_u128..1_000, 0..300), any::<bool>()), 1..6),
            asked in prop::collection::vec(0_u128..1_001, 50),
        ) {
            let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
            let mut spent = BTreeSet::new();
            let changed = Changes::commit(&database, Path::new("nowhere"), |changes| {
                for (ids, are_refused) in turns {
                    let rows = Vec::from_iter(ids.iter().map(|id| (id.to_be_bytes(), [0; 8])));
                    changes.put_all(if are_refused { Of::Refused } else { Of::Recorded }, &rows)?;
                    spent.extend(ids);
                    // It ends where it begins, so that the gap of the turn before is met again.
                    for id in asked.iter().copied().chain(0..=1_000).chain([asked[0]]) {
                        assert_eq!(is_in_a_gap(changes, &id.to_be_bytes())?, !spent.contains(&id), "{id}");
                    }
                }
                Ok(())
            });
            changed.unwrap();
        }
    }

    /// As when a bit of it has flipped, redb has the row of 20 under the key 52. Any rows between would be missed.
    #[test]
    fn a_damaged_key_is_not_the_end_of_a_gap() {
        for of in [Of::Recorded, Of::Refused] {
            let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
            let key = 20_u128.to_be_bytes();
            let row = [if of.packed().is_some() { &key[..] } else { &[] }, &summed(of, &key, &[0; 8])].concat();
            let write = database.begin_write().unwrap();
            write.open_table(of.definition()).unwrap().insert(&52_u128.to_be_bytes()[..], &row[..]).unwrap();
            write.commit().unwrap();
            let asked = |changes: &mut Changes<'_>| is_in_a_gap(changes, &10_u128.to_be_bytes());
            assert!(!Changes::commit(&database, Path::new("nowhere"), asked).unwrap(), "{of:?}");
        }
    }

    #[test]
    fn one_look_tells_of_all_ids_up_to_the_next_that_is_spent() {
        let database = Builder::new().create_with_backend(InMemoryBackend::new()).unwrap();
        let gaps = Changes::commit(&database, Path::new("nowhere"), |changes| {
            for (id, of) in [(5_u128, Of::Recorded), (1 << 100, Of::Recorded), (1 << 50, Of::Refused)] {
                changes.put(of, &id.to_be_bytes(), &[0; 8])?;
            }
            Ok([0_u128, 6, 7, 1 << 60].map(|id| {
                assert!(is_in_a_gap(changes, &id.to_be_bytes()).unwrap());
                changes.gap().0.lock().unwrap().clone()
            }))
        });
        assert_eq!(gaps.unwrap(), [0..5, 6..1 << 50, 6..1 << 50, 1 << 60..1 << 100]);
    }
}
