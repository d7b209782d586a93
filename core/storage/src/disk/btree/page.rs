//! B+ tree pages and the superblock.

use super::super::entry::{self, Entry, Key};
use alloc::vec::Vec;

/// Block number in the page file.
pub type PageId = u32;

/// Size of a separator key and child pointer in an inner page.
const CHILD_BYTES: usize = 24;
const HEADER_BYTES: u64 = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PageKind {
    /// Sorted by key.
    Leaf(Vec<Entry>),
    /// Children with their inclusive lower bounds.
    Inner(Vec<(Key, PageId)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    pub id: PageId,
    /// 0 for leaves.
    pub height: u32,
    /// Inclusive lower fence key.
    pub low: Key,
    /// Inclusive upper fence key.
    pub high: Key,
    /// Page capacity in bytes, which the page occupies on disk however full it is.
    pub size: u32,
    pub kind: PageKind,
}

/// The starting point of recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Superblock {
    /// Checkpoint number; recovery uses the highest.
    pub checkpoint_number: u32,
    pub root_page: PageId,
    /// The next page ID to allocate.
    pub next_page: PageId,
    /// Recovery replays the WAL from this segment.
    pub first_wal_segment: u32,
    /// Sequence number of the last write that the checkpoint includes.
    pub last_seq: u32,
    /// The doublewrite file, which holds copies of this checkpoint's pages.
    pub journal_file: Option<u32>,
}

impl Superblock {
    /// On-disk size.
    pub const BYTES: u64 = 32;
}

impl Page {
    /// An empty leaf.
    #[must_use]
    pub fn leaf(id: PageId, (low, high): (Key, Key), size: u32) -> Self {
        Self { id, height: 0, low, high, size, kind: PageKind::Leaf(Vec::new()) }
    }

    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        HEADER_BYTES
            + match &self.kind {
                PageKind::Leaf(entries) => entry::bytes(entries),
                PageKind::Inner(children) => (children.len() * CHILD_BYTES) as u64,
            }
    }

    #[must_use]
    pub fn needs_split(&self) -> bool {
        let count = match &self.kind {
            PageKind::Leaf(entries) => entries.len(),
            PageKind::Inner(children) => children.len(),
        };
        count > 1 && self.used_bytes() > u64::from(self.size)
    }

    /// The child covering `key` and its key range, given this page's range.
    #[must_use]
    pub fn child(&self, key: Key, (_, high): (Key, Key)) -> Option<(PageId, (Key, Key))> {
        let PageKind::Inner(children) = &self.kind else { return None };
        let upper = children.partition_point(|(low, _)| *low <= key).max(1);
        let (low, id) = *children.get(upper - 1)?;
        let high = children.get(upper).map_or(high, |(next, _)| next.saturating_sub(1));
        Some((id, (low, high)))
    }

    /// Splits off the upper half. With `at_end` only the last entry moves, so sequential inserts
    /// leave full pages.
    #[must_use]
    pub fn split(&mut self, id: PageId, at_end: bool) -> Self {
        let split_point = |count: usize| if at_end { count - 1 } else { count / 2 };
        let (low, kind) = match &mut self.kind {
            PageKind::Leaf(entries) => {
                let rest = entries.split_off(split_point(entries.len()));
                (rest.first().map_or(self.high, |entry| entry.key), PageKind::Leaf(rest))
            }
            PageKind::Inner(children) => {
                let rest = children.split_off(split_point(children.len()));
                (rest.first().map_or(self.high, |(low, _)| *low), PageKind::Inner(rest))
            }
        };
        let high = core::mem::replace(&mut self.high, low.saturating_sub(1));
        Self { id, height: self.height, low, high, size: self.size, kind }
    }
}
