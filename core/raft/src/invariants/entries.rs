//! A bounded history of the entries seen in any log, for checking Log Matching.
//!
//! The checker looks up every appended entry here, to compare it with the first one that had the
//! same index and term. Checkpoints of the simulation clone the checker, so the entries are kept in
//! copy-on-write pages. Each page covers a fixed range of 256 indexes, and the oldest page is
//! dropped when there are too many. For example, `300@2` and a rival `300@3` are both in page 1.

use crate::{EntryId, Index, Term};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;

/// The first sighting of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ObservedEntry {
    pub(super) entry_id: EntryId,
    /// The term of the preceding entry.
    pub(super) prev_term: Term,
    /// The hash of the entry's term and payload.
    pub(super) digest: u64,
    /// Sequence number of the trace event that first appended the entry.
    pub(super) seq: u32,
}

/// Orders entries by index first, unlike `EntryId` itself, so that a new entry usually belongs at
/// the end of its page.
fn cmp_by_index(left: EntryId, right: EntryId) -> Ordering {
    left.index.cmp(&right.index).then(left.term.cmp(&right.term))
}

/// Entries sorted by index, in copy-on-write pages.
#[derive(Clone, Debug, Default)]
pub(super) struct EntryHistory {
    pages: VecDeque<Rc<Vec<ObservedEntry>>>,
    /// The number of the front page. Page `n` begins at index `n * PAGE_SIZE`.
    first_page: u64,
}

/// Log indexes per page.
const PAGE_SIZE: u64 = 256;

/// At most the last 65,536 indexes are kept, however recent the earlier ones are.
const MAX_PAGES: usize = 256;
pub(super) const MAX_INDEXES: u64 = MAX_PAGES as u64 * PAGE_SIZE;

/// Several leaders may write different entries at one index, so a page has room for four per index
/// on average. Further entries are not recorded.
const MAX_PAGE_ENTRIES: usize = 4 * PAGE_SIZE as usize;

impl EntryHistory {
    /// The first retained index.
    pub(super) fn first_index(&self) -> Index {
        Index(self.first_page * PAGE_SIZE)
    }

    fn page(&self, index: Index) -> Option<&[ObservedEntry]> {
        let offset = (index.0 / PAGE_SIZE).checked_sub(self.first_page)?;
        Some(self.pages.get(offset as usize)?.as_slice())
    }

    /// Whether an entry at `index` may have been seen although `get` does not find it.
    pub(super) fn is_incomplete_at(&self, index: Index) -> bool {
        index < self.first_index()
            || self.page(index).is_some_and(|page| page.len() >= MAX_PAGE_ENTRIES)
    }

    /// Drops the pages that end before `index`, except for the newest one.
    pub(super) fn discard_before(&mut self, index: Index) {
        while self.pages.len() > 1 && self.first_page < index.0 / PAGE_SIZE {
            self.pages.pop_front();
            self.first_page += 1;
        }
    }

    pub(super) fn get(&self, entry_id: EntryId) -> Option<&ObservedEntry> {
        let page = self.page(entry_id.index)?;
        let position =
            page.binary_search_by(|observed| cmp_by_index(observed.entry_id, entry_id)).ok()?;
        Some(&page[position])
    }

    /// Records an entry, unless it is too old or its page is full. Returns true if older entries
    /// were evicted.
    pub(super) fn insert(&mut self, observed: ObservedEntry) -> bool {
        let page_number = observed.entry_id.index.0 / PAGE_SIZE;
        if self.pages.is_empty() {
            self.first_page = page_number;
        }
        let Some(offset) = page_number.checked_sub(self.first_page) else { return false };
        if offset >= 2 * MAX_PAGES as u64 {
            // Far beyond the window: restart there instead of filling the gap.
            self.pages.clear();
            self.first_page = page_number;
            self.pages.push_back(Rc::new(alloc::vec![observed]));
            return true;
        }
        while self.pages.len() as u64 <= offset {
            self.pages.push_back(Rc::default());
        }
        let page = Rc::make_mut(&mut self.pages[offset as usize]);
        if page.len() < MAX_PAGE_ENTRIES {
            let position = page
                .partition_point(|other| cmp_by_index(other.entry_id, observed.entry_id).is_lt());
            page.insert(position, observed);
        }
        let old_first_page = self.first_page;
        while self.pages.len() > MAX_PAGES {
            self.pages.pop_front();
            self.first_page += 1;
        }
        old_first_page != self.first_page
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retains_only_recent_indexes() {
        let mut entries = EntryHistory::default();
        let observed = |index: u64| ObservedEntry {
            entry_id: EntryId::new(Index(index), Term(1)),
            prev_term: Term(1),
            digest: index,
            seq: index as u32,
        };
        let capacity = MAX_INDEXES;
        for index in 1..2 * capacity {
            entries.insert(observed(index));
        }
        assert_eq!(entries.first_index(), Index(capacity));
        assert_eq!(entries.get(observed(capacity - 1).entry_id), None);
        assert_eq!(entries.get(observed(capacity).entry_id), Some(&observed(capacity)));
        assert_eq!(entries.pages.len(), MAX_PAGES);
        entries.insert(observed(capacity * 9));
        assert_eq!(
            entries.pages.len(),
            1,
            "a large index jump should not allocate pages for the gap"
        );
    }
}
