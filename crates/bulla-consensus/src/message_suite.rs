//! What servers say to each other, byte for byte: servers of two releases talk while they are upgraded in turn.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::Path;
use std::{env, fs};

use bincode::{Decode, Encode};
use bulla_ledger::{PartyId, RecordId, Transfer};
use bulla_storage::{Batch, Incarnation, Item};
use openraft::raft::{AppendEntriesRequest, AppendError};

use crate::admission::{Admission, Memory};
use crate::answer_wire::WireAnswer;
use crate::command;
use crate::health::About;
use crate::heard::Word;
use crate::log_store::LogEnd;
use crate::membership::{MemberChange, MemberStep, MembershipError};
use crate::message::{self, AppendReply, Cause, Part, Reply, Request};
use crate::status::MemberProgress;
use crate::types::{Entry, Membership, Payload, StoredMembership, Vote};
use crate::wire::{self, WireLogId, WireStoredMembership, WireVote};

fn vote() -> WireVote {
    (&Vote::new_committed(3, 2)).into()
}

fn log_id() -> WireLogId {
    (&wire::log_id(7, 42)).into()
}

fn membership() -> Membership {
    Membership::new_with_defaults(vec![BTreeSet::from([1, 2, 3])], [4])
}

fn requests() -> Vec<Request> {
    let stored = StoredMembership::new(Some(wire::log_id(7, 41)), membership());
    let rebuild = |cause, held| Request::Rebuild { since_us: 5, cause, what: "why".into(), held };
    vec![
        Request::Append { vote: vote(), prev_log_id: Some(log_id()), leader_commit: None, entries: 0 },
        Request::Vote { vote: vote(), last_log_id: Some(log_id()), leadership_transfer: true, pre: false },
        Request::TransferLeader { from: vote(), to: 2, last_log_id: None },
        Request::Snapshot {
            vote: vote(),
            last_log_id: Some(log_id()),
            membership: WireStoredMembership::from(&stored),
            upto_height: 8,
            replay_from: vec![1, 2],
            configurations: vec![vec![3], vec![4, 5]],
        },
        Request::Length { height: 8, part: Part::Block },
        Request::Piece { height: 8, part: Part::Side, offset: 9, length: 10 },
        Request::Propose { command: vec![1, 2, 3] },
        Request::Members,
        rebuild(Cause::Outvoted { height: 8, root: [6; 32] }, None),
        rebuild(Cause::Damaged, Some(42)),
        rebuild(Cause::Outdated, None),
        rebuild(Cause::Replaced, None),
        Request::HandOver { to: 2 },
        Request::Introduce,
        Request::Change(MemberChange::Add(4)),
        Request::Change(MemberChange::Remove(4)),
        Request::LogLength,
        Request::About,
        Request::Change(MemberChange::Learn(4)),
        Request::Run { height: 8, upto_height: 9, part: Part::Side },
    ]
}

fn replies() -> Vec<Reply> {
    let recorded = WireAnswer::Recorded { leaf_index: 1, height: 2, table_id: [3; 16], time_us: 4, repeated: true };
    let member =
        MemberProgress { node_id: 2, matched_index: Some(42), lag_entries: 1, heard_ms: None, reachable: true };
    let name = || "north".to_owned();
    vec![
        Reply::Append(AppendReply::Success),
        Reply::Append(AppendReply::PartialSuccess(Some(log_id()))),
        Reply::Append(AppendReply::Conflict),
        Reply::Append(AppendReply::HigherVote(vote())),
        Reply::Vote { vote: vote(), granted: true, last_log_id: Some(log_id()) },
        Reply::Done,
        Reply::Snapshot { vote: vote() },
        Reply::Length(11),
        Reply::Piece,
        Reply::Answers(vec![vec![recorded, WireAnswer::Rejected { code: 311 }]]),
        Reply::NotLeader { leader: Some(2) },
        Reply::Overloaded,
        Reply::DiskFull,
        Reply::Members(vec![member]),
        Reply::Failed("why".into()),
        Reply::Manifest { upto_height: 8, replay_from: vec![1, 2] },
        Reply::Introduced { public_key: [7; 32], stored_height: Some(8) },
        Reply::Changing(Ok(MemberStep::Done)),
        Reply::Changing(Ok(MemberStep::UnderWay { lag_entries: 1 })),
        Reply::Changing(Err(MembershipError::UnknownServer(name()))),
        Reply::Changing(Err(MembershipError::NoLeader)),
        Reply::Changing(Err(MembershipError::Silent { name: name() })),
        Reply::Changing(Err(MembershipError::TooFew { servers: 3, reachable: 1 })),
        Reply::Changing(Err(MembershipError::NameTaken { name: name() })),
        Reply::Changing(Err(MembershipError::Refused("why".into()))),
        Reply::LogLength(43),
        Reply::About(About { release: "1.2.3".into(), time_us: 5, has_room: true }),
        Reply::Run(vec![vec![1, 2], vec![3]]),
        Reply::MemoryFull { states_max: 9 },
    ]
}

fn admissions() -> Vec<Admission> {
    let memory = Memory {
        signed_height: Some(8),
        matched_index: None,
        log_end: Some(LogEnd { term: 7, last_index: Some(42) }),
        known: vec![(2, [9; Incarnation::LEN])],
    };
    vec![
        Admission::Welcome(memory),
        Admission::OtherDirectory,
        Admission::Outdated { number: 5 },
        Admission::Doubled,
        Admission::Failed("why".into()),
    ]
}

/// A line for each message; there must be one for every variant.
fn lines<T: Encode + Decode<()> + Debug>(what: &'static str, messages: &[T]) -> Vec<String> {
    let shown: BTreeSet<u32> =
        messages.iter().map(|one| wire::decode_prefix(what, &wire::encode(one)).unwrap().0).collect();
    // Of zeros every variant that there is can be made.
    let is_variant = |variant: &u32| {
        let bytes = [&wire::encode(variant)[..], &[0; 256]].concat();
        wire::decode_prefix::<T>(what, &bytes).is_ok()
    };
    let variants: BTreeSet<u32> = (0..).take_while(is_variant).collect();
    assert_eq!(shown, variants, "add the new {what} to the list in this file");
    messages.iter().map(|one| line(&format!("{what} {one:?}"), &wire::encode(one))).collect()
}

fn line(what: &str, bytes: &[u8]) -> String {
    format!("{what} = {}", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>())
}

/// Whether it is a request or an answer, and its bytes: what a message is called in this program may change.
fn bytes_of(line: &str) -> Option<(&str, &str)> {
    Some((line.split_once(' ')?.0, line.rsplit_once(' ')?.1))
}

/// An append with one entry of each kind, and what a server says of itself behind its answer.
fn with_what_follows() -> [String; 3] {
    let payloads = [Payload::Blank, Payload::Normal(command::close(8, 99)), Payload::Membership(membership())];
    let entries = (43..).zip(payloads).map(|(index, payload)| Entry { log_id: wire::log_id(7, index), payload });
    let append = message::append(&AppendEntriesRequest {
        vote: Vote::new_committed(3, 2),
        prev_log_id: Some(wire::log_id(7, 42)),
        entries: entries.collect(),
        leader_commit: None,
    });
    let word = Word { time_us: 5, has_room: true, is_slow: false, reads_deltas: false };
    [
        line("append of a blank entry, a command and a membership", &append),
        line("answer to it", &message::reply(&Reply::Append(AppendReply::Success), word)),
        line(
            "answer of a server that reads deltas",
            &message::reply(&Reply::Append(AppendReply::Success), Word { reads_deltas: true, ..word }),
        ),
    ]
}

/// Two requests, one with a payload, in both of their forms.
fn commands() -> [String; 2] {
    let item = |id, payload| Item {
        transfer: Transfer::enroll(RecordId::from_bytes([id; 16]), PartyId::from_bytes([7; 16])),
        payload,
    };
    let payload = bulla_ledger::Payload { salt: [9; 32], bytes: b"{}".to_vec() };
    let batches = [Batch { atomic: true, items: vec![item(1, None), item(2, Some(payload))] }.into()];
    [
        line("command of requests", &command::requests(5, batches.iter()).0),
        line("command of their deltas", &command::deltas(5, batches.iter()).0),
    ]
}

#[test]
fn whatever_a_server_says_of_itself_is_heard_as_it_was_said() {
    for said in 0..8 {
        let word = Word { time_us: 5, has_room: said & 1 != 0, is_slow: said & 2 != 0, reads_deltas: said & 4 != 0 };
        let (_, rest) = message::read_reply(&message::reply(&Reply::Append(AppendReply::Success), word)).unwrap();
        assert_eq!(message::word(&rest), Some(word));
    }
}

#[test]
fn an_append_reply_acknowledges_only_what_its_request_sent() {
    let id = |index| wire::log_id(7, index);
    let request = |prev_log_id, indexes: &[u64]| AppendEntriesRequest {
        vote: Vote::new_committed(7, 2),
        prev_log_id,
        entries: indexes.iter().map(|index| Entry { log_id: id(*index), payload: Payload::Blank }).collect(),
        leader_commit: None,
    };
    let (two, heartbeat) = (request(Some(id(42)), &[43, 44]), request(Some(id(42)), &[]));
    let partial = |index| AppendReply::PartialSuccess(Some((&id(index)).into()));
    assert_eq!(AppendReply::Success.result(&two).unwrap(), Ok(Some(id(44))));
    assert_eq!(AppendReply::Success.result(&heartbeat).unwrap(), Ok(Some(id(42))));
    assert_eq!(partial(43).result(&two).unwrap(), Ok(Some(id(43))));
    assert_eq!(AppendReply::Conflict.result(&two).unwrap(), Err(AppendError::Conflict { log_id: id(42), hint: None }));
    assert!(partial(45).result(&two).is_err() && partial(41).result(&two).is_err());
    assert!(AppendReply::Conflict.result(&request(None, &[0])).is_err());
}

#[test]
fn servers_of_one_protocol_version_write_every_message_alike() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let hello = fs::read_to_string(crates.join("bulla-api/src/peer/hello.rs")).unwrap();
    let (_, version) = hello.split_once("PEER_PROTOCOL_VERSION: u16 = ").unwrap();
    let head = format!("peer protocol {}", version.split_once(';').unwrap().0);

    let groups = [lines("request", &requests()), lines("reply", &replies()), lines("admission", &admissions())];
    let messages = [groups.concat(), with_what_follows().to_vec(), commands().to_vec()].concat();
    let golden = crates.join("bulla-consensus/golden/messages.txt");
    let text = fs::read_to_string(&golden).unwrap_or_default();
    if let Some(kept) = text.strip_prefix(&format!("{head}\n")) {
        let written: BTreeSet<_> = messages.iter().map(|line| bytes_of(line)).collect();
        let changed: Vec<&str> = kept.lines().filter(|line| !written.contains(&bytes_of(line))).collect();
        assert!(
            changed.is_empty(),
            "servers of before write and read these otherwise: add variants at the end and change none, or raise \
             PEER_PROTOCOL_VERSION, after which servers cannot be upgraded in turn\n{}",
            changed.join("\n")
        );
    }
    let renewed = format!("{head}\n{}\n", messages.join("\n"));
    if env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(&golden, &renewed).unwrap();
    } else {
        assert!(text == renewed, "there are new messages: run this test with UPDATE_EXPECT=1, which adds them");
    }
}
