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

use super::file::File;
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

/// One thing that a power cut decides on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Undecided {
    /// What it is.
    pub what: Part,
    /// How many changes it has had since it was durable: the first few of them are spared, or none.
    pub changes: usize,
}

/// Of what a disk holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// A name in a directory.
    Name {
        /// Whether it is lost in any case, with an earlier one in that directory.
        is_lost: bool,
    },
    /// The length that a file was given.
    Length(FileNumber),
    /// A sector of a file.
    Sector {
        /// Which file.
        file: FileNumber,
        /// Where in it the sector begins, bytes.
        start: u64,
        /// Whether the file may be longer for it.
        lengthens: bool,
        /// Whether it was written with nothing but what it held.
        is_as_before: bool,
    },
}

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
        let (number, file) = (file, &mut self.files[file]);
        file.durable = file.torn(number, SECTOR, &mut Luck::any(chance).shares(chance));
        file.unsynced.clear();
    }

    /// Reads the disk anew, except for what is still to be written.
    pub fn drop_cached(&mut self, file: FileNumber) {
        let file = &mut self.files[file];
        let mut seen = file.durable.to_vec();
        file.unsynced.iter().for_each(|edit| edit.apply(&mut seen));
        file.seen = Arc::new(seen);
    }

    /// What a program makes of it that copies every file.
    pub fn copied(&self) -> Self {
        let (mut files, mut names) = (vec![File::default(); self.files.len()], self.names.clone());
        for node in names.values_mut() {
            if let Node::File(file) = node {
                files.push(File::new(self.files[*file].seen.clone()));
                *file = files.len() - 1;
            }
        }
        Self { files, durable_names: names.clone(), names, unsynced_names: Vec::new() }
    }

    /// What is there when the power is back.
    pub fn after_power_cut(&self, chance: &mut Chance) -> Self {
        let names = self.names_spared(&mut Luck::any(chance).shares(chance));
        self.with_bytes_spared(names, SECTOR, &mut Luck::any(chance).shares(chance))
    }

    /// All that a power cut decides on: each name, sector of so many bytes, and length that is not durable.
    pub fn undecided(&self, sector: u64) -> Vec<Undecided> {
        let mut undecided = Vec::new();
        self.after_power_cut_sparing(sector, &mut |one| {
            undecided.push(one);
            one.changes
        });
        undecided
    }

    /// What is there after the power cut that spares, of each of [`Contents::undecided`] in turn, as many changes as it is told.
    pub fn after_power_cut_sparing(&self, sector: u64, share: &mut impl FnMut(Undecided) -> usize) -> Self {
        self.with_bytes_spared(self.names_spared(share), sector, share)
    }

    fn names_spared(&self, share: &mut impl FnMut(Undecided) -> usize) -> Names {
        let mut names = self.durable_names.clone();
        let mut stale = BTreeSet::new();
        for naming in &self.unsynced_names {
            let directories = naming.directories();
            let is_lost = !directories.is_disjoint(&stale);
            match share(Undecided { what: Part::Name { is_lost }, changes: 1 }) == 1 && !is_lost {
                true => naming.apply(&mut names),
                false => stale.extend(directories),
            }
        }
        without_orphans(&names)
    }

    fn with_bytes_spared(&self, names: Names, sector: u64, share: &mut impl FnMut(Undecided) -> usize) -> Self {
        let files =
            self.files.iter().enumerate().map(|(number, file)| File::new(file.torn(number, sector, share))).collect();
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

impl Luck {
    fn any(chance: &mut Chance) -> Self {
        [Self::Nothing, Self::Everything, Self::Some, Self::Some][chance.below(4)]
    }

    /// Says of so many changes how many are spared: the first ones.
    fn shares(self, chance: &mut Chance) -> impl FnMut(Undecided) -> usize {
        move |Undecided { changes, .. }| match self {
            Self::Nothing => 0,
            Self::Everything => changes,
            Self::Some => chance.below(changes + 1),
        }
    }
}

/// What a disk writes whole or not at all, bytes, unless another size is asked for.
const SECTOR: u64 = 512;
