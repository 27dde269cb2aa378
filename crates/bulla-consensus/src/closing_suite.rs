//! When a table closes that is not full.

use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Consensus;
use crate::local::LocalNetwork;
use crate::settings::Settings;
use crate::trio::{MINUTE, enroll, settled, start_all, start_all_as};

/// Records so many at once, from a number on, and waits until the table is closed; how long after their answers that is.
async fn closes_after(node: &Consensus, first: u128, records: u64) -> Duration {
    let height = node.engine.store.ledger().open_table().height;
    try_join_all((first..).take(records as usize).map(|number| enroll(node, number))).await.unwrap();
    let answered = Instant::now();
    let mut progress = node.engine.progress.subscribe();
    timeout(MINUTE, progress.wait_for(|progress| progress.closed_height >= Some(height))).await.unwrap().unwrap();
    answered.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_table_closes_in_the_moment_in_which_it_is_old() {
    let (servers, leader) = start_all(&LocalNetwork::default(), 400).await;
    let node = &servers[leader as usize - 1].node;
    let age_ms = node.engine.settings.table_age_ms_max;
    for number in 1..=8 {
        settled(node).await;
        // So that tables begin at different times between two looks of the proposer.
        sleep(Duration::from_millis(3 * number as u64)).await;
        let after_ms = closes_after(node, number, 1).await.as_millis() as u64;
        assert!(after_ms.abs_diff(age_ms) <= 3, "{after_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_table_with_enough_records_closes_at_once_unless_another_one_waits_to_be_sealed() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let node = &servers[leader as usize - 1].node;
    let enough = node.engine.settings.table_records_enough;
    let half_its_age = Duration::from_millis(node.engine.settings.table_age_ms_max / 2);
    settled(node).await;
    assert!(closes_after(node, 1_000, enough - 1).await > half_its_age);
    settled(node).await;

    network.set_cut(leader % 3 + 1, true);
    assert!(closes_after(node, 2_000, enough).await < half_its_age);
    assert!(closes_after(node, 3_000, enough).await > half_its_age, "the one before lacks a signature");
}

#[tokio::test(start_paused = true)]
async fn the_rest_of_a_load_does_not_have_to_grow_old_and_what_comes_after_it_does() {
    let (servers, leader) = start_all(&LocalNetwork::default(), 400).await;
    let node = &servers[leader as usize - 1].node;
    let half_its_age = Duration::from_millis(node.engine.settings.table_age_ms_max / 2);
    settled(node).await;
    closes_after(node, 1_000, node.engine.settings.table_records_enough).await;

    assert!(closes_after(node, 2_000, 1).await < half_its_age);
    assert!(closes_after(node, 3_000, 1).await > half_its_age);
}

#[tokio::test(start_paused = true)]
async fn no_table_closes_early_for_a_load_that_leaves_no_rest_or_goes_on() {
    let (servers, leader) = start_all(&LocalNetwork::default(), 400).await;
    let node = &servers[leader as usize - 1].node;
    let age = Duration::from_millis(node.engine.settings.table_age_ms_max);
    let open_height = || node.engine.store.ledger().open_table().height;
    settled(node).await;
    closes_after(node, 1_000, node.engine.settings.table_records_enough).await;
    let height = open_height();

    sleep(2 * age).await;
    assert_eq!(open_height(), height, "it left no rest");
    for number in 2_000..2_010 {
        enroll(node, number).await.unwrap();
        sleep(age / 20).await;
    }
    assert_eq!(open_height(), height, "it goes on");
}

/// A table with enough records is old enough at half its age, and has room for more.
fn ripens(settings: &mut Settings) {
    (settings.table_age_ms_max, settings.table_age_ms_enough, settings.table_records_max) = (1_000, 500, 10_000);
}

#[tokio::test(start_paused = true)]
async fn under_a_load_a_table_with_enough_records_closes_when_it_is_old_enough() {
    let (servers, leader) = start_all_as(None, &LocalNetwork::default(), 400, ripens).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    let load = async {
        for number in 2_000.. {
            sleep(Duration::from_millis(10)).await;
            enroll(node, number).await.unwrap();
        }
    };
    let after = tokio::select! {
        after = closes_after(node, 1_000, node.engine.settings.table_records_enough) => after,
        () = load => unreachable!("it goes on"),
    };
    assert!(after.as_millis().abs_diff(500) <= 20, "{after:?}");
}

#[tokio::test(start_paused = true)]
async fn a_table_with_enough_records_need_not_be_old_enough_when_nothing_more_comes() {
    let (servers, leader) = start_all_as(None, &LocalNetwork::default(), 400, ripens).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    let after = closes_after(node, 1_000, node.engine.settings.table_records_enough).await;
    assert!(after.as_millis() <= 210, "{after:?}");
}

#[tokio::test(start_paused = true)]
async fn repeats_of_one_record_are_no_load() {
    let (servers, leader) = start_all_as(None, &LocalNetwork::default(), 400, ripens).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    try_join_all((0..2 * node.engine.settings.table_records_enough).map(|_| enroll(node, 7))).await.unwrap();
    let after = closes_after(node, 1_000, 1).await;
    assert!(after.as_millis() > 900, "{after:?}");
}
