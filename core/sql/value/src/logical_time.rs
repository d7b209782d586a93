//! Logical timestamps, which order snapshots and commits. They are unrelated to the SQL type
//! TIMESTAMP, and are defined at this layer because some statements name one.
//!
//! A central counter, the *timestamp oracle*, issues them. Asking it costs a round trip, which a
//! transaction on a single shard can avoid by counting on from a timestamp that is already known.
//! The third component leaves room for that: 1.42.1 and 1.42.2 lie between the oracle's 1.42 and
//! 1.43.

use alloc::vec::Vec;
use core::fmt;

/// A position in the global order of snapshots and commits. No physical clock is involved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp {
    /// The Raft term of the oracle that issued it, so that failover needs no reserved range.
    pub term: u32,
    /// The oracle's counter.
    pub tick: u32,
    /// Orders one-phase commits between two ticks. Zero in timestamps from the oracle.
    pub logical: u32,
}

impl Timestamp {
    pub const ZERO: Self = Self { term: 0, tick: 0, logical: 0 };
    pub const MAX: Self = Self { term: u32::MAX, tick: u32::MAX, logical: u32::MAX };

    /// The smallest later timestamp. It precedes the oracle's next tick.
    #[must_use]
    pub fn successor(self) -> Self {
        Self { logical: self.logical.saturating_add(1), ..self }
    }

    /// Timestamps also serve as transaction IDs. Returns whether this ID was made by a gateway, for
    /// a transaction on a single shard, instead of coming from the oracle.
    #[must_use]
    pub fn is_local(self) -> bool {
        self.logical > 0
    }

    /// The timestamp from the oracle that this one counts on from.
    pub fn whole_tick(self) -> Self {
        Self { logical: 0, ..self }
    }

    /// The exclusive upper bound for the one-phase commit of a serializable transaction that passed
    /// its conflict check (certification) at this timestamp. If the outcome is never reported, the
    /// certifier still knows that the commit, if any, lies before this bound.
    pub fn commit_deadline(self) -> Self {
        const WINDOW_TICKS: u32 = 1 << 16;
        Self { tick: self.tick.saturating_add(WINDOW_TICKS), ..self }
    }

    /// The inverse of `Display`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Option<Vec<u32>> = text.split('.').map(|part| part.parse().ok()).collect();
        match parts?[..] {
            [term, tick] => Some(Self { term, tick, logical: 0 }),
            [term, tick, logical] => Some(Self { term, tick, logical }),
            _ => None,
        }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.tick)?;
        if self.logical > 0 { write!(f, ".{}", self.logical) } else { Ok(()) }
    }
}
