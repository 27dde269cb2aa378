//! How a server that starts asks the others whether it is still the one they know, before it takes part.
//!
//! What it acknowledged, for whom it voted and what it signed counts for ever. A directory that has forgotten some of it
//! can make a majority that loses an acknowledged record. It cannot know that by itself; the others can.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bulla_storage::Store;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use crate::admission::{Admission, Memory};
use crate::engine::SMALL_REQUEST;
use crate::envelope::own_numbers;
use crate::fence::{Fence, Purpose};
use crate::log_store::LogEnd;
use crate::membership::voters;
use crate::replay::ReplayFrom;
use crate::settings::Settings;
use crate::status::{QuarantineStatus, tell};
use crate::transport::NodeId;
use crate::wire;

/// How long to wait before those who did not answer are asked again.
pub(crate) const AGAIN: Duration = Duration::from_millis(100);

/// How long to wait before a disk is tried again.
const DISK_AGAIN: Duration = Duration::from_secs(1);

/// One server that wants to be let in.
pub(crate) struct Introduction<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) store: &'a Store,
    pub(crate) fence: &'a Arc<Fence>,
    pub(crate) told: &'a watch::Sender<Option<QuarantineStatus>>,
}

/// Why a server is not the one that the others know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// They know another directory.
    OtherDirectory,
    /// They know a directory that was made later than this one, which was to replace it.
    Earlier,
    /// Another process answers as this server.
    Doubled,
    /// They know what this directory does not.
    Forgotten(String),
    /// This directory is a copy, and they can do without what it has.
    Copied,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherDirectory => f.write_str("the other servers know this server by another data directory"),
            Self::Earlier => f.write_str("the other servers know this server by a data directory that was made later"),
            Self::Doubled => f.write_str("another process runs as this server"),
            Self::Forgotten(what) => write!(f, "this data directory is an old copy: {what}"),
            Self::Copied => f.write_str("this data directory is a copy, and may be an old one"),
        }
    }
}

impl Refusal {
    /// What a person has to do about it.
    fn remedy(&self) -> String {
        let remedy = match self {
            Self::OtherDirectory => {
                "if that directory is lost, stop this server, run `bulla node replace` for it, and start it again; \
                 if it is not lost, start the server with that one"
            }
            Self::Earlier => {
                "if that directory is lost or unfinished, stop this server, see that its clock is right, remove this directory, \
                 and run `bulla node replace` for it; if that one was made by a clock that was ahead, remove the server from \
                 the ledger and add one with a new id"
            }
            Self::Doubled => "stop one of the two; if this one is to stay, start it again after that",
            Self::Forgotten(_) | Self::Copied => "start this server again",
        };
        format!("{self}: {remedy}")
    }
}

impl Introduction<'_> {
    /// Waits until a majority of the servers, this one counted, know it and nothing that it has forgotten. Returns at once
    /// when this process has been let in before.
    ///
    /// They are asked twice. Until a majority would let it in, nobody writes this start down, and it does not count: a copy
    /// that is refused now is refused however often it is started. See decision 32. A directory that knows itself
    /// for a copy is not let in: see [`Introduction::doubt`].
    ///
    /// # Errors
    /// Why it must not take part with this directory as it is.
    pub(crate) async fn enter(&self) -> Result<(), Refusal> {
        if self.fence.is_let_in() {
            return Ok(());
        }
        let unread = |error| Refusal::Forgotten(format!("its log cannot be read: {error}"));
        let mut log_end = LogEnd::durable(self.store.raft_log()).map_err(unread)?;
        // Blocks that were adopted take the place of entries that never were in this log.
        let covered = ReplayFrom::of_store(self.store).map_err(unread)?.last_applied.map(|log_id| log_id.index);
        log_end.last_index = log_end.last_index.max(covered);
        if self.fence.is_copy() {
            match self.doubt(log_end).await? {}
        }
        self.welcomed(Purpose::MayEnter, log_end).await?;
        self.count().await;
        self.welcomed(Purpose::Enter, log_end).await?;
        self.fence.let_in();
        Ok(())
    }

    /// Asks until a majority answers that this server is welcome. All who answer are heard.
    async fn welcomed(&self, purpose: Purpose, log_end: LogEnd) -> Result<(), Refusal> {
        let mut waited = false;
        loop {
            let patience = Instant::now() + Duration::from_millis(self.settings.election_ms_min);
            let mut asked: FuturesUnordered<_> = self.peers().map(|peer| self.ask(peer, purpose)).collect();
            let mut welcomes = 1;
            loop {
                // A machine that is gone answers nothing for a long time, and is not needed for a majority.
                let answer = match self.is_majority(welcomes) {
                    true => timeout_at(patience, asked.next()).await.unwrap_or(None),
                    false => asked.next().await,
                };
                let Some((peer, answer)) = answer else { break };
                welcomes += usize::from(self.welcome(peer, answer, log_end).await?.is_some());
            }
            if self.is_majority(welcomes) {
                return Ok(());
            }
            if !std::mem::replace(&mut waited, true) {
                tracing::info!("waits for a majority of the servers to let it in");
            }
            tell(self.told, "another server that answers".into());
            sleep(AGAIN).await;
        }
    }

    /// What a server remembers that would let this one in; nothing if it cannot say so now.
    pub(crate) async fn welcome(
        &self,
        peer: NodeId,
        answer: Admission,
        log_end: LogEnd,
    ) -> Result<Option<Memory>, Refusal> {
        match answer {
            Admission::Welcome(memory) => {
                if let Some(forgotten) = forgotten(&memory, self.store.guard().last_height(), log_end) {
                    return Err(Refusal::Forgotten(forgotten));
                }
                self.hear(&memory).await;
                Ok(Some(memory))
            }
            Admission::OtherDirectory => Err(Refusal::OtherDirectory),
            Admission::Doubled => Err(Refusal::Doubled),
            Admission::Outdated { number } => {
                let mine = self.fence.mine().number;
                let what = format!("the others know its start number {number}, and this is only number {mine}");
                Err(Refusal::Forgotten(what))
            }
            Admission::Failed(why) => {
                tracing::debug!(peer, why, "a server does not let this one in");
                Ok(None)
            }
        }
    }

    /// Has this start count, as soon as that can be written down.
    async fn count(&self) {
        loop {
            let fence = self.fence.clone();
            let counted = self.settings.workers.run(move || fence.count()).await;
            let Err(error) = counted.expect("nothing cancels it, and it does not panic") else { return };
            tracing::error!(%error, "this server cannot write down that it starts; it tries again");
            tell(self.told, format!("its disk: {error}"));
            sleep(DISK_AGAIN).await;
        }
    }

    /// Has every other server know this directory as this server, whatever it was before, and nothing of before count any
    /// more; returns how far their logs went then. Whatever the server acknowledged before is at or below that entry if it
    /// was ever committed, and it voted in no later term. See decision 24.
    ///
    /// # Errors
    /// What a person has to do about it.
    pub(crate) async fn take_place(&self, replaces: bool) -> Result<LogEnd, String> {
        let purpose = if replaces { Purpose::Replace } else { Purpose::Enter };
        let mut all_know = false;
        self.count().await;
        loop {
            // Those who do not belong to the ledger need not know, but had better: they may be added one day.
            let strangers = self
                .settings
                .servers
                .iter()
                .map(|(node_id, _)| *node_id)
                .filter(|node_id| *node_id != self.settings.node_id && !self.peers().any(|peer| peer == *node_id));
            let told = join_all(strangers.map(|stranger| self.ask(stranger, purpose)));
            let (answers, _) = futures::join!(join_all(self.peers().map(|peer| self.ask(peer, purpose))), told);
            let (mut silent, mut log_ends, mut reached) = (Vec::new(), Vec::new(), None);
            for (peer, answer) in answers {
                match answer {
                    Admission::Welcome(memory) => {
                        self.hear(&memory).await;
                        log_ends.extend(memory.log_end);
                    }
                    Admission::Outdated { number } => reached = reached.max(Some(number)),
                    Admission::OtherDirectory if replaces => return Err(Refusal::Earlier.remedy()),
                    Admission::OtherDirectory => return Err(Refusal::OtherDirectory.remedy()),
                    Admission::Doubled => return Err(Refusal::Doubled.remedy()),
                    Admission::Failed(why) => {
                        tracing::debug!(peer, why, "a server does not know yet that this one takes its place again");
                        silent.push(self.name_of(peer));
                    }
                }
            }
            // Above all that an earlier directory may name; but not before it was asked whether that one still runs.
            let (mine, was_answered) = (self.fence.mine(), reached.is_some() || silent.is_empty());
            let first = own_numbers(mine.instance_id).start;
            if replaces && was_answered && mine.number < first {
                reached = reached.max(Some(first));
            }
            if let Some(reached) = reached {
                self.fence.rise_above(reached);
                self.count().await;
                all_know = false;
                continue;
            }
            if silent.is_empty() && !std::mem::replace(&mut all_know, true) {
                // What their logs were before the last of them knew says too little.
                continue;
            }
            if !silent.is_empty() {
                tell(self.told, format!("{}: every server has to let it in again", silent.join(" and ")));
            } else if self.are_most(log_ends.len()) {
                self.fence.let_in();
                return Ok(log_ends.into_iter().fold(LogEnd::default(), LogEnd::furthest));
            } else {
                tell(self.told, "a majority of servers that have forgotten nothing: restore a backup".into());
            }
            sleep(AGAIN).await;
        }
    }

    pub(crate) async fn ask(&self, peer: NodeId, purpose: Purpose) -> (NodeId, Admission) {
        let asked = self.fence.knock(peer, purpose, SMALL_REQUEST).map(|answer| match answer {
            Ok(answer) => wire::decode("answer to a server that knocks", &answer).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        });
        (peer, asked.await.unwrap_or_else(Admission::Failed))
    }

    async fn hear(&self, memory: &Memory) {
        let (fence, known) = (self.fence.clone(), memory.known());
        let heard = self.settings.workers.run(move || fence.hear(&known)).await;
        if let Err(error) = heard.expect("nothing cancels it, and it does not panic") {
            tracing::warn!(%error, "what another server knows of the others is not written down");
        }
    }

    /// The others that belong to the ledger. One that does not belong to it itself knows only its founders, who may all have
    /// left, so it asks everybody.
    pub(crate) fn peers(&self) -> impl Iterator<Item = NodeId> {
        let me = self.settings.node_id;
        let servers = match self.belongs() {
            true => voters(self.settings, self.store),
            false => self.settings.servers.clone(),
        };
        servers.into_iter().map(|(node_id, _)| node_id).filter(move |node_id| *node_id != me)
    }

    fn belongs(&self) -> bool {
        self.store.ledger().configuration().has_node(&self.store.identity().node_name)
    }

    fn name_of(&self, node_id: NodeId) -> &str {
        self.settings.name_of(node_id).unwrap_or("another server")
    }

    /// Whether so many servers, this one counted, are enough. One that does not belong to the ledger, or not yet, makes no
    /// majority with anybody: it only has to be known to one that does.
    fn is_majority(&self, servers: usize) -> bool {
        match self.belongs() {
            true => self.are_most(servers),
            false => servers > 1,
        }
    }

    pub(crate) fn are_most(&self, servers: usize) -> bool {
        2 * servers > self.store.ledger().configuration().nodes.len()
    }
}

/// What another server remembers of this one that its guard and its log do not.
fn forgotten(memory: &Memory, signed_height: Option<u64>, log_end: LogEnd) -> Option<String> {
    if let Some(height) = memory.signed_height.filter(|height| Some(*height) > signed_height) {
        return Some(format!("this server signed table {height}, and that is not written down in it"));
    }
    // One that led in an older term may not know yet that its entries were replaced.
    let leads = memory.log_end.is_some_and(|theirs| theirs.term >= log_end.term);
    let matched = memory.matched_index.filter(|index| leads && Some(*index) > log_end.last_index);
    matched.map(|index| format!("this server acknowledged entry {index}, and its log does not have it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn memory(signed_height: Option<u64>, matched_index: Option<u64>, term: u64) -> Memory {
        let log_end = Some(LogEnd { term, last_index: Some(99) });
        Memory { signed_height, matched_index, log_end, ..Memory::default() }
    }

    #[test]
    fn an_old_copy_is_known_by_what_others_have_of_its_server() {
        let forgot = |memory: &Memory| forgotten(memory, Some(4), LogEnd { term: 7, last_index: Some(20) }).is_some();
        assert!(!forgot(&memory(None, None, 0)), "nobody knows anything");
        assert!(!forgot(&memory(Some(4), Some(20), 7)));
        assert!(forgot(&memory(Some(5), None, 7)), "a signature");
        assert!(forgot(&memory(None, Some(21), 7)), "an entry");
        assert!(forgot(&memory(None, Some(21), 8)));
        assert!(!forgot(&memory(None, Some(21), 6)), "that leader was replaced, and so was its entry");
    }
}
