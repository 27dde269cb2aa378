//! The target that applies what it decodes: an entry that made applying panic would stop every server, at every start.

use bulla_ledger::{AssetId, ClassId, PartyId, RecordId, Transfer};
use bulla_storage::{Answer, Batch, Closing, Item, Store, identity};

use bulla_simulation::disk::contents::Contents;
use bulla_simulation::disk::{MemoryDisk, store_options};
use bulla_simulation::voters::identities;

/// Takes bytes as requests, one behind the other, and leaves out what is none. A new ledger is given the first half, and has a
/// block made; then the second half all or nothing, then all of them again. It must verify in the end. Accepted is what has more
/// than one request recorded.
pub(super) fn applied(bytes: &[u8]) -> bool {
    let transfers = bytes.chunks_exact(Transfer::LEN).filter_map(|bytes| Transfer::decode(bytes).ok());
    let items: Vec<Item> = transfers.map(|transfer| Item { transfer, payload: None }).collect();
    if items.len() < 2 {
        return false;
    }
    let (home, identity) =
        (MemoryDisk::new(Contents::default()).path("/data"), identities("ledger.example", 1).remove(0));
    identity::create(&home, &identity).expect("a disk that works");
    let store = Store::open(&home, &identity, store_options()).expect("a new ledger");
    let (ledger, (first, second)) = (store.ledger(), items.split_at(items.len() / 2));
    let batch = |atomic, items: &[Item]| Batch { atomic, items: items.to_vec() }.into();
    let mut recorded = 0;
    for (height, batches) in (0..).zip([vec![batch(false, first)], vec![batch(true, second), batch(false, &items)]]) {
        let answers = ledger.apply_requests(1_000 + height, &batches).expect("nothing is damaged").concat();
        recorded += answers.iter().filter(|answer| matches!(answer, Answer::Recorded { repeated: false, .. })).count();
        let closing = Closing { closed_us: 0, raft_term: 1, raft_index: height + 1, replay_from: Vec::new() };
        ledger.store(&[ledger.close(height, closing).expect("it is the open table")]).expect("a disk that works");
    }
    ledger.verify_all(&mut |_| {}).expect("what was applied follows from its blocks");
    recorded > 1
}

/// Requests of most kinds that are all recorded, with the least and the most that a quantity may be.
pub(super) fn stories() -> impl Iterator<Item = Vec<u8>> {
    [1, i128::MAX as u128].into_iter().map(|quantity| {
        let (id, party) = (|number| RecordId::from_bytes([number; 16]), |number| PartyId::from_bytes([number; 16]));
        let (class, asset) = (|number| ClassId::from_bytes([number; 16]), |number| AssetId::from_bytes([number; 16]));
        let story = [
            Transfer::enroll(id(1), party(1)),
            Transfer::enroll(id(2), party(2)),
            Transfer::define(id(3), class(3), false, 0),
            Transfer::define(id(4), class(4), true, 2),
            Transfer::register(id(5), asset(5), class(3), party(1)),
            Transfer::register_quantity(id(6), asset(6), class(4)),
            Transfer::issue(id(7), asset(6), party(1), quantity),
            Transfer::transfer(id(8), asset(5), party(1), party(2)),
            Transfer::send(id(9), asset(6), party(1), party(2), quantity),
            Transfer::issue(id(10), asset(6), party(2), 1),
            Transfer::redeem(id(11), asset(6), party(2), quantity),
            Transfer::transfer(id(12), asset(5), party(2), party(1)),
        ];
        story.iter().flat_map(Transfer::encode).collect()
    })
}
