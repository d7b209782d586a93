//! Planted bugs that a scenario can enable in the engine.
//!
//! Each is a defect that a database could have in its concurrency control. They show that the
//! isolation checker detects the resulting anomalies.

/// A deliberate defect. The discriminant is its bit in `Bugs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Bug {
    /// Write-conflict detection misses a concurrent delete.
    IgnoreConcurrentDeletes = 0,
    /// Every statement takes a new snapshot, regardless of the level.
    SnapshotPerStatement = 1,
    /// Garbage collection removes versions still visible to a snapshot.
    EarlyGc = 2,
    /// SSI tracks point reads but not predicate reads.
    UntrackedPredicateReads = 3,
    /// Write locks are released after the write instead of at the end of the transaction.
    EarlyUnlock = 4,
    /// Transactions are divided between two timestamp oracles, and see commits stamped by the other
    /// oracle late.
    TwoOracles = 5,
    /// A writer's timestamp is not pushed past reads of the rows it overwrites.
    SkipTimestampPush = 6,
    /// A transaction whose timestamp was pushed commits without revalidating its reads.
    SkipReadRefresh = 7,
    /// SSI detects only dangerous structures of two transactions, not of three.
    TwoCyclesOnly = 8,
    /// A retry reads at the timestamp of the aborted attempt.
    ReusedTimestamp = 9,
    /// Each row is read from its own snapshot, taken at first access.
    RowSnapshots = 10,
}

/// A bit set of enabled bugs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bugs(u16);

impl Bugs {
    #[must_use]
    pub fn with(self, bug: Bug) -> Self {
        Self(self.0 | (1 << bug as u8))
    }

    #[must_use]
    pub fn has(self, bug: Bug) -> bool {
        self.0 & (1 << bug as u8) != 0
    }
}
