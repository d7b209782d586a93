//! Planted bugs: known errors of Raft implementations that a scenario can enable.
//!
//! Each is a switch in the real code rather than a separate copy of it. It lets a learner see why a
//! rule of Raft is needed, and it shows that the checkers notice when the rule is broken.
//! `invariants/planted_bugs.rs` has scripts that expose them.

/// One deliberate error. The discriminant is its bit in [`Bugs`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Bug {
    /// Commits an entry from an earlier term by counting replicas (Figure 8 of the Raft paper).
    CommitOldTerms = 0,
    /// Skips the check that the candidate's log is up to date.
    SkipUpToDateCheck = 1,
    /// Does not persist the vote.
    ForgetVote = 2,
    /// Acknowledges an append before it is durable.
    AckUnsynced = 3,
    /// Serves reads before committing an entry in the current term.
    EarlyRead = 4,
    /// Uses the client's id as the ReadIndex context, so a stale reply can confirm a new read.
    ReusedReadContext = 5,
    /// Truncates the log on append even without a conflict.
    TruncateMatching = 6,
    /// Stores the initial membership in snapshots instead of the one at the snapshot index.
    ForgetMembers = 7,
    /// Changes several voters at once without joint consensus.
    SkipJointConsensus = 8,
    /// Accepts appends from an earlier term.
    StaleAppend = 9,
    /// Counts learners toward the commit quorum.
    CountLearnersInQuorum = 10,
    /// Keeps voting and counting toward quorums after losing acknowledged data.
    Amnesia = 11,
}

/// Bit set of enabled bugs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bugs(u16);

impl Bugs {
    #[must_use]
    pub fn with(self, bug: Bug) -> Self {
        Self(self.0 | (1 << bug as u16))
    }

    #[must_use]
    pub fn has(self, bug: Bug) -> bool {
        self.0 & (1 << bug as u16) != 0
    }
}
