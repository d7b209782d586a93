//! Decides whether two adjacent regions (key ranges) may merge.
//!
//! A merge that produced a region near a split threshold would soon be undone. Both neighbours must
//! therefore be small and unchanged for a while, and together reach at most half of each threshold.
//! For example, if regions split at 100 requests per second, two with 30 each stay apart, whereas
//! two with 20 each may merge.

use shardlab_base::Duration;

/// The measurements of a region that decide whether it may merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegionStats {
    pub bytes: u64,
    /// Recent peak operations per second.
    pub load: u64,
    /// Time since the region last split or migrated to another Raft group. A migration that brings
    /// it to its neighbour's group for a merge does not count.
    pub since_change: Duration,
}

/// The thresholds for splitting and merging regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegionLimits {
    /// Larger regions are split.
    pub split_bytes: u64,
    /// A region with this many operations per second is split.
    pub split_load: u64,
    /// Larger regions are not merged.
    pub merge_bytes: u64,
    /// A region is not merged for this long after it has split or moved.
    pub cooldown: Duration,
}

/// The reason why two regions may not merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum MergeBlocker {
    Large = 0,
    Hot = 1,
    Cooldown = 2,
}

impl MergeBlocker {
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::Large => "the ranges are too large",
            Self::Hot => "their combined load is too high",
            Self::Cooldown => "one of them was split or moved recently",
        }
    }
}

/// Checks that two adjacent regions may merge, or returns the first reason why they may not.
pub fn check_merge(
    left: &RegionStats,
    right: &RegionStats,
    limits: &RegionLimits,
) -> Result<(), MergeBlocker> {
    // Leave half of the split threshold as headroom.
    let fits = (left.bytes + right.bytes) * 2 <= limits.split_bytes;
    if left.bytes.max(right.bytes) > limits.merge_bytes || !fits {
        return Err(MergeBlocker::Large);
    }
    if (left.load + right.load) * 2 > limits.split_load {
        return Err(MergeBlocker::Hot);
    }
    if left.since_change.min(right.since_change) < limits.cooldown {
        return Err(MergeBlocker::Cooldown);
    }
    Ok(())
}
