//! Who leads and who answers, said in the log once it is another.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::sleep;

use crate::consensus::Consensus;
use crate::engine::Engine;
use crate::event::Event;

/// Says who leads, to the log and to whoever asks for as long as somebody does.
pub(crate) async fn report_leaders(engine: Arc<Engine>) {
    let mut metrics = engine.raft.server_metrics();
    loop {
        let leader = metrics.borrow_and_update().current_leader;
        if engine.leaders.send_replace(leader) != leader {
            match leader {
                Some(leader) => tracing::info!(leader, "the first transaction server is now another"),
                None => tracing::info!("there is no first transaction server for the moment"),
            }
            let _nobody_watches = engine.events.send(Event::Leader { node_id: leader });
        }
        tokio::select! {
            () = engine.stopped() => return,
            changed = metrics.changed() => if changed.is_err() { return },
        }
    }
}

/// Says when no server leads that a majority hears, and when one does again. Raft itself goes on naming the last one.
pub(crate) async fn report_lost_majority(consensus: Consensus) {
    let engine = &consensus.engine;
    let mut is_lost = false;
    loop {
        let look = async {
            sleep(Duration::from_millis(LOST_AFTER_ELECTIONS * engine.settings.election_ms_max)).await;
            consensus.leader().await.is_none()
        };
        let looked = tokio::select! {
            () = engine.stopped() => return,
            looked = look => looked,
        };
        let was_lost = std::mem::replace(&mut is_lost, looked);
        match (was_lost, is_lost) {
            (false, true) => tracing::warn!(
                "this server reaches no leader with a majority, so it can record nothing; see which servers are down or cut off"
            ),
            (true, false) => tracing::info!("a server leads again, with a majority"),
            _ => {}
        }
    }
}

/// An election or two are no loss.
const LOST_AFTER_ELECTIONS: u64 = 5;

/// Says as the leader which servers do not answer, and when they do again.
pub(crate) async fn report_silence(consensus: Consensus) {
    let engine = &consensus.engine;
    let mut silent: Option<BTreeSet<_>> = None;
    loop {
        tokio::select! {
            () = engine.stopped() => return,
            () = sleep(Duration::from_millis(engine.settings.election_ms_max)) => {}
        }
        let Some(members) = consensus.members_progress() else {
            silent = None;
            continue;
        };
        let Some(silent) = &mut silent else {
            // It has led for less than that, and may not have heard of everybody yet.
            silent = Some(BTreeSet::new());
            continue;
        };
        for member in members {
            let server = engine.settings.name_of(member.node_id);
            if !member.reachable && silent.insert(member.node_id) {
                tracing::warn!(server, "a server does not answer");
            } else if member.reachable && silent.remove(&member.node_id) {
                tracing::info!(server, "a server answers again");
            }
        }
    }
}
