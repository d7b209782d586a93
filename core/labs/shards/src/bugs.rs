//! Planted bugs that the invariant checkers must catch.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Bug {
    /// The target serves a shard before its data arrives.
    ServeEarly = 0,
    /// The source keeps serving after the handoff.
    KeepServing = 1,
    /// Migration drops the deduplication table.
    LoseDedup = 2,
    /// A group skips intermediate configurations.
    SkipConfiguration = 3,
    /// The source deletes a shard without waiting for the acknowledgement.
    DeleteEarly = 4,
    /// A dual write is acknowledged before the target commits it.
    EarlyDualWrite = 5,
    /// Cutover happens before the write stream is drained.
    CutStream = 6,
    /// A split drops the right half's deduplication table.
    SplitForgets = 7,
    /// A group trusts the client's region ID without checking the key range.
    StaleRoute = 8,
    /// Migration drops old MVCC versions.
    LoseVersions = 9,
    /// Migration drops the maximum read timestamp.
    ForgetReads = 10,
    /// A split drops the right half's maximum read timestamp.
    SplitUnseals = 11,
    /// A split drops the right half's locks.
    SplitUnlocks = 12,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (Bug::ServeEarly, "serve-early", "a new owner serves a shard before its data is there"),
    (Bug::KeepServing, "keep-serving", "an old owner goes on serving a shard that it gives away"),
    (Bug::LoseDedup, "lose-dedup", "a shard moves without the memory of what clients were told"),
    (
        Bug::SkipConfiguration,
        "skip-configuration",
        "a group goes to the last configuration at once, and passes over those between",
    ),
    (Bug::DeleteEarly, "delete-early", "an old owner deletes a shard as soon as it has sent it"),
    (
        Bug::EarlyDualWrite,
        "early-double",
        "a write that is to be done by both owners counts as done once it was sent to the new one",
    ),
    (
        Bug::CutStream,
        "cut-stream",
        "a slot changes hands while writes for it are still in the stream",
    ),
    (
        Bug::SplitForgets,
        "split-forgets",
        "a region is cut, and the new one has no memory of what clients were told",
    ),
    (
        Bug::StaleRoute,
        "stale-route",
        "a group does what is asked of a region that it owns, though the key lies there no more",
    ),
    (Bug::LoseVersions, "lose-versions", "a region moves with the newest version of each key only"),
    (
        Bug::ForgetReads,
        "forget-reads",
        "a region moves without the memory of which moments were read",
    ),
    (
        Bug::SplitUnseals,
        "split-unseals",
        "a region is cut, and the new one has no memory of which moments were read",
    ),
    (
        Bug::SplitUnlocks,
        "split-unlocks",
        "a region is cut, and the new one does not get the locks of its keys",
    ),
];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BugSet(u16);

impl BugSet {
    #[must_use]
    pub fn of(bugs: &[Bug]) -> Self {
        Self(bugs.iter().fold(0, |all, bug| all | 1 << *bug as u16))
    }

    #[must_use]
    pub fn contains(self, bug: Bug) -> bool {
        self.0 & 1 << bug as u16 != 0
    }
}
