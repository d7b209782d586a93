//! Planted bugs that a scenario can enable to show that the checkers catch them.

use shardlab_raft as raft;
use shardlab_runtime::lab::BugDoc;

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
pub const BUGS: &[BugDoc<Bug>] = &[
    BugDoc {
        bug: Bug::Raft(raft::Bug::CommitOldTerms),
        keyword: "commit-old-terms",
        help: "the leader commits an entry from an earlier term by counting its replicas",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::SkipUpToDateCheck),
        keyword: "skip-log-check",
        help: "a vote is granted without checking that the candidate's log is up to date",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::ForgetVote),
        keyword: "forget-vote",
        help: "votes are not persisted",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::AckUnsynced),
        keyword: "ack-unsynced",
        help: "entries are acknowledged before they are synced to disk",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::EarlyRead),
        keyword: "early-read",
        help: "reads are confirmed before the leader has committed an entry in its own term",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::ReusedReadContext),
        keyword: "reused-read",
        help: "a read reuses the leadership confirmation of the same client's earlier read",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::TruncateMatching),
        keyword: "truncate-matching",
        help: "a delayed append truncates later entries that do not conflict with it",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::ForgetMembers),
        keyword: "forget-members",
        help: "snapshots record the initial membership instead of the current one",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::SkipJointConsensus),
        keyword: "no-joint-consensus",
        help: "membership changes skip joint consensus",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::StaleAppend),
        keyword: "stale-append",
        help: "a follower accepts an append from an earlier term",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::CountLearnersInQuorum),
        keyword: "learner-counts",
        help: "learners count toward the quorum",
    },
    BugDoc {
        bug: Bug::Raft(raft::Bug::Amnesia),
        keyword: "amnesia",
        help: "a node that lost its disk still votes and counts toward the quorum",
    },
    BugDoc {
        bug: Bug::NoDedup,
        keyword: "no-dedup",
        help: "a retried command that appears twice in the log is applied twice",
    },
    BugDoc {
        bug: Bug::SnapshotOmitsSessions,
        keyword: "snapshot-loses-dedup",
        help: "snapshots omit the client session table",
    },
    BugDoc {
        bug: Bug::LocalRead,
        keyword: "local-read",
        help: "reads are served without confirming leadership",
    },
    BugDoc {
        bug: Bug::LongLease,
        keyword: "long-lease",
        help: "the leader lease may outlast the minimum election timeout",
    },
];
