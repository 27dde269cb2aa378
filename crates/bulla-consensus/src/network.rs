//! openraft's calls to peers, on the three lanes of a [`Transport`].

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::impls::EmptyNode;
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{RPCTypes, RaftNetworkFactory, RaftNetworkV2};

use crate::heard::Heard;
use crate::message::{self, Reply, Request};
use crate::piggyback::Piggyback;
use crate::silence::falls_silent;
use crate::transport::{Lane, NodeId, Transport, TransportError};
use crate::types::{LogId, Snapshot, SnapshotManifest, TypeConfig, Vote};
use crate::wire;

/// Makes the clients that openraft talks to its peers through.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) me: NodeId,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) heard: Arc<Heard>,
    pub(crate) piggyback: Arc<Piggyback>,
}

/// One peer, on one lane.
pub(crate) struct Peer {
    network: Network,
    target: NodeId,
    lane: Lane,
}

impl Network {
    fn peer(&self, target: NodeId, lane: Lane) -> Peer {
        Peer { network: self.clone(), target, lane }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: NodeId, _node: &EmptyNode) -> Peer {
        self.peer(target, Lane::Append)
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, _node: &EmptyNode) -> Peer {
        self.peer(target, Lane::Control)
    }

    async fn new_snapshot_client(&mut self, target: NodeId, _node: &EmptyNode) -> Peer {
        self.peer(target, Lane::Blocks)
    }
}

type Answered<T> = Result<T, RPCError<TypeConfig>>;

impl Peer {
    async fn call(&self, action: RPCTypes, lane: Lane, request: Bytes, ttl: Duration) -> Answered<Reply> {
        let answer =
            self.network.transport.call(self.target, lane, request, ttl).await.map_err(|error| match error {
                TransportError::TimedOut => {
                    RPCError::Timeout(Timeout { action, id: self.network.me, target: self.target, timeout: ttl })
                }
                refused_or_unreachable => RPCError::Unreachable(Unreachable::from_string(refused_or_unreachable)),
            })?;
        match message::read_reply(&answer) {
            // A peer that is starting or stopping is not asked again at once.
            Ok((Reply::Failed(why), _)) => Err(RPCError::Unreachable(Unreachable::from_string(why))),
            Ok((reply, rest)) => {
                if matches!(reply, Reply::Append(_) | Reply::Vote { .. }) {
                    self.network.heard.hear(self.target, message::word(&rest));
                }
                Ok(reply)
            }
            Err(error) => Err(RPCError::Network(NetworkError::new(&error))),
        }
    }

    fn unexpected<T>(&self, reply: &Reply) -> Answered<T> {
        let what = format!("node {} answered something else: {reply:?}", self.target);
        Err(RPCError::Network(NetworkError::from_string(what)))
    }

    async fn ask_for_vote(
        &self,
        rpc: VoteRequest<TypeConfig>,
        pre: bool,
        option: &RPCOption,
    ) -> Answered<VoteResponse<TypeConfig>> {
        let request = wire::encode(&Request::vote(&rpc, pre));
        match self.call(RPCTypes::Vote, Lane::Control, request, option.soft_ttl()).await? {
            Reply::Vote { vote, granted, last_log_id } => {
                Ok(VoteResponse::new(Vote::from(vote), last_log_id.map(LogId::from), granted))
            }
            other => self.unexpected(&other),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotManifest;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Answered<AppendResult<TypeConfig>> {
        let request = message::append(&rpc);
        // Raft allows the time between two heartbeats. What takes longer to arrive would be sent again and again.
        let limit = option.hard_ttl() + BYTE_TIME_MAX * u32::try_from(request.len()).unwrap_or(u32::MAX);
        match self.call(RPCTypes::AppendEntries, self.lane, request, limit).await? {
            Reply::Append(reply) => reply.result(&rpc).map_err(|error| RPCError::Network(NetworkError::new(&error))),
            other => self.unexpected(&other),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        appends: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Answered<BoxStream<'s, Answered<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let appends = self.network.piggyback.clone().thin_out(self.target, appends);
        stream_append_sequential(self, Box::pin(appends), option)
    }

    async fn vote(&mut self, rpc: VoteRequest<TypeConfig>, option: RPCOption) -> Answered<VoteResponse<TypeConfig>> {
        self.ask_for_vote(rpc, false, &option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Answered<VoteResponse<TypeConfig>> {
        self.ask_for_vote(rpc, true, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let request = wire::encode(&Request::snapshot(&vote, &snapshot.meta, &snapshot.snapshot));
        let answer = self.call(RPCTypes::InstallSnapshot, Lane::Blocks, request, option.hard_ttl());
        let reply = tokio::select! {
            biased;
            closed = cancel => return Err(StreamingError::Closed(closed)),
            reply = answer => reply?,
            silent = falls_silent(&*self.network.transport, self.target, SIGN_OF_LIFE) => {
                return Err(StreamingError::Unreachable(Unreachable::from_string(silent)));
            }
        };
        match reply {
            Reply::Snapshot { vote } => Ok(SnapshotResponse::new(vote.into())),
            other => Ok(self.unexpected(&other)?),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Answered<TransferLeaderResponse<TypeConfig>> {
        let request = wire::encode(&Request::transfer_leader(&rpc));
        match self.call(RPCTypes::TransferLeader, Lane::Control, request, option.soft_ttl()).await? {
            Reply::Done => Ok(Ok(())),
            other => self.unexpected(&other),
        }
    }
}

/// What a byte may take on its way at most: a megabyte a second.
const BYTE_TIME_MAX: Duration = Duration::from_micros(1);

/// How soon a peer that takes in blocks says that it lives.
const SIGN_OF_LIFE: Duration = Duration::from_secs(2);
