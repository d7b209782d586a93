//! Planted bugs that a scenario can enable to show that the checker catches them.

use shardlab_isolation as isolation;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    Engine(isolation::Bug),
    /// A commit is acknowledged before it is durable.
    EarlyCommit,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::Engine(isolation::Bug::BlindDeletes),
        "blind-deletes",
        "who changes a row does not notice that somebody has deleted it since the snapshot",
    ),
    (
        Bug::Engine(isolation::Bug::LateSnapshot),
        "late-snapshot",
        "a snapshot is taken for each statement, whatever the level promises",
    ),
    (
        Bug::Engine(isolation::Bug::EarlyGc),
        "early-collect",
        "old versions are thrown away while a snapshot still shows them",
    ),
    (
        Bug::Engine(isolation::Bug::UntrackedSearches),
        "untracked-searches",
        "serializable transactions follow reads of rows by name, and no searches",
    ),
    (
        Bug::Engine(isolation::Bug::EarlyUnlock),
        "early-unlock",
        "a row is free as soon as it is written, before its transaction has ended",
    ),
    (
        Bug::Engine(isolation::Bug::TwoOracles),
        "two-oracles",
        "two clocks number the commits, and each hears late of the other one's",
    ),
    (
        Bug::Engine(isolation::Bug::EarlyTimestamp),
        "early-timestamp",
        "a transaction commits at its own time, though others have read there later",
    ),
    (
        Bug::Engine(isolation::Bug::BlindRefresh),
        "blind-refresh",
        "a transaction that has to move in time does not look again at what it has read",
    ),
    (
        Bug::Engine(isolation::Bug::TwoCyclesOnly),
        "near-sighted",
        "serializable transactions notice two that read each other's rows, and not three in a row",
    ),
    (
        Bug::Engine(isolation::Bug::ReusedTimestamp),
        "reused-timestamp",
        "who was refused tries again at its old time, and misses what others have committed since",
    ),
    (
        Bug::Engine(isolation::Bug::RowSnapshots),
        "row-snapshots",
        "a snapshot is taken at the first read of each row, not once for the transaction",
    ),
    (
        Bug::EarlyCommit,
        "early-commit",
        "a session is told that its transaction is committed before that is on the disk",
    ),
];

#[must_use]
pub fn engine_bugs(bugs: &[Bug]) -> isolation::Bugs {
    let enabled = bugs.iter().filter_map(|bug| match bug {
        Bug::Engine(bug) => Some(*bug),
        Bug::EarlyCommit => None,
    });
    enabled.fold(isolation::Bugs::default(), isolation::Bugs::with)
}
