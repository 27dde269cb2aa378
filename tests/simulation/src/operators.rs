//! The operators of a simulation: they add and remove servers, one at a time, give up now and then, and begin anew.

use std::sync::{Arc, Mutex};

use bulla_consensus::{MemberChange, MemberStep, MembershipError, NodeId};

use super::server::Server;
use crate::chance::Chance;

/// Where the answer to a step is found, once there is one.
pub type Stepped = Arc<Mutex<Option<Result<MemberStep, MembershipError>>>>;

/// All operators, who agree on what they want.
pub struct Operators {
    wants: Option<MemberChange>,
    /// The step that they wait for, and until when.
    waits: Option<(Stepped, u64)>,
    /// When they go on.
    rests: u64,
    /// Whether the last change was seen to be over.
    is_over: bool,
    chance: Chance,
}

impl Operators {
    pub fn new(chance: Chance) -> Self {
        Self { wants: None, waits: None, rests: GRACE, is_over: true, chance }
    }

    /// Asks for the next step of what is wanted, or wants something else, unless a server is just being replaced: without
    /// another one, two of three would be gone. Once all is healed every server is to belong to the ledger.
    pub fn tick(
        &mut self,
        tick: u64,
        servers: &[Server],
        is_replacing: bool,
        is_healing: bool,
        say: &mut dyn FnMut(String),
    ) {
        if let Some((stepped, until)) = &self.waits {
            let answered = stepped.lock().expect("one thread").take();
            if answered.is_none() && tick < *until {
                return;
            }
            self.waits = None;
            self.rests = tick + 1 + self.chance.below(100) as u64;
            let Some(answer) = answered else { return };
            say(format!("operators are answered {answer:?}"));
            self.is_over = answer == Ok(MemberStep::Done);
            let gives_up = !matches!(answer, Ok(MemberStep::UnderWay { .. }) | Err(MembershipError::NoLeader));
            if gives_up || !is_healing && self.chance.below(10) == 0 {
                self.wants = None;
                self.rests += if is_healing { 0 } else { self.chance.below(2_000) as u64 };
            }
        }
        if tick < self.rests {
            return;
        }
        if self.wants.is_none() && !is_replacing {
            self.wants = self.think_of_something(servers, is_healing);
        }
        let Some(change) = self.wants else { return };
        let server = &servers[self.chance.below(servers.len())];
        if let Some(stepped) = server.change_member(change) {
            say(format!("operators ask node {}: {change:?}", server.node_id()));
            self.is_over = false;
            self.waits = Some((stepped, tick + PATIENCE));
        }
    }

    fn think_of_something(&mut self, servers: &[Server], is_healing: bool) -> Option<MemberChange> {
        let (members, others) = membership(servers)?;
        match others.first() {
            Some(other) if is_healing || self.chance.below(2) == 0 => Some(MemberChange::Add(*other)),
            _ if is_healing || members.len() < 3 => None,
            _ => Some(MemberChange::Remove(members[self.chance.below(members.len())])),
        }
    }

    /// Whether a server may be replaced now: not while others change, and not one of two.
    pub fn may_replace(&self, servers: &[Server]) -> bool {
        self.is_over && membership(servers).is_some_and(|(members, _)| members.len() >= 3)
    }

    /// Whether every server belongs to the ledger, and nobody is asked for anything more.
    pub fn are_done(&self, servers: &[Server]) -> bool {
        self.wants.is_none() && membership(servers).is_some_and(|(_, others)| others.is_empty())
    }
}

/// Who belongs to the ledger, and who does not, as the server knows that has heard of the last change.
fn membership(servers: &[Server]) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
    let known = servers.iter().filter_map(|server| Some(server.ledger()?.configuration()));
    let newest = known.max_by_key(|config| config.config_seq)?;
    let belongs = |server: &&Server| newest.nodes.iter().any(|node| node.name == server.identity.node_name);
    let (members, others): (Vec<&Server>, Vec<&Server>) = servers.iter().partition(belongs);
    let ids = |servers: Vec<&Server>| servers.into_iter().map(Server::node_id).collect();
    Some((ids(members), ids(others)))
}

/// Ticks before the first change.
const GRACE: u64 = 600;
/// Ticks after which somebody else is asked.
const PATIENCE: u64 = 2_000;
