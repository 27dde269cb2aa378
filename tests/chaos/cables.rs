//! Networks in which what is sent vanishes, as when a cable is pulled: nobody hangs up, and nobody is told.

use bulla_tests::chaos::{ENOUGH, Load};
use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;

use crate::apart;

#[tokio::test]
async fn five_servers_go_on_without_two_whose_cables_are_pulled_and_agree_once_all_are_plugged_in() {
    let (cluster, load) = under_load(5).await;
    let Some(cables) = cluster.cables() else { return };
    for _ in 0..2 {
        let leader = cluster.leader().await;
        let follower = leader % 5 + 1;
        cables.pull(leader);
        load.goes_on(ENOUGH).await;
        cables.pull(follower);
        load.goes_on(ENOUGH).await;
        cables.plug_in(leader);
        load.goes_on(ENOUGH).await;
        cables.plug_in(follower);
        load.goes_on(ENOUGH).await;
    }
    load.end().await.check_everywhere(&cluster).await;
}

#[tokio::test]
async fn three_servers_go_on_when_packets_vanish_both_ways_one_way_or_between_two() {
    cut_in_every_shape(3).await;
}

#[tokio::test]
async fn five_servers_go_on_when_packets_vanish_both_ways_one_way_or_between_two() {
    cut_in_every_shape(5).await;
}

async fn cut_in_every_shape(servers: u64) {
    let (cluster, load) = under_load(servers).await;
    let Some(cables) = cluster.cables() else { return };
    for is_both_ways in [true, false] {
        let leader = cluster.leader().await;
        for other in (1..=servers).filter(|other| *other != leader) {
            cables.cut(leader, other);
            if is_both_ways {
                cables.cut(other, leader);
            }
        }
        let other = cluster.client_of_server(leader % servers + 1);
        until("another one leads", async || other.cluster().await.ok()?.leader.filter(|new| *new != leader)).await;
        load.goes_on(ENOUGH).await;
        cables.mend();
    }
    let leader = cluster.leader().await;
    let follower = leader % servers + 1;
    cables.cut(leader, follower);
    cables.cut(follower, leader);
    load.goes_on(5 * ENOUGH).await;
    cables.mend();
    load.end().await.check_everywhere(&cluster).await;
}

async fn under_load(servers: u64) -> (ProcessCluster, Load) {
    let mut cluster = apart(servers).await;
    for node_id in 1..=servers {
        cluster.start_server(node_id).await;
    }
    let load = Load::start(&cluster.urls(), 8, 0).await;
    (cluster, load)
}
