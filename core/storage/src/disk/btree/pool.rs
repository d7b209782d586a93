//! The pages that are in memory.
//!
//! Inner pages stay, as every way leads through them. So do pages that differ from those on the disk, until a checkpoint
//! has written them. Other leaves make room for each other.

use super::super::files::{Block, Change, PAGES, Place};
use super::page::{Page, PageId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
struct Slot {
    page: Rc<Page>,
    /// It was changed since the last checkpoint began.
    dirty: bool,
    /// The checkpoint under way writes it.
    writing: bool,
    /// It was used since the hand came by last.
    used: bool,
}

/// Pages in memory.
#[derive(Clone, Debug)]
pub struct Pool {
    slots: BTreeMap<PageId, Slot>,
    hand: PageId,
    /// So many leaves have room.
    room: usize,
    /// How many pages are dirty.
    pub dirty: usize,
    /// How many pages the checkpoint under way writes.
    pub writing: usize,
}

impl Pool {
    /// No pages, and room for so many.
    #[must_use]
    pub fn new(room: usize) -> Self {
        Self { slots: BTreeMap::new(), hand: 0, room: room.max(8), dirty: 0, writing: 0 }
    }

    /// How many pages have room.
    #[must_use]
    pub fn room(&self) -> usize {
        self.room
    }

    /// How many pages are here.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// True if there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// A page, if it is here, and whether it differs from the one on the disk. Nobody uses it by that.
    #[must_use]
    pub fn peek(&self, id: PageId) -> Option<(&Page, bool)> {
        self.slots.get(&id).map(|slot| (&*slot.page, slot.dirty || slot.writing))
    }

    /// A page, if it is here.
    pub fn get(&mut self, id: PageId) -> Option<&Rc<Page>> {
        let slot = self.slots.get_mut(&id)?;
        slot.used = true;
        Some(&slot.page)
    }

    /// A page to be changed, if it is here.
    pub fn change(&mut self, id: PageId) -> Option<&mut Page> {
        let slot = self.slots.get_mut(&id)?;
        self.dirty += usize::from(!core::mem::replace(&mut slot.dirty, true));
        Some(Rc::make_mut(&mut slot.page))
    }

    /// Keeps a page as it is on the disk, or one that is to get there.
    pub fn put(&mut self, page: Rc<Page>, dirty: bool) {
        let id = page.id;
        let slot = Slot { page, dirty, writing: false, used: true };
        let before = self.slots.insert(id, slot);
        self.dirty += usize::from(dirty);
        self.dirty -= usize::from(before.is_some_and(|slot| slot.dirty));
        // Twice round: once to take the marks of use away.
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

    /// Begins to write all dirty pages as they are now, and gives the changes that put them into their places.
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

    /// What was to be written is in its places.
    pub fn end(&mut self) {
        self.slots.values_mut().for_each(|slot| slot.writing = false);
        self.writing = 0;
    }
}
