//! Some of the transfers that were recorded, for readers who ask for receipts.

use bulla_ledger::RecordId;
use tokio::sync::watch;

use super::choice::Chance;

/// A transfer of each request.
#[derive(Default)]
pub(super) struct Sample(watch::Sender<Ids>);

#[derive(Default)]
struct Ids {
    /// The height of the first table that is not known to be sealed.
    unsealed_from: u64,
    /// Each with its height.
    unsealed: Vec<(u64, RecordId)>,
    sealed: Vec<RecordId>,
}

impl Sample {
    /// This one is in the table of this height, or in an earlier one.
    pub(super) fn recorded(&self, record_id: RecordId, height: u64) {
        self.0.send_modify(|ids| match height < ids.unsealed_from {
            true => ids.sealed.push(record_id),
            false => ids.unsealed.push((height, record_id)),
        });
    }

    /// All tables up to this height are sealed.
    pub(super) fn sealed(&self, height: u64) {
        self.0.send_modify(|Ids { unsealed_from, unsealed, sealed }| {
            *unsealed_from = height + 1;
            sealed.extend(unsealed.extract_if(.., |(its, _)| *its <= height).map(|(_, record_id)| record_id));
        });
    }

    /// Any that is sealed, as soon as one is.
    pub(super) async fn any(&self, chance: &mut Chance) -> RecordId {
        let mut ids = self.0.subscribe();
        let ids = ids.wait_for(|ids| !ids.sealed.is_empty()).await.expect("the sender is here");
        ids.sealed[chance.below(ids.sealed.len() as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use futures::FutureExt;

    use super::*;

    #[test]
    fn all_that_is_sealed_is_asked_for_and_nothing_else_whether_its_seal_or_its_answer_comes_first() {
        let (sample, mut chance) = (Sample::default(), Chance::new(1));
        let id = |number| RecordId::from_bytes([number; 16]);
        let mut asked = || BTreeSet::from_iter((0..100).filter_map(|_| sample.any(&mut chance).now_or_never()));
        [(1, 4), (2, 6)].into_iter().for_each(|(number, height)| sample.recorded(id(number), height));
        assert_eq!(asked(), [].into());
        sample.sealed(5);
        sample.recorded(id(3), 5);
        assert_eq!(asked(), [id(1), id(3)].into());
    }
}
