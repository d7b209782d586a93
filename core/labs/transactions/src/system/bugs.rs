//! Planted bugs: deliberate errors that a scenario can enable, to show that the checkers catch
//! them. All but one are implemented in the isolation engine. SSI in the descriptions stands for
//! serializable snapshot isolation.

use shardlab_isolation as isolation;
use shardlab_runtime::lab::BugDoc;

/// A deliberate error in the database. [`BUGS`] describes each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// An error in concurrency control.
    Engine(isolation::Bug),
    /// A commit is acknowledged before it is durable.
    AckBeforeSync,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::Engine(isolation::Bug::IgnoreConcurrentDeletes),
        keyword: "ignore-delete-conflicts",
        help: "write-conflict detection ignores concurrent deletes",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::SnapshotPerStatement),
        keyword: "statement-snapshots",
        help: "every statement takes a new snapshot, regardless of the isolation level",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::EarlyGc),
        keyword: "early-gc",
        help: "garbage collection removes versions that are still visible to a snapshot",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::UntrackedPredicateReads),
        keyword: "no-predicate-locks",
        help: "SSI tracks point reads but not predicate reads",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::EarlyUnlock),
        keyword: "early-unlock",
        help: "write locks are released before the transaction ends",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::TwoOracles),
        keyword: "two-oracles",
        help: "two timestamp oracles order commits, and each sees the other's commits late",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::SkipTimestampPush),
        keyword: "early-timestamp",
        help: "a writer's timestamp is not pushed past later reads of the rows it writes",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::SkipReadRefresh),
        keyword: "skip-read-refresh",
        help: "a transaction whose timestamp was pushed commits without refreshing its reads",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::TwoCyclesOnly),
        keyword: "two-cycles-only",
        help: "SSI detects dangerous structures of two transactions but not of three",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::ReusedTimestamp),
        keyword: "reused-timestamp",
        help: "a retry reads at the aborted attempt's timestamp and misses later commits",
    },
    BugDoc {
        bug: Bug::Engine(isolation::Bug::RowSnapshots),
        keyword: "row-snapshots",
        help: "each row is read from its own snapshot, taken at first access",
    },
    BugDoc {
        bug: Bug::AckBeforeSync,
        keyword: "early-commit",
        help: "a commit is acknowledged before it is durable",
    },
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
