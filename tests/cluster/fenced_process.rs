//! A real server whose disk is lost while the others record: it is refused, says what to do, and comes back when that is done.

use std::fs::{create_dir, read_dir, remove_dir_all, rename};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bulla_client::{Client, IncidentTold, PageQuery, PartyRequest, Stage};
use bulla_tests::embedded::until;
use bulla_tests::processes::ProcessCluster;
use uuid::Uuid;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_lost_its_disk_comes_back_by_replace_and_nothing_acknowledged_is_lost() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let stop = Arc::new(AtomicBool::new(false));
    let load = tokio::spawn(record(cluster.client(), stop.clone()));
    let server = cluster.client_of_server(3);
    until("the server has sealed something", async || server.cluster().await.ok()?.sealed_height).await;
    cluster.kill(3).await;
    remove_dir_all(&cluster.config().node(3).unwrap().data).unwrap();

    cluster.succeed(&["init", "--config", "cluster.toml", "--keys", "keys", "--node", "3"]).await;
    cluster.start_server(3).await;
    let refused = until("the server says that it is refused, and what to do", async || {
        let quarantine = server.cluster().await.ok()?.quarantine?;
        quarantine.waits_for.contains("bulla node replace").then_some(quarantine)
    })
    .await;
    assert!(refused.reason.contains("another data directory"), "{}", refused.reason);
    assert!(cluster.log(3).contains("bulla node replace"), "the log says it too");
    until("whoever asks another server is told as well", async || {
        let status = cluster.succeed(&["cluster", "status"]).await;
        let told = status.lines().find(|line| line.starts_with("node-3 says: "))?;
        told.contains("bulla node replace").then_some(())
    })
    .await;

    cluster.kill(3).await;
    cluster.replace(3).await;
    cluster.start_server(3).await;
    until("it takes part again", async || {
        let incidents = server.incidents(&PageQuery::default()).await.ok()?.items;
        let replaced = |told: &IncidentTold| told.incident == "server_replaced";
        incidents.iter().any(|one| !one.open && one.told.as_ref().is_some_and(replaced)).then_some(())
    })
    .await;
    stop.store(true, Ordering::Relaxed);
    let acknowledged = load.await.unwrap();
    assert!(acknowledged.len() > 10, "{} records", acknowledged.len());
    for record_id in acknowledged {
        until("the server has the record", async || server.record(record_id, false).await.ok()).await;
    }

    let again = cluster.run(&["node", "replace", "3"]).await;
    assert_eq!(again.status.code(), Some(2), "a server in use is not replaced");
    cluster.kill(3).await;
    let again = cluster.run(&["node", "replace", "3"]).await;
    let words = String::from_utf8_lossy(&again.stderr).into_owned();
    assert!(words.contains("nothing says that it is out of date"), "{words}");
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_finds_a_disk_that_was_replaced_does_not_get_in_with_its_keys() {
    let mut cluster = ProcessCluster::start(PROGRAM, 3).await;
    let (data, server) = (cluster.config().node(3).unwrap().data.clone(), cluster.client_of_server(3));
    let (found, new) = (data.with_extension("found"), data.with_extension("new"));
    let takes_part = async |cluster: &ProcessCluster, party| {
        let signed_by_all = ["party", "add", party, "--wait", "sealed"];
        until("all sign", async || cluster.run(&signed_by_all).await.status.success().then_some(())).await;
    };
    takes_part(&cluster, "Ada Byron").await;
    cluster.kill(3).await;
    rename(&data, &found).unwrap();
    cluster.replace(3).await;
    cluster.start_server(3).await;
    takes_part(&cluster, "Grace Hopper").await;

    // The finder waits until the server is down, takes its address, and says that it has come to replace it.
    cluster.kill(3).await;
    rename(&data, &new).unwrap();
    create_dir(&data).unwrap();
    rename(found.join("identity"), data.join("identity")).unwrap();
    cluster.replace(3).await;
    cluster.start_server(3).await;
    let is_refused = async || server.cluster().await.ok()?.quarantine.filter(|it| it.waits_for.contains("made later"));
    until("it is refused", is_refused).await;
    assert_eq!(read_dir(data.join("blocks")).unwrap().count(), 0, "it was given no block");

    cluster.kill(3).await;
    remove_dir_all(&data).unwrap();
    rename(new, &data).unwrap();
    cluster.start_server(3).await;
    takes_part(&cluster, "Alan Turing").await;
}

/// Enrols parties until it is told to stop; those that were acknowledged.
async fn record(client: Client, stop: Arc<AtomicBool>) -> Vec<Uuid> {
    let mut acknowledged = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let party = format!("party {}", acknowledged.len());
        let request = PartyRequest { record_id: None, party: party.as_str().into(), event_time: None, payload: None };
        if let Ok(recorded) = client.enroll(request, Stage::Recorded).await {
            acknowledged.push(recorded.record_id);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    acknowledged
}
