//! What was asked for after something else had been answered stands behind it.

use super::Looked;
use crate::clients::{Acknowledged, Told};

#[derive(Default)]
pub struct Order {
    /// For each answer that was looked at: of it and all earlier ones, the one that stands last.
    last: Vec<Acknowledged>,
}

impl Order {
    /// Looks at the answers that are new.
    pub fn look(&mut self, told: &Told) -> Looked {
        let new = &told.acknowledged[self.last.len()..];
        for one in new {
            let earlier = told.acknowledged.partition_point(|other| other.answered < one.sent);
            if let Some(behind) = self.last[..earlier].last().filter(|last| last.leaf_index > one.leaf_index) {
                return Err(format!("order: {one:?} stands before {behind:?}, which was answered earlier"));
            }
            self.last.push(*self.last.last().filter(|last| last.leaf_index > one.leaf_index).unwrap_or(one));
        }
        Ok(new.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use bulla_ledger::RecordId;
    use uuid::Uuid;

    use super::*;

    /// When each was sent and answered, in the order in which they stand.
    fn check(calls: &[(u64, u64)]) -> Looked {
        let one = |(leaf_index, &(sent, answered)): (u64, &(u64, u64))| {
            let record_id = RecordId(Uuid::from_u128(leaf_index.into()));
            Acknowledged { record_id, leaf_index, sent, answered }
        };
        let mut acknowledged: Vec<_> = (0..).zip(calls).map(one).collect();
        acknowledged.sort_by_key(|one| one.answered);
        Order::default().look(&Told { acknowledged, ..Told::default() })
    }

    /// No bug that is planted in a server breaks this promise, so it is shown here that a broken one is told.
    #[test]
    fn only_what_was_asked_for_before_an_answer_may_stand_before_it() {
        assert_eq!(check(&[(5, 20), (0, 10), (15, 30)]), Ok(3));
        assert!(check(&[(11, 20), (12, 13), (0, 10)]).unwrap_err().starts_with("order: "));
        assert!(check(&[(0, 12), (13, 20), (0, 10)]).is_err(), "also behind an answer that stands before it");
    }
}
