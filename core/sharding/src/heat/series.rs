//! The load that a lab records for a heat map, by key and time. The parent module defines the
//! terms.

use super::Merge;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::{Duration, Time};

/// The width of a bucket, unless its series has been coarsened.
pub const INITIAL_BUCKET_WIDTH: Duration = Duration::millis(250);

/// The cells of one interval of time. A key without load has none.
pub type Bucket<K, C> = BTreeMap<K, C>;

/// Cells of type `C` for keys of type `K`, in buckets of equal width that start at time zero.
#[derive(Clone, Debug)]
pub struct HeatSeries<K, C> {
    /// Every checkpoint of a run clones the series, and the clones share the finished buckets.
    buckets: Vec<Rc<Bucket<K, C>>>,
    bucket_width: Duration,
}

impl<K, C> Default for HeatSeries<K, C> {
    fn default() -> Self {
        Self { buckets: Vec::new(), bucket_width: INITIAL_BUCKET_WIDTH }
    }
}

impl<K: Ord + Clone, C: Merge> HeatSeries<K, C> {
    #[must_use]
    pub fn bucket_width(&self) -> Duration {
        self.bucket_width
    }

    /// The index of the bucket that contains `time`, which may lie beyond the last one.
    #[must_use]
    pub fn bucket_at(&self, time: Time) -> usize {
        (time.0 / self.bucket_width.0) as usize
    }

    /// The number of buckets.
    #[must_use]
    pub fn len(&self) -> usize {
        self.buckets.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// The buckets with the given indices, as far as they exist.
    pub fn buckets(&self, indices: Range<usize>) -> impl Iterator<Item = &Bucket<K, C>> {
        self.buckets.iter().take(indices.end).skip(indices.start).map(Rc::as_ref)
    }

    /// The cells of the bucket that contains `time` and of all later ones, with their keys.
    pub fn cells_since(&self, time: Time) -> impl Iterator<Item = (&K, &C)> {
        self.buckets(self.bucket_at(time)..self.len()).flatten()
    }

    /// Appends empty buckets until one contains `time`.
    pub fn extend_to(&mut self, time: Time) {
        let length = self.len().max(self.bucket_at(time) + 1);
        self.buckets.resize_with(length, Rc::default);
    }

    /// The cell of `key` at `time`, which is created if necessary.
    pub fn cell_mut(&mut self, time: Time, key: K) -> &mut C {
        self.extend_to(time);
        let index = self.bucket_at(time);
        Rc::make_mut(&mut self.buckets[index]).entry(key).or_default()
    }

    /// Merges neighboring buckets, doubling their width, until `max_buckets` of them reach past
    /// `now`. A lab with large cells calls this to bound their memory in a long run.
    /// `max_buckets` must be at least 1.
    pub fn coarsen(&mut self, now: Time, max_buckets: usize) {
        while self.bucket_at(now) >= max_buckets {
            self.buckets = self.buckets.chunks(2).map(Self::merge_buckets).collect();
            self.bucket_width.0 *= 2;
        }
    }

    fn merge_buckets(buckets: &[Rc<Bucket<K, C>>]) -> Rc<Bucket<K, C>> {
        let mut merged = Bucket::<K, C>::new();
        for (key, cell) in buckets.iter().flat_map(Rc::as_ref) {
            merged.entry(key.clone()).or_default().merge(cell);
        }
        Rc::new(merged)
    }
}
