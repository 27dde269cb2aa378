//! The fence: every message names the start of the data directory that it comes from, and the one that it is meant for.
//!
//! ```text
//!  a server   asking ──others let it in──▶ let in ──another one is known as it──▶ outdated ──let in again──▶ let in
//!             sends and answers nothing    takes part                             sends and answers nothing
//! ```
//! It is in every message, not in the greeting of a connection: a connection that was made before a server was replaced
//! would go on, and nodes in one process have none.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, RwLock};
use std::time::Duration;

use bulla_storage::disk::DiskPath;
use bulla_storage::{Incarnation, StorageError, Store, incarnation, original};
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::watch;
use uuid::Uuid;

use crate::envelope::{ENVELOPE_BYTES, Envelope, is_past};
use crate::planted::Bug;
use crate::settings::Settings;
use crate::transport::{Lane, NodeId, Transport, TransportError};
use crate::workers::Workers;

/// The answer to a server that another one has taken the place of. All other answers begin with a version, which is not 0.
pub(crate) const REFUSED: &[u8] = &[0];

/// The way to the other servers, and what this one knows of who they are.
pub(crate) struct Fence {
    me: NodeId,
    transport: Arc<dyn Transport>,
    directory: DiskPath,
    workers: Workers,
    /// This start of this server.
    mine: RwLock<Incarnation>,
    /// The last start of each server that counts, of this one too: as it is on the disk.
    known: RwLock<BTreeMap<NodeId, Incarnation>>,
    /// Held while `known` changes, on the disk first.
    changing: Mutex<()>,
    standing: watch::Sender<Standing>,
    /// Whether the directory is a copy of which no start has counted yet.
    is_copy: AtomicBool,
    /// How many processes were refused as second ones, and the last of them.
    doubles: Mutex<(u64, Option<Uuid>)>,
    /// Held by every call to another server that is not answered yet.
    calls: Arc<()>,
}

/// What this server is to the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// They have not said yet that they know it.
    Asking,
    /// A majority has, this server counted.
    LetIn,
    /// One of them knows another directory, or a later start of this one, as this server.
    Outdated,
}

/// What a message is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It brings the request of a server that takes part.
    Request,
    /// To learn who answers.
    WhoIsThere,
    /// To be let in as the server that was there before.
    Enter,
    /// To be let in in the place of one that is lost.
    Replace,
    /// To learn who belongs to the ledger.
    Configurations,
    /// To learn whether it would be let in as the server that was there before.
    MayEnter,
}

/// A message that arrived.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Arrived {
    Request(Bytes),
    WhoIsThere,
    Configurations,
    /// Another server wants to be let in, or to know whether it would be.
    Knocks {
        claimed: Incarnation,
        purpose: Purpose,
    },
    /// It comes from a server that another one has taken the place of.
    Refused,
    /// It cannot be taken; the text is for people.
    Failed(&'static str),
}

/// What a claim to be a server is worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claim {
    /// It is the one that is known.
    Known,
    /// It is a later start, or the first one heard of.
    Newer,
    /// Another directory is known as this server.
    OtherDirectory,
    /// This number was reached already.
    Outdated { number: u64 },
}

/// Judges a claim by what is known of the server. One that `replaces` may come with another directory.
fn judge(known: Option<&Incarnation>, claimed: &Incarnation, replaces: bool) -> Claim {
    let highest = known.map_or(0, |known| known.number).max(claimed.number);
    match known {
        _ if is_past(highest, claimed.instance_id) => Claim::OtherDirectory,
        None => Claim::Newer,
        Some(known) if known == claimed => Claim::Known,
        Some(known) if known.instance_id != claimed.instance_id && !replaces => Claim::OtherDirectory,
        Some(known) if known.number >= claimed.number => Claim::Outdated { number: known.number },
        Some(_) => Claim::Newer,
    }
}

impl Fence {
    /// Begins a new start of the directory of `store`. A ledger with one server needs nobody to let it in.
    pub(crate) fn open(settings: &Settings, store: &Store, transport: Arc<dyn Transport>) -> io::Result<Fence> {
        let mut run_id = [0; 16];
        getrandom::fill(&mut run_id).map_err(io::Error::other)?;
        let alone = settings.servers.len() == 1;
        let is_let_in = alone || settings.workers.have(Bug::FenceOpen);
        let known = match alone {
            true => BTreeMap::new(),
            false => incarnation::read(store.path()).map_err(io::Error::other)?,
        };
        // It may have others one day, and then a copy of today is an old one. That is no reason not to start on a full disk.
        if alone && let Err(error) = original::claim(store.path()) {
            tracing::warn!(%error, "copies of this data directory may not know that they are");
        }
        let is_believed = is_let_in || settings.workers.have(Bug::CopyBelieved);
        let is_copy = !is_believed && original::is_copy(store.path()).map_err(io::Error::other)?;
        let mine = Incarnation {
            number: known.get(&settings.node_id).map_or(0, |last| last.number) + 1,
            instance_id: store.identity().instance_id,
            run_id: Uuid::new_v8(run_id),
        };
        Ok(Fence {
            me: settings.node_id,
            transport,
            directory: store.path().clone(),
            workers: settings.workers.clone(),
            mine: RwLock::new(mine),
            known: RwLock::new(known),
            changing: Mutex::default(),
            is_copy: AtomicBool::new(is_copy),
            doubles: Mutex::default(),
            calls: Arc::default(),
            standing: watch::Sender::new(if is_let_in { Standing::LetIn } else { Standing::Asking }),
        })
    }

    /// This start of this server.
    pub(crate) fn mine(&self) -> Incarnation {
        *self.mine.read().expect(NO_PANIC)
    }

    /// The last start of each server that counts. Of this one it may be the one before.
    pub(crate) fn known(&self) -> BTreeMap<NodeId, Incarnation> {
        self.known.read().expect(NO_PANIC).clone()
    }

    pub(crate) fn is_let_in(&self) -> bool {
        *self.standing.borrow() == Standing::LetIn
    }

    /// Whether the directory is a copy, which may have less than this server has acknowledged.
    pub(crate) fn is_copy(&self) -> bool {
        self.is_copy.load(Ordering::Relaxed)
    }

    /// The others know this server: it may take part.
    pub(crate) fn let_in(&self) {
        self.standing.send_replace(Standing::LetIn);
    }

    /// Resolves when another one has taken the place of this server.
    pub(crate) async fn outdated(&self) {
        let mut standing = self.standing.subscribe();
        // The sender lives in `self`, so the wait ends only then.
        let _outdated = standing.wait_for(|standing| *standing == Standing::Outdated).await;
    }

    /// Has this start count, durably, before others write it down: the next one will have a greater number. One that nobody
    /// would let in must not count, or an old copy would pass for a later start after enough of them. From now on this directory is
    /// the original.
    pub(crate) fn count(&self) -> Result<(), StorageError> {
        original::claim(&self.directory)?;
        self.is_copy.store(false, Ordering::Relaxed);
        let mine = self.mine();
        self.change(|known, me| {
            known.insert(me, mine);
        })
    }

    /// Goes on above a number that others have heard of this server. That is to [count](Fence::count) before they hear of it.
    pub(crate) fn rise_above(&self, number: u64) {
        let mut mine = self.mine.write().expect(NO_PANIC);
        mine.number = mine.number.max(number) + 1;
    }

    /// Judges who claims to be the server `from`, and remembers nothing.
    pub(crate) fn judge(&self, from: NodeId, claimed: &Incarnation) -> Claim {
        judge(self.known.read().expect(NO_PANIC).get(&from), claimed, false)
    }

    /// Whether a later directory is known to have taken the place of this one. Nothing that this one says is believed: anybody may have it.
    pub(crate) fn was_replaced(&self, from: NodeId, claimed: &Incarnation) -> bool {
        let known = self.known.read().expect(NO_PANIC);
        known.get(&from).is_some_and(|known| is_past(known.number, claimed.instance_id))
    }

    /// Judges who claims to be the server `from`, and remembers it durably if it is let in.
    pub(crate) fn recognise(&self, from: NodeId, claimed: Incarnation, replaces: bool) -> Result<Claim, StorageError> {
        let mut claim = judge(self.known.read().expect(NO_PANIC).get(&from), &claimed, replaces);
        if claim == Claim::Newer {
            self.change(|known, _| {
                claim = judge(known.get(&from), &claimed, replaces);
                if claim == Claim::Newer {
                    tracing::info!(peer = from, number = claimed.number, "knows a new start of a server");
                    known.insert(from, claimed);
                }
            })?;
        }
        Ok(claim)
    }

    /// Counts a process that runs as a server which runs already; false when it was the last one too.
    pub(crate) fn refuse_double(&self, which: Uuid) -> bool {
        let (count, last) = &mut *self.doubles.lock().expect(NO_PANIC);
        let is_new = last.replace(which) != Some(which);
        *count += u64::from(is_new);
        is_new
    }

    pub(crate) fn doubles_refused(&self) -> u64 {
        self.doubles.lock().expect(NO_PANIC).0
    }

    /// Takes over what another server knows of third ones, where that is newer.
    pub(crate) fn hear(&self, told: &[(NodeId, Incarnation)]) -> Result<(), StorageError> {
        let is_news = |known: &BTreeMap<NodeId, Incarnation>, (node_id, one): &(NodeId, Incarnation)| {
            *node_id != self.me && judge(known.get(node_id), one, true) == Claim::Newer
        };
        if !told.iter().any(|one| is_news(&self.known.read().expect(NO_PANIC), one)) {
            return Ok(());
        }
        self.change(|known, _| {
            for one in told {
                if is_news(known, one) {
                    known.insert(one.0, one.1);
                }
            }
        })
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<NodeId, Incarnation>, NodeId)) -> Result<(), StorageError> {
        let _alone = self.changing.lock().expect(NO_PANIC);
        let before = self.known();
        let mut known = before.clone();
        change(&mut known, self.me);
        if known != before {
            incarnation::write(&self.directory, &known)?;
            *self.known.write().expect(NO_PANIC) = known;
        }
        Ok(())
    }

    /// Asks a peer something that a server may ask before it is let in.
    pub(crate) async fn knock(&self, to: NodeId, purpose: Purpose, ttl: Duration) -> Result<Bytes, TransportError> {
        self.transport.call(to, Lane::Control, self.envelop(to, purpose, Bytes::new()), ttl).await
    }

    fn envelop(&self, to: NodeId, purpose: Purpose, request: Bytes) -> Bytes {
        let nobody = Incarnation::decode(&[0; Incarnation::LEN]);
        let meant = self.known.read().expect(NO_PANIC).get(&to).copied().unwrap_or(nobody);
        Envelope { claimed: self.mine(), meant, purpose: purpose as u8 }.around(request)
    }

    /// Opens a message of the peer `from`. What is new about the peer is remembered first.
    pub(crate) async fn arrive(self: &Arc<Self>, from: NodeId, mut message: Bytes) -> Arrived {
        let Some(Envelope { claimed, meant, purpose }) = Envelope::of(&message) else {
            return Arrived::Failed("the message is too short");
        };
        message.truncate(message.len() - ENVELOPE_BYTES);
        match PURPOSES.get(usize::from(purpose)) {
            None => Arrived::Failed("the message is for something that this release does not know"),
            Some(Purpose::WhoIsThere) => Arrived::WhoIsThere,
            Some(Purpose::Configurations) => Arrived::Configurations,
            Some(purpose @ (Purpose::MayEnter | Purpose::Enter | Purpose::Replace)) => {
                Arrived::Knocks { claimed, purpose: *purpose }
            }
            Some(Purpose::Request) if self.workers.have(Bug::FenceOpen) => Arrived::Request(message),
            Some(Purpose::Request) => {
                // In this order: it has heard who was replaced before it is let in.
                let (is_let_in, mine) = (self.is_let_in(), self.mine());
                let is_outdated = meant.number > mine.number || (meant.number == mine.number && meant != mine);
                if is_outdated && !self.was_replaced(from, &claimed) {
                    if is_let_in {
                        self.found_outdated(mine);
                    }
                    return Arrived::Failed("another one has taken the place of this server");
                }
                match self.recognise_from_disk(from, claimed).await {
                    Ok(Claim::Known | Claim::Newer) => Arrived::Request(message),
                    Ok(_) if !self.is_let_in() => Arrived::Failed(MAY_BE_OLD),
                    Ok(Claim::OtherDirectory | Claim::Outdated { .. }) => Arrived::Refused,
                    Err(error) => {
                        tracing::error!(%error, "it cannot be written down who a server is");
                        Arrived::Failed("it cannot be written down who the server is")
                    }
                }
            }
        }
    }

    /// Without holding up others when something is to be written.
    ///
    /// Whoever sends requests was let in by a majority, if need be in the place of a server that is lost. This one may have been
    /// away then, or not have belonged to the ledger, and still know that server. See decision 41.
    async fn recognise_from_disk(self: &Arc<Self>, from: NodeId, claimed: Incarnation) -> Result<Claim, StorageError> {
        match judge(self.known.read().expect(NO_PANIC).get(&from), &claimed, true) {
            Claim::Newer => {}
            judged => return Ok(judged),
        }
        let fence = self.clone();
        let recognised = self.workers.run(move || fence.recognise(from, claimed, true));
        recognised.await.expect("nothing cancels it, and it does not panic")
    }

    /// Notes that a message of `sender`, or one that was meant for a later one, was refused.
    fn found_outdated(&self, sender: Incarnation) {
        // What was sent before this server was let in again says nothing about it.
        if sender == self.mine() {
            self.standing.send_replace(Standing::Outdated);
        }
    }

    pub(crate) fn calls_under_way(&self) -> usize {
        Arc::strong_count(&self.calls) - 1
    }
}

impl Transport for Fence {
    fn call(
        &self,
        to: NodeId,
        lane: Lane,
        request: Bytes,
        ttl: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            if !self.is_let_in() {
                return Err(TransportError::Unreachable("the other servers have not let this one in".to_owned()));
            }
            let (mine, _under_way) = (self.mine(), self.calls.clone());
            let answer = self.transport.call(to, lane, self.envelop(to, Purpose::Request, request), ttl).await?;
            if answer == REFUSED {
                self.found_outdated(mine);
                return Err(TransportError::Refused("another one has taken the place of this server".to_owned()));
            }
            Ok(answer)
        })
    }
}

/// By their numbers.
const PURPOSES: [Purpose; 6] = [
    Purpose::Request,
    Purpose::WhoIsThere,
    Purpose::Enter,
    Purpose::Replace,
    Purpose::Configurations,
    Purpose::MayEnter,
];

/// Why a server that was not let in itself refuses nobody: it may be the old copy.
pub(crate) const MAY_BE_OLD: &str = "this server knows another start of that one, but was not let in itself yet";

const NO_PANIC: &str = "no panic while what is known of the servers is held";

#[cfg(test)]
mod tests {
    use bulla_storage::StoreOptions;
    use tempfile::TempDir;

    use super::*;
    use crate::blocks_suite::settings;
    use crate::log_store_suite::new_identity;
    use crate::transport::NoPeers;

    fn start(number: u64, directory: u64, run: u64) -> Incarnation {
        let id = |low| Uuid::from_u64_pair(7, low);
        Incarnation { number, instance_id: id(directory), run_id: id(run) }
    }

    #[test]
    fn a_server_is_known_by_its_directory_and_its_last_start() {
        let known = start(5, 1, 50);
        let judged = |claimed, replaces| judge(Some(&known), &claimed, replaces);
        assert_eq!(judge(None, &known, false), Claim::Newer, "the first one is believed");
        assert_eq!(judged(known, false), Claim::Known);
        assert_eq!(judged(start(6, 1, 60), false), Claim::Newer, "it was started again");
        assert_eq!(judged(start(5, 1, 51), false), Claim::Outdated { number: 5 }, "a copy from before that start");
        assert_eq!(judged(start(4, 1, 40), false), Claim::Outdated { number: 5 });
        assert_eq!(judged(start(1, 2, 10), false), Claim::OtherDirectory, "a lost disk");
        assert_eq!(judged(start(9, 2, 90), false), Claim::OtherDirectory, "however often it is started");
        assert_eq!(judged(start(1, 2, 10), true), Claim::Outdated { number: 5 });
        assert_eq!(judged(start(6, 2, 60), true), Claim::Newer);
    }

    fn fence(directory: &TempDir, store: &Store) -> Arc<Fence> {
        assert_eq!(**store.path(), *directory.path());
        Arc::new(Fence::open(&settings(1, 3), store, Arc::new(NoPeers)).unwrap())
    }

    #[tokio::test]
    async fn messages_are_taken_from_the_last_start_only_and_for_this_one_only() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Store::open(directory.path(), &identity, StoreOptions::default()).unwrap();
        let fence = fence(&directory, &store);
        let message =
            |claimed, meant| Envelope { claimed, meant, purpose: Purpose::Request as u8 }.around("request".into());
        let (anybody, taken) = (Incarnation::decode(&[0; _]), || Arrived::Request(Bytes::from_static(b"request")));
        assert_eq!(fence.arrive(2, message(start(3, 1, 30), anybody)).await, taken());
        assert_eq!(fence.arrive(2, message(start(4, 1, 40), fence.mine())).await, taken());
        assert_eq!(fence.arrive(2, message(start(3, 1, 30), anybody)).await, Arrived::Failed(MAY_BE_OLD));
        fence.let_in();
        assert_eq!(fence.arrive(2, message(start(3, 1, 30), anybody)).await, Arrived::Refused);
        assert_eq!(fence.arrive(2, message(start(4, 2, 90), anybody)).await, Arrived::Refused);
        assert!(matches!(fence.arrive(2, Bytes::from_static(b"short")).await, Arrived::Failed(_)));

        let mut later = fence.mine();
        later.number += 1;
        assert!(matches!(fence.arrive(2, message(start(4, 1, 40), later)).await, Arrived::Failed(_)));
        assert!(!fence.is_let_in(), "somebody knows a later start of this server");
    }

    #[tokio::test]
    async fn whoever_was_away_when_a_server_was_replaced_takes_the_requests_of_the_new_one() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Store::open(directory.path(), &identity, StoreOptions::default()).unwrap();
        let fence = fence(&directory, &store);
        fence.let_in();
        let arrive = async |claimed| {
            let envelope = Envelope { claimed, meant: Incarnation::decode(&[0; _]), purpose: Purpose::Request as u8 };
            fence.arrive(2, envelope.around(Bytes::new())).await
        };
        assert_eq!(arrive(start(4, 1, 40)).await, Arrived::Request(Bytes::new()));
        assert_eq!(arrive(start(5, 2, 50)).await, Arrived::Request(Bytes::new()), "it took the other one's place");
        assert_eq!(arrive(start(4, 1, 40)).await, Arrived::Refused);
    }

    #[tokio::test]
    async fn what_was_refused_stays_refused_after_a_restart() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Store::open(directory.path(), &identity, StoreOptions::default()).unwrap();
        let before = fence(&directory, &store);
        assert_eq!(before.recognise(2, start(4, 1, 40), false).unwrap(), Claim::Newer);
        assert_eq!(before.recognise(2, start(5, 2, 50), true).unwrap(), Claim::Newer);
        let after = fence(&directory, &store);
        assert_eq!(after.recognise(2, start(4, 1, 40), false).unwrap(), Claim::OtherDirectory);
        assert_eq!(after.recognise(2, start(5, 2, 50), false).unwrap(), Claim::Known);
    }

    #[test]
    fn a_start_that_was_not_let_in_does_not_count_however_many_there_are() {
        let directory = TempDir::new().unwrap();
        let identity = new_identity(&directory);
        let store = Store::open(directory.path(), &identity, StoreOptions::default()).unwrap();
        let number = || fence(&directory, &store).mine().number;
        assert_eq!((number(), number(), number()), (1, 1, 1));
        fence(&directory, &store).count().unwrap();
        assert_eq!((number(), number()), (2, 2));
        // Others' starts are written to the same file.
        fence(&directory, &store).recognise(2, start(4, 1, 40), false).unwrap();
        assert_eq!(number(), 2);
    }
}
