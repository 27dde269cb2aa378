//! A stored ledger: all of it verified on one thread from its files, and receipts made and checked.

use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;

use bulla_benches::{Workload, height_of};
use bulla_client::Replay;
use bulla_node::{Batch, BlockFiles, NoPeers, Node, NodeOptions, ReceiptAnswer, found, identity_files};
use bulla_sealing::verify_receipt;
use criterion::Criterion;
use ed25519_dalek::{Signer, SigningKey};

use super::cpu::{bench, elapsed, timed};

const TRANSFERS: u64 = 600_000;
const ASSETS: u64 = 100_000;
/// Each asset has a party, and both are made known.
const RECORDS: usize = (TRANSFERS + 2 * ASSETS) as usize;
const RECEIPTS: usize = 200;

pub fn measure(criterion: &mut Criterion) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let node = LazyCell::new(|| runtime.block_on(filled(directory.path())));

    let group = format!("a leaf verified, among {ASSETS} assets");
    for (step, name) in ["read, checked and hashed", "rules, states and headers", "altogether"].into_iter().enumerate()
    {
        bench(criterion, [&group, name], RECORDS, || verified(&node, directory.path())[step]);
    }

    let leaves = || (1..=RECEIPTS as u64).map(|number| number * 999);
    bench(criterion, ["proofs", "inclusion proof"], RECEIPTS, || {
        let (ledger, size) = (node.ledger(), node.ledger().size());
        let mut proofs = leaves().map(|leaf_index| ledger.inclusion_proof(leaf_index, size).expect("readable"));
        elapsed(|| assert!(proofs.all(|proof| proof.is_some()), "all of the log is stored"))
    });
    let receipts = |node: &Node| leaves().map(|leaf_index| receipt(node, leaf_index)).collect::<Vec<_>>();
    bench(criterion, ["proofs", "receipt made, checked before it goes"], RECEIPTS, || {
        let node = &*node;
        elapsed(|| receipts(node))
    });
    bench(criterion, ["proofs", "receipt checked, its seal known"], RECEIPTS, || {
        let (texts, policy) = (receipts(&node), node.policy());
        elapsed(|| texts.iter().for_each(|text| drop(verify_receipt(text, &policy).expect("a receipt that verifies"))))
    });
    let key = SigningKey::from_bytes(&[7; 32]);
    let (signature, public) = (key.sign(MESSAGE), key.verifying_key());
    bench(criterion, ["proofs", "each signature of a new seal"], RECEIPTS, || {
        elapsed(|| (0..RECEIPTS).for_each(|_| public.verify_strict(MESSAGE, &signature).expect("it is signed")))
    });
    if let Some(node) = LazyCell::get(&node) {
        runtime.block_on(node.shutdown());
    }
}

/// The time for reading all blocks, for replaying them, and for both: a block at a time, as `bulla verify` does it.
fn verified(node: &Node, directory: &std::path::Path) -> [Duration; 3] {
    let (files, policy) = (BlockFiles::open(directory).expect("block files"), node.policy());
    let (mut replay, mut replayed) = (Replay::new(&policy), Duration::ZERO);
    let all = elapsed(|| {
        for height in 0..files.blocks() {
            let block = files.read(height, 0).expect("an undamaged block");
            timed(&mut replayed, || {
                let leaves: Vec<&[u8]> = block.leaves().collect();
                replay.block(&leaves, block.records(), block.header_hash()).expect("a block that follows");
            });
        }
    });
    assert!(replay.size() > RECORDS as u64, "all records are in blocks");
    [all - replayed, replayed, all]
}

fn receipt(node: &Node, leaf_index: u64) -> Vec<u8> {
    match node.ledger().receipt(leaf_index, false).expect("readable") {
        ReceiptAnswer::Ready(receipt) => receipt.to_text().expect("small enough").into_bytes(),
        other => panic!("leaf {leaf_index} has no receipt: {other:?}"),
    }
}

const MESSAGE: &[u8] = &[7; 200];

/// A node whose blocks are full, sealed and stored.
async fn filled(directory: &std::path::Path) -> Node {
    let mut options = NodeOptions::single(directory);
    options.seal.age_ms_max = 10_000;
    for identity in found(None, &options.members).expect("keys") {
        identity_files::create(directory, &identity).expect("an identity");
    }
    let node = Node::open(options, Arc::new(NoPeers)).await.expect("the node opens");
    let workload = Workload::new(ASSETS, TRANSFERS);
    let mut items = workload.furniture().chain(workload.hand_overs()).peekable();
    let mut last_height = 0;
    while items.peek().is_some() {
        let batch = Batch { atomic: false, items: items.by_ref().take(8_190).collect() };
        let answers = node.submit_batch(batch).await.expect("recorded");
        last_height = answers.iter().map(height_of).fold(last_height, u64::max);
    }
    assert!(node.wait_sealed(last_height, Duration::from_secs(120)).await, "not sealed in two minutes");
    workload.check(&node);
    node
}
