//! What a server answers its peers.

use std::sync::Arc;

use bulla_sealing::ConfigLeaf;
use bulla_storage::{Ledger, StorageError};
use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};

use crate::answer_wire::WireAnswer;
use crate::command::{self, Content};
use crate::consensus::Consensus;
use crate::engine::AskError;
use crate::fetch::{PIECE_BYTES, run_of};
use crate::heal::told;
use crate::message::{self, Part, Reply, Request};
use crate::submit_error::SubmitError;
use crate::transport::{Lane, NodeId, PeerHandler};
use crate::types::{Command, LogId, Snapshot, SnapshotManifest, SnapshotMeta, TypeConfig};
use crate::wire;

impl PeerHandler for Consensus {
    fn handle(&self, from: NodeId, _lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        let this = self.clone();
        Box::pin(async move {
            match this.answer_peer(from, request).await {
                Ok(Answer::Reply(reply)) => message::reply(&reply, this.engine.word()),
                Ok(Answer::Piece(bytes)) => message::piece(&bytes),
                Err(why) => {
                    tracing::debug!(peer = from, why, "a peer's request could not be answered");
                    wire::encode(&Reply::Failed(why))
                }
            }
        })
    }
}

enum Answer {
    Reply(Reply),
    Piece(Bytes),
}

impl Consensus {
    async fn answer_peer(&self, from: NodeId, request: Bytes) -> Result<Answer, String> {
        let raft = &self.engine.raft;
        let (request, rest) = message::read_request(&request).map_err(told)?;
        let reply = match request {
            Request::Append { vote, prev_log_id, leader_commit, entries } => {
                let entries = message::entries(entries, rest).map_err(told)?;
                self.engine.refuse_newer(from, &entries)?;
                let rpc = AppendEntriesRequest {
                    vote: vote.into(),
                    prev_log_id: prev_log_id.map(LogId::from),
                    entries,
                    leader_commit: leader_commit.map(LogId::from),
                };
                Reply::Append(raft.append_entries(rpc).await.map_err(told)?.into())
            }
            Request::Vote { vote, last_log_id, leadership_transfer, pre } => {
                let mut rpc = VoteRequest::<TypeConfig>::new(vote.into(), last_log_id.map(LogId::from));
                if leadership_transfer {
                    // The message does not name the leader that asked for the election: it is that of the term before.
                    let followed = raft.with_raft_state(|state| *state.vote_ref()).await.map_err(told)?;
                    let is_term_before = rpc.vote.leader_id.term.checked_sub(1) == Some(followed.leader_id.term);
                    rpc.leadership_transfer_from = (followed.committed && is_term_before).then_some(followed);
                }
                let response = if pre { raft.pre_vote(rpc).await } else { raft.vote(rpc).await };
                Reply::vote(&response.map_err(told)?)
            }
            Request::TransferLeader { from, to, last_log_id } => {
                let rpc = TransferLeaderRequest::new(from.into(), to, last_log_id.map(LogId::from));
                match raft.handle_transfer_leader(rpc).await.map_err(told)? {
                    Ok(()) => Reply::Done,
                    Err(refused) => return Err(told(refused)),
                }
            }
            Request::Snapshot { vote, last_log_id, membership, upto_height, replay_from, configurations } => {
                let configurations = configurations.iter().map(|leaf| ConfigLeaf::decode(leaf));
                let configurations = configurations.collect::<Result<_, _>>().map_err(told)?;
                let manifest = SnapshotManifest { upto_height, replay_from: replay_from.into(), configurations };
                let meta = SnapshotMeta {
                    last_log_id: last_log_id.map(LogId::from),
                    last_membership: membership.try_into().map_err(told)?,
                };
                let alone = Arc::new(self.engine.pulling.clone().lock_owned().await);
                let (engine, snapshot) = (self.engine.clone(), Snapshot { meta, snapshot: manifest });
                // A task of its own: a peer that hangs up must not let the next one in while this goes on, and what takes
                // longer than a peer waits must not begin anew each time.
                let install = tokio::spawn(async move { engine.install(from, vote.into(), snapshot, &alone).await });
                let response = install.await.map_err(told)?.map_err(told)?;
                Reply::Snapshot { vote: (&response.vote).into() }
            }
            Request::Length { height, part } => Reply::Length(self.length(from, height, part).await?),
            Request::Piece { height, part, offset, length } => {
                return self.piece(from, height, part, offset, length).await.map(Answer::Piece);
            }
            Request::Run { height, upto_height, part } => {
                Reply::Run(self.read(move |ledger| Ok(run_of(ledger, height..=upto_height, part))).await?)
            }
            Request::Propose { command } => self.propose_for_peer(from, Command(command.into())).await?,
            Request::Rebuild { since_us, cause, what, held } => {
                self.engine.report_quarantine(from, since_us, cause, what).map_err(told)?;
                let durable = self.engine.store.ledger().durable();
                self.engine.see_to_a_block_after(held).map_err(told)?;
                match (durable.height, durable.replay_from) {
                    (Some(upto_height), Some(replay_from)) => Reply::Manifest { upto_height, replay_from },
                    _ => return Err("no block is stored here yet".into()),
                }
            }
            Request::HandOver { to } if to == self.engine.settings.node_id && !self.engine.has_room() => {
                Reply::DiskFull
            }
            Request::HandOver { to } => match self.engine.leader() {
                leader if leader == Some(self.engine.settings.node_id) => {
                    self.engine.hand_over_to(to).await;
                    Reply::Done
                }
                leader => Reply::NotLeader { leader },
            },
            Request::Introduce => Reply::Introduced {
                public_key: self.engine.store.identity().node_key.verifying_key().to_bytes(),
                stored_height: self.engine.store.ledger().durable().height,
            },
            Request::Change(change) => match self.engine.leader() {
                leader if leader == Some(self.engine.settings.node_id) => {
                    Reply::Changing(self.change_member_here(change).await)
                }
                leader => Reply::NotLeader { leader },
            },
            Request::Members => Reply::Members(self.members_progress().ok_or("not the leader")?),
            Request::LogLength => {
                self.engine.piggyback.caller_waits_at(from);
                self.engine.led_log_length().await.map_or(Reply::NotLeader { leader: None }, Reply::LogLength)
            }
            Request::About => Reply::About(self.about()),
        };
        Ok(Answer::Reply(reply))
    }

    async fn propose_for_peer(&self, from: NodeId, command: Command) -> Result<Reply, String> {
        match command::read(&command.0).map_err(told)? {
            Content::Requests { batches, .. } => {
                self.engine.piggyback.caller_waits_at(from);
                let wired = |batch: &Vec<_>| batch.iter().map(WireAnswer::from).collect();
                match self.submit_here(batches.into()).await {
                    Ok(Some(answers)) => Ok(Reply::Answers(answers.iter().map(wired).collect())),
                    Ok(None) => Ok(Reply::NotLeader { leader: self.engine.leader() }),
                    Err(SubmitError::Overloaded) => Ok(Reply::Overloaded),
                    Err(SubmitError::DiskFull) => Ok(Reply::DiskFull),
                    Err(SubmitError::MemoryFull { states_max }) => Ok(Reply::MemoryFull { states_max }),
                    Err(error) => Err(told(error)),
                }
            }
            Content::Attest { .. } => match self.engine.write(command).await {
                Ok(()) => Ok(Reply::Done),
                Err(AskError::NotLeader { leader }) => Ok(Reply::NotLeader { leader }),
                Err(error) => Err(told(error)),
            },
            Content::Close { .. } | Content::Servers { .. } => {
                Err("only the leader closes tables and changes servers".into())
            }
        }
    }

    /// The first question about a part. A block is read whole and checked before any of it is sent: the peer could do
    /// nothing with a damaged one.
    async fn length(&self, from: NodeId, height: u64, part: Part) -> Result<u64, String> {
        match part {
            Part::Block => {
                let checked = move |ledger: &Ledger| {
                    ledger.checkpoint_from_disk(height)?;
                    ledger.block_len(height)
                };
                self.read(checked).await
            }
            Part::Side => {
                let side = self.read(move |ledger| ledger.side_data(height)).await?;
                let length = side.len() as u64;
                self.engine.sides_sent.lock().expect(NO_PANIC).insert(from, (height, side));
                Ok(length)
            }
        }
    }

    async fn piece(&self, from: NodeId, height: u64, part: Part, offset: u64, length: u32) -> Result<Bytes, String> {
        let length = length.min(PIECE_BYTES) as usize;
        match part {
            Part::Block => self.read(move |ledger| ledger.read_block(height, offset, length)).await,
            Part::Side => {
                let mut sides = self.engine.sides_sent.lock().expect(NO_PANIC);
                let side = sides.get(&from).filter(|(sent, _)| *sent == height).map(|(_, side)| side.clone());
                let side = side.ok_or("ask for the length first")?;
                let start = (offset as usize).min(side.len());
                let end = (start + length).min(side.len());
                if end == side.len() {
                    sides.remove(&from);
                }
                Ok(side.slice(start..end))
            }
        }
    }

    /// Reads the ledger without holding up those who wait for the network.
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Ledger) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, String> {
        let store = self.engine.store.clone();
        self.engine.settings.workers.run(move || read(store.ledger())).await.map_err(told)?.map_err(told)
    }
}

const NO_PANIC: &str = "nobody panics with the side data in hand";
