//! Planted bugs that a scenario can enable to show that the invariants catch them.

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
pub const BUGS: &[(Bug, &str, &str)] = &[
    (Bug::NoTombstones, "no-tombstones", "a delete removes the record without writing a tombstone"),
    (Bug::DropHints, "drop-hints", "a node acknowledges a hint without storing it"),
    (
        Bug::RepairIgnoresVersions,
        "repair-ignores-versions",
        "read repair propagates the first response, ignoring versions",
    ),
    (
        Bug::HintsCountAsReplicas,
        "hints-count-as-replicas",
        "a hint on a fallback node counts as a replica acknowledgement",
    ),
    (Bug::StaleGossip, "stale-gossip", "an old gossiped heartbeat counts as a sign of life"),
];
