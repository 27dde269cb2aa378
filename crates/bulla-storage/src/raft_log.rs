//! The Raft log: entries and vote, each change durable before it is acknowledged, each read checked.
//!
//! ```text
//!  raft/0000000007.segment   begin: 6 is the oldest that is needed, whose log it is; vote, committed, purged │ a frame │ ...
//!  raft/0000000008.segment   the same as of when 7 was full │ a frame for each commit, with one fsync
//! ```
//! No frame is changed in its place. What is superfluous goes a segment at a time, or is left out when all of the log is
//! written again. A segment of nothing but its beginning notes where the log ends, until more is written.

use std::collections::BTreeSet;
use std::io;
use std::ops::{Range, RangeInclusive};
use std::sync::{Mutex, RwLock, RwLockReadGuard};

use bytes::Bytes;

use crate::disk::{Access, DiskPath};
use crate::error::StorageError;
use crate::log_contents::{LogContents, Place, live_after};
use crate::log_frame::{Frame, Item, encode};
use crate::log_op::{LogOp, LogState};
use crate::log_segment::{Begin, Segments};
use crate::open_segment::OpenSegment;
use crate::shred::destroy;
use crate::store::StoreOptions;

/// The log of one Raft group.
#[derive(Debug)]
pub struct RaftLog {
    segments: Segments,
    contents: RwLock<LogContents>,
    options: StoreOptions,
    /// `None` when the log is only looked at.
    writer: Mutex<Option<Writer>>,
}

/// The segment that is written to.
#[derive(Debug)]
struct Writer {
    /// The first one that is still there.
    oldest: u64,
    segment: u64,
    file: OpenSegment,
    /// Whether the next segment is there, to say no more than how long this one is.
    is_end_noted: bool,
    /// What is on the disk then is anybody's guess.
    has_failed: bool,
    /// Segments that this process began, and into which it wrote no payload.
    without_payloads: BTreeSet<u64>,
}

impl RaftLog {
    /// Makes a log that begins with some changes.
    pub(crate) fn create(segments: &Segments, ops: Vec<LogOp>) -> Result<(), StorageError> {
        let begin = Begin { oldest: FIRST, bytes_before: 0 };
        segments.write(FIRST, begin, ops.into_iter().map(Ok)).map(drop)
    }

    /// Opens a log, if it is this node's and all of it checks. What a power cut left of a commit is removed, and so is what is
    /// superfluous.
    pub(crate) fn open(segments: Segments, options: &StoreOptions) -> Result<Self, StorageError> {
        // What a process before this one wrote must be durable before this one acts upon it.
        let all = segments.all()?;
        all.iter().try_for_each(|segment| segments.path(*segment).open_settled(Access::Write).map(drop))?;
        segments.directory.sync_dir()?;
        let Loaded { contents, oldest, segment, end, is_end_noted } = load(&segments, options.log_cache_bytes)?;
        let file = OpenSegment::at(&segments.path(segment), end)?;
        let without_payloads = BTreeSet::new();
        let mut writer = Writer { oldest: all[0], segment, file, is_end_noted, has_failed: false, without_payloads };
        let log =
            Self { segments, contents: RwLock::new(contents), options: options.clone(), writer: Mutex::new(None) };
        log.remove_before(&mut writer, oldest)?;
        *log.writer.lock().expect(NO_PANIC) = Some(writer);
        Ok(log)
    }

    /// Opens a log to be looked at. Nothing is changed.
    pub(crate) fn look_at(segments: Segments) -> Result<Self, StorageError> {
        let options = StoreOptions::default();
        let contents = RwLock::new(load(&segments, options.log_cache_bytes)?.contents);
        Ok(Self { segments, contents, options, writer: Mutex::new(None) })
    }

    /// A log that is nowhere but in memory, to be looked at.
    pub(crate) fn in_memory(segments: Segments, ops: &[LogOp]) -> Result<Self, StorageError> {
        let mut contents = LogContents::new(usize::MAX);
        let items: Vec<Item<'_>> = ops.iter().map(LogOp::item).collect();
        let frame = Bytes::from(encode(FIRST, 0, &items));
        let taken = contents.take(&frame, FIRST, 0, &[Frame::whole(&frame)]);
        taken.map_err(|detail| segments.corrupt(FIRST, detail))?;
        let options = StoreOptions::default();
        Ok(Self { segments, contents: RwLock::new(contents), options, writer: Mutex::new(None) })
    }

    /// What the log holds.
    pub fn state(&self) -> LogState {
        let contents = self.contents();
        let live = contents.live();
        LogState {
            vote: contents.vote.clone(),
            committed: contents.committed.clone(),
            purged: contents.purged.clone().map(|(_, log_id)| log_id),
            first: live.clone().next(),
            last: live.last(),
        }
    }

    /// Makes all of `ops`, in order, durable at once. Blocks its thread until the disk has them.
    ///
    /// # Errors
    /// Then none of them took place, as far as this process knows, and nothing more is written: stop the node.
    ///
    /// # Panics
    /// When an appended entry does not follow the last one: a hole in the log would be a bug of the caller. When the log was
    /// opened to be looked at.
    pub fn commit(&self, ops: &[LogOp]) -> Result<(), StorageError> {
        self.commit_frame(ops, true)
    }

    /// The same for who knows that there is no payload in them. A segment of nothing else holds nothing that could ever be
    /// erased, and is removed without being overwritten.
    ///
    /// # Errors
    /// As [`RaftLog::commit`], which also says when it panics.
    pub fn commit_without_payloads(&self, ops: &[LogOp]) -> Result<(), StorageError> {
        self.commit_frame(ops, false)
    }

    fn commit_frame(&self, ops: &[LogOp], may_have_payloads: bool) -> Result<(), StorageError> {
        let items: Vec<Item<'_>> = ops.iter().map(LogOp::item).collect();
        if let Err(hole) = items.iter().try_fold(self.contents().live(), live_after) {
            panic!("{hole}");
        }
        self.write(|writer| {
            if writer.file.end() >= self.options.log_segment_bytes {
                self.begin_next(writer)?;
            }
            let (segment, at) = (writer.segment, writer.file.end());
            if may_have_payloads {
                writer.without_payloads.remove(&segment);
            }
            let frame = Bytes::from(encode(segment, at, &items));
            writer.file.append(&frame, &self.options)?;
            let mut contents = self.contents.write().expect(NO_PANIC);
            let applied = contents.take(&frame, segment, at, &[Frame::whole(&frame)]);
            applied.map_err(|detail| self.segments.corrupt(segment, detail))
        })
    }

    /// The entries of `range` that exist, in order, up to `bytes_max` but at least one.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when one does not check.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, StorageError> {
        let mut bytes = 0;
        let wanted: Vec<(u64, Place)> = {
            let contents = self.contents();
            let live = contents.live();
            let indexes = range.start.max(live.start)..range.end.min(live.end);
            let places = indexes.filter_map(|index| Some((index, contents.place(index)?.clone())));
            let fits = |(_, place): &(u64, Place)| {
                let fits = bytes == 0 || bytes + place.bytes <= bytes_max;
                bytes += place.bytes;
                fits
            };
            places.take_while(fits).collect()
        };
        let mut found = Vec::with_capacity(wanted.len());
        for (index, place) in wanted {
            match self.entry_of(index, place)? {
                Some(entry) => found.push((index, entry)),
                None => break,
            }
        }
        Ok(found)
    }

    /// The entry of an index, which was here a moment ago; `None` when it was removed since.
    fn entry_of(&self, index: u64, mut place: Place) -> Result<Option<Bytes>, StorageError> {
        loop {
            let error = match self.entry(&place) {
                Ok(entry) => return Ok(Some(entry)),
                Err(error) => error,
            };
            match self.contents().place(index) {
                None => return Ok(None),
                Some(now) if *now == place => return Err(error),
                // All of the log was written again meanwhile.
                Some(now) => place = now.clone(),
            }
        }
    }

    fn entry(&self, place: &Place) -> Result<Bytes, StorageError> {
        match &place.entry {
            Some(entry) => Ok(entry.clone()),
            None => self.entry_on_disk(place),
        }
    }

    fn entry_on_disk(&self, place: &Place) -> Result<Bytes, StorageError> {
        let mut entry = vec![0; place.bytes];
        self.segments.path(place.segment).open(Access::Read)?.read_at(place.at, &mut entry)?;
        match crc32c::crc32c(&entry) == place.sum {
            true => Ok(entry.into()),
            false => Err(self.segments.corrupt(place.segment, format!("the entry at byte {} was changed", place.at))),
        }
    }

    /// Writes all of the log once more, as it is, and overwrites every payload in what it was written to before: also those that
    /// are no longer part of it.
    ///
    /// # Errors
    /// As [`RaftLog::commit`], and [`StorageError::Corrupt`] when an entry does not check.
    pub fn write_again(&self) -> Result<(), StorageError> {
        self.write(|writer| {
            let next = writer.segment + 1;
            let live = self.contents().live();
            let entries = live.map(|index| {
                let place = self.contents().place(index).expect("nobody else writes").clone();
                Ok(LogOp::Append { index, entry: self.entry(&place)? })
            });
            let begin = Begin { oldest: next, bytes_before: writer.file.end() };
            let end = self.segments.write(next, begin, self.fields().into_iter().map(Ok).chain(entries))?;
            // Until it was read back.
            writer.has_failed = true;
            *self.contents.write().expect(NO_PANIC) = load(&self.segments, self.options.log_cache_bytes)?.contents;
            self.go_on(writer, next, end, next)
        })
    }

    /// Notes how far the log goes, for whoever opens it next: an end that is cut off before more is written is then not taken
    /// for one that a power cut tore.
    ///
    /// # Errors
    /// As [`RaftLog::commit`].
    pub fn note_end(&self) -> Result<(), StorageError> {
        self.write(|writer| {
            writer.file.trim()?;
            self.segments.write(
                writer.segment + 1,
                Begin { oldest: writer.oldest, bytes_before: writer.file.end() },
                [],
            )?;
            writer.is_end_noted = true;
            Ok(())
        })
    }

    /// The note is gone for good before the log grows past it.
    fn take_note_back(&self, writer: &mut Writer) -> Result<(), StorageError> {
        if std::mem::take(&mut writer.is_end_noted) {
            self.segments.path(writer.segment + 1).remove()?;
            self.segments.directory.sync_dir()?;
        }
        Ok(())
    }

    /// Begins the next segment. What is superfluous by then is removed.
    fn begin_next(&self, writer: &mut Writer) -> Result<(), StorageError> {
        let next = writer.segment + 1;
        let oldest = {
            let contents = self.contents();
            contents.place(contents.live().start).map_or(next, |place| place.segment)
        };
        let begin = Begin { oldest, bytes_before: writer.file.end() };
        let end = self.segments.write(next, begin, self.fields().into_iter().map(Ok))?;
        writer.without_payloads.insert(next);
        self.go_on(writer, next, end, oldest)
    }

    fn go_on(&self, writer: &mut Writer, segment: u64, end: u64, oldest: u64) -> Result<(), StorageError> {
        let file = OpenSegment::at(&self.segments.path(segment), end)?;
        (writer.segment, writer.file, writer.has_failed) = (segment, file, false);
        self.remove_before(writer, oldest)
    }

    /// Payloads in there may be erased some day: they are overwritten.
    fn remove_before(&self, writer: &mut Writer, oldest: u64) -> Result<(), StorageError> {
        (writer.oldest..oldest).try_for_each(|segment| match writer.without_payloads.remove(&segment) {
            true => self.segments.path(segment).remove(),
            false => destroy(&self.segments.path(segment)),
        })?;
        writer.oldest = oldest;
        Ok(())
    }

    /// All that there is one of.
    fn fields(&self) -> Vec<LogOp> {
        let contents = self.contents();
        let purged = contents.purged.clone().map(|(index, log_id)| LogOp::PurgeTo { index, log_id });
        let others = [contents.vote.clone().map(LogOp::Vote), contents.committed.clone().map(LogOp::Committed)];
        others.into_iter().chain([purged]).flatten().collect()
    }

    /// Lets one at a time write, and nobody after a failure.
    fn write(&self, write: impl FnOnce(&mut Writer) -> Result<(), StorageError>) -> Result<(), StorageError> {
        let mut writer = self.writer.lock().expect(NO_PANIC);
        let writer = writer.as_mut().expect("a log that is only looked at is not written");
        if writer.has_failed {
            let error = io::Error::other("the disk failed this log before");
            return Err(StorageError::io("write", &self.segments.directory)(error));
        }
        let written = self.take_note_back(writer).and_then(|()| write(writer));
        writer.has_failed |= matches!(&written, Err(error) if !matches!(error, StorageError::Corrupt { .. }));
        written
    }

    /// The segments that the log consists of.
    pub(crate) fn in_use(&self) -> RangeInclusive<u64> {
        let writer = self.writer.lock().expect(NO_PANIC);
        writer.as_ref().map_or(FIRST..=FIRST, |writer| writer.oldest..=writer.segment)
    }

    pub(crate) fn path(&self, segment: u64) -> DiskPath {
        self.segments.path(segment)
    }

    /// Reads a segment from the disk, whatever memory has of it; how long it is. Nobody writes meanwhile.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when anything in it was changed, be it superfluous.
    pub(crate) fn check(&self, segment: u64) -> Result<u64, StorageError> {
        let writer = self.writer.lock().expect(NO_PANIC);
        if writer.as_ref().is_some_and(|writer| segment < writer.oldest) {
            return Ok(0);
        }
        self.segments.path(segment).drop_cached()?;
        let end = self.segments.read(segment)?.end;
        // What is lost at an end looks like a write that a power cut stopped. The next segment says where it was; if that one
        // is damaged, this is told of it.
        let expected = match writer.as_ref() {
            Some(writer) if segment < writer.segment => {
                self.segments.read(segment + 1).map_or(end, |next| next.begin.bytes_before)
            }
            Some(writer) => writer.file.end(),
            None => end,
        };
        match end == expected {
            true => Ok(end),
            false => Err(self.segments.corrupt(segment, "its end is missing")),
        }
    }

    /// The entries in a segment that neither the disk nor memory has any more.
    pub(crate) fn lost(&self, segment: u64) -> Vec<u64> {
        let of_segment = |index: &u64| self.contents().place(*index).is_some_and(|place| place.segment == segment);
        let is_lost = |index: &u64| self.read(*index..index + 1, 0).is_err();
        self.contents().live().filter(of_segment).filter(is_lost).collect()
    }

    fn contents(&self) -> RwLockReadGuard<'_, LogContents> {
        self.contents.read().expect(NO_PANIC)
    }
}

/// A log that was read.
struct Loaded {
    contents: LogContents,
    /// The first segment that is needed.
    oldest: u64,
    /// The last one that is more than a note, and where it ends.
    segment: u64,
    end: u64,
    is_end_noted: bool,
}

/// Reads all segments that are needed.
fn load(segments: &Segments, cache_bytes: usize) -> Result<Loaded, StorageError> {
    let last = *segments.all()?.last().ok_or_else(|| segments.corrupt(FIRST, "the file is missing"))?;
    let newest = segments.read(last)?;
    let oldest = newest.begin.oldest;
    let earlier = (oldest..last).map(|number| match segments.path(number).exists() {
        true => segments.read(number),
        false => Err(segments.corrupt(number, "the file is missing")),
    });
    let mut contents = LogContents::new(cache_bytes);
    let (mut end, mut oldest_before) = (None, None);
    for (number, segment) in (oldest..=last).zip(earlier.chain([Ok(newest)])) {
        let segment = segment?;
        if end.is_some_and(|end| end != segment.begin.bytes_before) {
            return Err(segments.corrupt(number - 1, "its end is missing"));
        }
        if number == last && segment.frames.len() == 1 && oldest_before == Some(oldest) {
            return Ok(Loaded {
                contents,
                oldest,
                segment: last - 1,
                end: segment.begin.bytes_before,
                is_end_noted: true,
            });
        }
        let taken = contents.take(&segment.bytes, number, 0, &segment.frames);
        taken.map_err(|detail| segments.corrupt(number, detail))?;
        (end, oldest_before) = (Some(segment.end), Some(segment.begin.oldest));
    }
    let end = end.ok_or_else(|| segments.corrupt(last, "it needs later ones"))?;
    Ok(Loaded { contents, oldest, segment: last, end, is_end_noted: false })
}

/// The number of the first segment.
const FIRST: u64 = 1;
const NO_PANIC: &str = "no panic while the log is changed";
