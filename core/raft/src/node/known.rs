//! Read-only accessors of `Node`.

use super::{Node, Role};
use crate::bug::Bug;
use crate::config::Config;
use crate::entry::Payload;
use crate::entry_id::{Index, Term};
use crate::log::Log;
use crate::membership::{Membership, ReplicaId};
use crate::progress::Progress;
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

    #[must_use]
    pub fn vote(&self) -> Option<NodeId> {
        self.vote
    }

    #[must_use]
    pub fn replica(&self) -> ReplicaId {
        self.replica
    }

    /// Whether a new replica id or the recovered state is being persisted, which blocks other
    /// writes.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        self.disk.seal.is_some()
    }

    /// `time` is on the local clock.
    #[must_use]
    pub fn has_heard_since(&self, moment: Time) -> bool {
        self.heard_at.is_some_and(|heard| heard > moment)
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

    /// The commit index.
    #[must_use]
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// The last index handed to the owner.
    #[must_use]
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// The latest membership in the log, committed or not.
    #[must_use]
    pub fn members(&self) -> &Rc<Membership> {
        // `memberships` is never empty.
        &self.memberships[self.memberships.len() - 1].1
    }

    #[must_use]
    pub fn members_since(&self) -> Index {
        self.memberships[self.memberships.len() - 1].0
    }

    #[must_use]
    pub fn members_at(&self, index: Index) -> Rc<Membership> {
        let at = self.memberships.partition_point(|(from, _)| *from <= index).saturating_sub(1);
        self.memberships[at].1.clone()
    }

    /// Responses received in the current election.
    #[must_use]
    pub fn votes(&self) -> &[(NodeId, bool)] {
        &self.votes
    }

    #[must_use]
    pub fn progress(&self) -> &[(NodeId, Progress<P>)] {
        &self.leading.progress
    }

    /// On the local clock. `None` for leaders and nodes that cannot campaign.
    #[must_use]
    pub fn stands_at(&self) -> Option<Time> {
        (self.role != Role::Leader && self.is_promotable()).then(|| self.waits.0 + self.waits.1)
    }

    /// On the local clock.
    #[must_use]
    pub fn waits_since(&self) -> Time {
        self.waits.0
    }

    /// Lease expiry on the local clock.
    #[must_use]
    pub fn lease_until(&self) -> Option<Time> {
        self.leading.lease_until.filter(|_| self.role == Role::Leader && !self.leading.lease_void)
    }

    #[must_use]
    pub fn transferee(&self) -> Option<NodeId> {
        self.leading.transfer.map(|(to, _)| to)
    }

    /// Time on the leader's clock as of which this node has every committed entry. For a leader,
    /// when its leadership was last confirmed.
    #[must_use]
    pub fn fresh(&self) -> Option<Time> {
        match self.role {
            Role::Leader => self.leading.led_at.filter(|_| self.has_committed_own()),
            _ => self.fresh,
        }
    }

    /// Whether the node may campaign. A removed voter may until its removal commits, because it
    /// might have the only up-to-date log.
    #[must_use]
    pub fn is_promotable(&self) -> bool {
        let committed = self.memberships.partition_point(|(from, _)| *from <= self.commit);
        let mut count = self.memberships[committed.saturating_sub(1)..].iter();
        count.any(|(_, members)| {
            members.votes(self.id) && members.replica_of(self.id) == self.replica
        })
    }

    pub(crate) fn makes(&self, bug: Bug) -> bool {
        self.config.bugs.has(bug)
    }
}
