//! Read-only accessors of `Node`, for the labs that embed a node, their views and the checkers. See
//! the [crate's terms](crate#terms).

use super::{Node, Role, VoteResponse};
use crate::bug::Bug;
use crate::config::Config;
use crate::entry::Payload;
use crate::entry_id::{Index, Term};
use crate::log::Log;
use crate::membership::{Membership, ReplicaId};
use crate::progress::Peer;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    #[must_use]
    pub fn term(&self) -> Term {
        self.term
    }

    /// The candidate for which this node has voted in the current term.
    #[must_use]
    pub fn vote(&self) -> Option<NodeId> {
        self.vote
    }

    /// The id of this node's data, which changes when it loses some.
    #[must_use]
    pub fn replica_id(&self) -> ReplicaId {
        self.replica
    }

    /// Whether a disk write is in flight that must complete before another is issued. Such a write
    /// persists a new replica ID or the state recovered at startup.
    #[must_use]
    pub fn has_write_barrier(&self) -> bool {
        self.write_state.barrier_seq.is_some()
    }

    /// Whether a leader has been heard from after `time`, which is on the local clock.
    #[must_use]
    pub fn has_leader_contact_since(&self, time: Time) -> bool {
        self.last_leader_contact.is_some_and(|last_contact| last_contact > time)
    }

    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    #[must_use]
    pub fn log(&self) -> &Log<P> {
        &self.log
    }

    #[must_use]
    pub fn commit_index(&self) -> Index {
        self.commit
    }

    /// The last index handed to the application.
    #[must_use]
    pub fn applied_index(&self) -> Index {
        self.applied
    }

    /// The number of entries that `leader` has committed and this replica lacks. Only an observer of
    /// both can know this, so it serves displays and not the protocol.
    #[must_use]
    pub fn entries_behind(&self, leader: &Self) -> u64 {
        let last = self.log().last();
        // A log that ends in an entry unknown to the leader counts only as far as it is committed.
        let matched = if leader.log().contains(last) { last.index } else { self.commit_index() };
        leader.commit_index().0.saturating_sub(matched.0)
    }

    /// The latest membership in the log, committed or not.
    #[must_use]
    pub fn members(&self) -> &Rc<Membership> {
        // `memberships` is never empty.
        &self.memberships[self.memberships.len() - 1].members
    }

    /// The log index at which the latest membership took effect.
    #[must_use]
    pub fn membership_index(&self) -> Index {
        self.memberships[self.memberships.len() - 1].index
    }

    /// The membership that was in effect when the log ended at `index`.
    #[must_use]
    pub fn members_at(&self, index: Index) -> Rc<Membership> {
        self.memberships[self.membership_position(index)].members.clone()
    }

    /// The position in `memberships` of the one that applies at `index`, or of the oldest if
    /// `index` precedes them all.
    pub(super) fn membership_position(&self, index: Index) -> usize {
        self.memberships.partition_point(|entry| entry.index <= index).saturating_sub(1)
    }

    /// The responses that this node has received in its current election or pre-vote.
    #[must_use]
    pub fn votes(&self) -> &[VoteResponse] {
        &self.votes
    }

    /// The replication state of each peer, sorted by node. Empty unless this node leads.
    #[must_use]
    pub fn progress(&self) -> &[Peer<P>] {
        &self.leader_state.peers
    }

    /// When the election timeout expires, on the local clock. `None` for leaders and nodes that
    /// cannot campaign.
    #[must_use]
    pub fn election_deadline(&self) -> Option<Time> {
        (self.role != Role::Leader && self.is_promotable())
            .then(|| self.election_timer.started_at + self.election_timer.timeout)
    }

    /// When the current election timeout began, on the local clock.
    #[must_use]
    pub fn election_timer_start(&self) -> Time {
        self.election_timer.started_at
    }

    /// Lease expiry on the local clock.
    #[must_use]
    pub fn lease_until(&self) -> Option<Time> {
        if self.role != Role::Leader || self.leader_state.lease_revoked {
            return None;
        }
        self.leader_state.lease_until
    }

    /// The target of the leadership transfer in progress, if any.
    #[must_use]
    pub fn transferee(&self) -> Option<NodeId> {
        self.leader_state.transfer.map(|transfer| transfer.to)
    }

    /// Time on the leader's clock as of which this node has every committed entry. For a leader,
    /// when its leadership was last confirmed.
    #[must_use]
    pub fn safe_time(&self) -> Option<Time> {
        match self.role {
            // A new leader's commit index may still trail that of its predecessor.
            Role::Leader if !self.has_committed_in_term() => None,
            Role::Leader => self.leader_state.confirmed_round_sent_at,
            Role::Follower | Role::PreCandidate | Role::Candidate => self.safe_time,
        }
    }

    /// Whether the node may campaign. A removed voter may until its removal commits, because it
    /// might have the only up-to-date log.
    #[must_use]
    pub fn is_promotable(&self) -> bool {
        // The committed membership may yet be followed by any of the uncommitted ones.
        let possible_memberships = &self.memberships[self.membership_position(self.commit)..];
        possible_memberships.iter().any(|entry| {
            entry.members.is_voter(self.id) && entry.members.replica_of(self.id) == self.replica
        })
    }

    pub(crate) fn has_bug(&self, bug: Bug) -> bool {
        self.config.bugs.has(bug)
    }
}
