//! Planted bugs that a scenario can enable to show that the checker catches them.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// The gateway silently omits the rows of unresponsive shards.
    HiddenPartialResults,
    /// A shard acknowledges a write before it is durable.
    EarlyAck,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::HiddenPartialResults,
        "silent-partial-results",
        "the gateway omits the rows of unresponsive shards without marking the result as partial",
    ),
    (Bug::EarlyAck, "shard-ack-before-sync", "a shard acknowledges a write before it is durable"),
];
