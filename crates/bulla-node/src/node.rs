//! One transaction server in the caller's process.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bulla_consensus::{
    Clock, ClusterStatus, ErasureStatus, Event, HandOverError, IncidentReport, LogLoad, Member, MemberChange,
    MemberStep, MembershipError, NoPeers, NodeId, PeerHandler, QuarantineStatus, ScrubStatus, SubmitError, Transport,
};
use bulla_ledger::{Asset, AssetId, PartyId, Record, RecordId};
use bulla_sealing::{Policy, SignedNote};
use bulla_storage::identity as identity_files;
use bulla_storage::{
    Annex, Answer, Batch, Belonging, BlockView, EncodedBatch, Entry, FileBytes, Identity, Incident, Item, Ledger,
    ReceiptAnswer, StorageError, Store, TableView, has_to_hear_who_belongs, policy_of,
};
use tokio::sync::broadcast;
use uuid::Uuid;

use crate::clock::{GuardedClock, system_us};
use crate::found::found;
use crate::opening::{OpenError, check_alone, check_disk, check_members, check_rules, check_whose};
use crate::options::NodeOptions;

/// One transaction server in the caller's process. Clones share it.
///
/// It runs until [`Node::shutdown`], which is also how to wait for its end: when the last clone is dropped without that, it
/// stops by itself soon after.
///
/// All methods must be called within a tokio runtime. The reads are synchronous: they read memory
/// and, when that does not have it, the disk. They show what this server has applied, which on a follower may be behind
/// the leader, but has what this server acknowledged: [`Node::submit`] waits for that. Only where that takes longer than a
/// second, as on a server that catches up after a long time away, does the answer come first.
///
/// # Examples
/// ```
/// use bulla_node::ledger::{Name, Transfer, party_id};
/// use bulla_node::{Answer, Item, Node, new_record_id};
///
/// # let runtime = tokio::runtime::Runtime::new().unwrap();
/// # runtime.block_on(async {
/// let data = tempfile::tempdir().unwrap();
/// let node = Node::single(data.path()).await.unwrap();
///
/// let stores = party_id(node.ledger_id(), &Name::parse("central stores").unwrap());
/// let enroll = Transfer::enroll(new_record_id(), stores);
/// let answer = node.submit(Item { transfer: enroll, payload: None }).await.unwrap();
/// assert!(matches!(answer, Answer::Recorded { repeated: false, .. }));
///
/// // The same request again gets the same answer, for ever.
/// let again = node.submit(Item { transfer: enroll, payload: None }).await.unwrap();
/// assert!(matches!(again, Answer::Recorded { repeated: true, .. }));
/// node.shutdown().await;
/// # });
/// ```
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    options: NodeOptions,
    store: Arc<Store>,
    member: Member,
    clock: Clock,
    guarded: Arc<GuardedClock>,
    recovered: Recovered,
}

/// A node that nobody has any more could not be stopped, and would keep its data directory for as long as the process runs.
impl Drop for Inner {
    fn drop(&mut self) {
        self.member.stop();
    }
}

/// What a node found in its data directory when it was opened, all of it checked: the log, the pages of the database, and
/// that the rows are those that the last block's header states.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovered {
    /// Stored blocks.
    pub blocks: u64,
    /// Leaves of the log up to there. Records after those come again from the Raft log.
    pub leaves: u64,
    /// How long that took.
    pub took: Duration,
}

impl Node {
    /// Opens the node whose data directory `options` names, and joins its peers through `transport`.
    ///
    /// What the transport's answering half receives is to be given to [`Node::peer_handler`]. Servers in one process have
    /// [`LocalNetwork`](crate::LocalNetwork) between them, as in `examples/three.rs`; those on machines of their own have
    /// `bulla_api::peer::TcpTransport`, and `serve_peers` beside it.
    ///
    /// It takes part once a majority of the servers, itself counted, has said that it is the one they know.
    ///
    /// A node whose ledger is damaged opens all the same if it has peers: it is quarantined, and rebuilds its ledger from
    /// theirs. See [`Node::quarantine`].
    ///
    /// It reads the whole database first, which takes a while when there is much in it, and goes on doing so when nobody
    /// waits for it any more: give it no time limit.
    ///
    /// # Errors
    /// See [`OpenError`]; nothing was changed.
    pub async fn open(options: NodeOptions, transport: Arc<dyn Transport>) -> Result<Node, OpenError> {
        check_rules(&options)?;
        let identity = identity_files::load(&options.data_dir)?;
        check_whose(&options, &identity)?;
        // A server whose ledger nobody else has cannot be rebuilt: a person must find its backup.
        let mut has_peers = true;
        if !has_to_hear_who_belongs(&options.data_dir)? {
            let policy = policy_of(&options.data_dir)?;
            check_members(&options, &policy)?;
            has_peers = policy.nodes().iter().any(|node| node.name != identity.node_name);
        }
        let started = Instant::now();
        let store = {
            let options = options.clone();
            let open = move || -> Result<Store, OpenError> {
                let (data_dir, store_options) = (&options.data_dir, options.store_options());
                if !has_peers {
                    return Ok(Store::open(data_dir, &identity, store_options)?);
                }
                let store = Store::open_or_rebuild(data_dir, &identity, store_options, system_us())?;
                check_disk(&options, &store)?;
                Ok(store)
            };
            let opened = tokio::task::spawn_blocking(open).await;
            Arc::new(opened.map_err(|stopped| OpenError::Consensus(std::io::Error::other(stopped)))??)
        };
        let blocks = store.ledger().durable().height.map_or(0, |height| height + 1);
        let recovered = Recovered { blocks, leaves: store.ledger().size(), took: started.elapsed() };
        let guarded = Arc::new(GuardedClock::new());
        let (read, weak) = (guarded.clone(), Arc::downgrade(&store));
        let clock: Clock =
            Arc::new(move || read.now_us(|| weak.upgrade().map_or(0, |store| store.ledger().last_time_us())));
        let settings = options.settings(clock.clone());
        let member = Member::open(settings, store.clone(), transport).await.map_err(OpenError::Consensus)?;
        Ok(Node(Arc::new(Inner { options, store, member, clock, guarded, recovered })))
    }

    /// Opens a ledger with one server; the first time, founds it. Takes a data directory, or options for one.
    ///
    /// ```
    /// # use bulla_node::{Node, NodeOptions};
    /// # let runtime = tokio::runtime::Runtime::new().unwrap();
    /// # runtime.block_on(async {
    /// # let data = tempfile::tempdir().unwrap();
    /// let mut options = NodeOptions::single(data.path());
    /// options.seal.age_ms_max = 100;
    /// let node = Node::single(options).await.unwrap();
    /// # node.shutdown().await;
    /// # });
    /// ```
    ///
    /// # Errors
    /// See [`OpenError`].
    pub async fn single(options: impl Into<NodeOptions>) -> Result<Node, OpenError> {
        let options = options.into();
        check_alone(&options)?;
        match identity_files::load(&options.data_dir) {
            Err(StorageError::NoIdentity { .. }) => {
                for identity in found(None, &options.members)? {
                    identity_files::create(&options.data_dir, &identity)?;
                }
            }
            loaded => drop(loaded?),
        }
        Node::open(options, Arc::new(NoPeers)).await
    }

    /// Has a new data directory take the place of the lost one of its server, from when it is opened next. The node is
    /// then quarantined until every other server has let it in, and its ledger is rebuilt from theirs.
    ///
    /// # Errors
    /// [`StorageError::NotLost`] when the directory holds the log of a server that the others did not refuse.
    pub fn replace(data_dir: &Path) -> Result<(), StorageError> {
        bulla_storage::replace(data_dir, system_us())
    }

    /// What the transport's answering half hands arriving requests to.
    pub fn peer_handler(&self) -> Arc<dyn PeerHandler> {
        self.0.member.peer_handler()
    }

    /// Records one request, wherever the leader is. Resolves once a majority of servers has it on
    /// disk and the ledger has decided: [`Answer::Rejected`] is an answer, not an error.
    ///
    /// # Errors
    /// See [`SubmitError`]. It gives up after `limits.request_ms_max` of the options, and dropping it takes nothing back.
    pub async fn submit(&self, item: Item) -> Result<Answer, SubmitError> {
        let mut answers = self.submit_batch(Batch { atomic: false, items: vec![item] }).await?;
        Ok(answers.pop().expect("one request has one answer"))
    }

    /// Records a batch: one answer an item, in their order. An atomic batch is recorded whole or not at all. Whoever
    /// has the bytes of requests gives an [`EncodedBatch`] in the place of a [`Batch`].
    ///
    /// # Errors
    /// As [`Node::submit`].
    pub async fn submit_batch(&self, batch: impl Into<EncodedBatch>) -> Result<Vec<Answer>, SubmitError> {
        self.0.member.submit(batch).await
    }

    /// Waits until the table of `height` is sealed, at most `limit`; whether it is. [`Answer::Recorded`] names the height.
    pub async fn wait_sealed(&self, height: u64, limit: Duration) -> bool {
        self.0.member.wait_sealed(height, limit).await
    }

    /// Waits until this node has applied all that the leader's log has now, at most `limit`; whether it has. What is unknown to
    /// it then was not recorded before this was called. False when nobody leads.
    ///
    /// A read that follows it is linearizable; any other is of this node's own copy, however old that is.
    pub async fn catch_up(&self, limit: Duration) -> bool {
        self.0.member.catch_up(limit).await
    }

    /// What this node is to the ledger, as far as it knows. Only the copy of one that signs is fit to be read.
    pub fn belonging(&self) -> Belonging {
        self.0.member.belonging()
    }

    /// Waits until a leader is known, at most `limit`; whether one is.
    pub async fn wait_leader(&self, limit: Duration) -> bool {
        self.0.member.wait_leader(limit).await.is_some()
    }

    /// Calls to other servers that wait to be sent, or for their answer.
    pub fn peer_calls(&self) -> usize {
        self.0.member.peer_calls()
    }

    /// Bytes of the requests that wait on this node to be recorded, here or by the leader.
    pub fn queue_bytes(&self) -> usize {
        self.0.member.queue_bytes()
    }

    /// How this node's log keeps up. A leader with three slow writes has another server lead, if one has had none.
    pub fn log_load(&self) -> LogLoad {
        self.0.member.log_load()
    }

    /// How many processes this node has refused since it was opened, because another one answered as the same server. Each is
    /// an incident too.
    pub fn doubles_refused(&self) -> u64 {
        self.0.member.doubles_refused()
    }

    /// How much is free on the disk of the data directory, bytes.
    ///
    /// # Errors
    /// [`StorageError`] when the operating system does not say.
    pub fn disk_free_bytes(&self) -> Result<u64, StorageError> {
        self.0.store.free_bytes()
    }

    /// How many more files that disk can hold; `None` if its file system has no such limit.
    ///
    /// # Errors
    /// [`StorageError`] when the operating system does not say.
    pub fn disk_free_inodes(&self) -> Result<Option<u64>, StorageError> {
        self.0.store.free_inodes()
    }

    /// Whether this node takes no part because its data directory is a copy, which may be an old one.
    pub fn is_copy(&self) -> bool {
        self.0.member.is_copy()
    }

    /// How long the Raft log is, and the files that lie in the data directory itself; blocks are not among them.
    ///
    /// # Errors
    /// [`StorageError`] when it cannot be listed.
    pub fn file_bytes(&self) -> Result<FileBytes, StorageError> {
        self.0.store.file_bytes()
    }

    /// The cluster as this node sees it; asks the leader about the others.
    pub async fn status(&self) -> ClusterStatus {
        self.0.member.status().await
    }

    /// The server that leads; `None` while this node reaches none that a majority hears.
    pub async fn leader(&self) -> Option<NodeId> {
        self.0.member.leader().await
    }

    /// Has the server `to` lead from now on; returns once it does. Recording goes on meanwhile.
    ///
    /// # Errors
    /// See [`HandOverError`].
    pub async fn transfer_leader(&self, to: NodeId) -> Result<(), HandOverError> {
        self.0.member.transfer_leader(to).await
    }

    /// Does the next step of adding a server to the ledger or removing one, while recording goes on. Call it until it is
    /// [`MemberStep::Done`]; whoever leads, and whatever crashes meanwhile.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn change_member(&self, change: MemberChange) -> Result<MemberStep, MembershipError> {
        self.0.member.change_member(change).await
    }

    /// What was in the data directory when the node was opened.
    pub fn recovered(&self) -> Recovered {
        self.0.recovered
    }

    /// Why this node takes no part and answers no reads, and what it waits for; `None` when it takes part. A node leaves
    /// by itself when its ledger is damaged or most servers signed another root, and comes back by itself when its
    /// ledger is rebuilt from theirs and verified.
    pub fn quarantine(&self) -> Option<QuarantineStatus> {
        self.0.member.quarantine()
    }

    /// How far the scrubber of this node has come, and what it found: it reads everything that is stored again and again,
    /// and has damage put right from the peers.
    pub fn scrub_status(&self) -> ScrubStatus {
        self.0.member.scrub_status()
    }

    /// Asks for a pass of the scrubber that begins after this, also when the scrubber is off. Returns how many passes are
    /// completed once it is.
    pub fn scrub_now(&self) -> u64 {
        self.0.member.scrub_now()
    }

    /// Has every pass of the scrubber read these files too, which the caller keeps in the data directory. What is found in them
    /// is an incident, as any other damage. The annex must not hold this node.
    pub fn add_annex(&self, annex: Arc<dyn Annex>) {
        self.0.store.add_annex(annex);
    }

    /// Waits until so many passes of the scrubber are completed, at most `limit`; whether they are.
    pub async fn wait_scrubbed(&self, passes: u64, limit: Duration) -> bool {
        self.0.member.wait_scrubbed(passes, limit).await
    }

    /// Payloads that were erased and whose bytes still stand in this node's files; `None` when there are none.
    pub fn erasure_status(&self) -> Option<ErasureStatus> {
        self.0.member.erasure_status()
    }

    /// The asset as it is now.
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read.
    pub fn asset(&self, asset_id: AssetId) -> Result<Option<Asset>, StorageError> {
        self.ledger().asset(asset_id)
    }

    /// The records of an asset, newest first, below the leaf `before`: see [`Ledger::history`].
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read.
    pub fn history(
        &self,
        asset_id: AssetId,
        party: Option<PartyId>,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<Record>, StorageError> {
        self.ledger().history(asset_id, party, before, limit)
    }

    /// What went wrong with servers and what operators did to them, oldest first: see [`Ledger::incidents`].
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read.
    pub fn incidents(&self, after: Option<u64>, limit: usize) -> Result<Vec<Incident>, StorageError> {
        self.ledger().incidents(after, limit)
    }

    /// Has an incident recorded, by whoever leads and as soon as somebody does. Does not wait for that; the same thing
    /// may be reported again and by others, and makes one record.
    pub fn report_incident(&self, report: IncidentReport) {
        self.0.member.report_incident(report);
    }

    /// Has the end of an incident recorded, likewise.
    pub fn close_incident(&self, opened: RecordId, what: impl Into<String>) {
        self.0.member.close_incident(opened, what);
    }

    /// A record table by its id.
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read.
    pub fn table(&self, table_id: Uuid) -> Result<Option<TableView>, StorageError> {
        self.ledger().table_by_id(table_id)
    }

    /// A block by its height.
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read.
    pub fn block(&self, height: u64) -> Result<Option<BlockView>, StorageError> {
        self.ledger().block(height)
    }

    /// The receipt of a record, without its payload; this node has verified it before it returns it.
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read, or when what is in it does not verify.
    pub fn receipt(&self, record_id: RecordId) -> Result<ReceiptAnswer, StorageError> {
        match self.ledger().record(record_id)?.map(|view| view.entry) {
            Some(Entry::Recorded(record)) => self.ledger().receipt(record.leaf_index, false),
            Some(Entry::Refused { .. }) | None => Ok(ReceiptAnswer::Unknown),
        }
    }

    /// This node's signed word that the record has its place in the log and in its table; `None` when this node has
    /// applied no such record, which on a follower may be a moment behind. It is no receipt: all servers make that.
    ///
    /// # Errors
    /// [`StorageError`] when the data directory cannot be read, or when the promise would not verify.
    pub fn promise(&self, record_id: RecordId) -> Result<Option<SignedNote>, StorageError> {
        self.0.store.promise(record_id, self.now_us() / 1_000)
    }

    /// Everything that can be read of the ledger. Lists are read while nothing is recorded here, so ask for a thousand at a
    /// time.
    ///
    /// What writes to it is for the node itself: a record that is put in here is on no other server, and is gone once they
    /// disagree.
    pub fn ledger(&self) -> &Ledger {
        self.0.store.ledger()
    }

    /// What a verifier must be told about this ledger as it is now: its origin, its id, the keys of its servers.
    pub fn policy(&self) -> Policy {
        self.ledger().policy()
    }

    /// The ledger's id.
    pub fn ledger_id(&self) -> Uuid {
        self.0.store.identity().genesis.ledger_id
    }

    /// Who this node is.
    pub fn identity(&self) -> &Identity {
        self.0.store.identity()
    }

    /// What this node was opened with.
    pub fn options(&self) -> &NodeOptions {
        &self.0.options
    }

    /// The node's clock, in POSIX microseconds.
    pub fn now_us(&self) -> u64 {
        (self.0.clock)()
    }

    /// By how much the system clock has jumped ahead of [`Node::now_us`]. A jump of more than an hour is ignored until it has
    /// lasted ten minutes; at all other times this is zero.
    pub fn clock_jump(&self) -> Duration {
        self.now_us();
        Duration::from_micros(self.0.guarded.doubted_us())
    }

    /// By how much the ledger's time is ahead of this node's clock. New records get the ledger's time until the clock reaches it.
    pub fn ledger_time_ahead(&self) -> Duration {
        Duration::from_micros(self.ledger().last_time_us().saturating_sub(self.now_us()))
    }

    /// What happens from now on. Whoever is more than 1,024 events behind misses some, so to follow the records let events
    /// only wake you, and read on from where you were:
    ///
    /// ```
    /// # use bulla_node::{Item, Node, StorageError, ledger::{Name, Transfer, party_id}, new_record_id};
    /// # let runtime = tokio::runtime::Runtime::new().unwrap();
    /// # runtime.block_on(async {
    /// # let data = tempfile::tempdir().unwrap();
    /// # let node = Node::single(data.path()).await.unwrap();
    /// # let stores = party_id(node.ledger_id(), &Name::parse("central stores").unwrap());
    /// # node.submit(Item { transfer: Transfer::enroll(new_record_id(), stores), payload: None }).await.unwrap();
    /// let mut events = node.watch();
    /// let mut next = 0; // kept by you, also over restarts
    /// loop {
    ///     while next < node.ledger().size() {
    ///         match node.ledger().record_at(next) {
    ///             Ok(Some(record)) => println!("{record:?}"),
    ///             Ok(None) => {} // a header
    ///             Err(StorageError::Quarantined { .. }) => break, // an event tells when it is over
    ///             Err(error) => panic!("{error}"),
    ///         }
    ///         next += 1;
    ///     }
    /// #   if next > 1 { node.shutdown().await }
    ///     tokio::select! {
    ///         _any_or_too_many = events.recv() => {}
    ///         () = node.stopped() => break,
    ///     }
    /// }
    /// # });
    /// ```
    pub fn watch(&self) -> broadcast::Receiver<Event> {
        self.0.member.watch()
    }

    /// Whether the node has stopped, by itself after a failure or because it was told to.
    pub fn has_stopped(&self) -> bool {
        self.0.member.has_stopped()
    }

    /// Resolves when the node stops, by itself after a failure or because it is told to.
    pub async fn stopped(&self) {
        self.0.member.stopped().await;
    }

    /// Stops the node. What was acknowledged is durable already; the newest seals go into the files too, and all rows, so
    /// that it starts again without making any from the blocks. The data directory is free for another node once the last
    /// clone of this one is dropped, and the last request of a peer is answered: try again when it is in use. What
    /// [`Node::peer_handler`] gave may stay with its transport, and answers that this server has stopped;
    /// [`LocalNetwork::detach`](crate::LocalNetwork::detach) has the others know sooner.
    ///
    /// Whoever waits for something on this node is answered at once, and so is whoever begins to.
    pub async fn shutdown(&self) {
        self.0.member.shutdown().await;
        let store = Arc::clone(&self.0.store);
        match tokio::task::spawn_blocking(move || store.ledger().store_rest()).await {
            Ok(Ok(())) | Ok(Err(StorageError::Quarantined { .. })) => {}
            // The Raft log has them, so the next start does too.
            Ok(Err(error)) => {
                tracing::warn!(error = &error as &dyn std::error::Error, "the newest seals and rows were not stored")
            }
            Err(error) => tracing::error!(%error, "storing the newest seals and rows ended early"),
        }
    }
}
