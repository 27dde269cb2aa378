//! What is on a disk: as everybody sees it, and as a power cut leaves it.
//!
//! ```text
//!   write ──▶ seen by all, not durable ──fsync──▶ durable
//!                    │ power cut: of each sector of 512 bytes, any state that it had since the last fsync;
//!                    ▼            of the names in each directory, the first few changes, or none, or all
//!              what is there afterwards
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::chance::Chance;

/// Everything on a disk. A copy shares what it does not change.
#[derive(Debug, Clone)]
pub struct Contents {
    files: Vec<File>,
    names: Names,
    durable_names: Names,
    unsynced_names: Vec<Naming>,
}

/// One thing that is done to a disk.
#[derive(Debug, Clone)]
pub enum Change {
    /// To the bytes of a file.
    Edit(FileNumber, Edit),
    /// Makes the bytes of a file durable.
    Sync(FileNumber),
    /// To the names in directories.
    Name(Naming),
    /// Makes the names in a directory durable.
    SyncDir(PathBuf),
}

/// A change of the bytes of a file.
#[derive(Debug, Clone)]
pub enum Edit {
    /// These bytes from there on.
    Write(u64, Arc<[u8]>),
    /// Another length.
    SetLen(u64),
}

/// A change of names.
#[derive(Debug, Clone)]
pub enum Naming {
    /// A name for a file or directory, in the place of what had it.
    Give(PathBuf, Node),
    /// Another name, for a directory with all that is in it.
    Move(PathBuf, PathBuf),
    /// No name any more.
    Remove(PathBuf),
}

/// What a name is of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Node {
    /// A directory.
    Directory,
    /// A file.
    File(FileNumber),
}

/// Files are numbered in the order in which they were made, and go on to exist without a name.
pub type FileNumber = usize;

type Names = BTreeMap<PathBuf, Node>;

/// How much of what is not durable a power cut spares.
#[derive(Debug, Clone, Copy)]
enum Luck {
    Nothing,
    Everything,
    Some,
}

impl Default for Contents {
    /// An empty disk.
    fn default() -> Self {
        let names = Names::from([(PathBuf::from("/"), Node::Directory)]);
        Self { files: Vec::new(), durable_names: names.clone(), names, unsynced_names: Vec::new() }
    }
}

impl Contents {
    /// What is at a path.
    pub fn node(&self, path: &Path) -> Option<Node> {
        self.names.get(path).copied()
    }

    /// Everything in a directory.
    pub fn list(&self, directory: &Path) -> Vec<PathBuf> {
        self.names.keys().filter(|path| path.parent() == Some(directory)).cloned().collect()
    }

    /// Every file that has a name, with its bytes.
    pub fn files(&self) -> impl Iterator<Item = (&Path, &[u8])> {
        self.names.iter().filter_map(|(path, node)| match node {
            Node::File(file) => Some((path.as_path(), self.bytes(*file))),
            Node::Directory => None,
        })
    }

    /// The bytes of a file as they are read.
    pub fn bytes(&self, file: FileNumber) -> &[u8] {
        &self.files[file].seen
    }

    /// The number that the next new file gets.
    pub fn next_file(&self) -> FileNumber {
        self.files.len()
    }

    /// Does what is done to a disk that works.
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::Edit(file, edit) => self.files[*file].edit(edit),
            Change::Sync(file) => self.files[*file].sync(),
            Change::SyncDir(directory) => self.sync_names(directory),
            Change::Name(naming) => {
                if matches!(naming, Naming::Give(_, Node::File(file)) if *file == self.files.len()) {
                    self.files.push(File::default());
                }
                naming.apply(&mut self.names);
                self.unsynced_names.push(naming.clone());
            }
        }
    }

    /// An fsync that fails: some of the bytes are on the disk, the others are never written. Until memory forgets them they
    /// are read as if they were there.
    pub fn fail_to_sync(&mut self, file: FileNumber, chance: &mut Chance) {
        let file = &mut self.files[file];
        file.durable = file.torn(&mut Luck::any(chance).shares(chance));
        file.unsynced.clear();
    }

    /// Reads the disk anew, except for what is still to be written.
    pub fn drop_cached(&mut self, file: FileNumber) {
        let file = &mut self.files[file];
        let mut seen = file.durable.to_vec();
        file.unsynced.iter().for_each(|edit| edit.apply(&mut seen));
        file.seen = Arc::new(seen);
    }

    /// What is there when the power is back.
    pub fn after_power_cut(&self, chance: &mut Chance) -> Self {
        let names = self.names_spared(&mut Luck::any(chance).shares(chance));
        self.with_bytes_spared(names, &mut Luck::any(chance).shares(chance))
    }

    /// All that a power cut decides on: for each name, sector and length that is not durable, how many changes it has had.
    pub fn undecided(&self) -> Vec<usize> {
        let mut undecided = Vec::new();
        self.after_power_cut_sparing(&mut |changes| {
            undecided.push(changes);
            changes
        });
        undecided
    }

    /// What is there after the power cut that spares, of each of [`Contents::undecided`] in turn, as many changes as it is told.
    pub fn after_power_cut_sparing(&self, share: &mut impl FnMut(usize) -> usize) -> Self {
        self.with_bytes_spared(self.names_spared(share), share)
    }

    fn names_spared(&self, share: &mut impl FnMut(usize) -> usize) -> Names {
        let mut names = self.durable_names.clone();
        let mut stale = BTreeSet::new();
        for naming in &self.unsynced_names {
            let directories = naming.directories();
            match share(1) == 1 && directories.is_disjoint(&stale) {
                true => naming.apply(&mut names),
                false => stale.extend(directories),
            }
        }
        without_orphans(&names)
    }

    fn with_bytes_spared(&self, names: Names, share: &mut impl FnMut(usize) -> usize) -> Self {
        let files = self.files.iter().map(|file| File::new(file.torn(share))).collect();
        Self { files, names: names.clone(), durable_names: names, unsynced_names: Vec::new() }
    }

    /// A directory is written as it is, and what moved between two is written in both.
    fn sync_names(&mut self, directory: &Path) {
        let mut written = BTreeSet::from([directory.to_owned()]);
        let unsynced = mem::take(&mut self.unsynced_names);
        let is_written = |naming: &Naming| {
            let directories = naming.directories();
            let is_written = !directories.is_disjoint(&written);
            written.extend(directories.into_iter().filter(|_| is_written));
            is_written
        };
        let are_written: Vec<bool> = unsynced.iter().rev().map(is_written).collect();
        for (naming, is_written) in unsynced.into_iter().zip(are_written.into_iter().rev()) {
            match is_written {
                true => naming.apply(&mut self.durable_names),
                false => self.unsynced_names.push(naming),
            }
        }
    }
}

/// Names in directories that are there themselves.
fn without_orphans(names: &Names) -> Names {
    let mut rooted = Names::new();
    for (path, node) in names {
        if path.parent().is_none_or(|parent| rooted.get(parent) == Some(&Node::Directory)) {
            rooted.insert(path.clone(), *node);
        }
    }
    rooted
}

impl Naming {
    fn apply(&self, names: &mut Names) {
        match self {
            Self::Give(path, node) => drop(names.insert(path.clone(), *node)),
            Self::Remove(path) => names.retain(|name, _| !name.starts_with(path)),
            Self::Move(from, to) => {
                let moved: Vec<PathBuf> = names.keys().filter(|name| name.starts_with(from)).cloned().collect();
                for name in moved {
                    let node = names.remove(&name).expect("just found");
                    let below = name.strip_prefix(from).expect("it starts with it");
                    // Joining nothing would add a slash.
                    let name = if below.as_os_str().is_empty() { to.clone() } else { to.join(below) };
                    names.insert(name, node);
                }
            }
        }
    }

    /// Those that it changes.
    fn directories(&self) -> BTreeSet<PathBuf> {
        let paths = match self {
            Self::Give(path, _) | Self::Remove(path) => vec![path],
            Self::Move(from, to) => vec![from, to],
        };
        paths.into_iter().filter_map(|path| path.parent()).map(Path::to_owned).collect()
    }
}

#[derive(Debug, Clone, Default)]
struct File {
    seen: Arc<Vec<u8>>,
    durable: Arc<Vec<u8>>,
    /// Since the last fsync, in order.
    unsynced: Vec<Edit>,
}

impl File {
    fn new(bytes: Arc<Vec<u8>>) -> Self {
        Self { seen: bytes.clone(), durable: bytes, unsynced: Vec::new() }
    }

    fn edit(&mut self, edit: &Edit) {
        edit.apply(Arc::make_mut(&mut self.seen));
        self.unsynced.push(edit.clone());
    }

    fn sync(&mut self) {
        let unsynced = mem::take(&mut self.unsynced);
        if !unsynced.is_empty() {
            let durable = Arc::make_mut(&mut self.durable);
            unsynced.iter().for_each(|edit| edit.apply(durable));
        }
    }

    /// What is on the disk when only some of what was not synced has come there.
    fn torn(&self, share: &mut impl FnMut(usize) -> usize) -> Arc<Vec<u8>> {
        if self.unsynced.is_empty() {
            return self.durable.clone();
        }
        // Memory is written sector by sector, each as it is at that moment: with the first few of its changes.
        let mut changes: BTreeMap<u64, usize> = BTreeMap::new();
        for (sector, _) in self.unsynced.iter().flat_map(Edit::sectors) {
            *changes.entry(sector).or_default() += 1;
        }
        for count in changes.values_mut() {
            *count = share(*count);
        }
        let lengths = share(self.unsynced.iter().filter(|edit| matches!(edit, Edit::SetLen(_))).count());
        let (mut bytes, mut length, mut lengths_seen) = (self.durable.to_vec(), self.durable.len() as u64, 0);
        for edit in &self.unsynced {
            if let Edit::SetLen(to) = edit {
                length = *to;
                lengths_seen += 1;
                if lengths_seen <= lengths {
                    edit.apply(&mut bytes);
                }
            }
            for (sector, piece) in edit.sectors() {
                let left = changes.get_mut(&sector).expect("counted above");
                if *left > 0 {
                    *left -= 1;
                    // Bytes past the end are there only if the file has become so long before.
                    if piece.end() > bytes.len() as u64 {
                        bytes.resize(length.max(piece.end()) as usize, 0);
                    }
                    piece.apply(&mut bytes);
                }
            }
            length = length.max(edit.end());
        }
        Arc::new(bytes)
    }
}

impl Edit {
    fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::SetLen(length) => bytes.resize(*length as usize, 0),
            Self::Write(at, data) => {
                let (start, end) = (*at as usize, self.end() as usize);
                if bytes.len() < end {
                    bytes.resize(end, 0);
                }
                bytes[start..end].copy_from_slice(data);
            }
        }
    }

    /// The sectors that it writes, and what of it goes there.
    fn sectors(&self) -> Vec<(u64, Edit)> {
        let Self::Write(at, data) = self else { return Vec::new() };
        let mut sectors = Vec::new();
        let mut start = *at;
        while start < self.end() {
            let end = (start / SECTOR + 1) * SECTOR;
            let end = end.min(self.end());
            let piece = &data[(start - at) as usize..(end - at) as usize];
            sectors.push((start / SECTOR, Edit::Write(start, piece.into())));
            start = end;
        }
        sectors
    }

    /// Where what it writes ends.
    fn end(&self) -> u64 {
        match self {
            Self::Write(at, data) => at + data.len() as u64,
            Self::SetLen(_) => 0,
        }
    }
}

impl Luck {
    fn any(chance: &mut Chance) -> Self {
        [Self::Nothing, Self::Everything, Self::Some, Self::Some][chance.below(4)]
    }

    /// Says of so many changes how many are spared: the first ones.
    fn shares(self, chance: &mut Chance) -> impl FnMut(usize) -> usize {
        move |count| match self {
            Self::Nothing => 0,
            Self::Everything => count,
            Self::Some => chance.below(count + 1),
        }
    }
}

/// What a disk writes whole or not at all, bytes.
const SECTOR: u64 = 512;
