//! What was asked for after something else had been answered stands behind it.

use super::Looked;
use crate::clients::{Acknowledged, Told};

pub fn check(told: &mut Told) -> Looked {
    told.acknowledged.sort_by_key(|one| one.leaf_index);
    let mut latest: Option<Acknowledged> = None;
    for one in &told.acknowledged {
        if let Some(before) = latest.filter(|before| one.answered < before.sent) {
            return Err(format!("order: {before:?} stands before {one:?}, which was answered earlier"));
        }
        latest = latest.into_iter().chain([*one]).max_by_key(|one| one.sent);
    }
    Ok(told.acknowledged.len() as u64)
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
        super::check(&mut Told { acknowledged: (0..).zip(calls).map(one).collect(), ..Told::default() })
    }

    /// No bug that is planted in a server breaks this promise, so it is shown here that a broken one is told.
    #[test]
    fn only_what_was_asked_for_before_an_answer_may_stand_before_it() {
        assert_eq!(check(&[(5, 20), (0, 10), (15, 30)]), Ok(3));
        assert!(check(&[(11, 20), (12, 13), (0, 10)]).unwrap_err().starts_with("order: "));
    }
}
