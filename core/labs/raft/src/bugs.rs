//! Planted bugs that a scenario can enable to show that the checkers catch them.

use shardlab_raft as raft;

/// A deliberate protocol error, which a scenario enables by its keyword in [`BUGS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A bug in the Raft implementation.
    Raft(raft::Bug),
    /// Duplicate commands in the log are applied again.
    NoDedup,
    /// Snapshots omit the client session table.
    SnapshotOmitsSessions,
    /// Reads are served from local state without confirming leadership.
    LocalRead,
    /// The lease may outlast the minimum election timeout.
    LongLease,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[(Bug, &str, &str)] = &[
    (
        Bug::Raft(raft::Bug::CommitOldTerms),
        "commit-old-terms",
        "the leader commits an entry from an earlier term by counting its replicas",
    ),
    (
        Bug::Raft(raft::Bug::SkipUpToDateCheck),
        "skip-log-check",
        "a vote is granted without checking that the candidate's log is up to date",
    ),
    (Bug::Raft(raft::Bug::ForgetVote), "forget-vote", "votes are not persisted"),
    (
        Bug::Raft(raft::Bug::AckUnsynced),
        "ack-unsynced",
        "entries are acknowledged before they are synced to disk",
    ),
    (
        Bug::Raft(raft::Bug::EarlyRead),
        "early-read",
        "reads are confirmed before the leader has committed an entry in its own term",
    ),
    (
        Bug::Raft(raft::Bug::ReusedReadContext),
        "reused-read",
        "a read reuses the leadership confirmation of the same client's earlier read",
    ),
    (
        Bug::Raft(raft::Bug::TruncateMatching),
        "truncate-matching",
        "a delayed append truncates later entries that do not conflict with it",
    ),
    (
        Bug::Raft(raft::Bug::ForgetMembers),
        "forget-members",
        "snapshots record the initial membership instead of the current one",
    ),
    (
        Bug::Raft(raft::Bug::SkipJointConsensus),
        "no-joint-consensus",
        "membership changes skip joint consensus",
    ),
    (
        Bug::Raft(raft::Bug::StaleAppend),
        "stale-append",
        "a follower accepts an append from an earlier term",
    ),
    (
        Bug::Raft(raft::Bug::CountLearnersInQuorum),
        "learner-counts",
        "learners count toward the quorum",
    ),
    (
        Bug::Raft(raft::Bug::Amnesia),
        "amnesia",
        "a node that lost its disk still votes and counts toward the quorum",
    ),
    (Bug::NoDedup, "no-dedup", "a retried command that appears twice in the log is applied twice"),
    (Bug::SnapshotOmitsSessions, "snapshot-loses-dedup", "snapshots omit the client session table"),
    (Bug::LocalRead, "local-read", "reads are served without confirming leadership"),
    (Bug::LongLease, "long-lease", "the leader lease may outlast the minimum election timeout"),
];
