//! Merge policy.
//!
//! Both neighbours must be small, cold and past their cooldown, and their sum well below the split
//! thresholds. This hysteresis prevents split-merge cycles under fluctuating load.

use shardlab_base::Span;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Weight {
    pub bytes: u64,
    /// Recent peak operations per second.
    pub load: u64,
    /// Time since the last split or move, excluding colocation for a merge.
    pub calm: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    pub bytes: u64,
    /// Operations per second.
    pub load: u64,
    /// Larger regions are not merged.
    pub small: u64,
    pub calm: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Apart {
    Large = 0,
    Hot = 1,
    Lately = 2,
}

impl Apart {
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Large => "they are not small",
            Self::Hot => "they are busy",
            Self::Lately => "something was done to them lately",
        }
    }
}

pub fn merge(one: &Weight, other: &Weight, limits: &Limits) -> Result<(), Apart> {
    // Leave half of the split threshold as headroom.
    let fits = (one.bytes + other.bytes) * 2 <= limits.bytes;
    if one.bytes.max(other.bytes) > limits.small || !fits {
        return Err(Apart::Large);
    }
    if (one.load + other.load) * 2 > limits.load {
        return Err(Apart::Hot);
    }
    if one.calm.min(other.calm) < limits.calm {
        return Err(Apart::Lately);
    }
    Ok(())
}
