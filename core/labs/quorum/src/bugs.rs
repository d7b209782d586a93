//! Planted bugs that a scenario can enable to show that the invariants catch them.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A delete removes the record instead of writing a tombstone.
    NoTombstones,
    /// A node acknowledges a hint without storing it.
    DropHints,
    /// Read repair overwrites replicas with the first response, ignoring versions.
    BlindRepair,
    /// A hint on a fallback node is reported as a replica acknowledgement.
    SloppyStrict,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (Bug::NoTombstones, "no-tombstones", "a delete removes the record and leaves no tombstone"),
    (Bug::DropHints, "drop-hints", "a node says that it keeps a hint and keeps nothing"),
    (Bug::BlindRepair, "blind-repair", "a repair copies the first answer, whatever its version"),
    (Bug::SloppyStrict, "sloppy-strict", "a hint counts as a copy at a home of the key"),
];
