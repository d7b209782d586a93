//! Known mistakes of sharded databases that a scenario can switch on, so that the law can be seen to catch them.

/// One mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// The gateway answers without the shards that are silent.
    PartialAnswers,
    /// A shard confirms a change before it is on the disk.
    EarlyConfirm,
}

/// All of them, with the word that the language has for each and what it does.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::PartialAnswers,
        "partial-answers",
        "a query is answered without the rows of shards that are silent, and nobody is told",
    ),
    (Bug::EarlyConfirm, "early-confirm", "a shard confirms a change before that is on its disk"),
];
