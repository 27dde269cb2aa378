//! A server is killed between writing and syncing, at each step that a record takes from the log to its seal.

use std::path::{Path, PathBuf};

use bulla_tests::chaos::{ENOUGH, Load, kill_at_fsync};
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::skipped;

use crate::PROGRAM;

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_or_follower_that_is_killed_at_an_fsync_starts_again_and_nothing_acknowledged_is_lost() {
    let mut cluster = ProcessCluster::prepare(PROGRAM, 3).await;
    cluster.reconfigure(|config| {
        (config.raft.heartbeat_ms, config.raft.election_ms_min, config.raft.election_ms_max) = (50, 400, 800);
    });
    for node_id in 1..=3 {
        cluster.start_server(node_id).await;
    }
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

/// As many blocks as are stored in five minutes.
const NUMBERS: u64 = 3_000;
