//! What happens to the server, act by act: each begins with what is durable, and is acknowledged when it ends.

use std::sync::Arc;

use bulla_ledger::{AssetId, ClassId, PartyId, Payload, RecordId, Transfer};
use bulla_sealing::cosign;
use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, store_options};
use bulla_simulation::voters::{identities, key};
use bulla_storage::{
    Batch, ClosedTable, Closing, GuardError, Item, LogOp, QuarantineReason, ReplayPoint, StorageError, Store, identity,
};
use uuid::Uuid;

use crate::server::{HOME, ORIGIN, Server};

/// Does something to the server, with the help of a peer that has all blocks.
pub type Act = fn(&mut Server, &Store) -> Result<(), StorageError>;

pub const STORY: &[(&str, Act)] = &[
    ("found", |server, _| server.found()),
    ("vote", vote),
    ("append", append),
    ("record", record),
    ("sign", sign),
    ("seal", seal),
    ("append", append),
    ("record", record),
    ("vote", vote),
    ("truncate", truncate),
    ("record", record),
    ("sign", sign),
    ("write the log again", |server, _| server.store().raft_log().write_again()),
    ("shred the ledger", shred),
    ("restart", |server, _| server.start()),
    ("purge", purge),
    ("catch up", |server, peer| catch_up(server, peer, 4)),
    ("sign", sign),
    ("mend", mend),
    ("append", append),
    ("quarantine", quarantine),
    ("set aside", |server, _| server.store().begin_rebuild()),
    ("rebuild", |server, peer| catch_up(server, peer, PEER_BLOCKS - 1)),
    ("believe", believe),
    ("vote", vote),
    ("record two at once", record_two_at_once),
    ("sign", sign),
    ("restart", |server, _| server.start()),
    ("append", append),
];

/// A server that has recorded everything already, and lives on a disk of its own.
pub fn peer() -> Store {
    let identity = identities(ORIGIN, 2).remove(1);
    let home = MemoryDisk::new(Contents::default()).path(HOME);
    identity::create(&home, &identity).expect("a new identity");
    let store = Store::open(&home, &identity, store_options()).expect("it opens");
    for _ in 0..PEER_BLOCKS {
        record_next(&store).expect("recorded");
        attest(&store).expect("attested");
    }
    store
}

/// Records the next block, whatever came before, and stores it with those that could not be stored.
pub fn record_next(store: &Store) -> Result<(), StorageError> {
    close_next(store)?;
    store.ledger().store(&store.ledger().closed_tables()).map(drop)
}

fn close_next(store: &Store) -> Result<Arc<ClosedTable>, StorageError> {
    let ledger = store.ledger();
    let height = ledger.open_table().height;
    let time_us = 1_000 * (height + 1);
    ledger.apply_requests(time_us, &[Batch { atomic: false, items: items(height) }.into()])?;
    let closing = Closing { closed_us: time_us + 500, raft_term: 1, raft_index: height, replay_from: vec![7; 24] };
    Ok(ledger.close(height, closing).expect("it is the open table"))
}

/// Appends two entries, a small one and one of several sectors: each of them doubles the ways in which it can be torn.
pub fn append_next(store: &Store) -> Result<(), StorageError> {
    let next = store.raft_log().state().last.map_or(1, |last| last + 1);
    store.raft_log().commit(&[entry(next, 50), entry(next + 1, 2_500)])
}

/// Another vote than the one before.
pub fn vote_next(store: &Store) -> Result<(), StorageError> {
    let before = store.raft_log().state().vote.map_or(0, |vote| vote[0]);
    store.raft_log().commit(&[LogOp::Vote(vec![before + 1; 24]), LogOp::Committed(vec![before; 24])])
}

fn vote(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    vote_next(server.store())
}

fn append(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    append_next(server.store())
}

fn truncate(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    let log = server.store().raft_log();
    let last = log.state().last.expect("there are entries");
    log.commit(&[LogOp::TruncateFrom(last), entry(last, 70), entry(last + 1, 80)])
}

fn purge(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    let log = server.store().raft_log();
    let first = log.state().first.expect("there are entries");
    log.commit(&[LogOp::PurgeTo { index: first + 1, log_id: vec![first as u8; 24] }])
}

fn record(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    record_next(server.store())
}

/// As when the disk does not keep up.
fn record_two_at_once(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    let closed = [close_next(server.store())?, close_next(server.store())?];
    server.ledger().store(&closed).map(drop)
}

/// Writes down the tree of the last stored block.
pub fn sign(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    let height = server.ledger().durable().height.expect("there is a block");
    let tree = server.ledger().checkpoint_from_disk(height)?;
    match server.store().guard().record(height, tree.size, tree.root) {
        Err(GuardError::Storage(error)) => Err(error),
        recorded => {
            recorded.expect("the same tree as ever");
            Ok(())
        }
    }
}

fn seal(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    attest(server.store())?;
    server.ledger().store_rest()
}

fn shred(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    if let Some(due) = server.ledger().shred_due()? {
        assert!(server.ledger().shred(due)?, "nobody reads what was before");
    }
    Ok(())
}

/// Takes the blocks up to `upto` from the peer.
pub fn catch_up(server: &mut Server, peer: &Store, upto: u64) -> Result<(), StorageError> {
    let ledger = server.ledger();
    let lacking = ledger.lacking(upto)?;
    for height in lacking.sides {
        ledger.stage_side(height, &peer.ledger().side_data(height)?)?;
        if lacking.blocks.contains(&height) && !ledger.is_staged(height) {
            stage(server, peer, height)?;
        }
    }
    ledger.adopt(upto, ReplayPoint { replay_from: vec![7; 24], raft_term: 1, raft_index: upto })
}

/// Puts a peer's file in the place of a block's.
fn mend(server: &mut Server, peer: &Store) -> Result<(), StorageError> {
    stage(server, peer, 1)?;
    server.ledger().replace_block(1)
}

fn stage(server: &Server, peer: &Store, height: u64) -> Result<(), StorageError> {
    let block = peer.ledger().read_block(height, 0, usize::MAX)?;
    let mut staged = server.ledger().stage(height)?;
    let half = block.len() / 2;
    staged.write(0, &block[..half])?;
    staged.write(half as u64, &block[half..])?;
    staged.finish()
}

fn quarantine(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    server.store().enter_quarantine(QuarantineReason::Damaged { what: "a row is not what it was".into() }, 1_000)
}

/// Ends a rebuild.
pub fn believe(server: &mut Server, _: &Store) -> Result<(), StorageError> {
    match server.store().settle_guard() {
        Err(GuardError::Storage(error)) => return Err(error),
        settled => settled.expect("it signed what its peer has"),
    }
    server.store().leave_quarantine()
}

/// Both voters sign all that is closed.
fn attest(store: &Store) -> Result<(), StorageError> {
    for table in store.ledger().sealing_status().closed {
        let tree = store.ledger().checkpoint_from_disk(table.height)?;
        for voter in 1..=2 {
            let attestation = cosign(&key(voter), &format!("node-{voter}"), &tree, 1_700_000_000);
            store.ledger().attest(table.height, &attestation)?;
        }
    }
    Ok(())
}

fn entry(index: u64, length: usize) -> LogOp {
    LogOp::Append { index, entry: vec![index as u8; length].into() }
}

/// An asset goes to and fro between two parties. The third block erases what was said about it in the first.
fn items(height: u64) -> Vec<Item> {
    let (from, to) = if height % 2 == 1 { (1, 2) } else { (2, 1) };
    let handed_over = Transfer::transfer(record_id(height, 1), asset_id(), party_id(from), party_id(to));
    match height {
        0 => vec![
            plain(Transfer::enroll(record_id(0, 1), party_id(1))),
            plain(Transfer::enroll(record_id(0, 2), party_id(2))),
            plain(Transfer::define(record_id(0, 3), class_id(), false, 0)),
            with_payload(Transfer::register(record_id(0, 4), asset_id(), class_id(), party_id(1))),
        ],
        2 => vec![with_payload(handed_over), plain(Transfer::erase(record_id(2, 2), record_id(0, 4)))],
        _ => vec![with_payload(handed_over), plain(Transfer::enroll(record_id(height, 2), party_id(height + 10)))],
    }
}

fn plain(transfer: Transfer) -> Item {
    Item { transfer, payload: None }
}

fn with_payload(transfer: Transfer) -> Item {
    let payload = Payload { salt: [5; 32], bytes: b"{\"name\":\"desk\"}".to_vec() };
    Item { transfer: transfer.with_payload(&payload), payload: Some(payload) }
}

fn record_id(height: u64, number: u64) -> RecordId {
    RecordId(Uuid::from_u64_pair(height + 1, number))
}

fn party_id(number: u64) -> PartyId {
    PartyId(Uuid::from_u64_pair(1_010, number))
}

fn asset_id() -> AssetId {
    AssetId(Uuid::from_u64_pair(1_011, 1))
}

fn class_id() -> ClassId {
    ClassId(Uuid::from_u64_pair(1_012, 1))
}

/// Blocks that the peer has.
const PEER_BLOCKS: u64 = 6;
