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
    hand: BlockAddr,
    bytes: u64,
    capacity: u64,
}

impl<V> BlockCache<V> {
    #[must_use]
    pub fn new(capacity: u64) -> Self {
        Self { slots: BTreeMap::new(), hand: BlockAddr::default(), bytes: 0, capacity }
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
        let before = self.slots.insert(addr, Slot { value, bytes, referenced: true });
        self.bytes += bytes;
        self.bytes -= before.map_or(0, |slot| slot.bytes);
        while self.bytes > self.capacity && self.slots.len() > 1 {
            let next =
                self.slots.range(self.hand..).next().or_else(|| self.slots.first_key_value());
            let Some((&at, _)) = next else { return };
            self.hand = BlockAddr { block: at.block.wrapping_add(1), ..at };
            let should_evict = match self.slots.get_mut(&at) {
                Some(slot) => !core::mem::take(&mut slot.referenced) && at != addr,
                None => false,
            };
            if should_evict {
                self.evict(at);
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
