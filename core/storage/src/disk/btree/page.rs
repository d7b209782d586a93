//! Pages of a B-tree: entries in leaves, and above them the lowest keys of pages.

use super::super::entry::{self, Entry, Key};
use alloc::vec::Vec;

/// The number of a page, which is also its place on the disk.
pub type PageId = u32;

/// How many bytes a child takes in its parent.
const CHILD_BYTES: usize = 24;
/// How many bytes a page takes for itself.
const HEAD: u64 = 32;

/// What a page holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Entries in the order of their keys.
    Leaf(Vec<Entry>),
    /// Pages below, each with the lowest key that may be in it.
    Inner(Vec<(Key, PageId)>),
}

/// One page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// Its number.
    pub id: PageId,
    /// How many pages lie below it on the way to a leaf.
    pub height: u32,
    /// The lowest key that may be in it.
    pub low: Key,
    /// The highest key that may be in it.
    pub high: Key,
    /// How many bytes it takes on the disk, however full it is.
    pub room: u32,
    /// What it holds.
    pub kind: Kind,
}

/// Where a tree begins, and what is needed to recover it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TreeRoot {
    /// The number of the checkpoint: the larger one counts.
    pub number: u32,
    /// The page at the top.
    pub top: PageId,
    /// The number of the next new page.
    pub next: PageId,
    /// The first file of the log that is still needed.
    pub log: u32,
    /// The last write that may be in a page.
    pub seq: u32,
    /// The file with copies of the pages that this checkpoint has changed.
    pub journal: Option<u32>,
}

impl Page {
    /// An empty leaf.
    #[must_use]
    pub fn leaf(id: PageId, (low, high): (Key, Key), room: u32) -> Self {
        Self { id, height: 0, low, high, room, kind: Kind::Leaf(Vec::new()) }
    }

    /// How many bytes are in use.
    #[must_use]
    pub fn used(&self) -> u64 {
        HEAD + match &self.kind {
            Kind::Leaf(entries) => entry::bytes(entries),
            Kind::Inner(children) => (children.len() * CHILD_BYTES) as u64,
        }
    }

    /// True if it holds more than it has room for, and can be cut.
    #[must_use]
    pub fn is_over(&self) -> bool {
        let count = match &self.kind {
            Kind::Leaf(entries) => entries.len(),
            Kind::Inner(children) => children.len(),
        };
        count > 1 && self.used() > u64::from(self.room)
    }

    /// The page below in which a key lies or would lie, and the keys that may be in that, of those that may be in this
    /// one.
    #[must_use]
    pub fn child(&self, key: Key, (_, high): (Key, Key)) -> Option<(PageId, (Key, Key))> {
        let Kind::Inner(children) = &self.kind else { return None };
        let behind = children.partition_point(|(low, _)| *low <= key).max(1);
        let (low, id) = *children.get(behind - 1)?;
        let high = children.get(behind).map_or(high, |(next, _)| next.saturating_sub(1));
        Some((id, (low, high)))
    }

    /// Cuts it in two; the new page has the upper half. A page that grows at its end stays full.
    #[must_use]
    pub fn split(&mut self, id: PageId, at_end: bool) -> Self {
        let cut = |count: usize| if at_end { count - 1 } else { count / 2 };
        let (low, kind) = match &mut self.kind {
            Kind::Leaf(entries) => {
                let rest = entries.split_off(cut(entries.len()));
                (rest.first().map_or(self.high, |entry| entry.key), Kind::Leaf(rest))
            }
            Kind::Inner(children) => {
                let rest = children.split_off(cut(children.len()));
                (rest.first().map_or(self.high, |(low, _)| *low), Kind::Inner(rest))
            }
        };
        let high = core::mem::replace(&mut self.high, low.saturating_sub(1));
        Self { id, height: self.height, low, high, room: self.room, kind }
    }
}
