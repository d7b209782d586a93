//! Known mistakes of commit protocols that a scenario can switch on, so that the laws can be seen to catch them.

/// One mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A shard votes yes and writes nothing down.
    PrepareUnlogged,
    /// The coordinator tells the decision before it is on its disk.
    CommitUnlogged,
    /// The coordinator forgets a commit as soon as it has sent it.
    ForgetCommit,
    /// A shard lets its locks go once it has voted.
    UnlockAtPrepare,
    /// A coordinator that starts again does not read its log.
    Amnesia,
    /// The primary is committed last.
    PrimaryLast,
    /// A shard undoes a step again when it is asked again.
    UndoTwice,
    /// A commit takes its timestamp from the coordinator's wall clock alone.
    WallStamps,
    /// A commit does not wait for its timestamp to pass.
    NoCommitWait,
    /// An account moves although a transfer has locked it.
    MoveLocked,
}

/// All of them, with the word that the language has for each and what it does.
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
