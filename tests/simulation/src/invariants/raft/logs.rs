//! Log matching: entries of one index and term are the same in every log, and so is all that stands before them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bulla_consensus::NodeId;
use bulla_consensus::inside::EntryId;
use bytes::Bytes;

/// Every entry that was ever durable anywhere.
#[derive(Default)]
pub struct Logs {
    entries: BTreeMap<EntryId, Entry>,
    /// The term of each entry of each server, as it was seen last.
    terms: BTreeMap<NodeId, BTreeMap<u64, u64>>,
    /// Entries that were seen for the first time, until somebody takes them.
    pub new: Vec<(EntryId, Bytes)>,
}

struct Entry {
    bytes: Bytes,
    /// The term of the entry before it, once it was seen with one.
    after_term: Option<u64>,
    held_by: BTreeSet<NodeId>,
}

impl Logs {
    /// Takes in what is new in the log of a server, which has this range. It is read from its end, up to an entry that it had.
    pub fn read(
        &mut self,
        node_id: NodeId,
        range: Range<u64>,
        read: impl Fn(Range<u64>) -> Option<Vec<(EntryId, Bytes)>>,
    ) -> Result<(), String> {
        let terms = self.terms.entry(node_id).or_default();
        let mut new = Vec::new();
        for index in range.clone().rev() {
            // A disk that has failed is read when its server has been started again.
            let Some((id, bytes)) = read(index..index + 1).and_then(|mut one| one.pop()) else { return Ok(()) };
            if terms.get(&index) == Some(&id.term) {
                break;
            }
            new.push((id, bytes));
        }
        terms.split_off(&range.end);
        for (id, bytes) in new.into_iter().rev() {
            terms.insert(id.index, id.term);
            let after_term = (id.index > range.start).then(|| terms[&(id.index - 1)]);
            let first = || Entry { bytes: bytes.clone(), after_term, held_by: BTreeSet::new() };
            let entry = self.entries.entry(id).or_insert_with(first);
            entry.after_term = entry.after_term.or(after_term);
            if entry.bytes != bytes || (after_term.is_some() && entry.after_term != after_term) {
                let others = &entry.held_by;
                return Err(format!("log matching: node {node_id} has another log up to {id:?} than {others:?}"));
            }
            if entry.held_by.is_empty() {
                self.new.push((id, bytes));
            }
            entry.held_by.insert(node_id);
        }
        Ok(())
    }

    /// Whether the log of a server has an entry now.
    pub fn has(&self, node_id: NodeId, id: EntryId) -> bool {
        self.terms.get(&node_id).is_some_and(|terms| terms.get(&id.index) == Some(&id.term))
    }

    /// Whether it ever had it on its disk.
    pub fn had(&self, node_id: NodeId, id: EntryId) -> bool {
        self.entries.get(&id).is_some_and(|entry| entry.held_by.contains(&node_id))
    }

    /// The entry before this one, if they were ever seen together.
    pub fn before(&self, id: EntryId) -> Option<EntryId> {
        Some(EntryId { term: self.entries.get(&id)?.after_term?, index: id.index - 1 })
    }

    pub fn lost_its_disk(&mut self, node_id: NodeId) {
        self.terms.remove(&node_id);
    }

    /// Takes in a log of entries of these terms, each of which says so.
    #[cfg(test)]
    pub fn see(&mut self, node_id: NodeId, terms: &[u64], says: &'static str) -> Result<(), String> {
        let entry = |index: u64| (EntryId { index, term: terms[index as usize] }, Bytes::from(says));
        self.read(node_id, 0..terms.len() as u64, |range| Some(range.map(entry).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_may_part_and_never_meet_again() {
        let check = |terms: &[u64], says| {
            let mut logs = Logs::default();
            logs.see(1, &[1, 1, 3], "yes").and_then(|()| logs.see(2, terms, says))
        };
        assert_eq!(check(&[1, 2, 2, 4], "yes"), Ok(()));
        assert!(check(&[1, 2, 3], "yes").unwrap_err().starts_with("log matching: "));
        assert!(check(&[1], "no").unwrap_err().starts_with("log matching: "));
    }
}
