//! A log is the same whether it is put together of leaves, of runs or of its perfect subtrees.

use bulla_sealing::{Frontier, Hash, Run, leaf_hash, leaf_hashes, perfect_subtrees, subtree_root};

fn of_leaves(hashes: &[Hash]) -> Frontier {
    let mut log = Frontier::new();
    hashes.iter().for_each(|hash| log.push(*hash));
    log
}

#[test]
fn a_log_is_its_perfect_subtrees_or_any_two_runs() {
    let leaves: Vec<u8> = (0..22).collect();
    let hashes = leaf_hashes(leaves.chunks(1));
    assert_eq!(hashes, leaves.chunks(1).map(leaf_hash).collect::<Vec<_>>());
    let log = of_leaves(&hashes);
    assert_eq!(perfect_subtrees(log.size()).collect::<Vec<_>>(), [(4, 0), (2, 4), (1, 10)]);
    assert_eq!(log.roots(), [&hashes[..16], &hashes[16..20], &hashes[20..]].map(subtree_root));
    for cut in 0..hashes.len() {
        let mut of_runs = Frontier::new();
        for part in [&hashes[..cut], &hashes[cut..]] {
            let run = Run::new(of_runs.size(), part);
            assert_eq!((run.size(), run.root()), (part.len() as u64, of_leaves(part).root()));
            of_runs.append(&run);
        }
        assert_eq!(of_runs, log, "cut at {cut}");
    }
}
