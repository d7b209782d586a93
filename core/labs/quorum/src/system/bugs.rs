//! Planted bugs that a scenario can enable to show that the invariants catch them.

use shardlab_runtime::lab::BugDoc;

/// A deliberate protocol error, which a scenario enables by its keyword in [`BUGS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A delete removes the record instead of writing a tombstone.
    NoTombstones,
    /// A node acknowledges a hint without storing it.
    DropHints,
    /// Read repair overwrites replicas with the first response, ignoring versions.
    RepairIgnoresVersions,
    /// A hint on a fallback node is reported as a replica acknowledgement.
    HintsCountAsReplicas,
    /// A gossiped heartbeat counts as a sign of life even if it has not risen.
    StaleGossip,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::NoTombstones,
        keyword: "no-tombstones",
        help: "a delete removes the record without writing a tombstone",
    },
    BugDoc {
        bug: Bug::DropHints,
        keyword: "drop-hints",
        help: "a node acknowledges a hint without storing it",
    },
    BugDoc {
        bug: Bug::RepairIgnoresVersions,
        keyword: "repair-ignores-versions",
        help: "read repair propagates the first response, ignoring versions",
    },
    BugDoc {
        bug: Bug::HintsCountAsReplicas,
        keyword: "hints-count-as-replicas",
        help: "a hint on a fallback node counts as a replica acknowledgement",
    },
    BugDoc {
        bug: Bug::StaleGossip,
        keyword: "stale-gossip",
        help: "an old gossiped heartbeat counts as a sign of life",
    },
];
