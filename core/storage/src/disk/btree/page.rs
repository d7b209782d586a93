//! The on-disk structures of the B+ tree: its pages and the superblock.
//!
//! Each page is responsible for a range of keys. An inner page divides its range among its
//! children, and a leaf holds the entries. A page also stores the ends of its range, its *fence
//! keys*, so that the tree can notice a page that does not belong where its parent says.

use super::super::entry::{self, Entry, Key};
use alloc::vec::Vec;

/// Block number in the page file.
pub type PageId = u32;

/// Size of a separator key and child pointer in an inner page.
const CHILD_BYTES: usize = 24;
/// The simulated size of the fixed part of a page.
const HEADER_BYTES: u64 = 32;

/// An inclusive range of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRange {
    pub low: Key,
    pub high: Key,
}

impl KeyRange {
    pub const ALL: Self = Self { low: 0, high: Key::MAX };
}

/// A page and the keys for which its parent holds it responsible.
#[derive(Clone, Copy, Debug)]
pub struct PageRef {
    pub id: PageId,
    pub keys: KeyRange,
}

/// The contents of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PageKind {
    /// Sorted by key.
    Leaf(Vec<Entry>),
    /// Children with their inclusive lower bounds.
    Inner(Vec<(Key, PageId)>),
}

/// A node of the tree, which occupies one block of the page file.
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
    pub fn leaf(id: PageId, KeyRange { low, high }: KeyRange, size: u32) -> Self {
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

    /// Whether the page is overfull. A single entry stays on its page, however large it is.
    #[must_use]
    pub fn needs_split(&self) -> bool {
        let count = match &self.kind {
            PageKind::Leaf(entries) => entries.len(),
            PageKind::Inner(children) => children.len(),
        };
        count > 1 && self.used_bytes() > u64::from(self.size)
    }

    /// The child that covers `key`, given this page's range. `None` for a leaf.
    #[must_use]
    pub fn child(&self, key: Key, own_keys: KeyRange) -> Option<PageRef> {
        let PageKind::Inner(children) = &self.kind else { return None };
        // The child is the last one that starts at or below `key`, or else the first. Its range
        // ends where that of the next child begins.
        let next_index = children.partition_point(|(low, _)| *low <= key).max(1);
        let (low, id) = *children.get(next_index - 1)?;
        let high = children
            .get(next_index)
            .map_or(own_keys.high, |(next_low, _)| next_low.saturating_sub(1));
        Some(PageRef { id, keys: KeyRange { low, high } })
    }

    /// Moves the upper half to a new page with this `id`. With `at_end`, only the last entry moves,
    /// so that sequential inserts leave full pages.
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
