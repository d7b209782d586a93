//! Bounded history of the entries seen in any log, for checking Log Matching.

use crate::{EntryId, Index, Term};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Known {
    pub(super) mark: EntryId,
    pub(super) parent: Term,
    pub(super) digest: u64,
    /// The trace event that first appended the entry.
    pub(super) seq: u32,
}

fn key(mark: EntryId) -> (Index, Term) {
    (mark.index, mark.term)
}

/// Entries sorted by index, in copy-on-write pages.
#[derive(Clone, Debug, Default)]
pub(super) struct Entries {
    pages: VecDeque<Rc<Vec<Known>>>,
    first: u64,
}

/// Log indexes per page.
const PAGE: u64 = 256;

/// Only the last 65,536 indexes are checked.
const PAGES_MAX: usize = 256;
pub(super) const PLACES_MAX: u64 = PAGES_MAX as u64 * PAGE;

/// Several leaders may write different entries at one index.
const PAGE_ENTRIES_MAX: usize = 4 * PAGE as usize;

impl Entries {
    /// The first retained index.
    pub(super) fn floor(&self) -> Index {
        Index(self.first * PAGE)
    }

    pub(super) fn get(&self, mark: EntryId) -> Option<&Known> {
        let page = (mark.index.0 / PAGE).checked_sub(self.first)?;
        let page = self.pages.get(page as usize)?;
        page.binary_search_by_key(&key(mark), |known| key(known.mark)).ok().map(|at| &page[at])
    }

    /// Returns true if older entries were evicted.
    pub(super) fn put(&mut self, known: Known) -> bool {
        let number = known.mark.index.0 / PAGE;
        if self.pages.is_empty() {
            self.first = number;
        }
        let Some(page) = number.checked_sub(self.first) else { return false };
        if page >= 2 * PAGES_MAX as u64 {
            // Far beyond the window: restart there instead of filling the gap.
            self.pages.clear();
            self.first = number;
            self.pages.push_back(Rc::new(alloc::vec![known]));
            return true;
        }
        while self.pages.len() as u64 <= page {
            self.pages.push_back(Rc::default());
        }
        let page = Rc::make_mut(&mut self.pages[page as usize]);
        if page.len() < PAGE_ENTRIES_MAX {
            let at = page.partition_point(|other| key(other.mark) < key(known.mark));
            page.insert(at, known);
        }
        let before = self.first;
        while self.pages.len() > PAGES_MAX {
            self.pages.pop_front();
            self.first += 1;
        }
        before != self.first
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_places_are_remembered() {
        let mut entries = Entries::default();
        let known = |index: u64| Known {
            mark: EntryId::new(Index(index), Term(1)),
            parent: Term(1),
            digest: index,
            seq: index as u32,
        };
        let most = PLACES_MAX;
        for index in 1..2 * most {
            entries.put(known(index));
        }
        assert_eq!(entries.floor(), Index(most));
        assert_eq!(entries.get(known(most - 1).mark), None);
        assert_eq!(entries.get(known(most).mark), Some(&known(most)));
        assert_eq!(entries.pages.len(), PAGES_MAX);
        entries.put(known(most * 9));
        assert_eq!(entries.pages.len(), 1, "a leap does not fill the room between");
    }
}
