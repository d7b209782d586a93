//! Planted bugs: deliberate errors in the commit protocols, which a scenario can enable. Each shows
//! why a rule of its protocol is needed, and proves that a checker notices when the rule is broken.
//! The protocols test for them with `BankNode::has_bug`.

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
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::PrepareUnlogged,
        "prepare-unlogged",
        "a shard votes yes without logging the prepare, so a crash loses it",
    ),
    (
        Bug::CommitUnlogged,
        "commit-unlogged",
        "the coordinator announces a commit before the commit record is durable",
    ),
    (
        Bug::ForgetCommit,
        "forget-commit",
        "the coordinator forgets a commit before all shards acknowledge it, so an in-doubt shard \
         is told to abort",
    ),
    (
        Bug::UnlockAtPrepare,
        "unlock-at-prepare",
        "a shard releases its locks when it votes instead of when it receives the decision",
    ),
    (
        Bug::SkipCoordinatorRecovery,
        "skip-coordinator-recovery",
        "a restarted coordinator does not recover unfinished transfers from its log",
    ),
    (
        Bug::PrimaryLast,
        "primary-last",
        "the secondaries commit before the primary, whose record is the commit point",
    ),
    (
        Bug::CompensateTwice,
        "compensate-twice",
        "saga compensation is not idempotent, so a duplicate request undoes a step twice",
    ),
    (
        Bug::WallClockTimestamps,
        "wall-clock-timestamps",
        "commit timestamps come from the wall clock alone, which can jump backward",
    ),
    (
        Bug::NoCommitWait,
        "no-commit-wait",
        "a commit is announced before its timestamp is guaranteed to be in the past",
    ),
];
