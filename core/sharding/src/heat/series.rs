//! The load that a lab records for a heat map, by key and time. The parent module defines the
//! terms.

use super::Merge;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::ops::Range;
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::TimeBuckets;

/// The width of a bucket, unless its series has been coarsened.
pub const INITIAL_BUCKET_WIDTH: Duration = Duration::millis(250);

/// The cells of one interval of time. A key without load has none.
pub type Bucket<K, C> = BTreeMap<K, C>;

/// Cells of type `C` for keys of type `K`, in buckets of equal width that start at time zero.
/// Neighboring buckets merge when the run outgrows `CAPACITY` of them.
#[derive(Clone, Debug)]
pub struct HeatSeries<K, C, const CAPACITY: usize> {
    /// Every checkpoint of a run clones the series, and the clones share the finished buckets.
    buckets: TimeBuckets<Rc<Bucket<K, C>>, CAPACITY>,
}

impl<K, C, const CAPACITY: usize> Default for HeatSeries<K, C, CAPACITY> {
    fn default() -> Self {
        Self { buckets: TimeBuckets::new(INITIAL_BUCKET_WIDTH) }
    }
}

impl<K: Ord + Clone, C: Merge, const CAPACITY: usize> HeatSeries<K, C, CAPACITY> {
    #[must_use]
    pub fn bucket_width(&self) -> Duration {
        self.buckets.width()
    }

    /// The index of the bucket that contains `time`, which may lie beyond the last one.
    #[must_use]
    pub fn bucket_at(&self, time: Time) -> usize {
        self.buckets.index_at(time)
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
        self.buckets.extend_to(time);
    }

    /// The bucket that contains `time`, which is created if necessary.
    pub fn bucket_mut(&mut self, time: Time) -> &mut Bucket<K, C> {
        Rc::make_mut(self.buckets.bucket_mut(time))
    }

    /// The cell of `key` at `time`, which is created if necessary.
    pub fn cell_mut(&mut self, time: Time, key: K) -> &mut C {
        self.bucket_mut(time).entry(key).or_default()
    }

    /// Gives the buckets the width that they need in order to reach `now`, without adding any.
    pub fn coarsen(&mut self, now: Time) {
        self.buckets.coarsen(now);
    }
}
