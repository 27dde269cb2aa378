//! A server is killed between writing and syncing: on a record's way to its seal, and while it starts, erases or is rebuilt.

use std::fs::remove_dir_all;
use std::path::{Path, PathBuf};

use bulla_client::{Document, EraseRequest, PartyRequest, Stage};
use bulla_node::config::ClusterConfig;
use bulla_tests::chaos::{ENOUGH, Load, doomed_at_fsync, kill_at_fsync};
use bulla_tests::embedded::until;
use bulla_tests::files;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::skipped;

use crate::apart;

#[tokio::test]
async fn a_leader_or_follower_that_is_killed_at_an_fsync_starts_again_and_nothing_acknowledged_is_lost() {
    let elect_soon = |config: &mut ClusterConfig| {
        (config.raft.heartbeat_ms, config.raft.election_ms_min, config.raft.election_ms_max) = (50, 400, 800);
    };
    let mut cluster = start(elect_soon).await;
    let load = Load::start(&cluster.urls(), 2, 0).await;
    for (file, nth) in FSYNCS {
        for leads in [true, false] {
            let leader = cluster.leader().await;
            let killed = if leads { leader } else { leader % 3 + 1 };
            let files = paths(&cluster.config().node(killed).unwrap().data, file);
            let _killing = match kill_at_fsync(cluster.pid(killed), &files, nth).await {
                Ok(killing) => killing,
                Err(why) => return skipped(&why),
            };
            assert_eq!(cluster.ends(killed).await, None, "at fsync {nth} of {file}:\n{}", cluster.log(killed));
            cluster.start_server(killed).await;
            load.goes_on(ENOUGH).await;
        }
    }
    load.end().await.check_everywhere(&cluster).await;
    for node_id in 1..=3 {
        let log = cluster.log(node_id);
        assert!(!log.contains("quarantined"), "a kill is no reason to be rebuilt:\n{log}");
    }
}

#[tokio::test]
async fn a_server_that_is_killed_at_each_fsync_of_its_start_in_turn_takes_part_without_being_rebuilt() {
    let mut cluster = start(|_| {}).await;
    let load = Load::start(&cluster.urls(), 2, 0).await;
    let killed = cluster.leader().await % 3 + 1;
    cluster.kill(killed).await;
    let mut told = String::new();
    // Before it says that it is ready, one thread does everything.
    for nth in 1.. {
        match doomed(&cluster, killed, &[], nth).await {
            Ok(said) if said.contains("is ready") => {
                assert!(nth > 5, "it was killed {nth} times only");
                break;
            }
            Ok(said) => told += &said,
            Err(why) => return skipped(&why),
        }
    }
    for file in ["original.partial", "incarnations.partial", "incarnations.again.partial"] {
        told += &doomed(&cluster, killed, &paths(&cluster.config().node(killed).unwrap().data, file), 1).await.unwrap();
    }
    cluster.start_server(killed).await;
    load.goes_on(ENOUGH).await;
    load.end().await.check_everywhere(&cluster).await;
    told += &cluster.log(killed);
    assert!(!told.contains("quarantined"), "a kill is no reason to be rebuilt:\n{told}");
}

#[tokio::test]
async fn a_server_that_is_killed_at_each_step_of_being_rebuilt_goes_on_with_it_and_has_everything() {
    let mut cluster = start(|_| {}).await;
    // Side data is made durable only where a payload is in it.
    cluster.succeed(&["party", "add", "Ada Byron", "--payload", r#"{"desk": 7}"#, "--wait", "sealed"]).await;
    let load = Load::start(&cluster.urls(), 2, 0).await;
    load.goes_on(ENOUGH).await;
    let killed = cluster.leader().await % 3 + 1;
    let data = cluster.config().node(killed).unwrap().data.clone();
    cluster.kill(killed).await;
    remove_dir_all(&data).unwrap();
    cluster.replace(killed).await;
    for (file, nth) in REBUILDING {
        if let Err(why) = doomed(&cluster, killed, &paths(&data, file), nth).await {
            return skipped(&why);
        }
        assert!(data.join("quarantine").exists() || file == REBUILDING[0].0, "it was done before {file}");
    }
    cluster.start_server(killed).await;
    let history = load.end().await;
    let server = cluster.client_of_server(killed);
    until("it is rebuilt", async || server.cluster().await.ok()?.quarantine.is_none().then_some(())).await;
    history.check_everywhere(&cluster).await;
}

#[tokio::test]
async fn a_server_that_is_killed_while_it_destroys_a_payload_destroys_it_when_it_is_back() {
    let mut cluster = start(|config| config.storage.erase_ms_max = 1_000).await;
    for (number, (file, nth)) in ERASING.into_iter().enumerate() {
        let leader = cluster.leader().await;
        let (client, killed) = (cluster.client_of_server(leader), leader % 3 + 1);
        let data = cluster.config().node(killed).unwrap().data.clone();
        // Soon after each start the log is written again in any case. That is not to be what is interrupted.
        cluster.stop_server(killed).await;
        let oldest = paths(&data, "raft/#.segment").into_iter().find(|segment| segment.exists()).unwrap();
        cluster.start_server(killed).await;
        until("the log was written again", async || (!oldest.exists()).then_some(())).await;
        let secret = format!(r#"{{"born":"on day {number} of some year"}}"#);
        let (party, payload) = (format!("patient:{number}").as_str().into(), Some(Document::parse(&secret).unwrap()));
        let party = PartyRequest { record_id: None, party, event_time: None, payload };
        let recorded = client.enroll(party, Stage::Sealed).await.unwrap();
        assert!(files::hold(&data, secret.as_bytes()));

        let _killing = match kill_at_fsync(cluster.pid(killed), &paths(&data, file), nth).await {
            Ok(killing) => killing,
            Err(why) => return skipped(&why),
        };
        client.erase(recorded.record_id, EraseRequest::default(), Stage::Recorded).await.unwrap();
        assert_eq!(cluster.ends(killed).await, None, "at fsync {nth} of {file}:\n{}", cluster.log(killed));
        let before = cluster.log(killed).len();
        cluster.start_server(killed).await;
        let is_done = async || cluster.log(killed)[before..].contains("payloads are destroyed").then_some(());
        until("it says that the payload is destroyed", is_done).await;
        assert!(!files::hold(&data, secret.as_bytes()), "after fsync {nth} of {file}");
        cluster.client_of_server(killed).receipt(recorded.record_id, false).await.expect("the record is still proven");
    }
}

/// Three servers.
async fn start(change: impl FnOnce(&mut ClusterConfig)) -> ProcessCluster {
    let mut cluster = apart(3).await;
    cluster.reconfigure(change);
    for node_id in 1..=3 {
        cluster.start_server(node_id).await;
    }
    cluster
}

/// Starts a server that is killed at the `nth` fsync of these files, or of any; all that it said until then.
async fn doomed(cluster: &ProcessCluster, node_id: u64, files: &[PathBuf], nth: u32) -> Result<String, String> {
    let through = [cluster.where_is(node_id), doomed_at_fsync(files, nth).await?].concat();
    let through: Vec<&str> = through.iter().map(String::as_str).collect();
    let ended = cluster.run_as(&through, &["serve", "--node", &node_id.to_string()]).await;
    let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    assert_eq!(ended.status.code(), None, "at fsync {nth} of {:?}:\n{said}", files.first());
    Ok(said)
}

/// What a file may be called, whichever number it has in the place of `#`.
fn paths(data: &Path, file: &str) -> Vec<PathBuf> {
    let data = data.canonicalize().unwrap();
    let numbers = if file.contains('#') { 0..NUMBERS } else { 0..1 };
    numbers.map(|number| data.join(file.replace('#', &format!("{number:010}")))).collect()
}

/// Of which file, and which one from now on. The database commits in two phases.
const FSYNCS: [(&str, u32); 6] = [
    ("raft/#.segment", 1),
    ("blocks/#.block.partial", 1),
    ("blocks", 1),
    ("ledger.redb", 1),
    ("ledger.redb", 2),
    ("guard.log", 1),
];

/// In the order in which a server with an empty disk comes to them.
const REBUILDING: [(&str, u32); 7] = [
    ("quarantine.partial", 1),
    ("ledger.redb.partial", 3),
    ("incarnations.partial", 1),
    ("incarnations.again.partial", 1),
    ("incoming/#.block.partial", 1),
    ("incoming/#.side.partial", 1),
    ("blocks", 1),
];

/// The log is written again, and then the free pages of the database: the third commit of a shred makes those durable.
const ERASING: [(&str, u32); 3] = [("raft/#.segment.partial", 1), ("raft", 1), ("ledger.redb", 5)];

/// As many blocks as are stored in five minutes.
const NUMBERS: u64 = 3_000;
