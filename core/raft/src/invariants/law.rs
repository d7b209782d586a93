//! Raft's invariants, violations and coverage counters.

use alloc::string::String;
use shardlab_base::{NodeId, Time};

/// The safety properties of Figure 3 of the paper, plus implementation invariants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Law {
    /// At most one leader per term.
    OneLeader = 0,
    /// At most one vote per replica and term, even across restarts.
    OneVote = 1,
    LeaderAppends = 2,
    /// Logs that share an index and term are identical up to that index.
    LogMatching = 3,
    /// A leader holds every entry that was committed in the terms before its own.
    LeaderComplete = 4,
    /// No two nodes commit different entries at the same index.
    SameState = 5,
    /// A node never truncates an entry that it knows is committed.
    CommittedStays = 6,
    /// A running node's term and commit index never decrease.
    NoWayBack = 7,
    /// An entry is durable on a quorum when the leader commits it.
    Stored = 8,
    /// Replicas that have applied the same entries hold the same state.
    SameDigest = 9,
}

impl Law {
    pub const ALL: [Self; 10] = [
        Self::OneLeader,
        Self::OneVote,
        Self::LeaderAppends,
        Self::LogMatching,
        Self::LeaderComplete,
        Self::SameState,
        Self::CommittedStays,
        Self::NoWayBack,
        Self::Stored,
        Self::SameDigest,
    ];

    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::OneLeader => "one leader a term",
            Self::OneVote => "one vote a term",
            Self::LeaderAppends => "a leader only appends",
            Self::LogMatching => "same place and term, same log",
            Self::LeaderComplete => "a leader holds all that is committed",
            Self::SameState => "nobody commits anything else",
            Self::CommittedStays => "what is committed stays",
            Self::NoWayBack => "terms and commits only grow",
            Self::Stored => "what is acknowledged is on a majority's disks",
            Self::SameDigest => "same entries applied, same state",
        }
    }

    /// Returns the explanation to show if the invariant held only vacuously, and whether the run
    /// exercised it.
    #[must_use]
    pub fn exercised(self, seen: &Sometimes) -> (&'static str, bool) {
        match self {
            Self::OneLeader => ("nobody was elected", seen.leaders > 0),
            Self::OneVote => ("nobody voted", seen.votes > 0 || seen.leaders > 0),
            Self::LeaderAppends => ("no leader appended anything", seen.leaders > 0),
            Self::LogMatching => ("no entry came into a second log", seen.shared > 0),
            Self::LeaderComplete => {
                ("no leader came after something had been committed", seen.heirs > 0)
            }
            Self::SameState => ("no two nodes committed the same entry", seen.agreed > 0),
            Self::CommittedStays | Self::NoWayBack => ("nothing was committed", seen.commits > 0),
            Self::Stored => (
                "no leader committed anything that disks could show which do not lie",
                seen.stored > 0,
            ),
            Self::SameDigest => ("no two replicas applied the same entry", seen.compared > 0),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub law: Law,
    pub at: Time,
    /// The violating trace event.
    pub seq: u32,
    /// The earlier trace event that it contradicts, if known.
    pub before: Option<u32>,
    pub node: NodeId,
    pub words: String,
}

/// Counts the events that exercise the invariants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sometimes {
    pub leaders: u32,
    pub candidates: u32,
    pub pre_candidates: u32,
    /// Excludes votes for oneself.
    pub votes: u32,
    pub quorums_lost: u32,
    pub appends: u32,
    pub truncations: u32,
    /// Distinct committed indexes.
    pub commits: u64,
    pub compactions: u32,
    pub snapshots_sent: u32,
    pub installs: u32,
    pub memberships: u32,
    pub joint: u32,
    pub transfers: u32,
    /// Restarts with a non-empty log.
    pub restarts: u32,
    pub shared: u64,
    pub heirs: u32,
    /// Commits of an index that was already committed elsewhere.
    pub agreed: u64,
    pub stored: u64,
    pub compared: u64,
    /// Nodes that lost acknowledged data.
    pub disks_lost: u32,
    /// Data losses that a leader noticed.
    pub forgot: u32,
}
