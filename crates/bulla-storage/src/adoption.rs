//! Adopting: staged blocks are folded in, one after the other, and all of them count at once.

use std::cell::RefCell;
use std::sync::Arc;

use bulla_ledger::Payload;
use bulla_sealing::{AttestationError, Frontier, Header};
use redb::Database;

use crate::block_file::Block;
use crate::catch_up::{Lacking, ReplayPoint, discard};
use crate::chain::{Chain, Charter};
use crate::changes::{Changes, Transaction, WithUnwritten};
use crate::error::StorageError;
use crate::file_sum::FileSum;
use crate::fold::{FoldError, fold};
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, block_of_leaf, put_durable, read_chain};
use crate::rebuild::CheckedBlock;
use crate::recent::{Known, Recent};
use crate::run::Run;
use crate::scrub::forget_pages;
use crate::seal::{SealChange, checkpoint_of};
use crate::seal_rows::{put_seal_changes, read_sealed_height};
use crate::side_data::SideData;
use crate::states::States;
use crate::store_table::{LONG_BLOCK_BYTES, put_block};
use crate::stored::Stored;
use crate::table::RecordTable;
use crate::unwritten::Unwritten;

/// Blocks on their way into a ledger. Nothing that was made of them counts before all of them are folded in.
pub struct Adoption {
    transaction: Transaction,
    lacking: Lacking,
    /// The height that is folded in next.
    next: u64,
    after: After,
}

/// What is so after the blocks that were folded in so far.
struct After {
    charter: Arc<Charter>,
    chain: Chain,
    states: States,
    recent: Recent,
    /// Rows of who has what that the transaction does not have yet.
    unwritten: Unwritten,
    /// Payloads that were erased where the blocks came from: leaves of their records, and of the notices that say so.
    erased: Vec<(u64, u64)>,
    last: Option<Header>,
}

/// An adoption that needs nothing but to be committed.
pub(crate) struct Rehearsed {
    adoption: Adoption,
    replay: ReplayPoint,
}

impl Adoption {
    /// What is still to be staged for it.
    pub fn lacking(&self) -> Lacking {
        let Lacking { blocks, sides } = &self.lacking;
        Lacking { blocks: self.next.max(blocks.start)..blocks.end, sides: self.next..sides.end }
    }

    /// The log up to the last block that was folded in.
    pub fn log(&self) -> &Frontier {
        &self.after.chain.log
    }

    /// Whether a payload was erased while the blocks came, and the block that says so is not among them. It has to be: until
    /// then, whoever sends the record again is answered with the payload at hand.
    pub fn lacks_notice(&self) -> bool {
        self.after.erased.iter().any(|(_, notice)| *notice >= self.log().size())
    }

    /// Adopts the blocks up to `upto` as well.
    pub fn go_on(&mut self, upto: u64) {
        (self.lacking.blocks.end, self.lacking.sides.end) = (upto + 1, upto + 1);
    }

    /// Makes all that was folded in durable. Returns the states after it.
    pub(crate) fn commit(self) -> Result<Option<States>, StorageError> {
        self.transaction.commit()?;
        Ok(Some(self.after.states))
    }
}

impl Ledger {
    /// Verifies what [`Ledger::lacking`] said and was staged, folds the records of every block again, and makes all of
    /// it durable at once together with where to go on in the log. The open table and those not stored are dropped. Nothing but
    /// that happens when this node has block `upto` already.
    ///
    /// # Errors
    /// [`StorageError::BadBlock`] when something is missing, or not what the rules and the signatures say: nothing has
    /// changed then, and what was staged is gone. [`StorageError::NoticeMissing`] when it is to be tried with newer blocks,
    /// [`StorageError::NewerRelease`] with a newer program: what was staged stays.
    pub fn adopt(&self, upto: u64, replay: ReplayPoint) -> Result<(), StorageError> {
        let (database, rehearsed) = self.writer_after_rehearsal();
        let adopted = match rehearsed {
            Some(Rehearsed { adoption, replay: same }) if adoption.lacking.blocks.end == upto + 1 && same == replay => {
                adoption.commit()
            }
            other => {
                other.into_iter().for_each(|other| self.take_back(other));
                let lacking = self.lacking(upto)?;
                match lacking.blocks.is_empty() {
                    true => Ok(self.states_as_stored()),
                    false => self.fold_all(&database, lacking, Some(&replay), || false).and_then(Adoption::commit),
                }
            }
        };
        self.go_over(&database, adopted)
    }

    /// Does all that [`Ledger::adopt`] does, except that nothing of it counts yet: whoever calls this before it is bound to
    /// adopt learns in time that it cannot. Adopting the same is then done in a moment, unless somebody has written to the
    /// ledger meanwhile.
    ///
    /// Between two blocks it asks whether it `is_to_end`.
    ///
    /// # Errors
    /// As [`Ledger::adopt`]; [`StorageError::Interrupted`] when it ended: what was staged stays.
    pub fn rehearse_adopting(
        &self,
        upto: u64,
        replay: &ReplayPoint,
        is_to_end: impl Fn() -> bool,
    ) -> Result<(), StorageError> {
        let database = self.writer();
        let lacking = self.lacking(upto)?;
        if lacking.blocks.is_empty() {
            return Ok(());
        }
        match self.fold_all(&database, lacking, Some(replay), is_to_end) {
            Ok(adoption) => {
                *self.rehearsed() = Some(Rehearsed { adoption, replay: replay.clone() });
                Ok(())
            }
            Err(error) => self.settle(Err(error)),
        }
    }

    /// Takes back what was rehearsed and not adopted, if anything was. What was staged stays.
    pub fn end_rehearsal(&self) {
        if self.rehearsed().is_some() {
            drop(self.writer());
        }
    }

    pub(crate) fn take_back(&self, rehearsed: Rehearsed) {
        if let Err(error) = self.give_up(rehearsed.adoption) {
            tracing::warn!(%error, "blocks that were not adopted have to be fetched again");
        }
    }

    /// Begins to adopt the blocks up to `upto` one by one, while those after them are still on their way; `None` when this
    /// node has them already.
    ///
    /// # Errors
    /// When the rows cannot be read.
    ///
    /// # Panics
    /// When the ledger is not quarantined: others may write to it then.
    pub fn begin_adopting(&self, upto: u64) -> Result<Option<Adoption>, StorageError> {
        assert!(self.readable().is_err(), "a ledger is adopted block by block while nobody else uses it");
        let lacking = self.lacking(upto)?;
        match lacking.blocks.is_empty() {
            true => Ok(None),
            false => self.begin(&self.writer(), lacking).map(Some),
        }
    }

    /// Folds in the next height of those in [`Lacking::sides`], which is staged. A block that was just checked is not read
    /// again.
    ///
    /// # Errors
    /// As [`Ledger::adopt`].
    pub fn adopt_next(&self, mut adoption: Adoption, checked: Option<CheckedBlock>) -> Result<Adoption, StorageError> {
        match self.fold_next(&mut adoption, checked) {
            Ok(()) => Ok(adoption),
            Err(error) => {
                let error = self.after_failing(adoption, error)?;
                let _nobody_writes = self.writer();
                self.settle(Err(error))
            }
        }
    }

    /// Makes all that was folded in durable, as [`Ledger::adopt`] does.
    ///
    /// # Errors
    /// As [`Ledger::adopt`].
    pub fn finish_adopting(&self, mut adoption: Adoption, replay: &ReplayPoint) -> Result<(), StorageError> {
        let adopted = self.conclude(&mut adoption, Some(replay)).and_then(|()| adoption.commit());
        self.go_over(&self.writer(), adopted)
    }

    /// Takes back all that was folded in. What was staged stays, ready to be adopted.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn give_up(&self, adoption: Adoption) -> Result<(), StorageError> {
        let Adoption { transaction, lacking, next, .. } = adoption;
        transaction.abort()?;
        self.blocks.close_all();
        let mut folded = lacking.blocks.start..next;
        folded.try_for_each(|height| self.directory.block(height).rename(&self.directory.incoming_block(height)))
    }

    /// Over to what the rows say, when blocks were adopted, and to the states after them, where these are at hand.
    pub(crate) fn go_over(
        &self,
        database: &Database,
        adopted: Result<Option<States>, StorageError>,
    ) -> Result<(), StorageError> {
        self.settle(adopted.and_then(|states| {
            self.blocks.close_all();
            self.reload(database, states)?;
            self.keep_configurations()
        }))
    }

    /// Removes what an adoption left. Where blocks were not adopted because they are bad, only files have changed: what is
    /// recorded and not stored yet stays, and Raft counts on that.
    ///
    /// After any other failure nobody knows whether the disk has the new rows. The next start finds out, and until then
    /// every file stays that they may name.
    fn settle<T>(&self, adopted: Result<T, StorageError>) -> Result<T, StorageError> {
        if !matches!(adopted, Ok(_) | Err(StorageError::BadBlock { .. })) {
            return adopted;
        }
        self.blocks.close_all();
        self.remove_unadopted()?;
        self.directory.incoming().list()?.iter().try_for_each(discard)?;
        adopted
    }

    /// Folds in what is staged. Without a replay point, no log goes on from there.
    pub(crate) fn fold_all(
        &self,
        database: &Database,
        lacking: Lacking,
        replay: Option<&ReplayPoint>,
        is_to_end: impl Fn() -> bool,
    ) -> Result<Adoption, StorageError> {
        let heights = lacking.sides.clone();
        let mut adoption = self.begin(database, lacking)?;
        for _ in heights {
            if is_to_end() {
                self.give_up(adoption)?;
                return Err(StorageError::Interrupted);
            }
            if let Err(error) = self.fold_next(&mut adoption, None) {
                return Err(self.after_failing(adoption, error)?);
            }
        }
        if replay.is_some() && adoption.lacks_notice() {
            self.give_up(adoption)?;
            return Err(StorageError::NoticeMissing);
        }
        self.conclude(&mut adoption, replay)?;
        Ok(adoption)
    }

    /// What a later release recorded stays staged: there is no better one, and it can be adopted after an upgrade.
    fn after_failing(&self, adoption: Adoption, error: StorageError) -> Result<StorageError, StorageError> {
        if let StorageError::NewerRelease { .. } = error {
            self.give_up(adoption)?;
        }
        Ok(error)
    }

    fn begin(&self, database: &Database, lacking: Lacking) -> Result<Adoption, StorageError> {
        let transaction = Transaction::begin(database, &self.path())?;
        let charter = self.staged_charter()?;
        // Others look at the ledger while rows are written.
        let snapshot = Arc::clone(&self.state().snapshot);
        let after = transaction.change(|changes| {
            snapshot.unwritten.write_all(changes)?;
            let chain = read_chain(changes)?;
            let stored = Stored { rows: &*changes, blocks: &self.blocks };
            let states = match self.states_as_stored() {
                Some(states) => states,
                None => States::load(&stored, chain.height, read_sealed_height(&*changes)?)?,
            };
            let (recent, unwritten) = (Recent::default(), Unwritten::default());
            Ok(After { charter, chain, states, recent, unwritten, erased: Vec::new(), last: None })
        })?;
        Ok(Adoption { transaction, next: lacking.sides.start, lacking, after })
    }

    fn fold_next(&self, adoption: &mut Adoption, checked: Option<CheckedBlock>) -> Result<(), StorageError> {
        let Adoption { transaction, lacking, next, after } = adoption;
        transaction.change(|changes| {
            let mut side = self.staged_side(*next)?;
            after.erased.append(&mut side.erased);
            if lacking.blocks.contains(next) {
                let block = checked.map_or_else(|| self.staged_block(*next), |checked| Ok(checked.read))?;
                self.adopt_block(changes, *next, block, std::mem::take(&mut side.payloads), after)?;
            }
            self.adopt_seal(changes, *next, side, &after.charter)?;
            after.states.forget_below(read_sealed_height(&*changes)?);
            Ok(())
        })?;
        *next += 1;
        Ok(())
    }

    /// What can only be checked, and must be written, once all blocks are folded in.
    fn conclude(&self, adoption: &mut Adoption, replay: Option<&ReplayPoint>) -> Result<(), StorageError> {
        let Adoption { transaction, lacking, next, after } = adoption;
        let After { charter, chain, unwritten, erased, last, .. } = after;
        assert_eq!(*next, lacking.sides.end, "all that was lacking is folded in");
        transaction.change(|changes| {
            if let Some(replay) = replay {
                self.check_erased(changes, erased)?;
                check_place(replay, last.as_ref())?;
            }
            if charter.contradicts(chain) {
                let reason = "it ends another log than the one that the new configuration goes on from".to_owned();
                return Err(StorageError::BadBlock { height: chain.height - 1, reason });
            }
            unwritten.write_all(changes)?;
            self.directory.blocks().sync_dir()?;
            put_durable(changes, chain, &Unwritten::default(), replay.map(|replay| replay.replay_from.as_slice()))
        })
    }

    /// A payload that is missing because it was erased is missing rightly: the notice is among the leaves up to here.
    fn check_erased(&self, changes: &Changes<'_>, erased: &[(u64, u64)]) -> Result<(), StorageError> {
        let stored = Stored { rows: changes, blocks: &self.blocks };
        for (target, notice) in erased {
            if stored.erased_by(*target)? != Some(*notice) {
                let height = block_of_leaf(changes, *target)?.unwrap_or_default();
                let reason = format!("leaf {notice} is no notice that the payload of leaf {target} was erased");
                return Err(StorageError::BadBlock { height, reason });
            }
        }
        Ok(())
    }

    fn adopt_block(
        &self,
        changes: &mut Changes<'_>,
        height: u64,
        (block, file): (Block, FileSum),
        payloads: Vec<(u64, Payload)>,
        After { charter, chain, states, recent, unwritten, last, .. }: &mut After,
    ) -> Result<(), StorageError> {
        let bad = |reason: String| StorageError::BadBlock { height, reason };
        let rows = WithUnwritten { changes, unwritten };
        let base = Known { recent: RefCell::new(recent), below: Stored { rows: &rows, blocks: &self.blocks } };
        let change_states = |changes: &[_]| states.close(height, changes, &[]);
        let (mut table, header) = match fold(&block, &base, chain, change_states, charter) {
            Err(FoldError::Wrong(reason)) => return Err(bad(reason)),
            Err(FoldError::Newer(what)) => return Err(StorageError::NewerRelease { height, what }),
            Err(FoldError::Storage(error)) => return Err(error),
            Ok(folded) => folded,
        };
        recent.close(&table.rows);
        add_payloads(&mut table, payloads).map_err(bad)?;
        self.directory.incoming_block(height).rename(&self.directory.block(height))?;
        if file.bytes >= LONG_BLOCK_BYTES {
            forget_pages(&self.directory.block(height));
        }
        put_block(changes, &table, &header, chain.log.root(), file)?;
        unwritten.add(Run::of(&table));
        unwritten.write_when(UNWRITTEN_MAX, changes)?;
        *last = Some(header);
        Ok(())
    }

    /// Takes over the seal of a block, or the attestations to it.
    fn adopt_seal(
        &self,
        changes: &mut Changes<'_>,
        height: u64,
        side: SideData,
        charter: &Charter,
    ) -> Result<(), StorageError> {
        let bad = |reason: &str| StorageError::BadBlock { height, reason: reason.to_owned() };
        let row = ManifestRow::read(&*changes, height)?.ok_or_else(|| bad("it is not there"))?;
        let ours = checkpoint_of(charter, &row);
        let mut seal_changes = Vec::new();
        for attestation in side.attestations {
            match charter.verify(&ours, &attestation) {
                Some(Ok(())) => seal_changes.push(SealChange::Attested(height, attestation)),
                Some(Err(AttestationError::OtherTree { .. })) => {
                    seal_changes.push(SealChange::OtherRoot(height, attestation));
                }
                // It came from a server that has never belonged to the ledger as of these blocks.
                None => {}
                Some(Err(AttestationError::BadSignature)) => {
                    return Err(bad("one of its attestations does not verify"));
                }
            }
        }
        if let Some(note) = side.seal {
            let is_next = read_sealed_height(&*changes)?.map_or(0, |sealed| sealed + 1) == height;
            let is_seal = charter.is_seal_of(&note, &ours);
            if is_seal && is_next {
                seal_changes.push(SealChange::Sealed(height, note));
            } else {
                // Either the block before was fetched just before it was sealed, or a server that had not signed was removed
                // since, and no block says so yet. The log will, and then this one is sealed too.
                let attestations = charter.attestations_in(&note, &ours).filter(|some| is_seal || !some.is_empty());
                let attestations = attestations.ok_or_else(|| bad("its seal does not verify"))?;
                seal_changes.extend(attestations.into_iter().map(|one| SealChange::Attested(height, one)));
            }
        }
        put_seal_changes(changes, &seal_changes)
    }
}

/// The header is part of what is signed; where to go on in the log is only a peer's word.
fn check_place(replay: &ReplayPoint, last: Option<&Header>) -> Result<(), StorageError> {
    match last {
        Some(Header { height, raft_term, raft_index, .. })
            if (*raft_term, *raft_index) != (replay.raft_term, replay.raft_index) =>
        {
            let reason = "its header does not stand where the log is to be replayed from".to_owned();
            Err(StorageError::BadBlock { height: *height, reason })
        }
        _ => Ok(()),
    }
}

/// Gives the records of a block their payloads back.
fn add_payloads(table: &mut RecordTable, payloads: Vec<(u64, Payload)>) -> Result<(), String> {
    for (leaf_index, payload) in payloads {
        let record = table.leaf(leaf_index).and_then(|leaf| bulla_ledger::Record::decode(leaf).ok());
        match record.is_some_and(|record| record.transfer.payload_commit == Some(payload.commit())) {
            true => table.payloads.insert(leaf_index, payload),
            false => return Err(format!("leaf {leaf_index} does not commit to the payload sent with it")),
        };
    }
    Ok(())
}

/// Rows of assets and positions that wait to be written: some 100 MiB. Each costs the same whether one in its page is new or all are.
const UNWRITTEN_MAX: usize = 1 << 19;
