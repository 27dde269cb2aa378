//! Who belongs to the ledger: servers come and go one at a time, in the ledger first and in Raft after it.
//!
//! ```text
//!  learn    follows as a learner ──▶ has every block
//!  add      the same ──▶ signs from the next table on ──▶ votes
//!  remove   signs nothing from the next table on ──▶ votes no more, and gets no more entries
//! ```
//! Each call does the next step and says how far it has come; whoever asked asks again. So there is nothing under way that
//! a crash could interrupt, but one: Raft's voters are brought to those that the ledger names by whoever leads.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bincode::{Decode, Encode};
use bulla_sealing::{ConfigNode, ServersError};
use bulla_storage::{ServersOutcome, Store};
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::impls::EmptyNode;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use crate::consensus::Consensus;
use crate::engine::{Engine, SMALL_REQUEST};
use crate::message::{Reply, Request};
use crate::settings::Settings;
use crate::transport::NodeId;

/// How often the leader looks whether Raft's voters are those of the ledger.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// How long a server may take to answer that is to be added: shorter than whoever asks the leader waits.
const PATIENCE: Duration = Duration::from_secs(3);
const AGAIN: Duration = Duration::from_millis(100);

/// Blocks that a server may lack when it is added: it stores them while the next table fills.
const LACKING_MAX: u64 = 1;

/// A server that is to belong to the ledger, or not to any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum MemberChange {
    /// It is to sign and vote.
    Add(NodeId),
    /// It is not to any more.
    Remove(NodeId),
    /// It is to follow and have every block, and neither to sign nor to vote yet.
    Learn(NodeId),
}

/// How far a change has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum MemberStep {
    /// It is as it was asked for.
    Done,
    /// It goes on; ask again.
    UnderWay {
        /// Entries of the log that a server lacks which is to be added.
        lag_entries: u64,
    },
}

/// Why servers do not change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Encode, Decode)]
pub enum MembershipError {
    /// There is no such server.
    #[error(
        "the servers' configuration names no server {0}; add it there, on each of them, and start them again in turn"
    )]
    UnknownServer(String),
    /// There is nobody to ask.
    #[error("the server that was asked reaches no leader with a majority; ask another one, or later")]
    NoLeader,
    /// It is down, cut off or quarantined.
    #[error("{name} does not answer; start it, and see that its configuration names all servers")]
    Silent {
        /// The server that was named.
        name: String,
    },
    /// Too many of the servers that there would be are down.
    #[error(
        "nothing could be recorded any more: of the {servers} servers that there would be, only {reachable} answer"
    )]
    TooFew {
        /// How many there would be.
        servers: u64,
        /// How many of them answer.
        reachable: u64,
    },
    /// Signatures are known by the names of those who made them.
    #[error("the ledger knows another server by the name {name}, with another key; call the new one otherwise")]
    NameTaken {
        /// The name.
        name: String,
    },
    /// The servers that there would be cannot follow those that there are.
    #[error("{0}")]
    Refused(String),
}

/// Servers that are to sign from the next table on, for whoever proposes.
pub(crate) struct WantedServers {
    pub(crate) nodes: Vec<ConfigNode>,
    pub(crate) answer: oneshot::Sender<ServersOutcome>,
}

/// The servers that belong to the ledger, by the ids that the configuration gives them.
pub(crate) fn voters(settings: &Settings, store: &Store) -> Vec<(NodeId, String)> {
    let config = store.ledger().configuration();
    settings.servers.iter().filter(|(_, name)| config.has_node(name)).cloned().collect()
}

impl Consensus {
    /// Does the next step of a change, wherever the leader is.
    pub(crate) async fn change_member(&self, change: MemberChange) -> Result<MemberStep, MembershipError> {
        match self.engine.leader() {
            None => Err(MembershipError::NoLeader),
            Some(leader) if leader == self.engine.settings.node_id => self.change_member_here(change).await,
            Some(leader) => match self.engine.ask_leader(leader, &Request::Change(change)).await {
                Ok((Reply::Changing(step), _)) => step,
                answered => {
                    tracing::debug!(leader, ?answered, "the leader does not change the servers");
                    Err(MembershipError::NoLeader)
                }
            },
        }
    }

    /// The same as the leader.
    pub(crate) async fn change_member_here(&self, change: MemberChange) -> Result<MemberStep, MembershipError> {
        match change {
            // It took itself out while it led. Nobody tells it of the next leader, so Raft goes on naming it.
            MemberChange::Add(_) | MemberChange::Learn(_) if self.engine.has_left() => Err(MembershipError::NoLeader),
            MemberChange::Add(node_id) => self.add(node_id).await,
            MemberChange::Remove(node_id) => self.remove(node_id).await,
            MemberChange::Learn(node_id) => self.learn(node_id).await,
        }
    }

    async fn add(&self, node_id: NodeId) -> Result<MemberStep, MembershipError> {
        let engine = &self.engine;
        if self.signs(node_id) {
            return Ok(if engine.votes(node_id) { MemberStep::Done } else { MemberStep::UnderWay { lag_entries: 0 } });
        }
        let Some(learner) = self.follow(node_id).await? else { return Ok(self.under_way(node_id)) };
        let mut nodes = engine.store.ledger().configuration().nodes;
        if nodes.contains(&learner) {
            // An earlier request was applied during the wait above.
            return Ok(MemberStep::UnderWay { lag_entries: 0 });
        }
        nodes.push(learner);
        self.change_servers(nodes).await
    }

    async fn learn(&self, node_id: NodeId) -> Result<MemberStep, MembershipError> {
        if self.signs(node_id) {
            return Err(MembershipError::Refused(format!("{} belongs to the ledger already", self.named(node_id)?)));
        }
        Ok(if self.follow(node_id).await?.is_some() { MemberStep::Done } else { self.under_way(node_id) })
    }

    fn signs(&self, node_id: NodeId) -> bool {
        self.engine.voters().iter().any(|(voter, _)| *voter == node_id)
    }

    /// Has a server follow as a learner; its name and key, once it has every block.
    async fn follow(&self, node_id: NodeId) -> Result<Option<ConfigNode>, MembershipError> {
        let engine = &self.engine;
        let (name, follows) = (self.named(node_id)?.to_owned(), engine.follows(node_id));
        let introduced = timeout(PATIENCE, self.introduced(node_id)).await;
        let (public_key, stored_height) = introduced.map_err(|_late| MembershipError::Silent { name: name.clone() })?;
        if !follows && !engine.has_left() {
            said(engine.raft.add_learner(node_id, EmptyNode {}, false).await);
        }
        let blocks = |height: Option<u64>| height.map_or(0, |height| height + 1);
        let has_all = blocks(stored_height) + LACKING_MAX >= blocks(engine.store.ledger().durable().height);
        Ok((follows && has_all).then_some(ConfigNode { name, public_key }))
    }

    fn under_way(&self, node_id: NodeId) -> MemberStep {
        let progress = self.members_progress().unwrap_or_default();
        let lag_entries = progress.iter().find(|one| one.node_id == node_id).map_or(0, |one| one.lag_entries);
        MemberStep::UnderWay { lag_entries }
    }

    /// The key of a server and how far it has come, as soon as it says so: it may have been started just now.
    async fn introduced(&self, node_id: NodeId) -> ([u8; 32], Option<u64>) {
        loop {
            if let Ok((Reply::Introduced { public_key, stored_height }, _)) =
                self.engine.ask(node_id, &Request::Introduce).await
            {
                return (public_key, stored_height);
            }
            sleep(AGAIN).await;
        }
    }

    async fn remove(&self, node_id: NodeId) -> Result<MemberStep, MembershipError> {
        let engine = &self.engine;
        let name = self.named(node_id)?;
        let under_way = Ok(MemberStep::UnderWay { lag_entries: 0 });
        let mut nodes = engine.store.ledger().configuration().nodes;
        let before = nodes.len();
        nodes.retain(|node| node.name != name);
        if nodes.len() < before {
            if node_id == engine.settings.node_id {
                if 2 * nodes.len() <= before {
                    return Err(MembershipError::Refused(ServersError::NoMajorityStays { before }.to_string()));
                }
                self.see_enough_of(&nodes).await?;
                engine.hand_over_leadership().await;
                return under_way;
            }
            return self.change_servers(nodes).await;
        }
        if engine.raft_voters().iter().any(|voters| voters.contains(&node_id)) {
            return under_way;
        }
        if !engine.follows(node_id) {
            return Ok(MemberStep::Done);
        }
        if !engine.has_left() {
            let gone = ChangeMembers::RemoveNodes(BTreeSet::from([node_id]));
            said(engine.raft.change_membership(gone, true).await);
        }
        under_way
    }

    /// How many of these servers have answered something that was sent to them after `since`.
    fn reachable(&self, nodes: &[ConfigNode], since: Instant) -> Result<usize, MembershipError> {
        let since_ms = since.elapsed().as_millis() as u64;
        let progress = self.members_progress().ok_or(MembershipError::NoLeader)?;
        let answers = |node: &&ConfigNode| {
            let one = progress.iter().find(|one| self.engine.settings.name_of(one.node_id) == Some(&node.name));
            one.is_some_and(|one| one.reachable && one.heard_ms.is_some_and(|heard_ms| heard_ms < since_ms))
        };
        Ok(nodes.iter().filter(answers).count())
    }

    fn named(&self, node_id: NodeId) -> Result<&str, MembershipError> {
        self.engine.settings.name_of(node_id).ok_or_else(|| MembershipError::UnknownServer(node_id.to_string()))
    }

    /// Makes sure that enough of these servers are there to go on without any other.
    async fn see_enough_of(&self, nodes: &[ConfigNode]) -> Result<(), MembershipError> {
        // One that answered a moment ago may be lost by now, and no change can be taken back without a majority.
        let since = Instant::now();
        let enough = async {
            while 2 * self.reachable(nodes, since)? <= nodes.len() {
                self.engine.raft.trigger().heartbeat().await.map_err(|_stopped| MembershipError::NoLeader)?;
                sleep(AGAIN).await;
            }
            Ok(())
        };
        match timeout(PATIENCE, enough).await {
            Ok(enough) => enough,
            Err(_late) => {
                let (servers, reachable) = (nodes.len() as u64, self.reachable(nodes, since)? as u64);
                Err(MembershipError::TooFew { servers, reachable })
            }
        }
    }

    /// Has these servers sign from the next table on, if enough of them are there to go on.
    async fn change_servers(&self, nodes: Vec<ConfigNode>) -> Result<MemberStep, MembershipError> {
        self.see_enough_of(&nodes).await?;
        if !self.engine.knows_the_servers() || self.engine.voters_to_be().is_some() {
            // The last change is not over, as far as this server knows.
            return Ok(MemberStep::UnderWay { lag_entries: 0 });
        }
        let (answer, answered) = oneshot::channel();
        *self.engine.wanted_servers.lock().expect("it is only replaced") = Some(WantedServers { nodes, answer });
        match timeout(SMALL_REQUEST, answered).await {
            // That can only be when somebody else had them changed meanwhile.
            Ok(Ok(ServersOutcome::Refused(ServersError::NotOneAtATime))) => Ok(MemberStep::UnderWay { lag_entries: 0 }),
            Ok(Ok(ServersOutcome::Refused(error))) => Err(MembershipError::Refused(error.to_string())),
            Ok(Ok(ServersOutcome::NameTaken { name })) => Err(MembershipError::NameTaken { name }),
            Ok(Err(_another_leads)) => Err(MembershipError::NoLeader),
            // Whoever asks again learns what became of it, also when it took too long.
            _ => Ok(MemberStep::UnderWay { lag_entries: 0 }),
        }
    }
}

/// Brings Raft's voters to the servers that the ledger names, while this node leads, until it stops.
pub(crate) async fn keep_voters(engine: Arc<Engine>) {
    loop {
        let change = async {
            if let Some(voters) = engine.voters_to_be().filter(|_| !engine.has_left()) {
                tracing::info!(?voters, "the ledger has other servers; from now on these vote");
                // One that somebody has just removed again as a learner is a learner again first.
                let nodes = voters.iter().map(|node_id| (*node_id, EmptyNode {})).collect();
                let change = vec![ChangeMembers::AddNodes(nodes), ChangeMembers::ReplaceAllVoters(voters)];
                said(engine.raft.change_membership(ChangeMembers::Batch(change), false).await);
            }
            sleep(LOOK_AGAIN).await;
        };
        tokio::select! {
            () = engine.stopped() => return,
            () = change => {}
        }
    }
}

/// Says so when Raft has not done it: another change is under way, or another server leads by now: it is asked again.
fn said<T>(changed: Result<T, impl std::fmt::Display>) {
    if let Err(error) = changed {
        tracing::info!(%error, "the members of Raft could not be changed yet");
    }
}

impl Engine {
    /// The servers that belong to the ledger.
    pub(crate) fn voters(&self) -> Vec<(NodeId, String)> {
        voters(&self.settings, &self.store)
    }

    /// Whether a server gets the entries of the log.
    fn follows(&self, node_id: NodeId) -> bool {
        self.raft.metrics().borrow_watched().membership_config.membership().get_node(&node_id).is_some()
    }

    /// Whether this node is no member of Raft. One that took itself out leads for a moment longer, and may change no members.
    fn has_left(&self) -> bool {
        !self.follows(self.settings.node_id)
    }

    /// Whether a server votes, also once Raft has gone from one set of voters to the next.
    pub(crate) fn votes(&self, node_id: NodeId) -> bool {
        self.raft_voters().iter().all(|voters| voters.contains(&node_id))
    }

    /// Raft's voters; two sets while it goes from one to the other.
    pub(crate) fn raft_voters(&self) -> Vec<BTreeSet<NodeId>> {
        self.raft.metrics().borrow_watched().membership_config.membership().get_joint_config().clone()
    }

    /// Whether this node leads, and has applied all that was committed before it did: something of its own term is applied.
    fn knows_the_servers(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.current_leader == Some(self.settings.node_id)
            && metrics.last_applied.is_some_and(|log_id| *log_id.leader_id == metrics.current_term)
    }

    /// Who is to vote, if that is not so yet and this node is the one to see to it.
    fn voters_to_be(&self) -> Option<BTreeSet<NodeId>> {
        if !self.knows_the_servers() {
            return None;
        }
        let voters: BTreeSet<NodeId> = self.voters().into_iter().map(|(node_id, _)| node_id).collect();
        if voters.len() < self.store.ledger().configuration().nodes.len() {
            tracing::warn!(
                "the configuration does not name every server of the ledger; start this server again with one that does"
            );
            return None;
        }
        (self.raft_voters() != [voters.clone()]).then_some(voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::LocalNetwork;
    use crate::trio::{settled, start_all, until};

    /// So it goes when the leader is lost in a removal, and the server that is removed wins the election.
    #[tokio::test(start_paused = true)]
    async fn a_leader_that_took_itself_out_sends_on_whoever_wants_it_back() {
        let (servers, leader) = start_all(&LocalNetwork::default(), 400).await;
        let (left, other) = (&servers[leader as usize - 1].node, &servers[leader as usize % 3].node);
        settled(left).await;
        let mut stay = left.engine.store.ledger().configuration().nodes;
        stay.remove(leader as usize - 1);
        left.change_servers(stay).await.unwrap();
        until("another one leads", || other.engine.leader().is_some_and(|next| next != leader)).await;
        assert!(left.engine.has_left() && left.engine.leader() == Some(leader));

        assert_eq!(left.change_member(MemberChange::Add(leader)).await, Err(MembershipError::NoLeader));
        for _ in 0..20 {
            other.change_member(MemberChange::Add(leader)).await.unwrap();
            sleep(LOOK_AGAIN).await;
        }
        assert_eq!(left.change_member(MemberChange::Add(leader)).await, Ok(MemberStep::Done));
    }
}
