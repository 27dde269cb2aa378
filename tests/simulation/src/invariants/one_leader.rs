//! Raft's first promise: in one term there is one leader.

use std::collections::BTreeMap;

use bulla_consensus::{Lane, NodeId, accepted};

use super::Looked;

#[derive(Default)]
pub struct OneLeader {
    leaders: BTreeMap<u64, NodeId>,
}

impl OneLeader {
    pub fn message(&mut self, from: NodeId, lane: Lane, request: &[u8]) -> Looked {
        let appends = matches!(lane, Lane::Append | Lane::Control);
        let Some(term) = accepted::term_of_leader(request).filter(|_| appends) else { return Ok(0) };
        let leader = *self.leaders.entry(term).or_insert(from);
        match leader == from {
            true => Ok(1),
            false => Err(format!("one leader: nodes {leader} and {from} both lead in term {term}")),
        }
    }

    /// The newest term, and who leads in it.
    pub fn newest(&self) -> Option<(u64, NodeId)> {
        self.leaders.last_key_value().map(|(term, leader)| (*term, *leader))
    }
}
