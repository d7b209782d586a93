//! Known mistakes of transaction engines that a scenario can switch on.

/// One mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Bug {
    /// Who changes a row does not notice that somebody else has deleted it since the snapshot.
    BlindDeletes = 0,
    /// The snapshot is taken anew for each statement, whatever the level promises.
    LateSnapshot = 1,
    /// Old versions are thrown away while a snapshot still shows them.
    EarlyCollect = 2,
    /// Searches for rows are not followed, only reads of rows by their keys.
    UntrackedSearches = 3,
    /// A row is free as soon as it is written, not when its transaction has ended.
    EarlyUnlock = 4,
    /// Two clocks number the commits, and each transaction hears late of those of the other clock.
    TwoOracles = 5,
    /// A transaction commits at its own place in time, though others have read there what it replaces.
    EarlyTimestamp = 6,
    /// A transaction that has to move in time does not look at its reads again.
    BlindRefresh = 7,
    /// Of serializable transactions only two that have read each other's rows are noticed, not three in a row.
    NearSighted = 8,
    /// Who was refused begins again at its old time, and sees nothing of what others have committed since.
    ReusedTimestamp = 9,
    /// Each row gets a snapshot of its own, when the transaction first comes to it.
    RowSnapshots = 10,
}

/// A set of mistakes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bugs(u16);

impl Bugs {
    /// The same set with one more.
    #[must_use]
    pub fn with(self, bug: Bug) -> Self {
        Self(self.0 | 1 << bug as u8)
    }

    /// True if the mistake is made.
    #[must_use]
    pub fn has(self, bug: Bug) -> bool {
        self.0 & 1 << bug as u8 != 0
    }
}
