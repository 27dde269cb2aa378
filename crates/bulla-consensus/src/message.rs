//! What servers say to each other: openraft's calls, requests passed on to the leader, and blocks.
//!
//! ```text
//! request    version | bincode of Request | entries: u32 length + entry, ... (AppendEntries only) | see `fence.rs`
//! answer     version | bincode of Reply | bytes of a block's piece (Piece), a Word (Append and Vote)
//! ```

use bincode::{Decode, Encode};
use bulla_sealing::ConfigLeaf;
use bulla_storage::QuarantineReason;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest, VoteResponse,
};

use crate::envelope::ENVELOPE_BYTES;
use crate::health::About;
use crate::heard::Word;
use crate::membership::{MemberChange, MemberStep, MembershipError};
use crate::types::{LogId, SnapshotManifest, SnapshotMeta, TypeConfig, Vote};
use crate::wire::{self, WireError, WireLogId, WireStoredMembership, WireVote};

/// Which file of a block a piece is asked of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Part {
    /// The block file: header, records, leaf hashes.
    Block,
    /// What is kept beside it: payloads, seal, attestations.
    Side,
}

/// A request of one server to another.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Request {
    Append {
        vote: WireVote,
        prev_log_id: Option<WireLogId>,
        leader_commit: Option<WireLogId>,
        entries: u32,
    },
    Vote {
        vote: WireVote,
        last_log_id: Option<WireLogId>,
        leadership_transfer: bool,
        pre: bool,
    },
    TransferLeader {
        from: WireVote,
        to: u64,
        last_log_id: Option<WireLogId>,
    },
    Snapshot {
        vote: WireVote,
        last_log_id: Option<WireLogId>,
        membership: WireStoredMembership,
        upto_height: u64,
        replay_from: Vec<u8>,
        /// Configuration leaves, oldest first.
        configurations: Vec<Vec<u8>>,
    },
    Length {
        height: u64,
        part: Part,
    },
    Piece {
        height: u64,
        part: Part,
        offset: u64,
        length: u32,
    },
    /// A command to propose on the caller's behalf: a batch of requests, or an attestation.
    Propose {
        command: Vec<u8>,
    },
    /// What the leader knows of its followers.
    Members,
    /// A server that rebuilds its ledger asks for the last stored block, and says what had happened to it.
    Rebuild {
        since_us: u64,
        cause: Cause,
        what: String,
        /// The last entry that it may have acknowledged, and does not have.
        held: Option<u64>,
    },
    /// The leader is to have this server lead. Whoever does not lead says so, and by that that it is there.
    HandOver {
        to: u64,
    },
    /// Who the server is, and how far it has come: it is to be added.
    Introduce,
    /// The next step of a change of servers, for the leader.
    Change(MemberChange),
    /// How many entries the log of a server has that a majority says is the leader.
    LogLength,
    /// How the server is.
    About,
    /// One part of as many blocks from `height` on as fit in a message; of none, if the first does not.
    Run {
        height: u64,
        upto_height: u64,
        part: Part,
    },
}

/// What had happened to a server that rebuilds its ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Cause {
    /// It was outvoted on the table of this height, for which it had computed this root.
    Outvoted { height: u64, root: [u8; 32] },
    /// Its ledger was damaged.
    Damaged,
    /// It was started with an old copy of its data directory.
    Outdated,
    /// Its data directory was lost, and it was given a new one.
    Replaced,
}

impl From<&QuarantineReason> for Cause {
    fn from(reason: &QuarantineReason) -> Cause {
        match reason {
            QuarantineReason::OtherRoot { height, root } => Cause::Outvoted { height: *height, root: root.0 },
            QuarantineReason::Damaged { .. } => Cause::Damaged,
            QuarantineReason::Outdated { .. } => Cause::Outdated,
            QuarantineReason::Replaced => Cause::Replaced,
        }
    }
}

/// An answer to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Reply {
    Append(AppendReply),
    Vote {
        vote: WireVote,
        granted: bool,
        last_log_id: Option<WireLogId>,
    },
    Done,
    Snapshot {
        vote: WireVote,
    },
    Length(u64),
    Piece,
    Answers(Vec<Vec<crate::answer_wire::WireAnswer>>),
    NotLeader {
        leader: Option<u64>,
    },
    /// More waits to be recorded than the leader is willing to hold.
    Overloaded,
    /// The leader's disk is nearly full.
    DiskFull,
    Members(Vec<crate::status::MemberProgress>),
    /// The peer could not do it; the text is for people.
    Failed(String),
    /// The last block that the peer has stored, and where its log goes on from there.
    Manifest {
        upto_height: u64,
        replay_from: Vec<u8>,
    },
    Introduced {
        public_key: [u8; 32],
        stored_height: Option<u64>,
    },
    Changing(Result<MemberStep, MembershipError>),
    LogLength(u64),
    About(About),
    Run(Vec<Vec<u8>>),
    /// It would add a state, and the leader has as many as it may.
    MemoryFull {
        states_max: u64,
    },
}

/// openraft's answer to AppendEntries.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum AppendReply {
    Success,
    PartialSuccess(Option<WireLogId>),
    Conflict,
    HigherVote(WireVote),
}

/// Lays out an AppendEntries request; each entry's bytes are copied once, into the message.
pub(crate) fn append(rpc: &AppendEntriesRequest<TypeConfig>) -> Bytes {
    let head = wire::encode(&Request::Append {
        vote: (&rpc.vote).into(),
        prev_log_id: rpc.prev_log_id.as_ref().map(WireLogId::from),
        leader_commit: rpc.leader_commit.as_ref().map(WireLogId::from),
        entries: rpc.entries.len() as u32,
    });
    if rpc.entries.is_empty() {
        return head;
    }
    let entries: Vec<_> = rpc.entries.iter().map(wire::entry_parts).collect();
    let bytes = head.len() + entries.iter().map(|(head, command)| 4 + head.len() + command.len()).sum::<usize>();
    let mut out = BytesMut::with_capacity(bytes + ENVELOPE_BYTES);
    out.put_slice(&head);
    for (head, command) in entries {
        out.put_u32((head.len() + command.len()) as u32);
        out.put_slice(&head);
        out.put_slice(command);
    }
    out.freeze()
}

/// Reads the entries that follow an AppendEntries head; they share `rest`.
pub(crate) fn entries(count: u32, mut rest: Bytes) -> Result<Vec<crate::types::Entry>, WireError> {
    let cut_off = || WireError::new("append request", "cut off");
    let mut entries = Vec::with_capacity(count.min(1 << 16) as usize);
    for _ in 0..count {
        let length = rest.try_get_u32().map_err(|_| cut_off())? as usize;
        if rest.len() < length {
            return Err(cut_off());
        }
        entries.push(wire::decode_entry(rest.split_to(length))?);
    }
    if rest.is_empty() { Ok(entries) } else { Err(WireError::new("append request", "bytes left over")) }
}

/// Reads a request and the bytes that follow its head.
pub(crate) fn read_request(bytes: &Bytes) -> Result<(Request, Bytes), WireError> {
    let (request, rest) = wire::decode_prefix("peer request", bytes)?;
    Ok((request, bytes.slice_ref(rest)))
}

/// Reads an answer and the bytes that follow it.
pub(crate) fn read_reply(bytes: &Bytes) -> Result<(Reply, Bytes), WireError> {
    let (reply, rest) = wire::decode_prefix("peer answer", bytes)?;
    Ok((reply, bytes.slice_ref(rest)))
}

/// Lays out an answer. Behind those to a leader or a candidate follows what this server says of itself: the time in 8 bytes,
/// a byte that is 1 if its disk has room, another if that is slow, and a third if it reads deltas. Of the last two, a 0 at
/// the end is left out.
pub(crate) fn reply(reply: &Reply, word: Word) -> Bytes {
    let head = wire::encode(reply);
    match reply {
        Reply::Append(_) | Reply::Vote { .. } => {
            let more: &[u8] = match (word.is_slow, word.reads_deltas) {
                (is_slow, true) => &[is_slow.into(), 1],
                (true, false) => &[1],
                (false, false) => &[],
            };
            [&head[..], &word.time_us.to_be_bytes(), &[u8::from(word.has_room)], more].concat().into()
        }
        _ => head,
    }
}

/// What a server says of itself behind such an answer.
pub(crate) fn word(rest: &[u8]) -> Option<Word> {
    let (time_us, said @ [_, ..]) = rest.split_first_chunk()? else { return None };
    let [has_room, is_slow, reads_deltas] = [0, 1, 2].map(|at| said.get(at) == Some(&1));
    Some(Word { time_us: u64::from_be_bytes(*time_us), has_room, is_slow, reads_deltas })
}

/// Lays out a piece of a block file.
pub(crate) fn piece(bytes: &[u8]) -> Bytes {
    let head = wire::encode(&Reply::Piece);
    let mut out = BytesMut::with_capacity(head.len() + bytes.len());
    out.put_slice(&head);
    out.put_slice(bytes);
    out.freeze()
}

impl Request {
    pub(crate) fn vote(rpc: &VoteRequest<TypeConfig>, pre: bool) -> Request {
        Request::Vote {
            vote: (&rpc.vote).into(),
            last_log_id: rpc.last_log_id.as_ref().map(WireLogId::from),
            leadership_transfer: rpc.leadership_transfer_from.is_some(),
            pre,
        }
    }

    pub(crate) fn transfer_leader(rpc: &TransferLeaderRequest<TypeConfig>) -> Request {
        Request::TransferLeader {
            from: rpc.from_leader().into(),
            to: *rpc.to_node_id(),
            last_log_id: rpc.last_log_id().map(WireLogId::from),
        }
    }

    pub(crate) fn snapshot(vote: &Vote, meta: &SnapshotMeta, manifest: &SnapshotManifest) -> Request {
        Request::Snapshot {
            vote: vote.into(),
            last_log_id: meta.last_log_id.as_ref().map(WireLogId::from),
            membership: (&meta.last_membership).into(),
            upto_height: manifest.upto_height,
            replay_from: manifest.replay_from.to_vec(),
            configurations: manifest.configurations.iter().map(ConfigLeaf::encode).collect(),
        }
    }
}

impl Reply {
    pub(crate) fn vote(response: &VoteResponse<TypeConfig>) -> Reply {
        Reply::Vote {
            vote: (&response.vote).into(),
            granted: response.vote_granted,
            last_log_id: response.last_log_id.as_ref().map(WireLogId::from),
        }
    }
}

impl From<AppendResult<TypeConfig>> for AppendReply {
    /// A follower takes all entries of a request or none. The conflict hint is dropped: the peer protocol has no field for it.
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_last) => AppendReply::Success,
            Err(AppendError::Conflict { log_id: _, hint: _ }) => AppendReply::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendReply::HigherVote((&vote).into()),
        }
    }
}

impl AppendReply {
    /// What this reply to `request` means to openraft.
    pub(crate) fn result(
        self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, WireError> {
        let prev = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(prev);
        let misfit = || WireError::new("append reply", "it does not fit the request");
        match self {
            AppendReply::Success => Ok(Ok(last)),
            AppendReply::PartialSuccess(matched) => {
                let matched = matched.map(LogId::from);
                (prev..=last).contains(&matched).then_some(Ok(matched)).ok_or_else(misfit)
            }
            AppendReply::Conflict => Ok(Err(AppendError::Conflict { log_id: prev.ok_or_else(misfit)?, hint: None })),
            AppendReply::HigherVote(vote) => Ok(Err(AppendError::HigherVote(vote.into()))),
        }
    }
}
