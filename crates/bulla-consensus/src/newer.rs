//! Entries of a newer leader that this release could not apply: refused before they are in the log.
//!
//! Once such an entry is committed here, applying it stops the server, at every start anew. Refused by a majority, it is
//! never committed, and the others go on without it as soon as the newer server has stopped. So a leader uses a new form of
//! its own accord only when all have said that they read it.

use std::sync::atomic::Ordering;

use openraft::async_runtime::watch::WatchReceiver;

use crate::command;
use crate::engine::Engine;
use crate::transport::NodeId;
use crate::types::{Entry, Payload};

impl Engine {
    /// Whether every other server, learners too, has lately said that it reads deltas. One that is silent may come back with an
    /// older release.
    pub(crate) fn all_read_deltas(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut others = metrics.membership_config.nodes().filter(|(node_id, _)| **node_id != self.settings.node_id);
        others.all(|(node_id, _)| self.heard.lately(*node_id).is_some_and(|word| word.reads_deltas))
    }

    /// Refuses entries whose command this release does not know. The operator is told once of each, however often it is
    /// sent.
    ///
    /// # Errors
    /// What the leader is told.
    pub(crate) fn refuse_newer(&self, from: NodeId, entries: &[Entry]) -> Result<(), String> {
        for entry in entries {
            let Payload::Normal(command) = &entry.payload else { continue };
            let Err(error) = command::check_known(&command.0) else { continue };
            let index = entry.log_id.index;
            if self.newer_index.swap(index, Ordering::Relaxed) != index {
                tracing::warn!(
                    leader = from,
                    index,
                    %error,
                    "the leader's release records what this one does not know; upgrade this server"
                );
            }
            return Err(format!("entry {index} is of a newer release than this server's; upgrade it: {error}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bulla_ledger::{PartyId, RecordId, Transfer};
    use bulla_storage::{Batch, Item, Store, StoreOptions};
    use bytes::Bytes;
    use openraft::raft::AppendEntriesRequest;
    use tempfile::TempDir;
    use uuid::Uuid;

    use crate::blocks_suite::settings;
    use crate::consensus::{Channels, Consensus};
    use crate::log_store_suite::new_identity;
    use crate::message::{self, AppendReply, Reply};
    use crate::transport::{Lane, NoPeers, PeerHandler};
    use crate::types::{Command, Entry, Payload, Vote};
    use crate::{command, wire};

    /// What a follower answers the leader of `term` that sends it one command as the next entry.
    async fn append(follower: &Consensus, term: u64, index: u64, command: Command) -> Reply {
        let before = index.checked_sub(1).map(|index| wire::log_id(1, index));
        let request = message::append(&AppendEntriesRequest {
            vote: Vote::new_committed(term, 2),
            prev_log_id: before,
            entries: vec![Entry { log_id: wire::log_id(term, index), payload: Payload::Normal(command) }],
            leader_commit: before,
        });
        message::read_reply(&follower.handle(2, Lane::Append, request).await).unwrap().0
    }

    fn changed(command: &Command, at: usize, byte: u8) -> Command {
        let mut bytes = command.0.to_vec();
        bytes[at] = byte;
        Command(Bytes::from(bytes))
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_follower_refuses_what_it_could_not_apply_and_goes_on_under_another_leader() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Arc::new(Store::open(directory.path(), &identity, StoreOptions::default()).unwrap());
        let follower = Consensus::start_with(settings(1, 2), store, Arc::new(NoPeers), Channels::default());
        let follower = follower.await.unwrap();

        let id = Uuid::from_u128(7);
        let item = Item { transfer: Transfer::enroll(RecordId(id), PartyId(id)), payload: None };
        let batches = [Batch { atomic: false, items: vec![item] }.into()];
        let (enroll, deltas) = (command::requests(1, batches.iter()), command::deltas(1, batches.iter()));
        let request = enroll.0.len() - Transfer::LEN;
        let success = Reply::Append(AppendReply::Success);
        assert_eq!(append(&follower, 1, 0, enroll.clone()).await, success);
        let newer = [
            ("a command", changed(&command::close(0, 1), 1, 0x7F)),
            ("an act", changed(&enroll, request + 88, 0x7F)),
            ("a flag", changed(&enroll, request + 89, 0x80)),
            ("an act in deltas", changed(&deltas, deltas.0.len() - Transfer::LEN + 88, 0x7F)),
        ];
        for (what, command) in newer {
            let reply = append(&follower, 1, 1, command).await;
            assert!(matches!(&reply, Reply::Failed(why) if why.contains("upgrade")), "{what}: {reply:?}");
        }
        assert_eq!(append(&follower, 2, 1, command::close(0, 1)).await, success);
        assert!(!follower.has_stopped());
        follower.shutdown().await;
    }
}
