//! All rows in a scrub, table by table: each checks, none is missing, and none is there that nothing recorded made.

use std::ops::Bound;
use std::sync::{Arc, Weak};

use bulla_ledger::{Asset, Class, NO_LEAF, Party, Position, Record, State};
use bulla_sealing::{Attestation, Hash, StateMap, state_value};

use crate::chain::Chain;
use crate::finding::{Finding, Fix, Remedy, RowFix};
use crate::ledger::Ledger;
use crate::manifest::{ManifestRow, read_chain};
use crate::mend::is_holding;
use crate::proven::KEPT_LEVELS;
use crate::row_check::unreadable;
use crate::rows::{Rows, Snapshot, hex, unsummed};
use crate::scrub::ScrubStep;
use crate::scrub_block::Walk;
use crate::stored::{Stored, decode_refused};
use crate::tables::Of;

/// Goes through the rows as of one moment, or of a few.
#[derive(Debug, Default)]
pub(crate) struct RowWalk {
    /// Lent until somebody shreds.
    rows: Weak<Snapshot>,
    /// Which table, by its place among all.
    table: usize,
    after: Option<Vec<u8>>,
    /// Keys and values of all states.
    states: Vec<(Hash, Hash)>,
    /// A row of an asset or position has been found wrong.
    states_are_wrong: bool,
    /// Ids of recorded requests so far.
    recorded: u64,
    /// There may be record ids that no block has spent. Then each is looked up, which costs the read of a record.
    one_by_one: bool,
}

/// What became of a step.
#[derive(Debug)]
pub(crate) enum RowStep {
    Done(ScrubStep),
    /// The rows were taken back: the walk has to begin with those of now, and goes on where it was.
    RowsTaken,
    /// There are no more.
    End,
}

/// Rows, and what they are held against.
struct Against<'a> {
    ledger: &'a Ledger,
    walk: &'a Walk,
    rows: &'a Snapshot,
}

impl RowWalk {
    /// Takes rows that are as the blocks of the walk left them. Finds whether they say so.
    pub(crate) fn begin(&mut self, ledger: &Ledger, rows: Arc<Snapshot>, walk: &Walk) -> Option<Finding> {
        let finding = ends(&rows, walk);
        self.rows = ledger.readers.lend(rows);
        // All record ids have to be of one moment, and all states.
        let again = match Of::ALL.get(self.table) {
            Some(Of::Recorded) => Some(Of::Recorded),
            Some(Of::Assets | Of::Positions) => Some(Of::Assets),
            _ => None,
        };
        if let Some(of) = again {
            *self = Self { rows: std::mem::take(&mut self.rows), table: of as usize, ..Self::default() };
        }
        finding
    }

    /// Checks some rows.
    pub(crate) fn step(&mut self, ledger: &Ledger, walk: &Walk) -> RowStep {
        let Some(of) = Of::ALL.get(self.table).copied() else {
            return RowStep::End;
        };
        let Some(snapshot) = self.rows.upgrade() else {
            return RowStep::RowsTaken;
        };
        let against = Against { ledger, walk, rows: &snapshot };
        let after = self.after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let rows = match snapshot.raw_range(of, (after, Bound::Unbounded), ROWS) {
            Ok(rows) => rows,
            Err(error) => {
                // No page of this table is worth another try.
                (self.states_are_wrong, self.one_by_one) = (true, true);
                self.next_table(&snapshot, walk);
                return RowStep::Done(ScrubStep { bytes: 0, findings: vec![unreadable(&error)] });
            }
        };
        let mut step = ScrubStep::default();
        let mut fixes = Vec::new();
        for (key, stored) in &rows {
            step.bytes += (key.len() + stored.len()) as u64;
            match unsummed(of, key, stored) {
                Some(value) => self.row(&against, of, key, value, &mut fixes, &mut step.findings),
                None => self.damaged(ledger, of, key, &mut fixes, &mut step.findings),
            }
        }
        if !fixes.is_empty() {
            step.findings.push(Finding::rows(of, "it does not check, or nothing recorded made it", None, fixes));
        }
        match rows.into_iter().next_back() {
            Some((key, _)) => self.after = Some(key),
            None => step.findings.extend(self.next_table(&snapshot, walk)),
        }
        RowStep::Done(step)
    }

    /// After the last table of states they are held against the last header.
    fn next_table(&mut self, rows: &Snapshot, walk: &Walk) -> Option<Finding> {
        self.after = None;
        if self.table == Of::Recorded as usize && !self.one_by_one {
            let record_ids = rows.len(Of::Refused).map(|refused| refused + self.recorded);
            if walk.record_ids != record_ids.ok() {
                self.one_by_one = true;
                return None;
            }
        }
        self.table += 1;
        if self.table == Of::Positions as usize + 1 { self.states_end(walk) } else { None }
    }

    /// A row whose checksum does not fit. Those that a block makes were looked at with it, and are mended by now, or
    /// belong to nothing.
    fn damaged(&mut self, ledger: &Ledger, of: Of, key: &[u8], fixes: &mut Vec<RowFix>, findings: &mut Vec<Finding>) {
        // Whatever it says now it may not have said then.
        self.states_are_wrong |= matches!(of, Of::Assets | Of::Positions);
        if ledger.rows_on_disk().is_ok_and(|now| now.get(of, key).is_ok()) {
            return;
        }
        let in_memory = Arc::clone(&ledger.state().snapshot);
        match of {
            Of::Assets | Of::Positions if in_memory.get(of, key).is_ok() => {
                fixes.push(RowFix(Fix::Again(of, key.to_vec())));
            }
            Of::Assets | Of::Positions => {
                findings.push(rebuild(of, key, "its value does not match its checksum"));
            }
            Of::Holdings => fixes.push(RowFix(Fix::Holding(key.to_vec()))),
            Of::Meta => fixes.push(RowFix(Fix::Ends)),
            Of::Attestations => fixes.push(attestation_fix(ledger, key)),
            // What has a finding of its own, with the block it belongs to.
            Of::Payloads | Of::Seals => {}
            _ => fixes.push(RowFix(Fix::Remove(of, key.to_vec()))),
        }
    }

    fn row(
        &mut self,
        &Against { ledger, walk, rows }: &Against<'_>,
        of: Of,
        key: &[u8],
        value: &[u8],
        fixes: &mut Vec<RowFix>,
        findings: &mut Vec<Finding>,
    ) {
        let stored = Stored { rows, blocks: &ledger.blocks };
        let belongs = match of {
            Of::Meta => true,
            Of::Manifest => number(key).is_some_and(|height| height < walk.height),
            Of::BlockOfLeaf => leads_to(&stored, value, |row| row.first_leaf.to_be_bytes() == key),
            Of::BlockOfTable => leads_to(&stored, value, |row| row.table_id.as_bytes() == key),
            Of::Subtrees => is_kept(walk, key),
            Of::Recorded => {
                self.recorded += 1;
                let is_it = |record: &Record| record.transfer.record_id.as_bytes() == key;
                !self.one_by_one || made_by(&stored, number(value), is_it)
            }
            Of::Refused => !self.one_by_one || is_refused(&stored, key, value),
            Of::Parties => Party::decode(value).is_ok_and(|party| {
                made_by(&stored, Some(party.leaf_index), |record| record.transfer.to.as_bytes() == key)
            }),
            Of::Classes => Class::decode(value).is_ok_and(|class| {
                let defines = |record: &Record| record.transfer.class_id().is_some_and(|id| id.as_bytes() == key);
                made_by(&stored, Some(class.leaf_index), defines)
            }),
            Of::Erased => made_by(&stored, number(value), |record| record.erases() == number(key)),
            Of::Incidents => is_incident(&stored, key, value),
            Of::Assets => {
                let asset = Asset::decode(value).ok();
                let with = asset.iter().flat_map(|asset| [asset.owner, asset.holder]);
                let holdings = with.map(|party_id| [party_id.as_bytes(), key].concat()).collect();
                findings.extend(missing_holdings(rows, holdings));
                self.state(asset.map(|asset| State::of_asset(&asset)), of, key, findings);
                true
            }
            Of::Positions => {
                let position = Position::decode(value).ok();
                let holdings = position.iter().map(|one| [*one.party_id.as_bytes(), *one.asset_id.as_bytes()].concat());
                findings.extend(missing_holdings(rows, holdings.collect()));
                self.state(position.map(|one| Some(State::Position(one))), of, key, findings);
                true
            }
            Of::Holdings => is_holding(rows, key).unwrap_or(true),
            Of::Payloads => number(key).is_some_and(|leaf_index| is_in(&walk.log, leaf_index)),
            Of::Seals => number(key).is_some_and(|height| height < walk.height),
            Of::Attestations => Attestation::decode(value).is_ok(),
        };
        match (belongs, of) {
            (true, _) => {}
            (false, Of::Holdings) => fixes.push(RowFix(Fix::Holding(key.to_vec()))),
            (false, Of::Attestations) => fixes.push(attestation_fix(ledger, key)),
            (false, _) => fixes.push(RowFix(Fix::Remove(of, key.to_vec()))),
        }
    }

    fn state(&mut self, state: Option<Option<State>>, of: Of, key: &[u8], findings: &mut Vec<Finding>) {
        match state {
            Some(Some(state)) => self.states.push((Hash(state.key()), state_value(&state.encode()))),
            Some(None) => {}
            None => {
                self.states_are_wrong = true;
                findings.push(rebuild(of, key, "it does not decode"));
            }
        }
    }

    /// The state map of all rows has the root that stands in the last header.
    fn states_end(&mut self, walk: &Walk) -> Option<Finding> {
        let states = std::mem::take(&mut self.states);
        let header = walk.last_header.as_ref().filter(|_| !self.states_are_wrong)?;
        let map = StateMap::of(&states);
        if map.size() as usize == states.len() && map.root() == header.state_root {
            return None;
        }
        let detail = format!("they do not have the state root that stands in the header of block {}", header.height);
        let what = "the rows of assets and positions".to_owned();
        Some(Finding { what, detail, height: Some(header.height), remedy: Remedy::Rebuild })
    }
}

/// The rows that say where the blocks end.
fn ends(rows: &Snapshot, walk: &Walk) -> Option<Finding> {
    let expected = Chain::after(walk.last_header.as_ref()?, walk.log.clone()?);
    match read_chain(rows) {
        Ok(chain) if chain.encode() == expected.encode() => None,
        _ => Some(Finding::rows(Of::Meta, "it is not where the blocks end", None, vec![RowFix(Fix::Ends)])),
    }
}

/// Of what an asset or a position says that a party has, there is a row that leads there.
fn missing_holdings(rows: &Snapshot, keys: Vec<Vec<u8>>) -> Option<Finding> {
    let is_missing = |key: &Vec<u8>| {
        let is_holding = is_holding(rows, key).is_ok_and(|is_holding| is_holding);
        is_holding && rows.raw(Of::Holdings, key).is_ok_and(|row| row.is_none())
    };
    let missing: Vec<RowFix> = keys.into_iter().filter(is_missing).map(|key| RowFix(Fix::Holding(key))).collect();
    (!missing.is_empty()).then(|| Finding::rows(Of::Holdings, "it is missing", None, missing))
}

fn rebuild(of: Of, key: &[u8], detail: &str) -> Finding {
    let what = format!("row {} of table {}", hex(key), of.name());
    Finding { what, detail: detail.to_owned(), height: None, remedy: Remedy::Rebuild }
}

/// As this node has it in memory; else it goes, and is asked for again.
fn attestation_fix(ledger: &Ledger, key: &[u8]) -> RowFix {
    let state = ledger.state();
    let kept = number(key.get(..8).unwrap_or_default()).and_then(|height| state.seals.waiting.get(&height));
    let kept = kept.and_then(|waiting| {
        let name = std::str::from_utf8(key.get(9..)?).ok()?;
        let attested = if key[8] == 0 { &waiting.attested } else { &waiting.other_roots };
        attested.get(name)
    });
    RowFix(match kept {
        Some(attestation) => Fix::Put(Of::Attestations, key.to_vec(), attestation.encode()),
        None => Fix::Remove(Of::Attestations, key.to_vec()),
    })
}

fn number(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.try_into().ok()?))
}

/// Whether the block that a value begins with is as `fits` says. If the manifest cannot be read, that is found elsewhere.
fn leads_to(stored: &Stored<'_, Snapshot>, value: &[u8], fits: impl FnOnce(&ManifestRow) -> bool) -> bool {
    let Some(height) = value.first_chunk() else { return false };
    match ManifestRow::read(stored.rows, u64::from_be_bytes(*height)) {
        Ok(row) => row.is_some_and(|row| fits(&row)),
        Err(_) => true,
    }
}

/// Whether a subtree of this level and number is complete.
fn is_kept(walk: &Walk, key: &[u8]) -> bool {
    let Some((level, index)) = key.split_first() else { return false };
    let end = number(index).and_then(|index| index.checked_add(1)?.checked_mul(1 << level.min(&63)));
    KEPT_LEVELS.contains(level) && end.is_some_and(|end| end == 0 || is_in(&walk.log, end - 1))
}

/// Whether the log reaches that far; it is not known behind a block that could not be read.
fn is_in(log: &Option<bulla_sealing::Frontier>, leaf_index: u64) -> bool {
    log.as_ref().is_none_or(|log| leaf_index < log.size())
}

fn is_refused(stored: &Stored<'_, Snapshot>, key: &[u8], value: &[u8]) -> bool {
    let Some((height, refused)) = decode_refused(value) else { return false };
    match stored.block(height) {
        Ok(block) => refused.transfer.record_id.as_bytes() == key && block.refused.contains(&refused),
        Err(_) => true,
    }
}

/// Whether the record at this leaf is as `fits` says. If its block cannot be read, that is found elsewhere.
fn made_by(stored: &Stored<'_, Snapshot>, leaf_index: Option<u64>, fits: impl FnOnce(&Record) -> bool) -> bool {
    let Some(leaf_index) = leaf_index else { return false };
    match stored.leaf(leaf_index) {
        Ok(Some(leaf)) => Record::decode(&leaf).is_ok_and(|record| fits(&record)),
        Ok(None) => false,
        Err(_) => true,
    }
}

/// Whether the record at this leaf opened an incident, and the other one closed it, if there is one.
fn is_incident(stored: &Stored<'_, Snapshot>, key: &[u8], value: &[u8]) -> bool {
    let is_open = number(value) == Some(NO_LEAF);
    made_by(stored, number(key), Record::opens_incident)
        && (is_open || made_by(stored, number(value), |record| record.closes_incident() == number(key)))
}

/// Rows in one step.
const ROWS: usize = 4_096;
