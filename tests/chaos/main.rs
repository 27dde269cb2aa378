//! Real servers under load while everything goes wrong that may: nothing acknowledged is lost, and all agree.

mod asleep;
mod cables;
mod clocks;
mod disks;
mod faults;
mod five;
mod kills;

use bulla_tests::cables::Cables;
use bulla_tests::processes::ProcessCluster;
use bulla_tests::rights::skipped;

/// Servers that are not started yet, each in a network of its own where this user may have those. For tests with one thread.
async fn apart(servers: u64) -> ProcessCluster {
    let cables = Cables::lay(servers);
    let mut cluster = ProcessCluster::prepare(PROGRAM, servers as usize).await;
    match cables {
        Ok(cables) => cluster.plug_into(cables),
        Err(why) => skipped(&format!("a network for each server: {why}")),
    }
    cluster
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");
