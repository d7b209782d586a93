//! Logical timestamps, which order snapshots and commits. They are unrelated to the SQL type
//! TIMESTAMP, and are defined at this layer because some statements name one.
//!
//! A central counter, the *timestamp oracle*, issues them. Asking it costs a round trip, which a
//! transaction on a single shard can avoid by deriving its timestamp from one that is already
//! known. A timestamp is written `term.tick.logical`, and the oracle uses only the first two parts.
//! The third leaves room for derived timestamps: 1.42.1 and 1.42.2 lie between 1.42 and 1.43.

use alloc::vec::Vec;
use core::fmt;

/// A position in the global order of snapshots and commits. No physical clock is involved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp {
    /// The Raft term of the oracle's leader. Terms are compared first, so a new leader's timestamps
    /// exceed all earlier ones even though the counter is not saved.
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

    /// The oracle's timestamp from which this one was derived, such as 1.42 for 1.42.2.
    pub fn whole_tick(self) -> Self {
        Self { logical: 0, ..self }
    }

    /// The timestamp before which a serializable transaction must make its one-phase commit, if it
    /// passed its conflict check (certification) at `self`.
    ///
    /// In a one-phase commit, the shard chooses the timestamp, and the service that checks for
    /// conflicts learns it only afterwards. If that report is lost, the service still knows that
    /// the commit, if there was one, lies before the deadline.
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
