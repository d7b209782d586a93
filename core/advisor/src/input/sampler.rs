//! A uniform sample of a stream, bounded in items and in bytes.
//!
//! The length of the stream is not known in advance, so no sampling rate can be fixed. Instead,
//! each item draws a pseudorandom priority and stays while that is below a threshold. Whenever the
//! sample is too large, the threshold falls by an eighth and the items above it are evicted.
//!
//! For example, once the threshold has fallen to a tenth of its range, the sample holds about a
//! tenth of the items, early and late ones alike. Two samples merge by taking the lower threshold.
//!
//! The sample must not depend on the order of the stream, so a priority is a hash of the item's
//! content and not of its position. Equal items must still be sampled independently, or else a
//! frequent one would fill the sample or be missing from it. The hash therefore includes the number
//! of the copy. In any order, three copies of `x` draw the priorities of `(x, 1)`, `(x, 2)` and
//! `(x, 3)`. The threshold falls in fixed steps, so it also ends at the same value in any order.
//!
//! To bound the memory, copies are counted only for the items that have occurred recently. If
//! an item returns after very many different ones, its numbers start again. Each copy then still
//! has the same chance, but the sample may vary with the order.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem::take;
use shardlab_base::hash::mix;

/// The copies of one item are counted for each this many bytes that the sample may have. The counts
/// thus take at most about as much memory as the sample.
const SAMPLE_BYTES_PER_COUNT: usize = 64;

/// The sampled items of a stream, in the order of their insertion.
pub(super) struct Sampler<T> {
    entries: Vec<Entry<T>>,
    /// Only items with a lower priority are in the sample. The threshold never rises.
    threshold: u64,
    copies: CopyCounts,
    /// The total size of the entries.
    bytes: usize,
    max_items: usize,
    max_bytes: usize,
}

struct Entry<T> {
    priority: u64,
    bytes: usize,
    item: T,
}

/// The number of times that each recent item has occurred, by the hash of its content.
#[derive(Default)]
struct CopyCounts {
    current: BTreeMap<u64, u64>,
    /// The former `current`, less the items that have occurred since.
    previous: BTreeMap<u64, u64>,
}

impl CopyCounts {
    /// Counts a copy and returns its number. An item is remembered for at least `window` different
    /// items after its latest copy.
    fn count(&mut self, content_hash: u64, window: usize) -> u64 {
        if self.current.len() >= window {
            self.previous = take(&mut self.current);
        }
        let earlier_copies = || self.previous.remove(&content_hash).unwrap_or(0);
        let copies = self.current.entry(content_hash).or_insert_with(earlier_copies);
        *copies += 1;
        *copies
    }
}

impl<T> Sampler<T> {
    pub(super) fn new(max_items: usize, max_bytes: usize) -> Self {
        let copies = CopyCounts::default();
        Self { entries: Vec::new(), threshold: u64::MAX, copies, bytes: 0, max_items, max_bytes }
    }

    /// Draws the priority of the next item, to be passed to `insert`. Returns `None` if the item is
    /// not sampled, which saves the caller from building it.
    pub(super) fn draw(&mut self, content_hash: u64) -> Option<u64> {
        let window = (self.max_bytes / SAMPLE_BYTES_PER_COUNT).max(self.max_items);
        let copy = self.copies.count(content_hash, window);
        let priority = mix(mix(content_hash) ^ copy);
        (priority < self.threshold).then_some(priority)
    }

    /// Adds an item of the size `bytes`, unless the threshold has since fallen below its priority
    /// or the item alone exceeds the byte limit.
    pub(super) fn insert(&mut self, priority: u64, bytes: usize, item: T) {
        if priority < self.threshold && bytes <= self.max_bytes {
            self.entries.push(Entry { priority, bytes, item });
            self.bytes += bytes;
            self.shrink_to(self.max_bytes);
        }
    }

    /// Sets the byte limit, and evicts items until both limits hold.
    pub(super) fn shrink_to(&mut self, max_bytes: usize) {
        self.max_bytes = max_bytes;
        while self.entries.len() > self.max_items || self.bytes > max_bytes {
            self.lower_threshold(self.threshold / 8 * 7);
        }
    }

    fn lower_threshold(&mut self, threshold: u64) {
        self.threshold = self.threshold.min(threshold);
        self.entries.retain(|entry| entry.priority < threshold);
        self.bytes = self.entries.iter().map(|entry| entry.bytes).sum();
    }

    /// Merges `other` into this sample, converting its items. The result samples both streams at
    /// the same rate.
    pub(super) fn append(&mut self, other: Self, mut convert: impl FnMut(T) -> T) {
        self.lower_threshold(other.threshold);
        for Entry { priority, bytes, item } in other.entries {
            self.insert(priority, bytes, convert(item));
        }
    }

    pub(super) fn items(&self) -> impl Iterator<Item = &T> {
        self.entries.iter().map(|entry| &entry.item)
    }

    pub(super) fn into_items(self) -> Vec<T> {
        self.entries.into_iter().map(|entry| entry.item).collect()
    }
}
