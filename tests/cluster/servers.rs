//! Servers are added and removed while recording goes on, and whatever crashes meanwhile nothing is lost.

use bulla_ledger::Transfer;
use bulla_node::{HandOverError, MemberChange, MemberStep, MembershipError, Node, NodeId, NodeOptions, ReceiptAnswer};
use bulla_tests::embedded::{EmbeddedCluster, asset, furnish, height_of, party, plain, record_id, until};

/// So many founders with a few records, and as many directories of others as to make it `servers`.
async fn founded(founders: u64, servers: u64, tune: fn(&mut NodeOptions)) -> EmbeddedCluster {
    let mut cluster = EmbeddedCluster::prepare_more(founders, servers, tune);
    for node_id in 1..=founders {
        cluster.start_node(node_id).await;
    }
    cluster.leader().await;
    furnish(cluster.node(1), 3, 20).await;
    cluster
}

/// Asks a server for the next step until there is none.
async fn done(cluster: &EmbeddedCluster, asked: NodeId, change: MemberChange) {
    until(&format!("{change:?} is done"), async || match cluster.node(asked).change_member(change).await {
        Ok(MemberStep::Done) => Some(()),
        Ok(MemberStep::UnderWay { .. }) | Err(MembershipError::NoLeader) => None,
        Err(error) => panic!("{error}"),
    })
    .await;
}

/// Hands asset `number` over to party 2 through a server, and waits until all that run have sealed it.
async fn hand_over(cluster: &EmbeddedCluster, through: NodeId, number: u64) -> u64 {
    let hand_over = plain(Transfer::transfer(record_id(9, number), asset(number), party(1), party(2)));
    let height = height_of(&cluster.node(through).submit(hand_over).await.unwrap());
    cluster.sealed_everywhere(height).await;
    height
}

fn names(node: &Node) -> Vec<String> {
    node.policy().nodes().iter().map(|node| node.name.clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn three_servers_become_five_the_first_three_leave_and_another_one_comes() {
    let mut cluster = founded(3, 6, |_| {}).await;
    let old = cluster.node(1).policy();
    for added in [4, 5] {
        cluster.start_node(added).await;
        done(&cluster, added % 3 + 1, MemberChange::Add(added)).await;
        let height = hand_over(&cluster, added, added).await;
        let seal = cluster.node(added).block(height).unwrap().unwrap().note.unwrap();
        cluster.node(added).policy().verify(&seal).expect("the new server has signed as well");
        old.verify(&seal).expect("and so have all that were there before");
    }
    for removed in [1, 2, 3] {
        let asked = removed % 5 + 1;
        done(&cluster, asked, MemberChange::Remove(removed)).await;
        cluster.stop_node(removed).await;
        hand_over(&cluster, 5, removed).await;
    }
    assert_eq!(names(cluster.node(4)), ["node-4", "node-5"]);
    let status = cluster.node(4).status().await;
    assert_eq!(status.members.iter().map(|member| member.node_id).collect::<Vec<_>>(), [4, 5]);
    let verified = cluster.node(5).ledger().verify_all(&mut |_| {}).unwrap();
    assert!(verified.sealed_blocks + 1 >= verified.blocks, "the newest seal is stored with the next block");

    until("of two none can be removed", async || {
        let step = cluster.node(4).change_member(MemberChange::Remove(5)).await;
        matches!(step, Err(MembershipError::Refused(_) | MembershipError::TooFew { .. })).then_some(())
    })
    .await;

    // All that it knows of the ledger are its founders, and none of those is left.
    cluster.start_node(6).await;
    done(&cluster, 4, MemberChange::Add(6)).await;
    hand_over(&cluster, 6, 6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_waits_for_a_server_that_is_lost_is_sealed_when_it_is_removed() {
    let mut cluster = founded(3, 3, |_| {}).await;
    hand_over(&cluster, 1, 1).await;
    let lost = cluster.follower().await;
    cluster.stop_node(lost).await;
    let left = cluster.leader().await;
    let waiting = plain(Transfer::transfer(record_id(9, 2), asset(2), party(1), party(2)));
    let answer = cluster.node(left).submit(waiting).await.unwrap();
    let height = height_of(&answer);
    until("the table is closed", async || {
        cluster.node(left).ledger().sealing_status().closed.iter().any(|table| table.height == height).then_some(())
    })
    .await;
    done(&cluster, left, MemberChange::Remove(lost)).await;
    cluster.sealed_everywhere(height).await;
    let receipt = cluster.node(left).receipt(record_id(9, 2)).unwrap();
    assert!(matches!(receipt, ReceiptAnswer::Ready(_)), "{receipt:?}");

    // It comes back, learns what has happened, and is added again with the directory that it had.
    cluster.start_node(lost).await;
    until("it knows that it was removed", async || {
        let status = cluster.node(lost).status().await;
        status.members.iter().all(|member| member.node_id != lost).then_some(())
    })
    .await;
    done(&cluster, left, MemberChange::Add(lost)).await;
    hand_over(&cluster, lost, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_goes_on_whoever_leads_and_a_server_that_slept_through_it_learns_of_it() {
    let mut cluster = founded(3, 4, |options| options.raft.lag_entries_max = 10).await;
    let leader = cluster.leader().await;
    let slept = leader % 3 + 1;
    let awake = slept % 3 + 1;
    cluster.stop_node(slept).await;
    cluster.start_node(4).await;
    // One step each, with another leader after it.
    for next in [awake, leader, awake] {
        let step = cluster.node(awake).change_member(MemberChange::Add(4)).await;
        assert!(matches!(step, Ok(_) | Err(MembershipError::NoLeader)), "{step:?}");
        // It may be behind at first.
        until("another server leads", async || cluster.node(awake).transfer_leader(next).await.ok()).await;
    }
    done(&cluster, awake, MemberChange::Add(4)).await;
    // So much is recorded that the log of before is forgotten.
    for number in 1..=15 {
        let hand_over = plain(Transfer::transfer(record_id(9, number), asset(number), party(1), party(2)));
        height_of(&cluster.node(awake).submit(hand_over).await.unwrap());
    }
    cluster.start_node(slept).await;
    hand_over(&cluster, slept, 16).await;
    assert_eq!(names(cluster.node(slept)), ["node-1", "node-2", "node-3", "node-4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_lost_its_disk_learns_who_belongs_to_the_ledger_before_it_is_rebuilt() {
    let mut cluster = founded(3, 4, |_| {}).await;
    cluster.start_node(4).await;
    done(&cluster, 1, MemberChange::Add(4)).await;
    hand_over(&cluster, 1, 1).await;
    let lost = cluster.follower().await;
    cluster.stop_node(lost).await;
    cluster.lose_disk(lost);
    Node::replace(&cluster.data_dir(lost)).unwrap();
    cluster.start_node(lost).await;
    until("it is rebuilt and takes part", async || cluster.node(lost).status().await.leader).await;
    hand_over(&cluster, lost, 2).await;
    assert_eq!(names(cluster.node(lost)).len(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_gets_every_block_and_none_waits_for_it_until_it_is_promoted() {
    let mut cluster = founded(3, 4, |_| {}).await;
    cluster.start_node(4).await;
    done(&cluster, 1, MemberChange::Learn(4)).await;
    hand_over(&cluster, 1, 1).await;
    cluster.stop_node(4).await;
    hand_over(&cluster, 1, 2).await;
    assert_eq!(names(cluster.node(1)).len(), 3);
    assert_eq!(cluster.node(1).status().await.members[3].attested_height, None);

    cluster.start_node(4).await;
    done(&cluster, 1, MemberChange::Add(4)).await;
    hand_over(&cluster, 4, 3).await;
    assert_eq!(names(cluster.node(4)).len(), 4);
    until("it is no learner any more", async || {
        let step = cluster.node(1).change_member(MemberChange::Learn(4)).await;
        matches!(step, Err(MembershipError::Refused(_))).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_learner_of_an_only_server_is_replaced_when_it_has_lost_its_disk() {
    let mut cluster = founded(1, 2, |_| {}).await;
    cluster.start_node(2).await;
    done(&cluster, 1, MemberChange::Learn(2)).await;
    cluster.stop_node(2).await;
    cluster.lose_disk(2);
    Node::replace(&cluster.data_dir(2)).unwrap();
    cluster.start_node(2).await;
    until("it is rebuilt and takes part", async || cluster.node(2).status().await.leader).await;
    done(&cluster, 1, MemberChange::Add(2)).await;
    hand_over(&cluster, 2, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_server_stays_and_leads_until_another_one_votes() {
    let mut cluster = founded(1, 2, |_| {}).await;
    let removed = cluster.node(1).change_member(MemberChange::Remove(1)).await;
    assert!(matches!(removed, Err(MembershipError::Refused(_))), "{removed:?}");

    cluster.start_node(2).await;
    assert!(matches!(cluster.node(1).change_member(MemberChange::Add(2)).await, Ok(MemberStep::UnderWay { .. })));
    until("it follows", async || cluster.node(1).status().await.members.get(1).map(drop)).await;
    let no_voter = HandOverError::NoVoter { name: "node-2".into() };
    assert_eq!(cluster.node(1).transfer_leader(2).await, Err(no_voter));
    hand_over(&cluster, 1, 1).await;
    done(&cluster, 1, MemberChange::Add(2)).await;
    hand_over(&cluster, 2, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_do_not_change_where_nothing_could_be_recorded_afterwards() {
    let mut cluster = founded(3, 4, |_| {}).await;
    let (unknown, silent) = (MemberChange::Add(9), MemberChange::Add(4));
    let asked = async |change| cluster.node(1).change_member(change).await;
    until("nobody is there to be added", async || match asked(silent).await {
        Err(MembershipError::NoLeader) => None,
        refused => {
            assert_eq!(refused, Err(MembershipError::Silent { name: "node-4".into() }));
            Some(())
        }
    })
    .await;
    assert_eq!(asked(unknown).await, Err(MembershipError::UnknownServer("9".into())));

    let leader = cluster.leader().await;
    let (down, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.stop_node(down).await;
    until("the leader misses the one that is down", async || {
        let members = cluster.node(leader).status().await.members;
        let progress = members.into_iter().find(|member| member.node_id == down)?.progress?;
        (!progress.reachable).then_some(())
    })
    .await;
    let removed = cluster.node(leader).change_member(MemberChange::Remove(other)).await;
    assert_eq!(removed, Err(MembershipError::TooFew { servers: 2, reachable: 1 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_was_lost_a_moment_ago_is_not_counted_on_when_another_is_removed() {
    // Nobody stands for election meanwhile, however busy the machine is.
    let patient = |options: &mut NodeOptions| {
        (options.raft.election_ms_min, options.raft.election_ms_max) = (2_000, 4_000);
    };
    let cluster = founded(3, 3, patient).await;
    hand_over(&cluster, 1, 1).await;
    let leader = cluster.leader().await;
    let (lost, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.set_cut(lost, true);
    let removed = cluster.node(leader).change_member(MemberChange::Remove(other)).await;
    assert_eq!(removed, Err(MembershipError::TooFew { servers: 2, reachable: 1 }));
    assert_eq!(names(cluster.node(leader)).len(), 3);
}
