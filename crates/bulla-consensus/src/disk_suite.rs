//! A server fails in part only: its disk is slow, or neither fails nor answers, or one of its tasks is gone.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep, timeout};

use crate::command::{self, Content};
use crate::event::Event;
use crate::local::LocalNetwork;
use crate::planted::Bug;
use crate::trio::{MINUTE, enroll, start_all, start_all_with, until};
use crate::types::Payload;
use crate::wire;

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
async fn a_server_that_meets_a_bug_in_an_entry_stops_and_names_it_and_the_others_go_on() {
    let (servers, _) = start_all_with(Some(Bug::ApplyPanics), &LocalNetwork::default(), 400).await;
    let (broken, asked) = (&servers[0].node, &servers[1].node);
    for number in 1..=2 {
        let recorded = async { while enroll(asked, number).await.is_err() {} };
        timeout(MINUTE, recorded).await.expect("recording goes on");
        timeout(MINUTE, broken.stopped()).await.expect("it stops");
    }
    let metrics = broken.engine.raft.metrics();
    until("Raft has ended", || metrics.borrow_watched().running_state.is_err()).await;
    let why = metrics.borrow_watched().running_state.clone().unwrap_err().to_string();
    let brings_requests = |(_, entry): &(_, Bytes)| match wire::decode_entry(entry.clone()).unwrap().payload {
        Payload::Normal(command) => matches!(command::read(&command.0), Ok(Content::Requests { .. })),
        _ => false,
    };
    let log = broken.engine.store.raft_log();
    let range = log.state().first.unwrap()..log.state().last.unwrap() + 1;
    let (index, entry) = log.read(range, usize::MAX).unwrap().into_iter().find(brings_requests).unwrap();
    let term = *wire::decode_entry(entry).unwrap().log_id.leader_id;
    assert!(why.contains(&format!("applying entry {index} of term {term}")), "{why}");
}
