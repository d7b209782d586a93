//! The hash table with which [`SpaceSaving`](super::SpaceSaving) finds the counter of a key.
//!
//! A `no_std` crate has no `HashMap`, and this table never has to grow, since the number of
//! counters is fixed. It uses linear probing: an entry goes to its *ideal slot*, which the low bits
//! of its hash select, or else to the next empty one. A lookup stops at the first empty slot.
//!
//! A removal must therefore leave no gap. For example, if `a` and `b` both have the ideal slot 3
//! and occupy slots 3 and 4, removing `a` moves `b` to slot 3.

use alloc::vec::Vec;

/// A linear-probing hash table from a key's hash to its counter. A slot holds the counter's ID plus
/// one, or 0 if it is empty.
///
/// The table stores no hashes. Its methods look them up in `hashes`, which is indexed by counter
/// ID. A counter must therefore be removed from the table before its hash is changed.
#[derive(Clone, Debug)]
pub(super) struct CounterIndex(Vec<u32>);

impl CounterIndex {
    /// Keeps the load factor at or below 1/4, so a search always reaches an empty slot. The length
    /// is a power of two, so masking with `len - 1` takes a remainder.
    pub(super) fn new(counters: usize) -> Self {
        Self(alloc::vec![0; (counters * 4).next_power_of_two()])
    }

    fn ideal_slot(&self, hash: u64) -> usize {
        hash as usize & (self.0.len() - 1)
    }

    fn next_slot(&self, slot: usize) -> usize {
        (slot + 1) & (self.0.len() - 1)
    }

    /// The slot holding `hash`, or the empty slot where it belongs.
    fn slot(&self, hash: u64, hashes: &[u64]) -> usize {
        let slots = &self.0[..];
        let mut slot = self.ideal_slot(hash);
        while slots[slot] > 0 && hashes[slots[slot] as usize - 1] != hash {
            slot = self.next_slot(slot);
        }
        slot
    }

    /// The ID of the counter that tracks `hash`.
    pub(super) fn get(&self, hash: u64, hashes: &[u64]) -> Option<u32> {
        self.0[self.slot(hash, hashes)].checked_sub(1)
    }

    pub(super) fn insert(&mut self, hash: u64, counter_id: u32, hashes: &[u64]) {
        let slot = self.slot(hash, hashes);
        self.0[slot] = counter_id + 1;
    }

    /// Removes `hash`, and shifts later entries back into the hole so that no tombstone is needed.
    pub(super) fn remove(&mut self, hash: u64, hashes: &[u64]) {
        let mut hole = self.slot(hash, hashes);
        let mut slot = self.next_slot(hole);
        self.0[hole] = 0;
        while self.0[slot] > 0 {
            let ideal_slot = self.ideal_slot(hashes[self.0[slot] as usize - 1]);
            let distance = |from: usize| slot.wrapping_sub(from) & (self.0.len() - 1);
            // Move the entry only if the hole lies on its probe path, so that lookups still find
            // it.
            if distance(ideal_slot) >= distance(hole) {
                self.0.swap(hole, slot);
                hole = slot;
            }
            slot = self.next_slot(slot);
        }
    }
}
