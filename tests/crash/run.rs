//! The story as it went on a disk that works: every change of the disk, and what was so after each act.

use std::sync::atomic::{AtomicUsize, Ordering};

use bulla_simulation::disk::contents::{Change, Contents};
use bulla_simulation::disk::{Done, MemoryDisk};
use bulla_storage::Store;

use crate::server::{Seen, Server};
use crate::story::{STORY, peer};

/// One run of the story.
pub struct Run {
    pub done: Vec<Done>,
    /// One more than there are acts: the first stands for the time before them.
    pub acts: Vec<Acted>,
    pub peer: Store,
}

/// An act that was acknowledged.
pub struct Acted {
    pub name: &'static str,
    /// How many changes the disk had seen then.
    pub end: usize,
    pub seen: Seen,
}

/// A disk that says that something is durable without making it so: a planted bug.
#[derive(Debug, Clone, Copy)]
pub struct Lie {
    /// In acts of this name...
    pub act: &'static str,
    /// ...every fsync of files and directories whose path ends with this is left out.
    pub path: &'static str,
}

impl Run {
    pub fn new() -> Self {
        let peer = peer();
        let disk = MemoryDisk::new(Contents::default());
        let mut server = Server::open(disk.clone()).expect("an empty disk");
        let mut acts = vec![Acted { name: "nothing", end: 0, seen: server.see().expect("nothing") }];
        for (name, act) in STORY {
            act(&mut server, &peer).unwrap_or_else(|error| panic!("{name}: {error}"));
            let seen = server.see().unwrap_or_else(|error| panic!("after {name}: {error}"));
            acts.push(Acted { name, end: disk.changes(), seen });
        }
        Self { done: disk.done(), acts, peer }
    }

    /// The last act that was over after so many changes of the disk.
    pub fn last_act(&self, changes: usize) -> usize {
        self.acts.partition_point(|act| act.end <= changes) - 1
    }

    /// What may be there after a power cut at that moment: what the last act left, or the one under way.
    pub fn may_be(&self, moment: usize) -> Vec<&Seen> {
        let acts = &self.acts[self.last_act(moment)..];
        acts.iter().take(if acts[0].end == moment { 1 } else { 2 }).map(|act| &act.seen).collect()
    }

    /// What was being done, in words.
    pub fn at(&self, moment: usize) -> String {
        let act = self.acts.get(self.last_act(moment) + 1).map_or("the end", |act| act.name);
        let path = self.done.get(moment).map_or_else(String::new, |done| done.path.display().to_string());
        format!("change {moment:4}, in {act:?}, {path}: ")
    }

    /// As [`Run::each_moment`], each on whichever thread comes to it first.
    pub fn each_moment_in_threads(&self, lie: Option<Lie>, take: impl Fn(usize, &Contents) + Sync) {
        let untaken = AtomicUsize::new(0);
        let of_thread = || {
            self.each_moment(lie, |moment, contents| {
                if untaken.fetch_max(moment + 1, Ordering::Relaxed) <= moment {
                    take(moment, contents);
                }
            });
        };
        std::thread::scope(|scope| (0..THREADS).for_each(|_| drop(scope.spawn(of_thread))));
    }

    /// Hands on what is on the disk after each number of changes, from none to all.
    pub fn each_moment(&self, lie: Option<Lie>, mut take: impl FnMut(usize, &Contents)) {
        let mut contents = Contents::default();
        take(0, &contents);
        for (number, done) in self.done.iter().enumerate() {
            let act = self.acts[self.last_act(number) + 1].name;
            if !lie.is_some_and(|lie| lie.is_about(act, done)) {
                contents.apply(&done.change);
            }
            take(number + 1, &contents);
        }
    }
}

impl Lie {
    fn is_about(&self, act: &str, done: &Done) -> bool {
        let is_sync = matches!(done.change, Change::Sync(_) | Change::SyncDir(_));
        is_sync && act == self.act && done.path.to_string_lossy().ends_with(self.path)
    }
}

const THREADS: usize = 2;
