//! Planted bugs that a scenario can enable to show that the checker catches them.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// The gateway silently omits the rows of unresponsive shards.
    PartialAnswers,
    /// A shard acknowledges a write before it is durable.
    EarlyConfirm,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::PartialAnswers,
        "silent-partial-results",
        "the gateway omits the rows of unresponsive shards without marking the result as partial",
    ),
    (Bug::EarlyConfirm, "shard-ack-before-sync", "a shard acknowledges a write before it is durable"),
];
