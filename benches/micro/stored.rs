//! A stored ledger: all of it verified on one thread from its files, and receipts made and checked.

use std::sync::Arc;
use std::time::Duration;

use bulla_benches::{Workload, height_of, spread};
use bulla_client::Replay;
use bulla_node::{Batch, BlockFiles, NoPeers, Node, NodeOptions, ReceiptAnswer, found, identity_files};
use bulla_sealing::verify_receipt;
use ed25519_dalek::{Signer, SigningKey};

use super::cpu::{RUNS, elapsed_ns, repeat};

const TRANSFERS: u64 = 600_000;
const ASSETS: u64 = 100_000;
const RECEIPTS: u64 = 200;

pub fn measure(tree_ns: f64) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let node = runtime.block_on(filled(directory.path()));
    let policy = node.policy().clone();

    let files = BlockFiles::open(directory.path()).expect("block files");
    let (mut leaves, mut read, mut replayed) = (0, Vec::new(), Vec::new());
    for _ in 0..RUNS {
        // A block at a time, as `bulla verify` does it.
        let (mut replay, mut replayed_ns) = (Replay::new(&policy), 0.0);
        let all_ns = elapsed_ns(|| {
            for height in 0..files.blocks() {
                let block = files.read(height, 0).expect("an undamaged block");
                replayed_ns += elapsed_ns(|| {
                    let leaves: Vec<&[u8]> = block.leaves().collect();
                    replay.block(&leaves, block.records(), block.header_hash()).expect("a block that follows");
                });
            }
        });
        read.push(all_ns - replayed_ns);
        replayed.push(replayed_ns);
        leaves = replay.size();
    }
    let a_leaf = |runs: &[f64]| spread(runs.iter().map(|ns| ns / leaves as f64).collect());
    let total = a_leaf(&read.iter().zip(&replayed).map(|(read, replayed)| read + replayed).collect::<Vec<_>>());
    println!("verification of {leaves} leaves in {} blocks, {ASSETS} assets, one thread", files.blocks());
    println!("  read, checked and hashed          {} ns a leaf", a_leaf(&read));
    println!("  rules, states and headers         {} ns a leaf", a_leaf(&replayed));
    println!(
        "  altogether                        {total} ns a leaf = {:.2} M/s = {:.2} of the tree alone",
        1_000.0 / total.median,
        tree_ns / total.median
    );

    let ledger = node.ledger();
    let receipt = |leaf_index| match ledger.receipt(leaf_index, false).expect("readable") {
        ReceiptAnswer::Ready(receipt) => receipt.to_text().expect("small enough").into_bytes(),
        other => panic!("leaf {leaf_index} has no receipt: {other:?}"),
    };
    let mut texts: Vec<Vec<u8>> = Vec::new();
    let made = repeat(RECEIPTS as usize, || texts = (1..=RECEIPTS).map(|number| receipt(number * 999)).collect());
    let checked = repeat(RECEIPTS as usize, || {
        texts.iter().for_each(|text| drop(verify_receipt(text, &policy).expect("a receipt that verifies")));
    });
    let proven = repeat(RECEIPTS as usize, || {
        let mut proofs = (1..=RECEIPTS).map(|number| ledger.inclusion_proof(number * 999, leaves).expect("readable"));
        assert!(proofs.all(|proof| proof.is_some()), "all of the log is stored");
    });
    let key = SigningKey::from_bytes(&[7; 32]);
    let (signature, public) = (key.sign(MESSAGE), key.verifying_key());
    let signed = repeat(RECEIPTS as usize, || {
        (0..RECEIPTS).for_each(|_| public.verify_strict(MESSAGE, &signature).expect("it is signed"));
    });
    println!("inclusion proof                     {proven} ns");
    println!("receipt checked, its seal known     {checked} ns");
    println!("  each signature of a new seal      {signed} ns more");
    println!("receipt made, checked before it goes{made} ns");
    runtime.block_on(node.shutdown());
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
