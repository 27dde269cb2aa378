//! A list that grows by pages: what it has stays where it is, and it has little room to spare.

use std::ops::{Index, IndexMut};

use crate::short_sha::fetch;

/// Fewer than 2^32 things, numbered in the order in which they came.
#[derive(Clone, Debug)]
pub(crate) struct Paged<T> {
    /// All but the last one are full.
    pages: Vec<Vec<T>>,
}

impl<T> Paged<T> {
    pub(crate) fn len(&self) -> usize {
        self.pages.split_last().map_or(0, |(last, full)| full.len() * PAGE + last.len())
    }

    #[inline(always)]
    pub(crate) fn push(&mut self, one: T) {
        if self.pages.last().is_none_or(|last| last.len() == PAGE) {
            self.turn_page();
        }
        let last = self.pages.last_mut().expect("there is one");
        fetch(last.as_ptr().wrapping_add(last.len() + AHEAD));
        last.push(one);
    }

    #[cold]
    fn turn_page(&mut self) {
        // Most lists stay short.
        self.pages.push(Vec::with_capacity(if self.pages.is_empty() { 0 } else { PAGE }));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.pages.iter().flatten()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.pages.iter().map(memory_bytes).sum()
    }
}

/// What a list has taken, with its room to grow in.
pub(crate) fn memory_bytes<T>(list: &Vec<T>) -> usize {
    list.capacity() * size_of::<T>()
}

impl<T> Index<u32> for Paged<T> {
    type Output = T;

    fn index(&self, number: u32) -> &T {
        &self.pages[number as usize / PAGE][number as usize % PAGE]
    }
}

impl<T> IndexMut<u32> for Paged<T> {
    fn index_mut(&mut self, number: u32) -> &mut T {
        &mut self.pages[number as usize / PAGE][number as usize % PAGE]
    }
}

impl<T> Default for Paged<T> {
    fn default() -> Self {
        Self { pages: Vec::new() }
    }
}

const PAGE: usize = 4_096;
/// The room for so many more is fetched from memory before they come.
const AHEAD: usize = 32;
