//! The event queue: a priority queue by due time, which every simulated event passes through.
//!
//! Items are large, so they stay in a slab while a 4-ary heap orders small keys. A key packs the
//! due time, a sequence number and the item's slot into one integer. One comparison therefore
//! orders two items by time and breaks a tie by insertion order, which keeps runs repeatable.
//!
//! Most new items are messages that are due within milliseconds, but most items in the queue at any
//! moment are distant timeouts. A message that is due in 1 ms, for example, would climb past all of
//! them to the top of the heap, only to be popped at once. Items due soon therefore go into a short
//! sorted vector instead, and `pop` takes the earlier of the two fronts.
//!
//! Hot paths index slices because `Vec` indexing is not inlined in size-optimized builds.

use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// From the top: 64 bits of due time, a 32-bit sequence number and a 32-bit index into the slab.
type Key = u128;

#[inline(always)]
fn pack_key(due: Time, seq: u32, slot: u32) -> Key {
    u128::from(due.0) << 64 | u128::from(seq) << 32 | u128::from(slot)
}

#[inline(always)]
fn due_of(key: Key) -> Time {
    Time((key >> 64) as u64)
}

#[inline(always)]
fn slot_of(key: Key) -> u32 {
    key as u32
}

/// A key with its position in the heap.
#[derive(Clone, Copy)]
struct HeapNode {
    index: usize,
    key: Key,
}

impl HeapNode {
    #[inline(always)]
    fn earlier(self, other: Self) -> Self {
        if other.key < self.key { other } else { self }
    }
}

/// An item of the queue, and the time at which it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timed<T> {
    pub due: Time,
    pub item: T,
}

/// A priority queue by due time; ties are FIFO.
#[derive(Clone, Debug)]
pub struct EventQueue<T> {
    /// A min-heap in which each node has `ARITY` children.
    heap: Vec<Key>,
    /// Keys due soon, which bypass the heap. Sorted in descending order, so the earliest is last.
    near: Vec<Key>,
    /// Items due before this time may go into `near`. They go to the heap if `near` is full.
    horizon: Time,
    /// The items. `free_slots` lists the positions that are `None`.
    slab: Vec<Option<T>>,
    free_slots: Vec<u32>,
    next_seq: u32,
}

/// A 4-ary heap has half the depth of a binary heap, and siblings share a cache line.
const ARITY: usize = 4;
/// How far `horizon` lies after the due time of the last popped item.
const NEAR_WINDOW: Duration = Duration::millis(8);
const MAX_NEAR_KEYS: usize = 32;

impl<T> Default for EventQueue<T> {
    fn default() -> Self {
        Self {
            heap: Vec::new(),
            near: Vec::new(),
            horizon: Time::ZERO,
            slab: Vec::new(),
            free_slots: Vec::new(),
            next_seq: 0,
        }
    }
}

impl<T> EventQueue<T> {
    #[inline]
    pub fn push(&mut self, due: Time, item: T) {
        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.slab.push(None);
            (self.slab.len() - 1) as u32
        });
        // The slot is empty, so this always inserts.
        self.slab.as_mut_slice()[slot as usize].get_or_insert(item);
        self.insert_key(due, slot);
    }

    fn insert_key(&mut self, due: Time, slot: u32) {
        let key = pack_key(due, self.next_seq, slot);
        self.next_seq = self.next_seq.wrapping_add(1);
        if due >= self.horizon || self.near.len() >= MAX_NEAR_KEYS {
            self.heap.push(key);
            return self.sift_up(self.heap.len() - 1);
        }
        // One step of insertion sort. The new key goes before those with the same time, so that it
        // is popped after them.
        let mut index = self.near.len();
        self.near.push(key);
        let near = self.near.as_mut_slice();
        while index > 0 && due_of(near[index - 1]) <= due {
            near[index] = near[index - 1];
            index -= 1;
        }
        near[index] = key;
    }

    /// The due time of the earliest item.
    #[must_use]
    pub fn next_due(&self) -> Option<Time> {
        let time = |key: &Key| due_of(*key);
        Time::earlier(self.near.last().map(time), self.heap.first().map(time))
    }

    /// Removes the earliest item, and returns it with its due time.
    #[inline]
    pub fn pop(&mut self) -> Option<Timed<T>> {
        let is_heap_earlier = self
            .heap
            .first()
            .is_some_and(|heap_min| self.near.last().is_none_or(|near_min| heap_min < near_min));
        let key = if is_heap_earlier { self.pop_heap()? } else { self.near.pop()? };
        self.horizon = due_of(key) + NEAR_WINDOW;
        self.take_item(key)
    }

    /// Removes the root of the heap.
    #[inline(always)]
    fn pop_heap(&mut self) -> Option<Key> {
        let root = *self.heap.first()?;
        let last = self.heap.pop()?;
        if !self.heap.is_empty() {
            self.sift_down(last);
        }
        Some(root)
    }

    /// Frees the slot of a key that has been removed, and returns its item with the due time.
    #[inline(always)]
    fn take_item(&mut self, key: Key) -> Option<Timed<T>> {
        self.free_slots.push(slot_of(key));
        let item = self.slab.as_mut_slice()[slot_of(key) as usize].take()?;
        Some(Timed { due: due_of(key), item })
    }

    fn item(&self, key: Key) -> Option<Timed<&T>> {
        let item = self.slab[slot_of(key) as usize].as_ref()?;
        Some(Timed { due: due_of(key), item })
    }

    /// All items, in the order in which they would be popped.
    #[must_use]
    pub fn sorted(&self) -> Vec<Timed<&T>> {
        let mut keys = self.near.clone();
        keys.extend_from_slice(&self.heap);
        keys.sort_unstable();
        keys.iter().filter_map(|key| self.item(*key)).collect()
    }

    /// Iterates in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = Timed<&T>> {
        self.near.iter().chain(&self.heap).filter_map(|key| self.item(*key))
    }

    /// Removes the earliest item that matches `predicate`, which sees the items in order of time.
    pub fn remove_first(
        &mut self,
        mut predicate: impl FnMut(Time, &T) -> bool,
    ) -> Option<Timed<T>> {
        self.heap.append(&mut self.near);
        // A sorted list is a valid heap, and remains one when any element is removed.
        self.heap.sort_unstable();
        let is_match =
            |key: &Key| self.item(*key).is_some_and(|Timed { due, item }| predicate(due, item));
        let index = self.heap.iter().position(is_match)?;
        let key = self.heap.remove(index);
        self.take_item(key)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.heap.len() + self.near.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn sift_up(&mut self, mut index: usize) {
        let heap = self.heap.as_mut_slice();
        let key = heap[index];
        while index > 0 {
            let parent = (index - 1) / ARITY;
            if heap[parent] <= key {
                break;
            }
            heap[index] = heap[parent];
            index = parent;
        }
        heap[index] = key;
    }

    /// Replaces the root with `key` and restores the heap order.
    fn sift_down(&mut self, key: Key) {
        let heap = self.heap.as_mut_slice();
        let mut index = 0;
        let len = heap.len();
        loop {
            let first_child = index * ARITY + 1;
            if first_child >= len {
                break;
            }
            let child = |offset: usize, key: Key| HeapNode { index: first_child + offset, key };
            let earliest = match heap.get(first_child..first_child + ARITY) {
                // A pairwise tournament compiles to branchless code.
                Some(&[a, b, c, d]) => {
                    let left = child(0, a).earlier(child(1, b));
                    let right = child(2, c).earlier(child(3, d));
                    left.earlier(right)
                }
                // The last parent may have fewer children.
                _ => {
                    let mut earliest = child(0, heap[first_child]);
                    let mut offset = 1;
                    while first_child + offset < len {
                        earliest = earliest.earlier(child(offset, heap[first_child + offset]));
                        offset += 1;
                    }
                    earliest
                }
            };
            if key <= earliest.key {
                break;
            }
            heap[index] = earliest.key;
            index = earliest.index;
        }
        heap[index] = key;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;

    /// One percent in parts per million, the unit of `Rng::bernoulli`.
    const PERCENT: u32 = 10_000;

    #[test]
    fn pops_by_time_then_fifo() {
        let mut rng = Rng::derive(/* seed */ 1, /* stream */ 1);
        let mut queue = EventQueue::default();
        for number in 0..2_000_u64 {
            queue.push(Time(rng.below(50)), number);
            if rng.bernoulli(30 * PERCENT) {
                let _ = queue.pop();
            }
        }
        let mut last = (Time::ZERO, 0);
        while let Some(Timed { due, item: number }) = queue.pop() {
            assert!((due, number) >= last, "{due:?} {number} after {last:?}");
            last = (due, number);
        }
    }

    #[test]
    fn matches_sorted_list() {
        let (mut rng, mut now) = (Rng::derive(1, 2), Time::ZERO);
        let (mut queue, mut list) = (EventQueue::default(), Vec::<Timed<u64>>::new());
        let mut near_was_full = false;
        for number in 0..5_000_u64 {
            // Alternate between growing and draining.
            if rng.bernoulli(if number % 400 < 200 { 80 * PERCENT } else { 20 * PERCENT }) {
                let due = now + Duration::millis(rng.below(16));
                queue.push(due, number);
                list.insert(
                    list.partition_point(|entry| entry.due <= due),
                    Timed { due, item: number },
                );
            } else if number % 97 == 0 {
                // Occasionally remove an arbitrary item instead of the earliest.
                let index = list.iter().position(|entry| entry.item % 3 == 0);
                assert_eq!(
                    queue.remove_first(|_, item| item % 3 == 0),
                    index.map(|index| list.remove(index))
                );
            } else {
                now = queue.next_due().unwrap_or(now);
                assert_eq!(queue.pop(), (!list.is_empty()).then(|| list.remove(0)));
            }
            assert_eq!(queue.next_due(), list.first().map(|entry| entry.due));
            assert_eq!((queue.len(), queue.iter().count()), (list.len(), list.len()));
            near_was_full |= queue.near.len() == MAX_NEAR_KEYS;
        }
        assert!(near_was_full);
    }

    #[test]
    fn remove_first_preserves_order() {
        let mut queue = EventQueue::default();
        for number in [5_u64, 3, 8, 4, 9, 1] {
            queue.push(Time(number), number);
        }
        assert_eq!(
            queue.remove_first(|_, number| number % 4 == 0),
            Some(Timed { due: Time(4), item: 4 })
        );
        let rest: Vec<u64> = core::iter::from_fn(|| queue.pop()).map(|entry| entry.item).collect();
        assert_eq!(rest, [1, 3, 5, 8, 9]);
    }
}
