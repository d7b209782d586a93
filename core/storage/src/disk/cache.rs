//! The LSM block cache.

use super::files::Place;
use alloc::collections::BTreeMap;

#[derive(Clone, Debug)]
struct Slot<V> {
    value: V,
    bytes: u64,
    used: bool,
}

/// A cache with CLOCK eviction and a capacity in bytes.
#[derive(Clone, Debug)]
pub struct Cache<V> {
    slots: BTreeMap<Place, Slot<V>>,
    hand: Place,
    bytes: u64,
    room: u64,
}

impl<V> Cache<V> {
    #[must_use]
    pub fn new(room: u64) -> Self {
        Self { slots: BTreeMap::new(), hand: Place::default(), bytes: 0, room }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn get(&mut self, place: Place) -> Option<&V> {
        let slot = self.slots.get_mut(&place)?;
        slot.used = true;
        Some(&slot.value)
    }

    pub fn put(&mut self, place: Place, value: V, bytes: u64) {
        let before = self.slots.insert(place, Slot { value, bytes, used: true });
        self.bytes += bytes;
        self.bytes -= before.map_or(0, |slot| slot.bytes);
        while self.bytes > self.room && self.slots.len() > 1 {
            let next =
                self.slots.range(self.hand..).next().or_else(|| self.slots.first_key_value());
            let Some((&at, _)) = next else { return };
            self.hand = Place { block: at.block.wrapping_add(1), ..at };
            let goes = match self.slots.get_mut(&at) {
                Some(slot) => !core::mem::take(&mut slot.used) && at != place,
                None => false,
            };
            if goes {
                self.forget(at);
            }
        }
    }

    fn forget(&mut self, place: Place) {
        self.bytes -= self.slots.remove(&place).map_or(0, |slot| slot.bytes);
    }

    pub fn forget_file(&mut self, file: u32) {
        let next = |slots: &BTreeMap<Place, Slot<V>>| {
            let first = slots.range(Place { file, block: 0 }..).next().map(|(place, _)| *place);
            first.filter(|place| place.file == file)
        };
        while let Some(place) = next(&self.slots) {
            self.forget(place);
        }
    }
}
