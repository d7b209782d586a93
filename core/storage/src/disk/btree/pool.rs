//! Buffer pool with CLOCK eviction. Only clean leaves are evicted; dirty pages stay until a
//! checkpoint has written them.

use super::super::files::{Block, Change, PAGES, Place};
use super::page::{Page, PageId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
struct Slot {
    page: Rc<Page>,
    /// Modified since the last checkpoint began.
    dirty: bool,
    /// Being written by the current checkpoint.
    writing: bool,
    used: bool,
}

#[derive(Clone, Debug)]
pub struct Pool {
    slots: BTreeMap<PageId, Slot>,
    hand: PageId,
    /// In pages.
    room: usize,
    /// How many pages are dirty.
    pub dirty: usize,
    /// How many pages the checkpoint under way writes.
    pub writing: usize,
}

impl Pool {
    #[must_use]
    pub fn new(room: usize) -> Self {
        Self { slots: BTreeMap::new(), hand: 0, room: room.max(8), dirty: 0, writing: 0 }
    }

    #[must_use]
    pub fn room(&self) -> usize {
        self.room
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// A cached page and whether it differs from disk. Does not set the reference bit.
    #[must_use]
    pub fn peek(&self, id: PageId) -> Option<(&Page, bool)> {
        self.slots.get(&id).map(|slot| (&*slot.page, slot.dirty || slot.writing))
    }

    pub fn get(&mut self, id: PageId) -> Option<&Rc<Page>> {
        let slot = self.slots.get_mut(&id)?;
        slot.used = true;
        Some(&slot.page)
    }

    /// Marks the page dirty.
    pub fn change(&mut self, id: PageId) -> Option<&mut Page> {
        let slot = self.slots.get_mut(&id)?;
        self.dirty += usize::from(!core::mem::replace(&mut slot.dirty, true));
        Some(Rc::make_mut(&mut slot.page))
    }

    pub fn put(&mut self, page: Rc<Page>, dirty: bool) {
        let id = page.id;
        let slot = Slot { page, dirty, writing: false, used: true };
        let before = self.slots.insert(id, slot);
        self.dirty += usize::from(dirty);
        self.dirty -= usize::from(before.is_some_and(|slot| slot.dirty));
        // Two sweeps: the first may only clear reference bits.
        let mut left = self.slots.len() * 2;
        while self.slots.len() > self.room && left > 0 {
            left -= 1;
            let next =
                self.slots.range(self.hand..).next().or_else(|| self.slots.first_key_value());
            let Some((&at, _)) = next else { return };
            self.hand = at.wrapping_add(1);
            let Some(slot) = self.slots.get_mut(&at) else { return };
            let was_used = core::mem::take(&mut slot.used);
            if !was_used && !slot.dirty && !slot.writing && slot.page.height == 0 && at != id {
                self.slots.remove(&at);
            }
        }
    }

    /// Snapshots the dirty pages and returns their in-place writes.
    pub fn begin(&mut self) -> Vec<Change> {
        let mut changes = Vec::new();
        for slot in self.slots.values_mut().filter(|slot| slot.dirty) {
            (slot.dirty, slot.writing) = (false, true);
            let place = Place { file: PAGES, block: slot.page.id };
            changes.push(Change::Write(place, Block::Page(slot.page.clone())));
        }
        (self.dirty, self.writing) = (0, changes.len());
        changes
    }

    pub fn end(&mut self) {
        self.slots.values_mut().for_each(|slot| slot.writing = false);
        self.writing = 0;
    }
}
