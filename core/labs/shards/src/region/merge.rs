//! Decides whether two adjacent regions (key ranges) may merge.
//!
//! Both neighbours must be small, cold and past their cooldown, and their sum well below the split
//! thresholds. This hysteresis prevents split-merge cycles under fluctuating load.

use shardlab_base::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegionStats {
    pub bytes: u64,
    /// Recent peak operations per second.
    pub load: u64,
    /// Time since the region last split or migrated to another Raft group. A migration that brings
    /// it to its neighbour's group for a merge does not count.
    pub since_change: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegionLimits {
    pub split_bytes: u64,
    /// Operations per second.
    pub split_load: u64,
    /// Larger regions are not merged.
    pub merge_bytes: u64,
    pub cooldown: Duration,
}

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
            Self::Large => "the regions are too large",
            Self::Hot => "their combined load is too high",
            Self::Cooldown => "one of them was split or moved recently",
        }
    }
}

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
