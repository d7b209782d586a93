//! Planted bugs: deliberate errors in the commit protocols, which a scenario can enable. Each shows
//! why a rule of its protocol is needed, and proves that a checker notices when the rule is broken.
//! The protocols test for them with `BankNode::has_bug`.

use shardlab_runtime::lab::BugDoc;

/// A deliberate error in a commit protocol. [`BUGS`] describes each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    PrepareUnlogged,
    CommitUnlogged,
    ForgetCommit,
    UnlockAtPrepare,
    SkipCoordinatorRecovery,
    /// Applies to Percolator, where one of a transaction's locks is the primary.
    PrimaryLast,
    CompensateTwice,
    WallClockTimestamps,
    NoCommitWait,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::PrepareUnlogged,
        keyword: "prepare-unlogged",
        help: "a shard votes yes without logging the prepare, so a crash loses it",
    },
    BugDoc {
        bug: Bug::CommitUnlogged,
        keyword: "commit-unlogged",
        help: "the coordinator announces a commit before the commit record is durable",
    },
    BugDoc {
        bug: Bug::ForgetCommit,
        keyword: "forget-commit",
        help: "the coordinator forgets a commit before all shards acknowledge it, so an in-doubt shard \
         is told to abort",
    },
    BugDoc {
        bug: Bug::UnlockAtPrepare,
        keyword: "unlock-at-prepare",
        help: "a shard releases its locks when it votes instead of when it receives the decision",
    },
    BugDoc {
        bug: Bug::SkipCoordinatorRecovery,
        keyword: "skip-coordinator-recovery",
        help: "a restarted coordinator does not recover unfinished transfers from its log",
    },
    BugDoc {
        bug: Bug::PrimaryLast,
        keyword: "primary-last",
        help: "the secondaries commit before the primary, whose record is the commit point",
    },
    BugDoc {
        bug: Bug::CompensateTwice,
        keyword: "compensate-twice",
        help: "saga compensation is not idempotent, so a duplicate request undoes a step twice",
    },
    BugDoc {
        bug: Bug::WallClockTimestamps,
        keyword: "wall-clock-timestamps",
        help: "commit timestamps come from the wall clock alone, which can jump backward",
    },
    BugDoc {
        bug: Bug::NoCommitWait,
        keyword: "no-commit-wait",
        help: "a commit is announced before its timestamp is guaranteed to be in the past",
    },
];
