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
        "partial-answers",
        "a query is answered without the rows of shards that are silent, and nobody is told",
    ),
    (Bug::EarlyConfirm, "early-confirm", "a shard confirms a change before that is on its disk"),
];
