//! A paged copy-on-write log with prefix and suffix truncation.
//!
//! Simulation checkpoints clone every replica's log, so cloning must be O(1).

use super::journal::Journal;
use alloc::rc::Rc;
use alloc::vec::Vec;

const PAGE: usize = 16;

#[derive(Clone, Debug)]
pub struct Shelf<T> {
    pages: Rc<Vec<Journal<T, PAGE>>>,
    /// Number of items in `pages`, cached to avoid a dereference.
    paged: usize,
    /// The page that is being filled.
    tail: Journal<T, PAGE>,
    /// Offset of the first live item; at most one page.
    gone: usize,
}

impl<T> Default for Shelf<T> {
    fn default() -> Self {
        Self { pages: Rc::default(), paged: 0, tail: Journal::default(), gone: 0 }
    }
}

impl<T: PartialEq> PartialEq for Shelf<T> {
    fn eq(&self, other: &Self) -> bool {
        self.from(0).eq(other.from(0))
    }
}

impl<T> Shelf<T> {
    #[must_use]
    pub fn len(&self) -> usize {
        self.paged + self.tail.len() - self.gone
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    #[must_use]
    pub fn get(&self, at: usize) -> Option<&T> {
        let at = at.checked_add(self.gone)?;
        match at.checked_sub(self.paged) {
            Some(at) => self.tail.get(at),
            None => self.pages.get(at / PAGE)?.get(at % PAGE),
        }
    }

    #[must_use]
    pub fn last(&self) -> Option<&T> {
        self.get(self.len().checked_sub(1)?)
    }

    pub fn from(&self, at: usize) -> impl DoubleEndedIterator<Item = &T> {
        (at..self.len()).filter_map(|at| self.get(at))
    }
}

impl<T: Clone> Shelf<T> {
    pub fn push(&mut self, thing: T) {
        if self.tail.len() == PAGE {
            Rc::make_mut(&mut self.pages).push(core::mem::take(&mut self.tail));
            self.paged += PAGE;
        }
        self.tail.push(thing);
    }

    pub fn forget(&mut self, count: usize) {
        self.gone += count.min(self.len());
        let whole = (self.gone / PAGE).min(self.pages.len());
        Rc::make_mut(&mut self.pages).drain(..whole);
        self.gone -= whole * PAGE;
        self.paged -= whole * PAGE;
        if self.is_empty() {
            *self = Self::default();
        }
    }

    pub fn truncate(&mut self, count: usize) {
        let end = count.min(self.len()) + self.gone;
        if let Some(page) = self.pages.get(end / PAGE) {
            self.tail = page.clone();
            Rc::make_mut(&mut self.pages).truncate(end / PAGE);
            self.paged = self.pages.len() * PAGE;
        }
        self.tail.truncate(end - self.paged);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;

    #[test]
    fn it_is_a_row_and_its_copies_stay_as_they_were() {
        let mut rng = Rng::derive(1, 2);
        let (mut shelf, mut row) = (Shelf::default(), Vec::new());
        for _ in 0..3_000 {
            let before = (shelf.clone(), row.clone());
            let some = rng.below(row.len() as u64 + 2) as usize;
            match rng.below(8) {
                0 => {
                    shelf.truncate(some);
                    row.truncate(some);
                }
                1 => {
                    shelf.forget(some);
                    row.drain(..some.min(row.len()));
                }
                _ => (0..rng.below(40)).for_each(|_| {
                    let thing = rng.bits();
                    shelf.push(thing);
                    row.push(thing);
                }),
            }
            for (shelf, row) in [(&shelf, &row), (&before.0, &before.1)] {
                assert!(shelf.from(0).eq(row) && shelf.from(some).eq(row.iter().skip(some)));
                assert_eq!((shelf.len(), shelf.last()), (row.len(), row.last()));
                assert_eq!((shelf.get(some), shelf.get(usize::MAX)), (row.get(some), None));
            }
        }
    }
}
