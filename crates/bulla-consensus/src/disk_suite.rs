//! A server fails in part only: its disk is slow, or neither fails nor answers, or one of its tasks is gone.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use tokio::time::{Instant, sleep, timeout};

use crate::event::Event;
use crate::incident::{IncidentReport, NOTICES_MAX};
use crate::local::LocalNetwork;
use crate::submit_error::SubmitError;
use crate::trio::{MINUTE, enroll, enroll_all, settled, start_all};

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_hangs_has_another_server_lead_and_recording_goes_on() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    servers[leader as usize - 1].disk_ms.store(3_600_000, Ordering::Relaxed);

    // So many that more tables close than may wait for the disk.
    let asked = &servers[leader as usize % 3].node;
    let (began, mut recorded, mut number) = (Instant::now(), 0, 0);
    while began.elapsed() < MINUTE {
        recorded += u32::from(enroll(asked, number).await.is_ok());
        number += 1;
        sleep(Duration::from_millis(100)).await;
    }
    assert!(recorded > 200, "only {recorded} of some 500 within a minute");
    assert_ne!(asked.engine.leader(), Some(leader));
    let [hangs, works] = [&servers[leader as usize - 1].node, asked].map(|node| node.engine.log_load());
    assert!(hangs.unstored_tables > 4 && works.unstored_tables <= 1, "{hangs:?}, {works:?}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_nobody_hears_tells_of_the_entries_that_wait() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 4_000).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    network.set_cut(leader, true);
    enroll(node, 1).await.unwrap_err();
    assert_eq!(node.engine.log_load().unapplied_entries, 2, "the request, and the Close of its table");
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_disk_is_slow_gives_way_only_to_a_quick_one() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 4_000).await;
    let quick = leader % 3 + 1;
    let mut numbers = 0..;
    let mut leader_and_term_after = async |time: Duration| {
        let (began, asked) = (Instant::now(), &servers[0].node);
        while began.elapsed() < time {
            let _or_given_up = enroll(asked, numbers.next().unwrap()).await;
            sleep(Duration::from_secs(1)).await;
        }
        (asked.engine.leader(), asked.status().await.term)
    };
    let (_, term) = leader_and_term_after(Duration::from_secs(1)).await;

    servers.iter().for_each(|server| server.disk_ms.store(500, Ordering::Relaxed));
    assert_eq!(leader_and_term_after(MINUTE / 4).await, (Some(leader), term), "all are slow");
    servers[quick as usize - 1].disk_ms.store(1, Ordering::Relaxed);
    assert_eq!(leader_and_term_after(MINUTE / 2).await, (Some(leader), term), "that one was, lately");
    assert_eq!(leader_and_term_after(MINUTE).await, (Some(quick), term + 1));
}

/// It used to be sent blocks for as long as anything was recorded: by the time it had them, the log began later.
#[tokio::test(start_paused = true)]
async fn a_follower_that_needed_blocks_gets_back_to_the_log_while_recording_goes_on() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let (away, asked) = (leader % 3 + 1, servers[leader as usize - 1].node.clone());
    let follower = &servers[away as usize - 1];
    follower.disk_ms.store(50, Ordering::Relaxed);
    network.set_cut(away, true);
    let load = tokio::spawn(async move {
        for number in 0.. {
            enroll(&asked, number).await.expect("two of three record");
            sleep(Duration::from_millis(10)).await;
        }
    });
    sleep(Duration::from_secs(2)).await;
    network.set_cut(away, false);
    sleep(Duration::from_secs(8)).await;

    let mut events = follower.node.engine.events.subscribe();
    let closes_a_table_itself = async { while !matches!(events.recv().await, Ok(Event::Closed { .. })) {} };
    timeout(Duration::from_secs(1), closes_a_table_itself).await.expect("it applies entries");
    assert!(!load.is_finished());
    load.abort();
}

#[tokio::test(start_paused = true)]
async fn a_server_one_of_whose_tasks_panics_stops_and_another_one_leads() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let (broken, asked) = (&servers[leader as usize - 1].node, &servers[leader as usize % 3].node);
    broken.tasks.lock().unwrap().spawn(&broken.engine, "planted", async { panic!("planted") });
    timeout(MINUTE, broken.stopped()).await.expect("it stops");
    let recorded = async { while enroll(asked, 1).await.is_err() {} };
    timeout(MINUTE, recorded).await.expect("recording goes on");
    assert_ne!(asked.engine.leader(), Some(leader));
}

#[tokio::test(start_paused = true)]
async fn long_batches_that_wait_for_a_slow_disk_leave_room_for_a_single_request() {
    let (servers, leader) = start_all(&LocalNetwork::default(), 4_000).await;
    let node = &servers[leader as usize - 1].node;
    settled(node).await;
    servers.iter().for_each(|server| server.disk_ms.store(20, Ordering::Relaxed));
    // Sixteen of them are exactly as long as the queue.
    let records = node.engine.settings.queue_bytes_max as u128 / 128 / 16;
    let long = (1..=16).map(|batch| enroll_all(node, batch * records..(batch + 1) * records));
    let (long, single) = tokio::join!(biased; join_all(long), enroll(node, 1));
    single.expect("it finds room");
    assert_eq!(long.iter().filter(|answer| matches!(answer, Err(SubmitError::Overloaded))).count(), 1);
}

#[tokio::test(start_paused = true)]
async fn single_requests_through_a_follower_find_room_at_a_leader_whose_queue_is_full_of_long_batches() {
    let (servers, leader) = start_all(&LocalNetwork::default(), 4_000).await;
    let (node, follower) = (&servers[leader as usize - 1].node, &servers[leader as usize % 3].node);
    settled(node).await;
    servers.iter().for_each(|server| server.disk_ms.store(20, Ordering::Relaxed));
    let records = node.engine.settings.queue_bytes_max as u128 / 128 / 16;
    let long = |node, batch: u128| enroll_all(node, batch * records..(batch + 1) * records);
    let (_, beside, singles) = tokio::join!(
        biased;
        join_all((1..=15).map(|batch| long(node, batch))),
        long(follower, 16),
        // Together they are longer than a short batch.
        try_join_all((1..=200).map(|number| enroll(follower, number))),
    );
    assert!(matches!(beside, Err(SubmitError::Overloaded)), "the queue was not full");
    singles.expect("they find room");
}

#[tokio::test(start_paused = true)]
async fn reports_of_incidents_that_nobody_records_are_counted_and_do_not_pile_up_for_ever() {
    let network = LocalNetwork::default();
    let (servers, leader) = start_all(&network, 400).await;
    let node = &servers[leader as usize - 1].node;
    network.set_cut(leader, true);
    for number in 0..NOTICES_MAX + 10 {
        assert_eq!(node.engine.log_load().unrecorded_incidents, number.min(NOTICES_MAX));
        node.report_incident(IncidentReport::over("planted", "node-1", &number.to_be_bytes(), String::new()));
    }
}
