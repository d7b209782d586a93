//! Planted bugs that a scenario can enable to show that the checkers catch them.

/// A deliberate protocol error, which a scenario enables by its keyword in [`BUGS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A write is acknowledged before it is durable.
    EarlyAck,
    /// Writes during a migration are not forwarded to the next owner. The version comparison that
    /// would later repair the missed writes is skipped too.
    NoForward,
    /// An owner drops a key on sending it, before the migration completes.
    DropEarly,
    /// The controller never persists its map, and so restarts with the initial one.
    VolatileMap,
    /// An owner answers reads from its own copy, although it may have been taken out of service.
    NoLease,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (Bug::EarlyAck, "early-ack", "a write is acknowledged before it is durable"),
    (Bug::NoForward, "no-forward", "writes during a migration are not forwarded to the next owner"),
    (Bug::DropEarly, "drop-early", "an owner deletes a key as soon as it has sent it"),
    (Bug::VolatileMap, "volatile-map", "the controller keeps the shard map only in memory"),
    (Bug::NoLease, "no-lease", "an owner answers reads without a lease or a check of its map"),
];
