//! The buffer pool, which caches the B+ tree's pages and holds their unwritten changes.
//!
//! A page is *dirty* if it has changed since the last checkpoint began. Recovery replays the WAL on
//! the tree as one checkpoint left it, so no page may be written between checkpoints. A dirty page
//! therefore cannot be evicted, and neither can one that the running checkpoint is still writing.
//! Inner pages are never evicted, since every operation needs them. If only such pages remain, the
//! pool exceeds its capacity.
//!
//! Clean leaves are evicted by the CLOCK algorithm. Each use sets a page's reference bit. A hand
//! moves over the pages in a circle, clears each bit that is set, and evicts a page whose bit is
//! already clear. For example, if the hand reaches the clean leaves 4 and 5, and only 4 has been
//! used since the last revolution, it clears the bit of 4 and evicts 5.

use super::super::files::{Block, BlockAddr, FileChange, PAGE_FILE};
use super::page::{Page, PageId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

const MIN_CAPACITY_PAGES: usize = 8;

/// A cached page with its state.
#[derive(Clone, Debug)]
struct Frame {
    page: Rc<Page>,
    /// Modified since the last checkpoint began.
    dirty: bool,
    /// Being written by the current checkpoint.
    writing: bool,
    referenced: bool,
}

impl Frame {
    fn differs_from_disk(&self) -> bool {
        self.dirty || self.writing
    }
}

/// The pages that are in memory.
#[derive(Clone, Debug)]
pub struct BufferPool {
    frames: BTreeMap<PageId, Frame>,
    /// The hand is at the first cached page with this ID or a higher one.
    clock_hand: PageId,
    /// In pages.
    capacity: usize,
    /// The number of dirty pages.
    pub dirty_pages: usize,
    /// Number of pages that the current checkpoint is writing.
    pub checkpoint_pages: usize,
}

impl BufferPool {
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self {
            frames: BTreeMap::new(),
            clock_hand: 0,
            capacity: capacity.max(MIN_CAPACITY_PAGES),
            dirty_pages: 0,
            checkpoint_pages: 0,
        }
    }

    #[must_use]
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.frames.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    /// Like `get`, but does not count as a use of the page.
    #[must_use]
    pub fn peek(&self, id: PageId) -> Option<&Page> {
        self.frames.get(&id).map(|frame| &*frame.page)
    }

    /// Whether the page has changes that no finished checkpoint has written.
    #[must_use]
    pub fn differs_from_disk(&self, id: PageId) -> bool {
        self.frames.get(&id).is_some_and(Frame::differs_from_disk)
    }

    pub fn get(&mut self, id: PageId) -> Option<&Rc<Page>> {
        let frame = self.frames.get_mut(&id)?;
        frame.referenced = true;
        Some(&frame.page)
    }

    /// Marks the page dirty. If a running checkpoint holds the page, the page is copied first.
    pub fn get_mut(&mut self, id: PageId) -> Option<&mut Page> {
        let frame = self.frames.get_mut(&id)?;
        if !frame.dirty {
            frame.dirty = true;
            self.dirty_pages += 1;
        }
        Some(Rc::make_mut(&mut frame.page))
    }

    /// Caches a page as it was read from the disk.
    pub fn put_clean(&mut self, page: Rc<Page>) {
        self.put(page, /* dirty */ false);
    }

    /// Caches a page that the next checkpoint must write.
    pub fn put_dirty(&mut self, page: Rc<Page>) {
        self.put(page, /* dirty */ true);
    }

    fn put(&mut self, page: Rc<Page>, dirty: bool) {
        let id = page.id;
        let frame = Frame { page, dirty, writing: false, referenced: true };
        let replaced = self.frames.insert(id, frame);
        self.dirty_pages += usize::from(dirty);
        self.dirty_pages -= usize::from(replaced.is_some_and(|frame| frame.dirty));
        self.evict_except(id);
    }

    /// Evicts pages other than `spared` until the pool fits, as far as that is possible.
    fn evict_except(&mut self, spared: PageId) {
        // Two sweeps: the first may only clear reference bits.
        let mut steps_left = self.frames.len() * 2;
        while self.frames.len() > self.capacity && steps_left > 0 {
            steps_left -= 1;
            let next = self
                .frames
                .range(self.clock_hand..)
                .next()
                .or_else(|| self.frames.first_key_value());
            let Some((&candidate, _)) = next else { return };
            self.clock_hand = candidate.wrapping_add(1);
            let Some(frame) = self.frames.get_mut(&candidate) else { return };
            let was_referenced = core::mem::take(&mut frame.referenced);
            let is_evictable = !frame.differs_from_disk() && frame.page.height == 0;
            if is_evictable && !was_referenced && candidate != spared {
                self.frames.remove(&candidate);
            }
        }
    }

    /// Snapshots the dirty pages and returns their in-place writes.
    pub fn begin_checkpoint(&mut self) -> Vec<FileChange> {
        let mut changes = Vec::new();
        for frame in self.frames.values_mut().filter(|frame| frame.dirty) {
            frame.dirty = false;
            frame.writing = true;
            let addr = BlockAddr { file: PAGE_FILE, block: frame.page.id };
            changes.push(FileChange::Write(addr, Block::Page(frame.page.clone())));
        }
        self.dirty_pages = 0;
        self.checkpoint_pages = changes.len();
        changes
    }

    /// Notes that the checkpoint's pages are on disk, which makes those evictable that have not
    /// changed again.
    pub fn end_checkpoint(&mut self) {
        self.frames.values_mut().for_each(|frame| frame.writing = false);
        self.checkpoint_pages = 0;
    }
}
