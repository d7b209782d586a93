//! A copy-on-write log that can be truncated at both ends.
//!
//! Every checkpoint (see the [crate's terms](crate#terms)) clones the log of every replica, so a
//! clone must take constant time and an append must not copy the log. The items are therefore
//! stored in pages of 16. Clones share the list of full pages, and the last page is an
//! `AppendBuffer`, which they share even while one of them appends. Only filling a page or
//! truncating the log copies the list, and that copies pointers rather than items.
//!
//! For example, a log of 40 items has two full pages and a tail of 8. Dropping the first 20 items
//! frees one page and sets `start` to 4, which hides the first four items of the next.

use super::append_buffer::AppendBuffer;
use alloc::rc::Rc;
use alloc::vec::Vec;

const PAGE_LEN: usize = 16;

/// A sequence indexed from zero. Dropping items from the front renumbers the rest.
#[derive(Clone, Debug)]
pub struct CowLog<T> {
    /// The full pages, oldest first.
    pages: Rc<Vec<AppendBuffer<T, PAGE_LEN>>>,
    /// Number of items in `pages`, cached to avoid a dereference.
    paged_len: usize,
    /// The page that is being filled.
    tail: AppendBuffer<T, PAGE_LEN>,
    /// Number of dropped items that are still stored before the first live one; at most a page.
    start: usize,
}

impl<T> Default for CowLog<T> {
    fn default() -> Self {
        Self { pages: Rc::default(), paged_len: 0, tail: AppendBuffer::default(), start: 0 }
    }
}

impl<T: PartialEq> PartialEq for CowLog<T> {
    fn eq(&self, other: &Self) -> bool {
        self.iter_from(0).eq(other.iter_from(0))
    }
}

impl<T> CowLog<T> {
    #[must_use]
    pub fn len(&self) -> usize {
        self.paged_len + self.tail.len() - self.start
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    #[must_use]
    pub fn get(&self, index: usize) -> Option<&T> {
        let index = index.checked_add(self.start)?;
        match index.checked_sub(self.paged_len) {
            Some(index) => self.tail.get(index),
            None => self.pages.get(index / PAGE_LEN)?.get(index % PAGE_LEN),
        }
    }

    #[must_use]
    pub fn last(&self) -> Option<&T> {
        self.get(self.len().checked_sub(1)?)
    }

    pub fn iter_from(&self, index: usize) -> impl DoubleEndedIterator<Item = &T> {
        (index..self.len()).filter_map(|index| self.get(index))
    }
}

impl<T: Clone> CowLog<T> {
    pub fn push(&mut self, item: T) {
        if self.tail.len() == PAGE_LEN {
            Rc::make_mut(&mut self.pages).push(core::mem::take(&mut self.tail));
            self.paged_len += PAGE_LEN;
        }
        self.tail.push(item);
    }

    /// Removes the first `count` items, or all if there are fewer.
    pub fn drop_front(&mut self, count: usize) {
        self.start += count.min(self.len());
        let full_pages = (self.start / PAGE_LEN).min(self.pages.len());
        Rc::make_mut(&mut self.pages).drain(..full_pages);
        self.start -= full_pages * PAGE_LEN;
        self.paged_len -= full_pages * PAGE_LEN;
        if self.is_empty() {
            *self = Self::default();
        }
    }

    /// Keeps only the first `count` items.
    pub fn truncate(&mut self, count: usize) {
        let end = count.min(self.len()) + self.start;
        // If the new end lies in a full page, that page becomes the tail.
        if let Some(page) = self.pages.get(end / PAGE_LEN) {
            self.tail = page.clone();
            Rc::make_mut(&mut self.pages).truncate(end / PAGE_LEN);
            self.paged_len = self.pages.len() * PAGE_LEN;
        }
        self.tail.truncate(end - self.paged_len);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;

    #[test]
    fn matches_vec_and_clones_are_isolated() {
        let mut rng = Rng::derive(/* seed */ 1, /* stream */ 2);
        let (mut log, mut model) = (CowLog::default(), Vec::new());
        for _ in 0..3_000 {
            let (old_log, old_model) = (log.clone(), model.clone());
            let index = rng.below(model.len() as u64 + 2) as usize;
            match rng.below(8) {
                0 => {
                    log.truncate(index);
                    model.truncate(index);
                }
                1 => {
                    log.drop_front(index);
                    model.drain(..index.min(model.len()));
                }
                _ => (0..rng.below(40)).for_each(|_| {
                    let item = rng.next_u64();
                    log.push(item);
                    model.push(item);
                }),
            }
            for (log, model) in [(&log, &model), (&old_log, &old_model)] {
                assert!(
                    log.iter_from(0).eq(model) && log.iter_from(index).eq(model.iter().skip(index))
                );
                assert_eq!((log.len(), log.last()), (model.len(), model.last()));
                assert_eq!((log.get(index), log.get(usize::MAX)), (model.get(index), None));
            }
        }
    }
}
