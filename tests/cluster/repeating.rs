//! Requests that record nothing take no room for good.

use bulla_ledger::Transfer;
use bulla_node::Batch;
use bulla_tests::embedded::{EmbeddedCluster, height_of, party, plain, record_id};

/// They left the table empty, so no block came that would have let the log forget them.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_covers_the_log_although_nothing_but_repeats_are_sent() {
    // No table closes by its age, as none does whose requests are answered sooner than that.
    let cluster = EmbeddedCluster::start(1, |options| {
        (options.seal.age_ms_max, options.seal.records_enough) = (600_000, 12_000);
    })
    .await;
    let node = cluster.node(cluster.leader().await);
    cluster.sealed_everywhere(0).await;
    let [batch, other] = [1..=8_000, 8_001..=16_000].map(|numbers| Batch {
        atomic: false,
        items: numbers.map(|number| plain(Transfer::enroll(record_id(0, number), party(number)))).collect(),
    });
    node.submit_batch(batch.clone()).await.unwrap();
    let height = height_of(&node.submit_batch(other).await.unwrap()[0]);
    cluster.sealed_everywhere(height).await;
    let size = node.ledger().size();
    // 64 MiB, at 178 bytes for each.
    for _ in 0..48 {
        assert_eq!(node.ledger().size(), size, "few of them are not worth a block");
        node.submit_batch(batch.clone()).await.unwrap();
    }
    cluster.sealed_everywhere(height + 1).await;
    assert_eq!(node.ledger().size(), size + 1, "it has only its header");
}
