//! The invariants that `RaftChecker` checks, the record of a violation, and the counters that show
//! what a run has exercised. An invariant that a run never put to the test holds trivially, so it
//! is reported as untested rather than as passed. See the [crate's terms](crate#terms).

use alloc::string::String;
use shardlab_base::{NodeId, Time};

/// The safety properties of Figure 3 of the Raft paper, plus implementation invariants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum RaftInvariant {
    /// At most one leader per term.
    ElectionSafety = 0,
    /// At most one vote per replica and term, even across restarts.
    OneVote = 1,
    /// A leader never removes or overwrites entries of its own log.
    LeaderAppendOnly = 2,
    /// Logs that share an index and term are identical up to that index.
    LogMatching = 3,
    /// A leader holds every entry that was committed in the terms before its own.
    LeaderCompleteness = 4,
    /// No two nodes commit different entries at the same index.
    StateMachineSafety = 5,
    /// A node never truncates an entry that it knows is committed.
    CommitStability = 6,
    /// A running node's term and commit index never decrease.
    Monotonicity = 7,
    /// An entry is durable on a quorum when the leader commits it.
    Durability = 8,
    /// Replicas that have applied the same entries hold the same state.
    ReplicaConsistency = 9,
}

impl RaftInvariant {
    pub const ALL: [Self; 10] = [
        Self::ElectionSafety,
        Self::OneVote,
        Self::LeaderAppendOnly,
        Self::LogMatching,
        Self::LeaderCompleteness,
        Self::StateMachineSafety,
        Self::CommitStability,
        Self::Monotonicity,
        Self::Durability,
        Self::ReplicaConsistency,
    ];

    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::ElectionSafety => "at most one leader per term",
            Self::OneVote => "at most one vote per replica and term",
            Self::LeaderAppendOnly => "a leader only appends to its log",
            Self::LogMatching => "logs that share an index and term match up to that index",
            Self::LeaderCompleteness => "a leader has all committed entries",
            Self::StateMachineSafety => "all nodes commit the same entry at each index",
            Self::CommitStability => "committed entries are never truncated",
            Self::Monotonicity => "terms and commit indexes never decrease",
            Self::Durability => "committed entries are durable on a quorum",
            Self::ReplicaConsistency => {
                "replicas that applied the same entries have the same state"
            }
        }
    }

    /// Why a run with this coverage did not exercise the invariant, or `None` if it did.
    #[must_use]
    pub fn untested_reason(self, coverage: &RaftCoverage) -> Option<&'static str> {
        let unless = |was_exercised: bool, reason: &'static str| (!was_exercised).then_some(reason);
        let has_leader = coverage.leaders_elected > 0;
        match self {
            Self::ElectionSafety => unless(has_leader, "no leader was elected"),
            Self::OneVote => unless(coverage.votes > 0 || has_leader, "no vote was cast"),
            Self::LeaderAppendOnly => unless(has_leader, "no leader appended anything"),
            Self::LogMatching => unless(coverage.replicated_entries > 0, "no entry was replicated"),
            Self::LeaderCompleteness => {
                unless(coverage.leaders_after_commit > 0, "no leader was elected after a commit")
            }
            Self::StateMachineSafety => {
                unless(coverage.repeated_commits > 0, "no two nodes committed the same entry")
            }
            Self::CommitStability | Self::Monotonicity => {
                unless(coverage.commits > 0, "nothing was committed")
            }
            Self::Durability => unless(
                coverage.durability_checks > 0,
                "no commit could be checked against fault-free disks",
            ),
            Self::ReplicaConsistency => {
                unless(coverage.state_comparisons > 0, "no two replicas applied the same entry")
            }
        }
    }
}

/// A trace event that broke an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub invariant: RaftInvariant,
    pub at: Time,
    /// Sequence number of the violating trace event.
    pub seq: u32,
    /// The earlier trace event that it contradicts, if known.
    pub conflicting_seq: Option<u32>,
    pub node: NodeId,
    pub message: String,
}

/// Counts the events that exercise the invariants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RaftCoverage {
    pub leaders_elected: u32,
    pub elections_started: u32,
    pub pre_votes_started: u32,
    /// Excludes votes for oneself.
    pub votes: u32,
    /// Times that a leader stepped down because it had not heard from a quorum.
    pub quorums_lost: u32,
    pub appends: u32,
    pub truncations: u32,
    /// Distinct committed indexes.
    pub commits: u64,
    pub compactions: u32,
    pub snapshots_sent: u32,
    pub snapshots_installed: u32,
    pub membership_changes: u32,
    pub joint_memberships: u32,
    pub leadership_transfers: u32,
    /// Restarts with a non-empty log.
    pub restarts_with_log: u32,
    /// Appends of an entry that an earlier event had already added to some log.
    pub replicated_entries: u64,
    /// Leaders elected after at least one entry had committed.
    pub leaders_after_commit: u32,
    /// Commits of an index that was already committed elsewhere.
    pub repeated_commits: u64,
    /// Commits that were checked against the disks without relying on an exempt one.
    pub durability_checks: u64,
    /// Comparisons of the states of two different nodes at the same index.
    pub state_comparisons: u64,
    /// Nodes that lost acknowledged data.
    pub disks_lost: u32,
    /// Data losses that a leader noticed.
    pub losses_detected: u32,
}
