//! The Raft log in a scrub: every frame of its segments is read and checked.

use std::ops::RangeInclusive;

use crate::error::StorageError;
use crate::finding::{Finding, Remedy};
use crate::raft_log::RaftLog;
use crate::scrub::ScrubStep;
use crate::store::Store;

/// How far the log was read.
#[derive(Debug)]
pub(crate) struct LogWalk {
    segments: RangeInclusive<u64>,
    /// The entry that closed the last stored block: nothing up to it is needed any more.
    superfluous: Option<u64>,
}

impl LogWalk {
    pub(crate) fn new(log: &RaftLog, superfluous: Option<u64>) -> Self {
        Self { segments: log.in_use(), superfluous }
    }

    /// Reads the next segment; `None` after the last.
    pub(crate) fn step(&mut self, store: &Store) -> Option<ScrubStep> {
        let segment = self.segments.next()?;
        Some(match store.raft_log().check(segment) {
            Ok(bytes) => ScrubStep { bytes, findings: Vec::new() },
            Err(error) => ScrubStep { bytes: 0, findings: self.found(store.raft_log(), segment, &error) },
        })
    }

    /// What memory still has, and what is superfluous, can be written again or left out.
    fn found(&self, log: &RaftLog, segment: u64, error: &StorageError) -> Vec<Finding> {
        let finding = |what, remedy| Finding { what, detail: error.to_string(), height: None, remedy };
        let is_superfluous = |index: &u64| self.superfluous.is_some_and(|upto| *index <= upto);
        let (superfluous, lost): (Vec<u64>, Vec<u64>) = log.lost(segment).into_iter().partition(is_superfluous);
        match (superfluous.first(), lost.first()) {
            (_, Some(index)) => vec![finding(format!("entry {index} of the Raft log"), Remedy::Rebuild)],
            (Some(index), None) => vec![finding(format!("entry {index} of the Raft log"), Remedy::Purge)],
            (None, None) => vec![finding(format!("segment {segment} of the Raft log"), Remedy::WriteAgain)],
        }
    }
}
