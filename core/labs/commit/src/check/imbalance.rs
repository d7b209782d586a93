//! Measures the *imbalance*, which is the error in the total balance that a reader would see.
//! `BankMetrics` feeds the tracker from the trace, and the crate root defines the other terms.
//!
//! Shards apply a transfer at different moments, and only locks keep a reader from noticing. The
//! imbalance is therefore the sum of the applied legs of all transfers that no lock hides. For
//! example, a saga that has debited 30 and not yet credited it causes an imbalance of 30. Two-phase
//! commit causes none, because the reader would wait for the shard that is still prepared.

use crate::system::message::AttemptId;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// A transfer that some shards have locked or applied, and others have not finished.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PartialTransfer {
    /// Sum of the balance changes applied so far.
    pub(crate) net_delta: i64,
    /// Number of shards whose locks hide the partial state from readers.
    pub(crate) locked_shard_count: u32,
}

impl PartialTransfer {
    /// The error that this transfer causes in the total that a reader sees.
    fn visible_delta(self) -> i64 {
        if self.locked_shard_count == 0 { self.net_delta } else { 0 }
    }
}

/// Tracks how long readers would see a wrong total. The tracker follows trace events. If a shard
/// logs a balance change and crashes before tracing it, the change counts as unapplied until the
/// transfer ends and `retain_transfers` clears it.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImbalanceTracker {
    partials: BTreeMap<AttemptId, PartialTransfer>,
    /// Number of transfers that are visibly partial.
    visible_count: u32,
    /// The time up to which `elapsed_imbalanced` and `series` are complete.
    updated_at: Time,
    elapsed_imbalanced: Duration,
    /// Combined balance change of the visibly partial transfers.
    net_delta: i64,
    /// Money created or destroyed for good. It is read from node state, because a shard that loses
    /// a prepared transfer, and so never applies its part, emits no event.
    permanent_imbalance: u64,
    series: ImbalanceSeries,
}

/// Peak error of the observed total in each time bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImbalanceSeries {
    /// Buckets are `2^doublings` milliseconds wide.
    doublings: u32,
    pub peaks: Vec<u64>,
}

impl ImbalanceSeries {
    const MAX_BUCKETS: u64 = 128;

    #[must_use]
    pub fn bucket_width(&self) -> Duration {
        Duration(1_000 << self.doublings)
    }

    /// Records a constant error from the previous update until `at`.
    fn extend_to(&mut self, at: Time, imbalance: u64) {
        // Merge neighboring buckets until `at` fits, so that the series has a bounded size.
        while at.0 / self.bucket_width().0 >= Self::MAX_BUCKETS {
            self.doublings += 1;
            self.peaks =
                self.peaks.chunks(2).map(|pair| pair.iter().copied().fold(0, u64::max)).collect();
        }
        if let Some(last) = self.peaks.last_mut() {
            *last = imbalance.max(*last);
        }
        let count = (at.0 / self.bucket_width().0) as usize + 1;
        self.peaks.resize(count.max(self.peaks.len()), imbalance);
    }
}

impl ImbalanceTracker {
    /// Changes the record of one transfer, and accounts for any change in what readers see.
    pub(crate) fn update(
        &mut self,
        txn: AttemptId,
        at: Time,
        update: impl FnOnce(&mut PartialTransfer),
    ) {
        let partial = self.partials.entry(txn).or_default();
        let before = partial.visible_delta();
        update(partial);
        let after = partial.visible_delta();
        let is_finished = partial.net_delta == 0 && partial.locked_shard_count == 0;
        if is_finished {
            self.partials.remove(&txn);
        }
        if after != before {
            self.advance_to(at);
            self.net_delta += after - before;
            self.visible_count =
                self.visible_count + u32::from(after != 0) - u32::from(before != 0);
        }
    }

    pub(crate) fn has_partial_transfers(&self) -> bool {
        !self.partials.is_empty()
    }

    /// Forgets the partial transfers that readers can no longer see, or never could.
    pub(crate) fn retain_transfers(
        &mut self,
        at: Time,
        may_be_visible: impl Fn(AttemptId) -> bool,
    ) {
        let hidden: Vec<AttemptId> =
            self.partials.keys().copied().filter(|txn| !may_be_visible(*txn)).collect();
        for txn in hidden {
            self.update(txn, at, |partial| *partial = PartialTransfer::default());
        }
    }

    pub(crate) fn set_permanent_imbalance(&mut self, at: Time, imbalance: u64) {
        if imbalance != self.permanent_imbalance {
            self.advance_to(at);
            self.permanent_imbalance = imbalance;
        }
    }

    /// Whether the imbalance has changed since the run began.
    pub(crate) fn has_changed(&self) -> bool {
        self.updated_at > Time::ZERO
    }

    pub(crate) fn series_until(&self, now: Time) -> ImbalanceSeries {
        let mut series = self.series.clone();
        series.extend_to(now, self.magnitude());
        series
    }

    /// Records that the current imbalance has lasted until `at`.
    fn advance_to(&mut self, at: Time) {
        if at > self.updated_at {
            self.series.extend_to(at, self.magnitude());
            self.elapsed_imbalanced = self.imbalanced_time(at);
            self.updated_at = at;
        }
    }

    fn magnitude(&self) -> u64 {
        self.net_delta.unsigned_abs().max(self.permanent_imbalance)
    }

    pub(crate) fn imbalanced_time(&self, now: Time) -> Duration {
        let is_imbalanced = self.visible_count > 0 || self.permanent_imbalance > 0;
        self.elapsed_imbalanced
            + if is_imbalanced { now.since(self.updated_at) } else { Duration::ZERO }
    }
}
