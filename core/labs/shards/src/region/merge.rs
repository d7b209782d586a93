//! Which neighbours should be one region again.
//!
//! Both must be small and cold. A region that was cut lately is left alone, and what they are together must stay well
//! below what would be cut: otherwise a load that comes and goes would have the same keys cut and joined for ever.

use shardlab_base::Span;

/// How large and how busy a region is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Weight {
    /// Its bytes.
    pub bytes: u64,
    /// Operations a second: the most that there were in any second of late.
    pub load: u64,
    /// It was cut, or laid elsewhere for another reason than a join, so long ago.
    pub calm: Span,
}

/// When regions are cut and joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// A region with more bytes is cut.
    pub bytes: u64,
    /// A region with as many operations a second is cut.
    pub load: u64,
    /// Regions with more bytes are not joined.
    pub small: u64,
    /// Nothing happens to a region for so long after something did.
    pub calm: Span,
}

/// Why two neighbours stay apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Apart {
    /// One of them is not small.
    Large = 0,
    /// They are busy.
    Hot = 1,
    /// Something happened to one of them lately.
    Lately = 2,
}

impl Apart {
    /// Why, in words.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Large => "they are not small",
            Self::Hot => "they are busy",
            Self::Lately => "something was done to them lately",
        }
    }
}

/// Whether two neighbours should become one region, or why not.
pub fn merge(one: &Weight, other: &Weight, limits: &Limits) -> Result<(), Apart> {
    // As much as half of what would be cut is left as room, so that a little more load changes nothing.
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
