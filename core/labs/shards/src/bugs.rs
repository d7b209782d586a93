//! Known mistakes of stores whose shards move, so that the laws can be seen to catch them.

use serde::{Deserialize, Serialize};

/// One mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Bug {
    /// A new owner serves a shard before its data is there.
    ServeEarly = 0,
    /// An old owner goes on serving a shard that it gives away.
    KeepServing = 1,
    /// A shard moves without the memory of what clients were told.
    LoseDedup = 2,
    /// A group goes to the last configuration at once, and passes over those between.
    SkipConfiguration = 3,
    /// An old owner deletes a shard as soon as it has sent it.
    DeleteEarly = 4,
    /// A write that is to be done by both owners counts as done once it was sent to the new one.
    EarlyDouble = 5,
    /// A slot changes hands while writes for it are still in the stream.
    CutStream = 6,
    /// A region is cut, and the new one has no memory of what clients were told.
    SplitForgets = 7,
    /// A group does what is asked of a region that it owns, though the key lies there no more.
    StaleRoute = 8,
    /// A region moves with the newest version of each key only.
    LoseVersions = 9,
    /// A region moves without the memory of which moments were read.
    ForgetReads = 10,
    /// A region is cut, and the new one has no memory of which moments were read.
    SplitUnseals = 11,
    /// A region is cut, and the new one does not get the locks of its keys.
    SplitUnlocks = 12,
}

/// All of them, with the word that the language has for each and what it does.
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
        Bug::EarlyDouble,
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

/// Some of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Bugs(u16);

impl Bugs {
    /// These.
    #[must_use]
    pub fn of(bugs: &[Bug]) -> Self {
        Self(bugs.iter().fold(0, |all, bug| all | 1 << *bug as u16))
    }

    /// True if it is one of them.
    #[must_use]
    pub fn has(self, bug: Bug) -> bool {
        self.0 & 1 << bug as u16 != 0
    }
}
