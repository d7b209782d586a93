//! The LSM block cache.

use super::files::BlockAddr;
use alloc::collections::BTreeMap;

#[derive(Clone, Debug)]
struct Slot<V> {
    value: V,
    bytes: u64,
    referenced: bool,
}

/// A cache with CLOCK eviction and a capacity in bytes.
#[derive(Clone, Debug)]
pub struct BlockCache<V> {
    slots: BTreeMap<BlockAddr, Slot<V>>,
    clock_hand: BlockAddr,
    bytes: u64,
    capacity: u64,
}

impl<V> BlockCache<V> {
    #[must_use]
    pub fn new(capacity: u64) -> Self {
        Self { slots: BTreeMap::new(), clock_hand: BlockAddr::default(), bytes: 0, capacity }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn get(&mut self, addr: BlockAddr) -> Option<&V> {
        let slot = self.slots.get_mut(&addr)?;
        slot.referenced = true;
        Some(&slot.value)
    }

    pub fn put(&mut self, addr: BlockAddr, value: V, bytes: u64) {
        let replaced = self.slots.insert(addr, Slot { value, bytes, referenced: true });
        self.bytes += bytes;
        self.bytes -= replaced.map_or(0, |slot| slot.bytes);
        while self.bytes > self.capacity && self.slots.len() > 1 {
            let next =
                self.slots.range(self.clock_hand..).next().or_else(|| self.slots.first_key_value());
            let Some((&candidate, _)) = next else { return };
            self.clock_hand = BlockAddr { block: candidate.block.wrapping_add(1), ..candidate };
            let should_evict = match self.slots.get_mut(&candidate) {
                Some(slot) => !core::mem::take(&mut slot.referenced) && candidate != addr,
                None => false,
            };
            if should_evict {
                self.evict(candidate);
            }
        }
    }

    fn evict(&mut self, addr: BlockAddr) {
        self.bytes -= self.slots.remove(&addr).map_or(0, |slot| slot.bytes);
    }

    pub fn evict_file(&mut self, file: u32) {
        let next = |slots: &BTreeMap<BlockAddr, Slot<V>>| {
            let first = slots.range(BlockAddr { file, block: 0 }..).next().map(|(addr, _)| *addr);
            first.filter(|addr| addr.file == file)
        };
        while let Some(addr) = next(&self.slots) {
            self.evict(addr);
        }
    }
}
