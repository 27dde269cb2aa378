//! Scrubbing: a pass over everything that is stored, in steps, so that whoever runs it can hold a rate.

use std::sync::Arc;

use crate::chain::Charter;
use crate::disk::{Access, DiskPath};
use crate::error::StorageError;
use crate::finding::{Finding, Fix, Remedy, RowFix};
use crate::guard::{LINE_LEN, SignedTree};
use crate::identity;
use crate::ledger::Ledger;
use crate::manifest::ManifestRow;
use crate::rows::Snapshot;
use crate::scrub_block::Walk;
use crate::scrub_log::LogWalk;
use crate::scrub_mark::ScrubPlace;
use crate::scrub_rows::{RowStep, RowWalk};
use crate::scrub_servers;
use crate::store::Store;

/// One pass, from [`Store::scrub`].
///
/// ```text
/// identity, servers ▶ guard ▶ block 0, its rows, seal and payloads ▶ block 1 ▶ ... ▶ all rows, table by table ▶ Raft log ▶ annexes
/// ```
/// It reads what was stored when it gets there, so recording goes on meanwhile and is no finding. All of it is read from
/// the disk, the databases too, whose pages this process has in memory.
#[derive(Debug)]
pub struct Scrub {
    at: At,
    walk: Walk,
    rows: RowWalk,
    /// That the ledger's database cannot be read from the disk was told.
    is_unreadable: bool,
    bytes_done: u64,
    bytes_total: u64,
}

/// One step of a pass.
#[derive(Debug, Default)]
pub struct ScrubStep {
    /// Bytes read in it.
    pub bytes: u64,
    /// What is wrong. A damaged block is looked at once more in the next step, so mend it before that.
    pub findings: Vec<Finding>,
}

#[derive(Debug)]
enum At {
    Identity,
    Guard,
    /// Reading the file of the walk's block, so far to this byte.
    Block(u64),
    Rows,
    Log(LogWalk),
    Annex {
        number: usize,
        place: u64,
    },
    End,
}

impl Store {
    /// Begins a pass over everything stored.
    pub fn scrub(&self) -> Scrub {
        self.scrub_on(Walk::new())
    }

    /// Goes on with a pass that was interrupted at `place`; begins it again when that leads nowhere any more.
    pub fn scrub_from(&self, place: ScrubPlace) -> Scrub {
        let rows = Arc::clone(&self.ledger().state().snapshot);
        self.scrub_on(Walk::from(self.ledger(), &rows, place).unwrap_or_else(Walk::new))
    }

    fn scrub_on(&self, walk: Walk) -> Scrub {
        let ledger = self.ledger();
        let snapshot = Arc::clone(&ledger.state().snapshot);
        let blocks = ledger.durable().height.map_or(0, |height| height + 1);
        // A manifest row that cannot be read is found later; until then its block counts as empty.
        let of_block = |height| ManifestRow::read(&*snapshot, height).ok().flatten().map_or(0, |row| row.file.bytes);
        let log = self.raft_log().in_use().map(|segment| self.raft_log().path(segment));
        let files = [ledger.directory.ledger(), ledger.directory.guard()].into_iter().chain(log);
        let files = files.map(|path| path.bytes().unwrap_or(0));
        let bytes_total = (0..blocks).map(of_block).chain(files).sum();
        let bytes_done = (0..walk.height).map(of_block).sum();
        Scrub { at: At::Identity, walk, rows: RowWalk::default(), is_unreadable: false, bytes_done, bytes_total }
    }
}

impl Store {
    /// Looks at one block and the rows that follow from it, as a pass does, but at the rows as reads meet them: in memory,
    /// where they are there. Rows that are not of one block alone are left out.
    pub fn scrub_block(&self, height: u64) -> Vec<Finding> {
        let snapshot = Arc::clone(&self.ledger().state().snapshot);
        look(self, &mut Walk::at(self.ledger(), &snapshot, height), &snapshot).findings
    }
}

impl Scrub {
    /// Does a little more; `None` when the pass is over.
    pub fn step(&mut self, store: &Store) -> Option<ScrubStep> {
        let step = match &mut self.at {
            At::Identity => {
                self.at = At::Guard;
                forget_pages(&store.ledger().directory.ledger());
                let mut step = check_identity(store);
                step.findings.extend(scrub_servers::damaged(store));
                step
            }
            At::Guard => {
                self.at = At::Block(0);
                check_guard(store)
            }
            At::Block(_) => self.block(store),
            At::Rows => match self.rows.step(store.ledger(), &self.walk) {
                RowStep::Done(step) => step,
                RowStep::RowsTaken => {
                    self.at = At::Block(0);
                    ScrubStep::default()
                }
                RowStep::End => {
                    store.ledger().readers.take_back();
                    self.at = At::Log(LogWalk::new(store.raft_log(), self.walk.last_raft_index));
                    ScrubStep::default()
                }
            },
            At::Log(log) => match log.step(store) {
                Some(step) => step,
                None => {
                    self.at = At::Annex { number: 0, place: 0 };
                    ScrubStep::default()
                }
            },
            &mut At::Annex { number, place } => {
                let step;
                (step, self.at) = match store.annex(number).map(|annex| annex.scrub(store.ledger(), place)) {
                    Some(Some((step, place))) => (step, At::Annex { number, place }),
                    Some(None) => (ScrubStep::default(), At::Annex { number: number + 1, place: 0 }),
                    None => (ScrubStep::default(), At::End),
                };
                step
            }
            At::End => return None,
        };
        self.bytes_done += step.bytes;
        Some(step)
    }

    /// Where a restart could go on; `None` when it would have to begin again.
    pub fn place(&self) -> Option<ScrubPlace> {
        self.walk.place()
    }

    /// Bytes read so far, also before it was interrupted.
    pub fn bytes_done(&self) -> u64 {
        self.bytes_done
    }

    /// Bytes that there were to read when the pass began, roughly.
    pub fn bytes_total(&self) -> u64 {
        self.bytes_total
    }

    /// Reads a piece of a block file; after the last one the block is checked from the pages that were just read.
    fn block(&mut self, store: &Store) -> ScrubStep {
        let ledger = store.ledger();
        if !self.is_stored(ledger) {
            return self.blocks_end(ledger);
        }
        let At::Block(offset) = &mut self.at else { unreachable!("a block is being read") };
        match read_piece(&ledger.directory.block(self.walk.height), *offset) {
            Ok(bytes) if bytes > 0 => {
                *offset += bytes;
                ScrubStep { bytes, findings: Vec::new() }
            }
            // The end, or a file that cannot be read: checking it says what is wrong.
            _ => {
                *offset = 0;
                let (rows, mut findings) = self.rows_on_disk(ledger);
                let step = look(store, &mut self.walk, &rows);
                findings.extend(step.findings);
                ScrubStep { findings, ..step }
            }
        }
    }

    fn is_stored(&self, ledger: &Ledger) -> bool {
        ledger.durable().height.is_some_and(|last| self.walk.height <= last)
    }

    fn blocks_end(&mut self, ledger: &Ledger) -> ScrubStep {
        let (rows, mut findings) = self.rows_on_disk(ledger);
        // Rows are held against the blocks, so one that was stored just now comes first.
        if !self.is_stored(ledger) {
            findings.extend(self.rows.begin(ledger, rows, &self.walk));
            self.at = At::Rows;
        }
        ScrubStep { bytes: 0, findings }
    }

    /// The rows as the disk has them. Where it has lost the way to them, that is found, and they come from memory.
    fn rows_on_disk(&mut self, ledger: &Ledger) -> (Arc<Snapshot>, Vec<Finding>) {
        let error = match ledger.rows_on_disk() {
            Ok(rows) => return (rows, Vec::new()),
            Err(error) => error,
        };
        let rows = Arc::clone(&ledger.state().snapshot);
        if std::mem::replace(&mut self.is_unreadable, true) {
            return (rows, Vec::new());
        }
        let what = "the first pages of the database of the ledger".to_owned();
        // Any change writes them again.
        let remedy = Remedy::Rewrite(vec![RowFix(Fix::Ends)]);
        (rows, vec![Finding { what, detail: error.to_string(), height: None, remedy }])
    }
}

/// Has the operating system read a file from the disk again: a page that is in memory would hide what has become of it
/// there. Only advice: what does not follow it is read all the same.
pub(crate) fn forget_pages(path: &DiskPath) {
    if let Err(error) = path.drop_cached() {
        tracing::debug!(path = %path.display(), %error, "its pages stay in memory");
    }
}

/// Reads a piece of a file.
fn read_piece(path: &DiskPath, offset: u64) -> Result<u64, StorageError> {
    if offset == 0 {
        forget_pages(path);
    }
    let file = path.open(Access::Read)?;
    let bytes = file.bytes()?.saturating_sub(offset).min(PIECE_BYTES);
    file.read_at(offset, &mut vec![0; bytes as usize])?;
    Ok(bytes)
}

fn check_identity(store: &Store) -> ScrubStep {
    let found = |detail: String| {
        let what = format!("the identity in {}", store.path().display());
        Finding { what, detail, height: None, remedy: Remedy::Operator }
    };
    let directory = &store.ledger().directory;
    directory.identity().list().iter().flatten().for_each(forget_pages);
    let detail = match identity::load(&store.path) {
        Ok(identity) if identity == *store.identity() => {
            Charter::load(directory, &identity).err().map(|error| error.to_string())
        }
        Ok(_) => Some("it is not the one that this node was started with".into()),
        Err(error) => Some(error.to_string()),
    };
    ScrubStep { bytes: 0, findings: detail.map(found).into_iter().collect() }
}

/// The guard's lines, each in itself.
fn check_guard(store: &Store) -> ScrubStep {
    forget_pages(&store.ledger().directory.guard());
    match store.guard().verify() {
        Ok(lines) => ScrubStep { bytes: lines * LINE_LEN, findings: Vec::new() },
        Err(error) => {
            let (what, detail) = ("the guard file".to_owned(), error.to_string());
            ScrubStep { bytes: 0, findings: vec![Finding { what, detail, height: None, remedy: Remedy::Operator }] }
        }
    }
}

/// Looks at the next block, and once that is good, at what the guard says of it.
fn look(store: &Store, walk: &mut Walk, snapshot: &Arc<Snapshot>) -> ScrubStep {
    let height = walk.height;
    let mut step = walk.look(store.ledger(), snapshot);
    if walk.height > height {
        step.findings.extend(check_signed(store, snapshot, height));
    }
    step
}

/// That this node stores what it signed. What it did sign is in the seal, with its own signature; without a seal nobody
/// else knows.
fn check_signed(store: &Store, snapshot: &Snapshot, height: u64) -> Option<Finding> {
    let SignedTree { size, root, .. } = store.guard().signed_at(height).ok()??;
    let row = ManifestRow::read(snapshot, height).ok()??;
    if (row.end_leaf, row.root) == (size, root) {
        return None;
    }
    let is_sealed = store.ledger().sealed_root(snapshot, height, row.end_leaf) == Some(row.root);
    let (remedy, other) = match is_sealed {
        true => (Remedy::Guard { height }, "which is not what the seal shows that it signed"),
        false => (Remedy::Operator, "which is not what it stores"),
    };
    let what = format!("the line of block {height} in the guard file");
    let detail = format!("it says that this node signed {size} leaves with root {root}, {other}");
    Some(Finding { what, detail, height: Some(height), remedy })
}

const PIECE_BYTES: u64 = 1 << 20;
