//! Tells a caller's retry from a first send, where the ledger's answer does not.
//!
//! A node forwards a request again when the leader changes, and the ledger then calls it repeated. A rejection looks the same
//! however often it is given.

use std::collections::{HashMap, HashSet};

use bulla_client::Time;
use bulla_ledger::{RecordId, Rejection, Transfer};
use bulla_node::{Answer, Entry, Ledger, Node};
use uuid::Uuid;

use super::app::{App, Length};
use super::errors::{ApiError, Cause};

/// What is noted of a request before it is submitted.
pub(super) struct Sent {
    record_id: RecordId,
    /// Its salt was drawn for this very request.
    payload_commit: Option<[u8; 32]>,
}

impl From<&Transfer> for Sent {
    fn from(transfer: &Transfer) -> Sent {
        Sent { record_id: transfer.record_id, payload_commit: transfer.payload_commit }
    }
}

/// When the rejections among some answers were first given, if that was before this request; by the index of the answer.
#[derive(Default)]
pub(super) struct Earlier(HashMap<usize, Time>);

impl Earlier {
    pub(super) fn error(&self, index: usize, rejection: Rejection) -> ApiError {
        self.0.get(&index).map_or(Cause::Rejected(rejection), |time| Cause::RejectedBefore(rejection, *time)).into()
    }
}

/// The time up to which a rejection is of an earlier request; to be taken before submitting.
pub(super) fn before(node: &Node) -> Option<u64> {
    let applied_us = match node.ledger().applied_time_us() {
        0 => node.ledger().last_time_us(),
        applied_us => applied_us,
    };
    // While the ledger's time is ahead it stands still, and tells nothing.
    (applied_us < node.now_us()).then_some(applied_us)
}

/// Clears `repeated` where this very request made the record, and finds the rejections that are repeated. `made` are the ids
/// that this node chose. What cannot be looked up stays as the ledger said it.
pub(super) async fn settle(
    app: &App,
    before_us: Option<u64>,
    sent: Vec<Sent>,
    made: &[Uuid],
    answers: &mut [Answer],
) -> Earlier {
    let is_plain = |answer: &Answer| matches!(answer, Answer::Recorded { repeated: false, .. });
    if answers.iter().all(is_plain) {
        return Earlier::default();
    }
    let made: HashSet<&Uuid> = made.iter().collect();
    let mut unclear = Vec::new();
    for (index, (sent, answer)) in sent.into_iter().zip(answers.iter_mut()).enumerate() {
        let is_ours = made.contains(&sent.record_id.0);
        match answer {
            Answer::Recorded { repeated, .. } if is_ours => *repeated = false,
            Answer::Recorded { repeated: true, .. } if sent.payload_commit.is_some() => {
                unclear.push((index, sent, None))
            }
            Answer::Rejected { rejection } if !is_ours => unclear.push((index, sent, Some(*rejection))),
            _ => {}
        }
    }
    let length = if unclear.len() <= 1 { Length::Short } else { Length::Long };
    let look_up = move |_: &Node, ledger: &Ledger| {
        let (mut first_sends, mut earlier) = (Vec::new(), Earlier::default());
        for (index, sent, answered) in unclear {
            match ledger.record(sent.record_id)?.map(|found| found.entry) {
                Some(Entry::Recorded(record)) if record.transfer.payload_commit == sent.payload_commit => {
                    first_sends.push(index);
                }
                Some(Entry::Refused { rejection, time_us, .. })
                    if answered == Some(rejection) && Some(time_us) <= before_us =>
                {
                    earlier.0.insert(index, Time::from_micros(time_us));
                }
                _ => {}
            }
        }
        Ok((first_sends, earlier))
    };
    let (first_sends, earlier) = app.read_of(length, look_up).await.unwrap_or_default();
    for index in first_sends {
        if let Answer::Recorded { repeated, .. } = &mut answers[index] {
            *repeated = false;
        }
    }
    earlier
}

#[cfg(test)]
mod tests {
    use bulla_ledger::{PartyId, Payload};
    use bulla_node::Item;

    use super::super::routes::app;
    use super::*;

    #[tokio::test]
    async fn a_request_that_the_node_itself_sent_twice_is_not_called_repeated() {
        let directory = tempfile::tempdir().unwrap();
        let node = Node::single(directory.path()).await.unwrap();
        let app = app(node, Default::default(), Default::default(), Default::default());
        let id = Uuid::now_v7();
        let item = |salt| {
            let payload = Payload { salt: [salt; 32], bytes: b"{}".to_vec() };
            Item {
                transfer: Transfer::enroll(RecordId(id), PartyId(id)).with_payload(&payload),
                payload: Some(payload),
            }
        };
        app.node.submit(item(1)).await.unwrap();
        let is_repeated = async |item: Item, made: &[Uuid]| {
            let sent = vec![Sent::from(&item.transfer)];
            let mut answers = [app.node.submit(item).await.unwrap()];
            settle(&app, None, sent, made, &mut answers).await;
            matches!(answers, [Answer::Recorded { repeated: true, .. }])
        };
        assert!(!is_repeated(item(1), &[]).await, "the salt is this request's");
        assert!(!is_repeated(item(2), &[id]).await, "the id is this node's");
        assert!(is_repeated(item(2), &[]).await, "a caller's retry gets a new salt");
    }
}
