//! The reader of a simulation: no server denies what was acknowledged, whoever leads by then.

use std::sync::{Arc, Mutex};

use bulla_consensus::NodeId;

use super::clients::{Acknowledged, Told};
use super::server::Server;
use crate::chance::Chance;

/// What a server says of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Read {
    Found,
    Denied,
    /// It cannot say.
    NotReady,
}

/// Where the answer of a server is found, once there is one.
pub type Reading = Arc<Mutex<Option<Read>>>;

/// Somebody who asks any server for what was acknowledged last.
pub struct Reader {
    waits: Option<Wait>,
    /// When it goes on.
    rests: u64,
    chance: Chance,
}

struct Wait {
    node_id: NodeId,
    record: Acknowledged,
    reading: Reading,
    until: u64,
}

impl Reader {
    pub fn new(chance: Chance) -> Self {
        Self { waits: None, rests: 0, chance }
    }

    /// Takes an answer and asks again. Returns how many records were found.
    ///
    /// # Errors
    /// When a record is denied.
    pub fn tick(&mut self, tick: u64, servers: &[Server], told: &Told) -> Result<u64, String> {
        let mut found = 0;
        if let Some(Wait { node_id, record, reading, until }) = &self.waits {
            match reading.lock().expect("one thread").take() {
                None if tick < *until => return Ok(0),
                Some(Read::Denied) => return Err(format!("read: node {node_id} denies {record:?}")),
                Some(Read::Found) => found = 1,
                Some(Read::NotReady) | None => {}
            }
            (self.waits, self.rests) = (None, tick + PAUSE);
        }
        if let Some(record) = told.acknowledged.last().filter(|_| tick >= self.rests) {
            let server = &servers[self.chance.below(servers.len())];
            let (node_id, record, until) = (server.node_id(), *record, tick + PATIENCE);
            self.waits = server.read(record.record_id).map(|reading| Wait { node_id, record, reading, until });
        }
        Ok(found)
    }
}

/// Ticks between two questions.
const PAUSE: u64 = 20;
/// Ticks after which somebody else is asked.
const PATIENCE: u64 = 400;
