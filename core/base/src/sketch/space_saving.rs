//! The Space-Saving top-k algorithm (Metwally, Agrawal and El Abbadi, 2005).
//!
//! The task is to find the most frequent keys of a stream with only k counters. A tracked key
//! increments its counter. Once all counters are in use, an untracked key takes over the smallest
//! one and inherits its count, because it may have occurred that often while it was not tracked. A
//! count is thus too high by at most the inherited amount, and every key with more than 1/k of the
//! stream is tracked.
//!
//! For example, two counters hold a = 3 and b = 1 after `a a a b`. If `c` comes next, it replaces
//! `b` with a count of 2, of which 1 may be error.
//!
//! A hash table finds the counter of a key, and a min-heap finds the smallest counter.

use super::counter_index::CounterIndex;
use alloc::string::String;
use alloc::vec::Vec;

/// A tracked key with its counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeavyHitter {
    pub key: String,
    /// Upper bound on the key's frequency.
    pub count: u64,
    /// The most by which `count` can be too high: the count inherited from the evicted key.
    pub max_error: u64,
}

/// The approximately most frequent keys of a stream.
#[derive(Clone, Debug)]
pub struct SpaceSaving {
    /// The number of counters, k.
    capacity: usize,
    total: u64,
    /// A counter never moves, so its index serves as its ID.
    counters: Vec<HeavyHitter>,
    /// The hash of each counter's key, parallel to `counters`.
    hashes: Vec<u64>,
    /// A binary min-heap of the counters, by count.
    heap: Vec<HeapEntry>,
    /// Each counter's position in `heap`.
    heap_positions: Vec<u32>,
    index: CounterIndex,
}

/// A counter's ID with a copy of its count, which saves a lookup in each comparison.
#[derive(Clone, Copy, Debug)]
struct HeapEntry {
    count: u64,
    counter_id: u32,
}

const COUNTERS_MAX: usize = 65_536;

impl SpaceSaving {
    #[must_use]
    pub fn new(counters: usize) -> Self {
        Self {
            capacity: counters.clamp(1, COUNTERS_MAX),
            total: 0,
            counters: Vec::new(),
            hashes: Vec::new(),
            heap: Vec::new(),
            heap_positions: Vec::new(),
            index: CounterIndex::new(counters.clamp(1, COUNTERS_MAX)),
        }
    }

    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// Counts `weight` occurrences of `key`. Keys are identified by `hash` alone.
    pub fn add(&mut self, hash: u64, key: &str, weight: u64) {
        self.total = self.total.saturating_add(weight);
        if let Some(counter_id) = self.index.get(hash, &self.hashes) {
            let counter = &mut self.counters[counter_id as usize];
            counter.count = counter.count.saturating_add(weight);
            let entry = HeapEntry { count: counter.count, counter_id };
            self.sift_down(self.heap_positions[counter_id as usize] as usize, entry);
            return;
        }
        let counter_id = if self.counters.len() < self.capacity {
            self.add_counter(hash, key, weight)
        } else {
            self.replace_smallest(hash, key, weight)
        };
        self.index.insert(hash, counter_id, &self.hashes);
    }

    /// Gives `key` an unused counter, and returns its ID.
    fn add_counter(&mut self, hash: u64, key: &str, weight: u64) -> u32 {
        let counter_id = self.counters.len() as u32;
        self.counters.push(HeavyHitter { key: key.into(), count: weight, max_error: 0 });
        self.hashes.push(hash);
        self.heap_positions.push(self.heap.len() as u32);
        self.heap.push(HeapEntry { count: weight, counter_id });
        self.sift_up(self.heap.len() - 1);
        counter_id
    }

    /// Evicts the key with the smallest count, gives its counter to `key`, and returns its ID.
    fn replace_smallest(&mut self, hash: u64, key: &str, weight: u64) -> u32 {
        let counter_id = self.heap[0].counter_id;
        let counter = &mut self.counters[counter_id as usize];
        // Reuse the allocation: evictions dominate in long-tailed streams.
        counter.key.clear();
        counter.key.push_str(key);
        counter.max_error = counter.count;
        counter.count = counter.count.saturating_add(weight);
        let entry = HeapEntry { count: counter.count, counter_id };
        self.index.remove(self.hashes[counter_id as usize], &self.hashes);
        self.hashes[counter_id as usize] = hash;
        self.sift_down(0, entry);
        counter_id
    }

    /// The most frequent keys, by descending count and then by key.
    #[must_use]
    pub fn top(&self, limit: usize) -> Vec<&HeavyHitter> {
        let mut all: Vec<&HeavyHitter> = self.counters.iter().collect();
        all.sort_by(|left, right| right.count.cmp(&left.count).then(left.key.cmp(&right.key)));
        all.truncate(limit);
        all
    }

    fn sift_up(&mut self, mut node: usize) {
        while node > 0 && self.heap[node].count < self.heap[(node - 1) / 2].count {
            let parent = (node - 1) / 2;
            self.heap.swap(node, parent);
            self.heap_positions[self.heap[node].counter_id as usize] = node as u32;
            self.heap_positions[self.heap[parent].counter_id as usize] = parent as u32;
            node = parent;
        }
    }

    /// Replaces the heap element at `node` by `entry`, and restores the order.
    fn sift_down(&mut self, mut node: usize, entry: HeapEntry) {
        let (heap, positions) = (&mut self.heap[..], &mut self.heap_positions[..]);
        loop {
            let mut smaller_child = 2 * node + 1;
            if smaller_child >= heap.len() {
                break;
            }
            if smaller_child + 1 < heap.len()
                && heap[smaller_child + 1].count < heap[smaller_child].count
            {
                smaller_child += 1;
            }
            if entry.count <= heap[smaller_child].count {
                break;
            }
            heap[node] = heap[smaller_child];
            positions[heap[node].counter_id as usize] = node as u32;
            node = smaller_child;
        }
        heap[node] = entry;
        positions[entry.counter_id as usize] = node as u32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;
    // Used here only as a 64-bit string hash.
    use crate::hash::ring_position;
    use alloc::collections::BTreeMap;
    use alloc::format;

    #[test]
    fn never_underestimates_and_tracks_all_heavy_hitters() {
        let mut rng = Rng::derive(3, 1);
        let mut sketch = SpaceSaving::new(50);
        let mut exact_counts: BTreeMap<u64, u64> = BTreeMap::new();
        for _ in 0..20_000 {
            // The product of two uniform numbers is skewed toward small values.
            let key = rng.below(100) * rng.below(30);
            *exact_counts.entry(key).or_default() += 1;
            let text = format!("{key}");
            sketch.add(ring_position(&text), &text, 1);
        }
        assert_eq!(sketch.total(), 20_000);
        assert_eq!(sketch.counters.iter().map(|counter| counter.count).sum::<u64>(), 20_000);
        for hitter in sketch.top(50) {
            let exact = exact_counts[&hitter.key.parse::<u64>().unwrap()];
            assert!(
                hitter.count - hitter.max_error <= exact && exact <= hitter.count,
                "{hitter:?} {exact}"
            );
            assert!(hitter.max_error <= 20_000 / 50); // Stream length / number of counters.
        }
        for (key, count) in exact_counts.iter().filter(|(_, count)| **count > 20_000 / 50) {
            let text = format!("{key}");
            assert!(
                sketch.top(50).iter().any(|hitter| *hitter.key == *text),
                "{key}, {count} times"
            );
        }
    }

    #[test]
    fn eviction_inherits_count_and_counts_are_exact_below_capacity() {
        // The capacity is clamped to one counter.
        let mut sketch = SpaceSaving::new(0);
        for key in ["a", "b", "b"] {
            sketch.add(ring_position(key), key, 1);
        }
        assert_eq!(sketch.top(9), [&HeavyHitter { key: "b".into(), count: 3, max_error: 1 }]);
        let mut sketch = SpaceSaving::new(8);
        for key in ["a", "b", "b", "c", "b"] {
            sketch.add(ring_position(key), key, 2);
        }
        let top: Vec<_> = sketch
            .top(2)
            .iter()
            .map(|hitter| (&*hitter.key, hitter.count, hitter.max_error))
            .collect();
        assert_eq!(top, [("b", 6, 0), ("a", 2, 0)]);
    }
}
