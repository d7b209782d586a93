//! A uniform sample of a stream, bounded in items and in bytes.
//!
//! The length of the stream is not known in advance, so no sampling rate can be fixed. Instead,
//! each item draws a pseudorandom priority and stays while that is below a threshold. Whenever the
//! sample is too large, the threshold falls by an eighth and the items above it are evicted.
//!
//! For example, once the threshold has fallen to a tenth of its range, the sample holds about a
//! tenth of the items, early and late ones alike. Two samples merge by taking the lower threshold.
//!
//! Priorities are hashes of a counter, so the same stream always gives the same sample.

use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// The sampled items of a stream, in the order of their insertion.
pub(super) struct Sampler<T> {
    entries: Vec<Entry<T>>,
    /// Only items with a lower priority are in the sample. The threshold never rises.
    threshold: u64,
    /// The number of priorities drawn so far.
    draws: u64,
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

impl<T> Sampler<T> {
    pub(super) fn new(max_items: usize, max_bytes: usize) -> Self {
        Self { entries: Vec::new(), threshold: u64::MAX, draws: 0, bytes: 0, max_items, max_bytes }
    }

    /// Draws the priority of the next item, to be passed to `insert`. Returns `None` if the item is
    /// not sampled, which saves the caller from building it.
    pub(super) fn draw(&mut self) -> Option<u64> {
        self.draws += 1;
        let priority = mix(mix(self.draws));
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
