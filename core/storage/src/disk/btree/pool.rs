//! Buffer pool with CLOCK eviction. Only clean leaves are evicted; dirty pages stay until a
//! checkpoint has written them.

use super::super::files::{Block, BlockAddr, FileChange, PAGE_FILE};
use super::page::{Page, PageId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

const MIN_CAPACITY_PAGES: usize = 8;

#[derive(Clone, Debug)]
struct Frame {
    page: Rc<Page>,
    /// Modified since the last checkpoint began.
    dirty: bool,
    /// Being written by the current checkpoint.
    writing: bool,
    referenced: bool,
}

#[derive(Clone, Debug)]
pub struct BufferPool {
    frames: BTreeMap<PageId, Frame>,
    clock_hand: PageId,
    /// In pages.
    capacity: usize,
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

    /// A cached page and whether it differs from disk. Does not set the reference bit.
    #[must_use]
    pub fn peek(&self, id: PageId) -> Option<(&Page, bool)> {
        self.frames.get(&id).map(|frame| (&*frame.page, frame.dirty || frame.writing))
    }

    pub fn get(&mut self, id: PageId) -> Option<&Rc<Page>> {
        let frame = self.frames.get_mut(&id)?;
        frame.referenced = true;
        Some(&frame.page)
    }

    /// Marks the page dirty.
    pub fn get_mut(&mut self, id: PageId) -> Option<&mut Page> {
        let frame = self.frames.get_mut(&id)?;
        self.dirty_pages += usize::from(!core::mem::replace(&mut frame.dirty, true));
        Some(Rc::make_mut(&mut frame.page))
    }

    pub fn put(&mut self, page: Rc<Page>, dirty: bool) {
        let id = page.id;
        let frame = Frame { page, dirty, writing: false, referenced: true };
        let replaced = self.frames.insert(id, frame);
        self.dirty_pages += usize::from(dirty);
        self.dirty_pages -= usize::from(replaced.is_some_and(|frame| frame.dirty));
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
            if !was_referenced
                && !frame.dirty
                && !frame.writing
                && frame.page.height == 0
                && candidate != id
            {
                self.frames.remove(&candidate);
            }
        }
    }

    /// Snapshots the dirty pages and returns their in-place writes.
    pub fn begin_checkpoint(&mut self) -> Vec<FileChange> {
        let mut changes = Vec::new();
        for frame in self.frames.values_mut().filter(|frame| frame.dirty) {
            (frame.dirty, frame.writing) = (false, true);
            let addr = BlockAddr { file: PAGE_FILE, block: frame.page.id };
            changes.push(FileChange::Write(addr, Block::Page(frame.page.clone())));
        }
        (self.dirty_pages, self.checkpoint_pages) = (0, changes.len());
        changes
    }

    pub fn end_checkpoint(&mut self) {
        self.frames.values_mut().for_each(|frame| frame.writing = false);
        self.checkpoint_pages = 0;
    }
}
