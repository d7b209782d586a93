//! Node configuration.

use super::bug::Bugs;
use super::membership::Membership;
use alloc::rc::Rc;
use shardlab_base::Span;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Initial membership; empty for a node that joins later.
    pub members: Rc<Membership>,
    /// Range from which each election timeout is drawn.
    pub election: (Span, Span),
    pub heartbeat: Span,
    /// Runs a pre-vote before incrementing the term (dissertation §9.6).
    pub pre_vote: bool,
    /// A leader without an active quorum steps down, and nodes that recently heard from a leader do
    /// not vote.
    pub check_quorum: bool,
    /// How long a leader may serve reads locally after sending a heartbeat that a quorum
    /// acknowledged.
    pub lease: Option<Span>,
    /// Limit per follower.
    pub window: u32,
    /// Limit per follower.
    pub window_bytes: u64,
    /// A single entry may exceed this limit.
    pub append_bytes: u64,
    /// Proposals are rejected once this is exceeded, so one is always admitted.
    pub uncommitted_bytes: u64,
    pub piece_bytes: u64,
    /// Entries kept before the snapshot index on compaction, for slow followers.
    pub kept: u64,
    pub bugs: Bugs,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            members: Rc::default(),
            election: (Span::millis(150), Span::millis(300)),
            heartbeat: Span::millis(30),
            pre_vote: true,
            check_quorum: true,
            lease: None,
            window: 256,
            window_bytes: 4 << 20,
            append_bytes: 64 << 10,
            uncommitted_bytes: 16 << 20,
            piece_bytes: 32 << 10,
            kept: 16,
            bugs: Bugs::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The minimum is zero or exceeds the maximum.
    Election,
    /// A follower would time out between two heartbeats.
    Heartbeat,
    LeaseAlone,
    LeaseLong,
    /// An in-flight limit or the snapshot chunk size is zero.
    Window,
}

impl Flaw {
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Election => "the election wait must be a range above zero, such as 150ms..300ms",
            Self::Heartbeat => "the heartbeat must be shorter than the shortest election wait",
            Self::LeaseAlone => {
                "a lease needs check-quorum: without it the others may elect a leader while the lease holds"
            }
            Self::LeaseLong => "the lease must be shorter than the shortest election wait",
            Self::Window => "a window of zero lets nothing through",
        }
    }
}

impl Config {
    /// The minimum election timeout minus the lease is the margin for clock drift.
    ///
    /// # Errors
    ///
    /// Returns the first invalid setting.
    pub fn check(&self) -> Result<(), Flaw> {
        let (low, high) = self.election;
        if low == Span::ZERO || low > high {
            return Err(Flaw::Election);
        }
        if self.heartbeat == Span::ZERO || self.heartbeat >= low {
            return Err(Flaw::Heartbeat);
        }
        if self.window == 0 || self.window_bytes == 0 || self.piece_bytes == 0 {
            return Err(Flaw::Window);
        }
        match self.lease {
            Some(_) if !self.check_quorum => Err(Flaw::LeaseAlone),
            Some(lease) if lease >= low => Err(Flaw::LeaseLong),
            _ => Ok(()),
        }
    }
}
