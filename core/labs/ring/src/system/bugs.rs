//! Planted bugs that a scenario can enable to show that the checkers catch them.

use shardlab_runtime::lab::BugDoc;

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
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::EarlyAck,
        keyword: "early-ack",
        help: "a write is acknowledged before it is durable",
    },
    BugDoc {
        bug: Bug::NoForward,
        keyword: "no-forward",
        help: "writes during a migration are not forwarded to the next owner",
    },
    BugDoc {
        bug: Bug::DropEarly,
        keyword: "drop-early",
        help: "an owner deletes a key as soon as it has sent it",
    },
    BugDoc {
        bug: Bug::VolatileMap,
        keyword: "volatile-map",
        help: "the controller keeps the shard map only in memory",
    },
    BugDoc {
        bug: Bug::NoLease,
        keyword: "no-lease",
        help: "an owner answers reads without a lease or a check of its map",
    },
];
