//! Who waits for whom before an entry goes, and for how long.

use std::ops::Range;
use std::sync::atomic::Ordering;

use futures::future::join_all;
use tokio::time::{Duration, Instant, sleep};

use crate::consensus::Consensus;
use crate::local::LocalNetwork;
use crate::settings::Settings;
use crate::trio::{Server, enroll_all, settled, start_all_as};

const LINGER_MS: u64 = 50;
const DISK_MS: u64 = 4;
const CALLERS: u64 = 8;
const TURNS: u64 = 20;

/// Three servers whose tables stay open for as long as a test takes, and the one that leads.
async fn start<const LINGER_MS_MAX: u64>() -> (Vec<Server>, Consensus) {
    let set = |settings: &mut Settings| {
        (settings.linger_ms_max, settings.table_age_ms_max) = (LINGER_MS_MAX, 10_000);
        (settings.table_records_enough, settings.table_records_max) = (10_000, 10_000);
        settings.batch_records_max = 1_000;
    };
    let (servers, leader) = start_all_as(None, &LocalNetwork::default(), 1_000, set).await;
    let leader = servers[leader as usize - 1].node.clone();
    settled(&leader).await;
    servers.iter().for_each(|server| server.disk_ms.store(DISK_MS, Ordering::Relaxed));
    (servers, leader)
}

/// Callers send one request after another, each after a pause of its own length; how many entries that makes.
async fn entries_of_a_crowd(leader: &Consensus) -> u64 {
    let last_index = || leader.engine.log_tail.end().last_index.unwrap();
    let before = last_index();
    let call = async |caller: u64| {
        for number in (u128::from(caller * TURNS)..).take(TURNS as usize) {
            sleep(Duration::from_millis(caller)).await;
            enroll_all(leader, number..number + 1).await.unwrap();
        }
    };
    join_all((1..=CALLERS).map(call)).await;
    last_index() - before
}

/// Whether a batch has waited all the time that it may. None takes longer than that and two rounds.
async fn lingers(leader: &Consensus, numbers: Range<u128>) -> bool {
    let began = Instant::now();
    enroll_all(leader, numbers).await.unwrap();
    let ms = began.elapsed().as_millis() as u64;
    assert!(ms % LINGER_MS <= 2 * DISK_MS && ms < 2 * LINGER_MS, "{ms} ms");
    ms >= LINGER_MS
}

/// All callers send one request at the same moment, and leave.
async fn a_crowd_leaves(leader: &Consensus) {
    join_all((1..=CALLERS.into()).map(async |number| enroll_all(leader, number..number + 1).await.unwrap())).await;
}

#[tokio::test(start_paused = true)]
async fn callers_who_come_back_soon_make_a_third_as_many_entries_as_without_lingering() {
    let (_servers, leader) = start::<LINGER_MS>().await;
    let lingering = entries_of_a_crowd(&leader).await;
    let (_servers, leader) = start::<0>().await;
    let at_once = entries_of_a_crowd(&leader).await;
    assert!(3 * lingering <= at_once, "{lingering} entries, and {at_once}");
}

#[tokio::test(start_paused = true)]
async fn a_caller_who_is_alone_waits_for_nobody() {
    let (_servers, leader) = start::<LINGER_MS>().await;
    for number in 1..=3 {
        assert!(!lingers(&leader, number..number + 1).await);
    }
}

#[tokio::test(start_paused = true)]
async fn callers_who_have_left_are_waited_for_once() {
    let (_servers, leader) = start::<LINGER_MS>().await;
    a_crowd_leaves(&leader).await;
    assert!(lingers(&leader, 100..101).await);
    assert!(!lingers(&leader, 101..102).await);
}

#[tokio::test(start_paused = true)]
async fn long_batches_wait_for_nobody_and_nobody_waits_for_them() {
    let (_servers, leader) = start::<LINGER_MS>().await;
    a_crowd_leaves(&leader).await;
    assert_eq!(join_all([1_000..2_000, 2_000..3_000].map(|numbers| lingers(&leader, numbers))).await, [false; 2]);
    assert!(!lingers(&leader, 100..101).await);
}
