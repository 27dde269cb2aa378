//! Disks that are full for a while, or fail for good.

use std::fs::File;
use std::path::{Path, PathBuf};

use bulla_client::{Client, ClientError, ClientOptions, Named, PartyRequest, Recorded, Stage};
use bulla_tests::chaos::fail_disk;
use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::{can, own_mounts, skipped};
use rustix::fs::{FallocateFlags, fallocate};
use uuid::Uuid;

use crate::PROGRAM;

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_refuses_writes_and_not_reads_and_once_it_has_room_the_server_goes_on() {
    let Some(unshare) = own_mounts().await else { return };
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let mut config = cluster.config().clone();
    (config.seal.bytes_max, config.storage.disk_reserve_bytes) = (4 * MIB as u32, RESERVE_BYTES);
    cluster.configure(1, &config);
    let disk = start_on_small_disk(&mut cluster, unshare, 1).await;
    let client = Client::new(ClientOptions { attempts_max: 1, ..ClientOptions::new(cluster.urls()) }).unwrap();
    enroll(&client, 1).await.unwrap();

    fill(&disk);
    let refused = until("writes are refused", async || enroll(&client, 2).await.err()).await;
    let ClientError::Refused(problem) = refused else { panic!("{refused:?}") };
    assert_eq!((problem.status, problem.code.as_str(), problem.retryable), (507, "disk_full", true));
    client.party(&party(1)).await.expect("reads go on");

    make_room(&disk);
    let recorded = until("writes are taken again", async || enroll(&client, 3).await.ok()).await;
    until("they are sealed", async || cluster.client().receipt(recorded.record_id, false).await.ok()).await;
    cluster.stop_server(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_a_full_disk_does_not_lead_and_writes_are_refused_once_most_disks_are_full() {
    let Some(unshare) = own_mounts().await else { return };
    let mut cluster = ProcessCluster::prepare(PROGRAM, 3).await;
    let mut config = cluster.config().clone();
    (config.seal.bytes_max, config.storage.disk_reserve_bytes) = (4 * MIB as u32, RESERVE_BYTES);
    let mut disks = Vec::new();
    for node_id in 1..=3 {
        cluster.configure(node_id, &config);
        disks.push(start_on_small_disk(&mut cluster, unshare, node_id).await);
    }
    let client = Client::new(ClientOptions { attempts_max: 1, ..ClientOptions::new(cluster.urls()) }).unwrap();
    until("they record", async || enroll(&client, 1).await.ok()).await;

    let first = cluster.leader().await;
    fill(&disks[first as usize - 1]);
    let second =
        until("another server leads", async || Some(cluster.leader().await).filter(|leader| *leader != first)).await;
    until("they record", async || enroll(&client, 2).await.ok()).await;
    let refused = client.transfer_leader(first).await;
    let Err(ClientError::Refused(problem)) = refused else { panic!("{refused:?}") };
    assert_eq!((problem.status, problem.code.as_str()), (409, "cannot_lead"), "{problem:?}");

    fill(&disks[second as usize - 1]);
    let refused = until("writes are refused", async || enroll(&client, 3).await.err()).await;
    let ClientError::Refused(problem) = refused else { panic!("{refused:?}") };
    assert_eq!((problem.status, problem.code.as_str()), (507, "disk_full"));

    make_room(&disks[first as usize - 1]);
    let recorded = until("writes are taken again", async || enroll(&client, 4).await.ok()).await;
    make_room(&disks[second as usize - 1]);
    until("they are sealed", async || cluster.client().receipt(recorded.record_id, false).await.ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_runs_out_of_inodes_refuses_writes_and_answers_reads() {
    let Some(unshare) = own_mounts().await else { return };
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    let mut config = cluster.config().clone();
    (config.seal.bytes_max, config.storage.disk_reserve_bytes) = (4 * MIB as u32, RESERVE_BYTES);
    cluster.configure(1, &config);
    let filler = start_on_small_disk(&mut cluster, unshare, 1).await.join("filler");
    let client = Client::new(ClientOptions { attempts_max: 1, ..ClientOptions::new(cluster.urls()) }).unwrap();
    enroll(&client, 1).await.unwrap();

    (0..900).for_each(|number| std::fs::create_dir_all(filler.join(number.to_string())).unwrap());
    let refused = until("writes are refused", async || enroll(&client, 2).await.err()).await;
    let ClientError::Refused(problem) = refused else { panic!("{refused:?}") };
    assert!(problem.status == 507 && problem.detail.contains("inodes"), "{problem:?}");
    client.party(&party(1)).await.expect("reads go on");
    assert!(
        bulla_tests::http::get(&cluster.urls()[0], "/metrics", &[]).await.text().contains("\nbulla_disk_free_inodes{")
    );

    std::fs::remove_dir_all(filler).unwrap();
    until("writes are taken again", async || enroll(&client, 3).await.ok()).await;
}

/// Starts a server on a disk of its own, and returns where others reach that: through the process.
async fn start_on_small_disk(cluster: &mut ProcessCluster, unshare: &[&str], node_id: u64) -> PathBuf {
    let data = cluster.config().nodes[node_id as usize - 1].data.display().to_string();
    let script = format!(
        r#"cp -a "{data}" kept-{node_id} && mount -t tmpfs -o size={DISK_BYTES},nr_inodes=1000 tmpfs "{data}" && cp -a kept-{node_id}/. "{data}" && exec "$@""#
    );
    cluster.start_server_through(&[unshare, &["sh", "-c", &script, "sh"]].concat(), node_id).await;
    PathBuf::from(format!("/proc/{}/root{data}", cluster.pid(node_id)))
}

/// Leaves less than the reserve.
fn fill(disk: &Path) {
    let filler = File::create(disk.join("filler")).unwrap();
    fallocate(&filler, FallocateFlags::empty(), 0, DISK_BYTES - RESERVE_BYTES).unwrap();
}

fn make_room(disk: &Path) {
    std::fs::remove_file(disk.join("filler")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_disk_fails_says_so_and_ends_and_the_others_go_on_until_it_is_back() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let leader = cluster.leader().await;
    let _failing = match fail_disk(cluster.pid(leader)).await {
        Ok(failing) => failing,
        Err(why) => return skipped(&why),
    };
    let client = cluster.client();
    let recorded = until("the others record", async || enroll(&client, 1).await.ok()).await;
    let (code, log) = (cluster.ends(leader).await, cluster.log(leader));
    let says_why = log.contains("check the disk") && log.contains("stopped by itself");
    assert!(code == Some(2) && says_why, "a server whose disk failed ended with {code:?}:\n{log}");

    let next = cluster.leader().await;
    until("the next leader says that it misses the server", async || {
        cluster.log(next).contains("a server does not answer").then_some(())
    })
    .await;
    cluster.start_server(leader).await;
    until("it says that the server is back", async || {
        cluster.log(next).contains("a server answers again").then_some(())
    })
    .await;
    until("all three seal it", async || client.receipt(recorded.record_id, false).await.ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_whose_disk_is_too_slow_for_its_elections_warns_and_refuses_shorter_ones() {
    let slow = |ms: u32| {
        let delay = format!("--inject=fsync,fdatasync:delay_enter={}", ms * 1_000);
        let watched = "strace --daemonize --follow-forks --seccomp-bpf --output=/dev/null --trace=fsync,fdatasync";
        watched.split(' ').map(str::to_owned).chain([delay]).collect::<Vec<_>>()
    };
    if !can(&["strace", "--output=/dev/null", "true"]).await {
        return skipped("there is no program strace, or it may not watch a server");
    }
    let mut cluster = ProcessCluster::prepare(PROGRAM, 3).await;
    cluster.start_server(1).await;
    cluster.stop_server(1).await;
    cluster.run_through(slow(210));
    cluster.start_server(1).await;
    assert!(cluster.log(1).contains("elections may never end"), "{}", cluster.log(1));
    cluster.kill(1).await;

    cluster.run_through(slow(30));
    cluster.reconfigure(|config| {
        (config.raft.heartbeat_ms, config.raft.election_ms_min, config.raft.election_ms_max) = (20, 100, 200);
    });
    let refused = cluster.run(&["serve", "--node", "2"]).await;
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("ms for an fsync, and `election_ms_min` is 100"), "{said}");
}

/// Power cuts are tried on disks of the tests' own. This is about the real one, whose cache nobody can lose on purpose.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_gets_its_name_has_it_on_the_disk_before_the_next_step() {
    let calls = "--trace=rename,renameat,renameat2,fsync,fdatasync";
    let watched = ["strace", "--daemonize", "--follow-forks", "--decode-fds=path", calls];
    if !can(&[&watched[..], &["--output=/dev/null", "true"]].concat()).await {
        return skipped("there is no program strace, or it may not watch a server");
    }
    let mut cluster = ProcessCluster::prepare(PROGRAM, 1).await;
    cluster.start_server_through(&[&watched[..], &["--output=calls"]].concat(), 1).await;
    let client = cluster.client();
    let recorded = until("it records", async || enroll(&client, 1).await.ok()).await;
    until("it is sealed", async || client.receipt(recorded.record_id, false).await.ok()).await;
    cluster.stop_server(1).await;

    // A line is a thread and its call. Where one waited for a call of another, the end of it has a line of its own.
    let calls = std::fs::read_to_string(cluster.directory().join("calls")).unwrap();
    let calls = calls.lines().filter_map(|line| line.split_once(' ')).map(|(thread, call)| (thread, call.trim_start()));
    let calls: Vec<(&str, &str)> = calls.filter(|(_, call)| call.starts_with(char::is_alphabetic)).collect();
    let mut named = Vec::new();
    for (at, (thread, call)) in calls.iter().enumerate().filter(|(_, (_, call))| call.starts_with("rename")) {
        let name = Path::new(call.split('"').nth(3).expect("a file is renamed from one path to another"));
        let directory = format!("{}>", name.parent().unwrap().display());
        let next = calls[at + 1..].iter().find(|(other, _)| other == thread).map_or("nothing", |(_, next)| *next);
        assert!(next.starts_with("fsync(") && next.contains(&directory), "after {call} comes {next}");
        named.push(name);
    }
    assert!(named.iter().any(|name| name.extension().is_some_and(|kind| kind == "block")), "{named:?}");
}

/// Under the same record id each time, so that it may be asked for again.
async fn enroll(client: &Client, number: u128) -> Result<Recorded, ClientError> {
    let request = PartyRequest {
        record_id: Some(Uuid::from_u128(number)),
        party: party(number),
        event_time: None,
        payload: None,
    };
    client.enroll(request, Stage::Recorded).await
}

fn party(number: u128) -> Named {
    format!("party {number}").as_str().into()
}

const MIB: u64 = 1 << 20;
const DISK_BYTES: u64 = 128 * MIB;
const RESERVE_BYTES: u64 = 16 * MIB;
