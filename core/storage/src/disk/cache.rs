//! The LSM tree's cache of data blocks, with CLOCK eviction.
//!
//! CLOCK approximates "least recently used" without reordering anything on a hit, which only sets
//! the block's *reference bit*. To make room, a *hand* moves over the blocks in a circle. It clears
//! each bit that is set, and evicts the first block whose bit is already clear. A block thus
//! survives if it is used at least once per revolution.
//!
//! For example, if the hand reaches A, whose bit is set, and then B, whose bit is clear, it clears
//! A's bit and evicts B. Unless A is used again, it is evicted when the hand returns.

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
    /// The hand is at the first cached block at or after this address.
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

    /// Caches a block of size `bytes`, and evicts others until the cache fits. The new block stays
    /// even if it alone exceeds the capacity.
    pub fn put(&mut self, addr: BlockAddr, value: V, bytes: u64) {
        let replaced = self.slots.insert(addr, Slot { value, bytes, referenced: true });
        self.bytes += bytes;
        self.bytes -= replaced.map_or(0, |slot| slot.bytes);
        while self.bytes > self.capacity && self.slots.len() > 1 {
            let next =
                self.slots.range(self.clock_hand..).next().or_else(|| self.slots.first_key_value());
            let Some((&candidate, _)) = next else { return };
            self.clock_hand = BlockAddr { block: candidate.block.wrapping_add(1), ..candidate };
            let Some(slot) = self.slots.get_mut(&candidate) else { return };
            let was_referenced = core::mem::take(&mut slot.referenced);
            if !was_referenced && candidate != addr {
                self.evict(candidate);
            }
        }
    }

    fn evict(&mut self, addr: BlockAddr) {
        self.bytes -= self.slots.remove(&addr).map_or(0, |slot| slot.bytes);
    }

    /// Drops the blocks of a file that is being deleted.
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
