//! Divides measurements into time buckets, in bounded memory and without knowing the run's end.
//!
//! [`TimeBuckets`] starts with narrow buckets. Whenever the run outgrows their fixed number, they
//! merge in pairs, which doubles their width. For example, 320 buckets of 125 ms cover 40 s. The
//! first measurement after that leaves 160 buckets of 250 ms, and room for another 40 s.
//!
//! Wide buckets hide short incidents, so [`RecentBuckets`] makes the opposite trade: its buckets
//! keep their width, and old ones are forgotten.
//!
//! Invariant: the width that [`TimeBuckets::until`] uses depends only on the time asked for. Series
//! of the same type therefore line up, even if one of them has been idle for a long time.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// 1/320 s, which suits the runs of a few hundred milliseconds that many lessons have.
pub const MIN_BUCKET_WIDTH: Duration = Duration::micros(3_125);
/// The width of all [`RecentBuckets`].
pub const RECENT_BUCKET_WIDTH: Duration = Duration::millis(250);
/// The number of buckets that a write copies if a checkpoint shares them.
const CHUNK_LEN: usize = 16;

/// How many buckets of `width` merge into one. Widths should reach whole seconds by doubling, but
/// the narrowest such width in whole microseconds is 1/64 s. The initial buckets are a fifth of
/// that, so the first merge takes five and all later ones take two.
fn merge_factor(width: Duration) -> u64 {
    if width == MIN_BUCKET_WIDTH { 5 } else { 2 }
}

/// Measurements that can be combined. The default value stands for no measurements.
pub trait Merge: Clone + Default {
    /// Adds `other` to this value. If they cover different times, `other` is the later one.
    fn merge(&mut self, other: &Self);

    /// The initial value of the next bucket. A gauge overrides this to carry its value over.
    #[must_use]
    fn successor(&self) -> Self {
        Self::default()
    }
}

impl Merge for u64 {
    fn merge(&mut self, other: &Self) {
        *self += other;
    }
}

impl<K: Ord + Clone, V: Merge> Merge for BTreeMap<K, V> {
    fn merge(&mut self, other: &Self) {
        for (key, value) in other {
            self.entry(key.clone()).or_default().merge(value);
        }
    }
}

/// Large buckets are worth sharing one by one.
impl<B: Merge> Merge for Rc<B> {
    fn merge(&mut self, other: &Self) {
        B::merge(Self::make_mut(self), other);
    }

    fn successor(&self) -> Self {
        Self::new(B::successor(self))
    }
}

/// Up to `CAPACITY` buckets of equal width, starting at time zero. A measurement at exactly
/// `CAPACITY * width` goes into one extra bucket. Otherwise, a run that ends at that instant would
/// lose half of its resolution to its last event.
#[derive(Clone, Debug)]
pub struct TimeBuckets<B, const CAPACITY: usize> {
    width: Duration,
    /// All chunks but the last have `CHUNK_LEN` buckets, and none is empty.
    chunks: Vec<Rc<Vec<B>>>,
}

impl<B, const CAPACITY: usize> Default for TimeBuckets<B, CAPACITY> {
    fn default() -> Self {
        Self::new(MIN_BUCKET_WIDTH)
    }
}

impl<B, const CAPACITY: usize> TimeBuckets<B, CAPACITY> {
    /// `initial_width` must not be zero.
    #[must_use]
    pub fn new(initial_width: Duration) -> Self {
        Self { width: initial_width, chunks: Vec::new() }
    }

    #[must_use]
    pub fn width(&self) -> Duration {
        self.width
    }

    /// The width that the buckets need in order to reach `time`.
    #[must_use]
    pub fn width_at(&self, time: Time) -> Duration {
        let mut width = self.width;
        while width.0.saturating_mul(CAPACITY as u64) < time.0 {
            width = Duration(width.0 * merge_factor(width));
        }
        width
    }

    /// The index of the bucket that contains `time`, which may lie beyond the last one.
    #[must_use]
    pub fn index_at(&self, time: Time) -> usize {
        (time.0 / self.width.0) as usize
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK_LEN + last.len())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &B> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }
}

impl<B: Merge, const CAPACITY: usize> TimeBuckets<B, CAPACITY> {
    /// The bucket that contains `time`, which is created if necessary.
    #[inline]
    pub fn bucket_mut(&mut self, time: Time) -> &mut B {
        let mut index = self.index_at(time);
        if index >= self.len().min(CAPACITY) {
            self.extend_to(time);
            index = self.index_at(time);
        }
        &mut Rc::make_mut(&mut self.chunks[index / CHUNK_LEN])[index % CHUNK_LEN]
    }

    /// Appends buckets until one contains `time`.
    pub fn extend_to(&mut self, time: Time) {
        self.coarsen(time);
        for _ in self.len()..=self.index_at(time) {
            let last = self.chunks.last().and_then(|chunk| chunk.last());
            let next = last.map_or_else(B::default, B::successor);
            self.push(next);
        }
    }

    /// Merges neighboring buckets until `CAPACITY` of them would reach `time`.
    pub fn coarsen(&mut self, time: Time) {
        while self.width < self.width_at(time) {
            let factor = merge_factor(self.width);
            let wide = Self::new(Duration(self.width.0 * factor));
            let narrow = core::mem::replace(self, wide);
            let mut buckets = narrow.iter();
            while let Some(first) = buckets.next() {
                let mut merged = first.clone();
                for later in buckets.by_ref().take(factor as usize - 1) {
                    merged.merge(later);
                }
                self.push(merged);
            }
        }
    }

    /// The buckets of width `width_at(now)` from zero to `now`, including idle ones at the end.
    /// `now` must not precede any measurement.
    #[must_use]
    pub fn until(&self, now: Time) -> Vec<B> {
        let mut extended = self.clone();
        extended.extend_to(now);
        let mut buckets: Vec<B> = extended.iter().cloned().collect();
        // A bucket that only begins at `now` is nearly empty and would look like an outage, so it
        // is merged into its predecessor.
        let count = now.0.div_ceil(extended.width.0).max(1) as usize;
        for instant in buckets.split_off(count) {
            buckets[count - 1].merge(&instant);
        }
        buckets
    }

    fn push(&mut self, bucket: B) {
        match self.chunks.last_mut().filter(|chunk| chunk.len() < CHUNK_LEN) {
            Some(chunk) => Rc::make_mut(chunk).push(bucket),
            None => self.chunks.push(Rc::new(alloc::vec![bucket])),
        }
    }
}

/// Makes the last of the `totals`, whose bucket has elapsed only until `now`, comparable with the
/// others. The missing share is taken from the preceding bucket. Extrapolating instead would turn
/// one operation in a bucket's first microsecond into a million per second.
pub fn fill_last_bucket(totals: &mut [f64], width: Duration, now: Time) {
    let missing = Time(totals.len() as u64 * width.0).since(now);
    if let [.., previous, last] = totals {
        *last += *previous * missing.0 as f64 / width.0 as f64;
    }
}

/// The start of the bucket of [`RecentBuckets`] that contains `time`.
#[must_use]
pub fn recent_bucket_start(time: Time) -> Time {
    Time(time.0 - time.0 % RECENT_BUCKET_WIDTH.0)
}

/// A sliding window of buckets that are `RECENT_BUCKET_WIDTH` wide.
#[derive(Clone, Debug, Default)]
pub struct RecentBuckets<B> {
    /// The buckets that have measurements, with their start times. Oldest first.
    buckets: VecDeque<(Time, B)>,
}

impl<B: Default> RecentBuckets<B> {
    /// The bucket that contains `now`. Buckets that ended more than `retention` ago are forgotten.
    pub fn bucket_mut(&mut self, now: Time, retention: Duration) -> &mut B {
        let start = recent_bucket_start(now);
        if self.buckets.back().is_none_or(|(latest, _)| *latest < start) {
            let keep_from = recent_bucket_start(now - retention);
            while self.buckets.front().is_some_and(|(oldest, _)| *oldest < keep_from) {
                self.buckets.pop_front();
            }
            self.buckets.push_back((start, B::default()));
        }
        let last = self.buckets.len() - 1;
        &mut self.buckets[last].1
    }

    /// The buckets that start at or after `from`, with their start times.
    pub fn since(&self, from: Time) -> impl Iterator<Item = &(Time, B)> {
        self.buckets.iter().filter(move |(start, _)| *start >= from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_totals_and_leaves_clones_alone() {
        let mut counts = TimeBuckets::<u64, 40>::new(Duration(1));
        *counts.bucket_mut(Time::ZERO) += 1;
        let checkpoint = counts.clone();
        for micros in 1..1_280 {
            *counts.bucket_mut(Time(micros)) += 1;
            assert!(counts.len() <= 41);
        }
        assert_eq!(counts.until(Time(1_280)), [32; 40]);
        let idle = checkpoint.until(Time(1_280));
        assert_eq!((idle.len(), idle.iter().sum::<u64>()), (40, 1));
    }

    #[test]
    fn final_instant_joins_the_last_bucket() {
        let mut counts = TimeBuckets::<u64, 4>::new(Duration(10));
        *counts.bucket_mut(Time(40)) += 1;
        assert_eq!(counts.until(Time(40)), [0, 0, 0, 1]);
        assert_eq!(counts.until(Time(41)), [0, 0, 1]);
    }

    #[test]
    fn partial_bucket_shows_a_steady_rate() {
        let mut totals = [8.0, 8.0, 2.0];
        fill_last_bucket(&mut totals, Duration(100), Time(225));
        assert_eq!(totals, [8.0; 3]);
    }
}
