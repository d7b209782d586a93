//! A node's settings, as opposed to its Raft configuration, which is called the membership here.
//! See the [crate's terms](crate#terms).

use super::bug::Bugs;
use super::membership::Membership;
use alloc::rc::Rc;
use shardlab_base::Duration;

/// The range from which a node draws each election timeout. Both bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionTimeout {
    pub min: Duration,
    pub max: Duration,
}

/// The timeouts, optional features and flow-control limits of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Initial membership; empty for a node that joins later.
    pub initial_members: Rc<Membership>,
    pub election_timeout: ElectionTimeout,
    pub heartbeat_interval: Duration,
    /// Runs a pre-vote before incrementing the term (dissertation §9.6).
    pub pre_vote: bool,
    /// A leader without an active quorum steps down, and nodes that recently heard from a leader do
    /// not vote.
    pub check_quorum: bool,
    /// How long a leader may serve reads locally after sending a heartbeat that a quorum
    /// acknowledged. `None` disables leases.
    pub lease: Option<Duration>,
    /// A busy leader leaves it to its next append or heartbeat to announce a commit. That saves a
    /// third of its messages, but its followers apply entries a little later.
    pub piggybacks_commits: bool,
    /// The most unacknowledged appends, or snapshot chunks, that one follower may have.
    pub max_inflight_appends: u32,
    /// The most unacknowledged bytes that one follower may have.
    pub max_inflight_bytes: u64,
    /// The most bytes of entries in one append. A single entry may exceed it.
    pub max_append_bytes: u64,
    /// Proposals are rejected only once the uncommitted entries already exceed this size, so a
    /// single larger proposal can still commit.
    pub max_uncommitted_bytes: u64,
    pub snapshot_chunk_bytes: u64,
    /// Entries kept before the snapshot index on compaction, for slow followers.
    pub retained_entries: u64,
    /// Deliberately planted defects, which show that the invariant checkers catch them.
    pub bugs: Bugs,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            initial_members: Rc::default(),
            election_timeout: ElectionTimeout {
                min: Duration::millis(150),
                max: Duration::millis(300),
            },
            heartbeat_interval: Duration::millis(30),
            pre_vote: true,
            check_quorum: true,
            lease: None,
            piggybacks_commits: false,
            max_inflight_appends: 256,
            max_inflight_bytes: 4 << 20,
            max_append_bytes: 64 << 10,
            max_uncommitted_bytes: 16 << 20,
            snapshot_chunk_bytes: 32 << 10,
            retained_entries: 16,
            bugs: Bugs::default(),
        }
    }
}

/// A reason why `Config::validate` rejects the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftConfigError {
    /// The minimum is zero or exceeds the maximum.
    InvalidElectionTimeout,
    /// A follower would time out between two heartbeats.
    InvalidHeartbeatInterval,
    LeaseWithoutCheckQuorum,
    /// The lease is not shorter than the minimum election timeout.
    LeaseTooLong,
    /// An in-flight limit or the snapshot chunk size is zero.
    ZeroWindow,
}

impl RaftConfigError {
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::InvalidElectionTimeout => {
                "the election timeout must be a positive range, such as `150ms..300ms`"
            }
            Self::InvalidHeartbeatInterval => {
                "the heartbeat interval must be positive and shorter than the minimum election \
                 timeout"
            }
            Self::LeaseWithoutCheckQuorum => {
                "a lease requires check-quorum; without it, a new leader could be elected before \
                 the lease expires"
            }
            Self::LeaseTooLong => "the lease must be shorter than the minimum election timeout",
            Self::ZeroWindow => "the in-flight limits and the snapshot chunk size must be positive",
        }
    }
}

impl Config {
    pub(crate) fn min_election_timeout(&self) -> Duration {
        self.election_timeout.min
    }

    /// Checks that the settings are consistent. A lease must be shorter than the minimum election
    /// timeout; the difference is the margin for clock drift.
    ///
    /// # Errors
    ///
    /// Returns the first invalid setting.
    pub fn validate(&self) -> Result<(), RaftConfigError> {
        let ElectionTimeout { min, max } = self.election_timeout;
        if min == Duration::ZERO || min > max {
            return Err(RaftConfigError::InvalidElectionTimeout);
        }
        if self.heartbeat_interval == Duration::ZERO || self.heartbeat_interval >= min {
            return Err(RaftConfigError::InvalidHeartbeatInterval);
        }
        if self.max_inflight_appends == 0
            || self.max_inflight_bytes == 0
            || self.snapshot_chunk_bytes == 0
        {
            return Err(RaftConfigError::ZeroWindow);
        }
        match self.lease {
            Some(_) if !self.check_quorum => Err(RaftConfigError::LeaseWithoutCheckQuorum),
            Some(lease) if lease >= min => Err(RaftConfigError::LeaseTooLong),
            _ => Ok(()),
        }
    }
}
