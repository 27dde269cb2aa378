//! A list that grows by pages: what it has stays where it is, and it has little room to spare.

use std::ops::{Index, IndexMut};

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

    #[inline]
    pub(crate) fn push(&mut self, one: T) {
        match self.pages.last_mut() {
            Some(last) if last.len() < PAGE => last.push(one),
            Some(_) => self.pages.push_mut(Vec::with_capacity(PAGE)).push(one),
            // Most lists stay short.
            None => self.pages.push(vec![one]),
        }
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
