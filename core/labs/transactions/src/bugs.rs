//! Planted bugs: deliberate errors that a scenario can enable, to show that the checkers catch
//! them. All but one are implemented in the isolation engine. SSI in the descriptions stands for
//! serializable snapshot isolation.

use shardlab_isolation as isolation;

/// A deliberate error in the database. [`BUGS`] describes each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// An error in concurrency control.
    Engine(isolation::Bug),
    /// A commit is acknowledged before it is durable.
    AckBeforeSync,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::Engine(isolation::Bug::IgnoreConcurrentDeletes),
        "ignore-delete-conflicts",
        "write-conflict detection ignores concurrent deletes",
    ),
    (
        Bug::Engine(isolation::Bug::SnapshotPerStatement),
        "statement-snapshots",
        "every statement takes a new snapshot, regardless of the isolation level",
    ),
    (
        Bug::Engine(isolation::Bug::EarlyGc),
        "early-gc",
        "garbage collection removes versions that are still visible to a snapshot",
    ),
    (
        Bug::Engine(isolation::Bug::UntrackedPredicateReads),
        "no-predicate-locks",
        "SSI tracks point reads but not predicate reads",
    ),
    (
        Bug::Engine(isolation::Bug::EarlyUnlock),
        "early-unlock",
        "write locks are released before the transaction ends",
    ),
    (
        Bug::Engine(isolation::Bug::TwoOracles),
        "two-oracles",
        "two timestamp oracles order commits, and each sees the other's commits late",
    ),
    (
        Bug::Engine(isolation::Bug::SkipTimestampPush),
        "early-timestamp",
        "a writer's timestamp is not pushed past later reads of the rows it writes",
    ),
    (
        Bug::Engine(isolation::Bug::SkipReadRefresh),
        "skip-read-refresh",
        "a transaction whose timestamp was pushed commits without refreshing its reads",
    ),
    (
        Bug::Engine(isolation::Bug::TwoCyclesOnly),
        "two-cycles-only",
        "SSI detects dangerous structures of two transactions but not of three",
    ),
    (
        Bug::Engine(isolation::Bug::ReusedTimestamp),
        "reused-timestamp",
        "a retry reads at the aborted attempt's timestamp and misses later commits",
    ),
    (
        Bug::Engine(isolation::Bug::RowSnapshots),
        "row-snapshots",
        "each row is read from its own snapshot, taken at first access",
    ),
    (Bug::AckBeforeSync, "early-commit", "a commit is acknowledged before it is durable"),
];

/// The set of those `bugs` that the isolation engine implements.
#[must_use]
pub fn engine_bugs(bugs: &[Bug]) -> isolation::Bugs {
    let enabled = bugs.iter().filter_map(|bug| match bug {
        Bug::Engine(bug) => Some(*bug),
        Bug::AckBeforeSync => None,
    });
    enabled.fold(isolation::Bugs::default(), isolation::Bugs::with)
}
