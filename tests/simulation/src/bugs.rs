//! Planted bugs: what a simulation must be able to find.

use bulla_consensus::Bug;

use super::report::Report;
use crate::disk::Lie;

/// A bug, and where it is planted.
#[derive(Debug, Clone, Copy)]
pub struct Planted {
    /// What it is called on the command line.
    pub name: &'static str,
    /// What is wrong.
    pub what: &'static str,
    /// The seed from which it is looked for. Runs become other ones when servers say or write other things.
    pub found_by: u64,
    /// The promise that it must be seen to break; any will do where there is none.
    pub breaks: Option<&'static str>,
    /// In the servers' code, if it is there.
    pub code: Option<Bug>,
    /// In the servers' disks, if it is there.
    pub disk: Option<Lie>,
}

/// All of them.
pub const PLANTED: [Planted; 18] = [
    code("entries", "log entries are acknowledged before they are durable", 206, "durable", Bug::EntriesNotDurable),
    code("vote", "a vote is given and not written down", 89, "one leader", Bug::VoteNotWritten),
    code("no-guard", "a root is signed without the guard", 1, "signed once", Bug::GuardLeftOut),
    code("unstored", "a table is attested to before it is stored", 4, "sealed by all", Bug::AttestsUnstored),
    code("no-fence", "a server that has forgotten something votes and counts", 12, "one history", Bug::FenceOpen),
    code("copy", "a copy of a directory is let in by any majority", 10, "durable", Bug::CopyBelieved),
    code("own-order", "a server applies requests in an order of its own", 1, "durable", Bug::OwnOrder),
    code("erased-log", "erased payloads stay in the files of the log", 19, "erased", Bug::LogKeepsErased),
    code("unasked", "a server denies what it does not have, whatever the others have", 4, "read", Bug::DeniesUnasked),
    code(
        "majority",
        "a table is sealed with the signatures of most servers",
        1,
        "sealed by all",
        Bug::SealsWithMajority,
    ),
    code("no-ids", "a snapshot does not bring the record ids that are spent", 2, "durable", Bug::SnapshotWithoutIds),
    disk("log-sync", "the log is never durable", 2, "restart", Lie::LeavesOut(".segment")),
    disk("rows-sync", "the rows of blocks are never durable", 2, "whole", Lie::LeavesOut("ledger.redb")),
    disk("block-sync", "blocks are renamed before they are durable", 2, "whole", Lie::LeavesOut(".block.partial")),
    disk("names-sync", "blocks are named before their directory is durable", 2, "whole", Lie::LeavesOut("blocks")),
    disk("guard-sync", "the guard is never durable", 5, "signed once", Lie::LeavesOut("guard.log")),
    disk("home-sync", "the names in the data directory are never durable", 2, "sealed by all", Lie::LeavesOut("/data")),
    disk("hidden-failure", "a write that failed is taken for done", 125, "whole", Lie::HidesFailures),
];

impl Planted {
    /// How it was found, if it was. What broke in another way, as when a process panics, says nothing of the invariants.
    pub fn found(self, report: &Report) -> Option<&(u64, String)> {
        // Every broken promise is told with its time.
        let broken = self.breaks.map_or(" s  ".to_owned(), |promise| format!(" s  {promise}: "));
        report.broken.iter().find(|(_, what)| what.contains(&broken))
    }

    /// The one that is called so.
    pub fn named(name: &str) -> Option<Planted> {
        PLANTED.into_iter().find(|planted| planted.name == name)
    }
}

const fn code(name: &'static str, what: &'static str, found_by: u64, breaks: &'static str, bug: Bug) -> Planted {
    Planted { name, what, found_by, breaks: Some(breaks), code: Some(bug), disk: None }
}

const fn disk(name: &'static str, what: &'static str, found_by: u64, breaks: &'static str, lie: Lie) -> Planted {
    Planted { name, what, found_by, breaks: Some(breaks), code: None, disk: Some(lie) }
}
