//! Planted commit-protocol bugs that scenarios enable to exercise the invariant checkers.

/// See `BUGS` for descriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    PrepareUnlogged,
    CommitUnlogged,
    ForgetCommit,
    UnlockAtPrepare,
    Amnesia,
    PrimaryLast,
    UndoTwice,
    WallStamps,
    NoCommitWait,
    MoveLocked,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::PrepareUnlogged,
        "prepare-unlogged",
        "a shard votes yes without a record on its disk, so it forgets that by a crash",
    ),
    (
        Bug::CommitUnlogged,
        "commit-unlogged",
        "the coordinator tells everybody of a commit before that is on its disk",
    ),
    (
        Bug::ForgetCommit,
        "forget-commit",
        "the coordinator forgets a commit before all shards have confirmed it, so who asks hears of an abort",
    ),
    (
        Bug::UnlockAtPrepare,
        "unlock-at-prepare",
        "a shard lets its locks go when it votes, not when it hears the decision",
    ),
    (
        Bug::Amnesia,
        "forget-all",
        "a coordinator that starts again does not read its log of transfers",
    ),
    (
        Bug::PrimaryLast,
        "primary-last",
        "the other shards are told of a commit before the primary, which decides, has it",
    ),
    (Bug::UndoTwice, "undo-twice", "a shard undoes a step of a saga as often as it is asked to"),
    (
        Bug::WallStamps,
        "wall-stamps",
        "a commit takes its timestamp from a wall clock alone, which can jump back",
    ),
    (
        Bug::NoCommitWait,
        "no-commit-wait",
        "a commit is told before its timestamp has surely passed",
    ),
    (Bug::MoveLocked, "move-locked", "an account moves to another shard although it is locked"),
];
