//! What was erased stands in no file of any server.

use bulla_ledger::RecordId;
use uuid::Uuid;
use uuid::fmt::Hyphenated;

use super::Looked;
use crate::clients::{SAID, Told};
use crate::server::Server;

/// What was said and not erased is found, or nothing would be.
pub fn check(server: &Server, told: &Told) -> Looked {
    let mut said = 0;
    for (path, bytes) in server.disk.contents().files().filter(|_| !told.erased.is_empty()) {
        let found = (0..bytes.len()).filter(|at| bytes[*at] == SAID[0] && bytes[*at..].starts_with(SAID));
        let ids = found.filter_map(|at| bytes.get(at + SAID.len()..)?.get(..Hyphenated::LENGTH));
        for record_id in ids.filter_map(|id| Uuid::try_parse_ascii(id).ok()).map(RecordId) {
            if told.erased.contains(&record_id) {
                let (node_id, path) = (server.node_id(), path.display());
                return Err(format!("erased: what was said with {record_id:?} stands in {path} of node {node_id}"));
            }
            said += 1;
        }
    }
    Ok(said)
}
