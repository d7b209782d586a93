//! Planted bugs: deliberate errors that a scenario can switch on, to show that the invariant
//! checkers catch them.
//!
//! Several of them drop state that must follow a key when it moves. Without the deduplication
//! table, a retried request is applied twice. Without the maximum read timestamp, a later write can
//! land below a snapshot that was already read. The [crate documentation](crate) defines the terms.

use serde::{Deserialize, Serialize};
use shardlab_runtime::lab::BugDoc;
use shardlab_sharding::bugs::ProtocolBugs;

/// A planted bug. Its discriminant is its bit in a [`BugSet`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Bug {
    /// The target serves a shard before its data arrives.
    ServeEarly = 0,
    /// The source keeps serving after the handoff.
    KeepServing = 1,
    /// Migration drops the deduplication table.
    LoseDedup = 2,
    /// A group skips intermediate configurations (versions of the shard-to-group assignment).
    SkipConfiguration = 3,
    /// The source deletes a shard without waiting for the acknowledgement.
    DeleteEarly = 4,
    /// A dual write is acknowledged before the target commits it.
    EarlyDualWriteAck = 5,
    /// Cutover happens before the target has all writes made during the copy (the write stream).
    EarlyCutover = 6,
    /// A split drops the right half's deduplication table.
    SplitLosesDedup = 7,
    /// A group trusts the client's region ID without checking the key range.
    StaleRoute = 8,
    /// Migration drops old MVCC versions.
    LoseVersions = 9,
    /// Migration drops the maximum read timestamp.
    LoseReadTimestamp = 10,
    /// A split drops the right half's maximum read timestamp.
    SplitLosesReadTimestamp = 11,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::ServeEarly,
        keyword: "serve-early",
        help: "the target serves a shard before its data arrives",
    },
    BugDoc {
        bug: Bug::KeepServing,
        keyword: "keep-serving",
        help: "the source keeps serving a shard after the handoff",
    },
    BugDoc {
        bug: Bug::LoseDedup,
        keyword: "lose-dedup",
        help: "a migration drops the shard's deduplication table",
    },
    BugDoc {
        bug: Bug::SkipConfiguration,
        keyword: "skip-configuration",
        help: "a group adopts the latest configuration and skips the intermediate ones",
    },
    BugDoc {
        bug: Bug::DeleteEarly,
        keyword: "delete-early",
        help: "the source deletes a shard before the target acknowledges it",
    },
    BugDoc {
        bug: Bug::EarlyDualWriteAck,
        keyword: "early-dual-write-ack",
        help: "a dual write is acknowledged before the target commits it",
    },
    BugDoc {
        bug: Bug::EarlyCutover,
        keyword: "early-cutover",
        help: "cutover happens before the write stream is drained",
    },
    BugDoc {
        bug: Bug::SplitLosesDedup,
        keyword: "split-loses-dedup",
        help: "a split drops the new range's deduplication table",
    },
    BugDoc {
        bug: Bug::StaleRoute,
        keyword: "stale-route",
        help: "a group trusts the client's range ID without checking the key range",
    },
    BugDoc {
        bug: Bug::LoseVersions,
        keyword: "lose-versions",
        help: "a migration drops old MVCC versions",
    },
    BugDoc {
        bug: Bug::LoseReadTimestamp,
        keyword: "lose-read-timestamps",
        help: "a migration drops the range's maximum read timestamp",
    },
    BugDoc {
        bug: Bug::SplitLosesReadTimestamp,
        keyword: "split-loses-read-timestamps",
        help: "a split drops the new range's maximum read timestamp",
    },
];

/// The bugs that a scenario has switched on, as a bit mask.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BugSet(u16);

impl BugSet {
    #[must_use]
    pub fn of(bugs: &[Bug]) -> Self {
        Self(bugs.iter().fold(0, |mask, bug| mask | (1 << *bug as u16)))
    }

    /// The bugs that are planted in the shared migration protocol.
    #[must_use]
    pub fn protocol_bugs(self) -> ProtocolBugs {
        ProtocolBugs {
            serve_early: self.contains(Bug::ServeEarly),
            keep_serving: self.contains(Bug::KeepServing),
            skip_configuration: self.contains(Bug::SkipConfiguration),
            delete_early: self.contains(Bug::DeleteEarly),
        }
    }

    #[must_use]
    pub fn contains(self, bug: Bug) -> bool {
        self.0 & (1 << bug as u16) != 0
    }
}
