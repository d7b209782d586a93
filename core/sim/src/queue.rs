//! The event queue: a 4-ary heap of packed `(time, sequence, slot)` keys over a slab.
//!
//! Most new items are messages that are due within milliseconds, but most items in the queue at any
//! moment are distant timeouts. Items due soon bypass the heap through a short sorted vector.
//!
//! Hot paths index slices because `Vec` indexing is not inlined in size-optimized builds.

use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// A priority queue by due time; ties are FIFO.
#[derive(Clone, Debug)]
pub struct EventQueue<T> {
    /// A key packs, from the top: 64 bits of due time, a 32-bit sequence number and a 32-bit index
    /// into `slab`.
    heap: Vec<u128>,
    /// Keys due soon, which bypass the heap. Sorted in descending order.
    near: Vec<u128>,
    /// Items due before this time may go into `near`. They go to the heap if `near` is full.
    horizon: Time,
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
        let key = u128::from(due.0) << 64 | u128::from(self.next_seq) << 32 | u128::from(slot);
        self.next_seq = self.next_seq.wrapping_add(1);
        if due >= self.horizon || self.near.len() >= MAX_NEAR_KEYS {
            self.heap.push(key);
            return self.sift_up(self.heap.len() - 1);
        }
        let mut index = self.near.len();
        self.near.push(key);
        let near = self.near.as_mut_slice();
        while index > 0 && (near[index - 1] >> 64) as u64 <= due.0 {
            near[index] = near[index - 1];
            index -= 1;
        }
        near[index] = key;
    }

    #[must_use]
    pub fn next_due(&self) -> Option<Time> {
        let time = |key: &u128| Time((key >> 64) as u64);
        Time::earlier(self.near.last().map(time), self.heap.first().map(time))
    }

    #[inline]
    pub fn pop(&mut self) -> Option<(Time, T)> {
        let key = match (self.near.last(), self.heap.first()) {
            (near, Some(&heap_min)) if near.is_none_or(|near| heap_min < *near) => {
                let last = self.heap.pop()?;
                if !self.heap.is_empty() {
                    self.sift_down(last);
                }
                heap_min
            }
            _ => self.near.pop()?,
        };
        self.horizon = Time((key >> 64) as u64) + NEAR_WINDOW;
        let slot = key as u32;
        self.free_slots.push(slot);
        let item = self.slab.as_mut_slice()[slot as usize].take()?;
        Some((Time((key >> 64) as u64), item))
    }

    #[must_use]
    pub fn sorted(&self) -> Vec<(Time, &T)> {
        let mut keys = self.near.clone();
        keys.extend_from_slice(&self.heap);
        keys.sort_unstable();
        keys.iter()
            .filter_map(|key| {
                let item = self.slab[*key as u32 as usize].as_ref()?;
                Some((Time((key >> 64) as u64), item))
            })
            .collect()
    }

    /// Iterates in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = (Time, &T)> {
        self.near.iter().chain(&self.heap).filter_map(|key| {
            let item = self.slab[*key as u32 as usize].as_ref()?;
            Some((Time((key >> 64) as u64), item))
        })
    }

    /// Removes the earliest item that matches `predicate`.
    pub fn remove_first(
        &mut self,
        mut predicate: impl FnMut(Time, &T) -> bool,
    ) -> Option<(Time, T)> {
        self.heap.append(&mut self.near);
        // A sorted list is a heap.
        self.heap.sort_unstable();
        let index = self.heap.iter().position(|key| {
            self.slab[*key as u32 as usize]
                .as_ref()
                .is_some_and(|item| predicate(Time((key >> 64) as u64), item))
        })?;
        let key = self.heap.remove(index);
        self.free_slots.push(key as u32);
        let item = self.slab[key as u32 as usize].take()?;
        Some((Time((key >> 64) as u64), item))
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
    fn sift_down(&mut self, key: u128) {
        let heap = self.heap.as_mut_slice();
        let mut index = 0;
        let len = heap.len();
        loop {
            let first_child = index * ARITY + 1;
            if first_child >= len {
                break;
            }
            let (min_child, min_key) = match heap.get(first_child..first_child + ARITY) {
                // A pairwise tournament compiles to branchless code.
                Some(&[a, b, c, d]) => {
                    let left = if b < a { (first_child + 1, b) } else { (first_child, a) };
                    let right = if d < c { (first_child + 3, d) } else { (first_child + 2, c) };
                    if right.1 < left.1 { right } else { left }
                }
                _ => {
                    let mut best = (first_child, heap[first_child]);
                    let mut other = first_child + 1;
                    while other < len {
                        if heap[other] < best.1 {
                            best = (other, heap[other]);
                        }
                        other += 1;
                    }
                    best
                }
            };
            if key <= min_key {
                break;
            }
            heap[index] = min_key;
            index = min_child;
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
        while let Some((due, number)) = queue.pop() {
            assert!((due, number) >= last, "{due:?} {number} after {last:?}");
            last = (due, number);
        }
    }

    #[test]
    fn matches_sorted_list() {
        let (mut rng, mut now) = (Rng::derive(1, 2), Time::ZERO);
        let (mut queue, mut list) = (EventQueue::default(), Vec::new());
        let mut near_was_full = false;
        for number in 0..5_000_u64 {
            // Alternate between growing and draining.
            if rng.bernoulli(if number % 400 < 200 { 80 * PERCENT } else { 20 * PERCENT }) {
                let due = now + Duration::millis(rng.below(16));
                queue.push(due, number);
                list.insert(list.partition_point(|it| *it < (due, number)), (due, number));
            } else if number % 97 == 0 {
                // Occasionally remove an arbitrary item instead of the earliest.
                let index = list.iter().position(|(_, item)| item % 3 == 0);
                assert_eq!(
                    queue.remove_first(|_, it| it % 3 == 0),
                    index.map(|index| list.remove(index))
                );
            } else {
                now = queue.next_due().unwrap_or(now);
                assert_eq!(queue.pop(), (!list.is_empty()).then(|| list.remove(0)));
            }
            assert_eq!(queue.next_due(), list.first().map(|(due, _)| *due));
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
        assert_eq!(queue.remove_first(|_, number| number % 4 == 0), Some((Time(4), 4)));
        let rest: Vec<u64> = core::iter::from_fn(|| queue.pop()).map(|(_, n)| n).collect();
        assert_eq!(rest, [1, 3, 5, 8, 9]);
    }
}
