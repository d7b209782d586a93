//! The leader's side of membership changes (dissertation, chapter 4). See the [crate's
//! terms](crate#terms).
//!
//! A membership is a log entry that takes effect when it is appended, and the leader appends the
//! next only after the last has committed. A new voter with an empty log would stall commits, so it
//! first catches up as a learner, while `Membership::target` records the goal.
//!
//! For example, replacing `c` by `d` in `{a, b, c}` takes three entries. The first adds `d` as a
//! learner. When `d` has caught up, the second enters joint consensus between `{a, b, c}` and
//! `{a, b, d}`. When that has committed, the third leaves only `{a, b, d}`.

use super::bug::Bug;
use super::entry::{EntryData, Payload};
use super::entry_id::Index;
use super::membership::{Membership, MembershipChange, MembershipError};
use super::message::{RaftError, RaftEvent};
use super::node::{Node, NodeContext, Transfer};
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    pub(super) fn trace_membership(&self, ctx: &mut NodeContext<'_, P>) {
        let (index, members) = (self.membership_index(), self.members().clone());
        ctx.trace(RaftEvent::MembershipChanged { index, members });
    }

    /// Sets the voters and learners, using joint consensus if more than one voter changes. New
    /// voters first catch up as learners. Returns the index of the entry that begins the change.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, another change is pending, or no voter would remain.
    pub fn reconfigure(
        &mut self,
        voters: &[NodeId],
        learners: &[NodeId],
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<Index, RaftError> {
        self.ensure_can_reconfigure()?;
        let current = self.members();
        let adds_voters = voters.iter().any(|node| !current.voters.contains(node));
        if !adds_voters || current.is_joint() || self.has_bug(Bug::SkipJointConsensus) {
            return self.reconfigure_now(voters, learners, ctx);
        }
        let next = current.with_target(voters, learners).map_err(RaftError::InvalidMembership)?;
        // A repeated request needs no new entry.
        if next == **current {
            return Ok(self.membership_index());
        }
        Ok(self.append_members(next, ctx))
    }

    /// Like `reconfigure`, without the catch-up phase.
    fn reconfigure_now(
        &mut self,
        voters: &[NodeId],
        learners: &[NodeId],
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<Index, RaftError> {
        let current = Membership { target: None, ..Membership::clone(self.members()) };
        let changes = current.changes_to(voters, learners);
        let auto_leave = true;
        self.change_from(&current, &changes, auto_leave, ctx)
    }

    /// Proposes the target membership once all new voters have caught up and a change is allowed.
    pub(super) fn advance_reconfiguration(&mut self, ctx: &mut NodeContext<'_, P>) {
        let members = self.members();
        let Some(target) = &members.target else { return };
        let new_voters = target.voters.iter().filter(|node| members.is_pending_voter(**node));
        // Require an acknowledgement of the entry that recorded the target. Older acknowledgements
        // do not prove that the node still has its log: its replica may have been deleted since.
        let is_ready = |node: NodeId| {
            let has_target_entry = self
                .progress_of(node)
                .is_some_and(|progress| progress.matched >= self.membership_index());
            has_target_entry && self.is_caught_up(node, ctx.now)
        };
        let ready = new_voters.copied().all(is_ready);
        if ready && self.ensure_can_reconfigure().is_ok() {
            let target = target.clone();
            // The target was validated when it was requested.
            let _ = self.reconfigure_now(&target.voters, &target.learners, ctx);
        }
    }

    /// Whether `node` could vote without stalling commits. Its replica id, which changes when it
    /// loses its disk, must match the one in the membership.
    #[must_use]
    pub fn is_caught_up(&self, node: NodeId, now: Time) -> bool {
        let (commit, timeout) = (self.commit, self.config.min_election_timeout());
        self.progress_of(node).is_some_and(|progress| {
            progress.replica == self.members().replica_of(node)
                && progress.is_caught_up(commit, now, timeout)
        })
    }

    /// Proposes `changes` without a catch-up phase. With `auto_leave`, the leader ends joint
    /// consensus by itself once the joint membership commits; otherwise `leave_joint` ends it.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, another change is pending, or no voter would remain.
    pub fn propose_membership_change(
        &mut self,
        changes: &[MembershipChange],
        auto_leave: bool,
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<Index, RaftError> {
        let current = self.members().clone();
        self.change_from(&current, changes, auto_leave, ctx)
    }

    /// Applies `changes` to `current` and appends the result, which is joint if it has to be.
    fn change_from(
        &mut self,
        current: &Membership,
        changes: &[MembershipChange],
        auto_leave: bool,
        ctx: &mut NodeContext<'_, P>,
    ) -> Result<Index, RaftError> {
        self.ensure_can_reconfigure()?;
        let next = match current.simple_change(changes) {
            // The planted bug switches directly to the new voters, whose majorities need not
            // overlap with the old ones.
            Err(MembershipError::RequiresJoint) if self.has_bug(Bug::SkipJointConsensus) => {
                current
                    .enter_joint(changes, /* auto_leave */ false)
                    .and_then(|joint| joint.leave_joint())
            }
            Err(MembershipError::RequiresJoint) => current.enter_joint(changes, auto_leave),
            other => other,
        };
        let next = next.map_err(RaftError::InvalidMembership)?;
        Ok(self.append_members(next, ctx))
    }

    /// Leaves a joint membership entered without `auto_leave`.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader or the membership is not joint and committed.
    pub fn leave_joint(&mut self, ctx: &mut NodeContext<'_, P>) -> Result<Index, RaftError> {
        self.ensure_can_reconfigure()?;
        let next = self.members().leave_joint().map_err(RaftError::InvalidMembership)?;
        Ok(self.append_members(next, ctx))
    }

    /// Allows one change at a time, and none before the first commit of the term. Until then, a
    /// node with an earlier leader's uncommitted change could still be elected, by a majority that
    /// does not overlap that of our new membership.
    pub(super) fn ensure_can_reconfigure(&self) -> Result<(), RaftError> {
        self.ensure_leader()?;
        if self.leader_state.transfer.is_some() {
            return Err(RaftError::Transferring);
        }
        if self.membership_index() > self.commit || self.commit < self.leader_state.term_start_index
        {
            return Err(RaftError::NotReadyToReconfigure);
        }
        Ok(())
    }

    /// Appends a membership entry and returns its index.
    pub(super) fn append_members(
        &mut self,
        next: Membership,
        ctx: &mut NodeContext<'_, P>,
    ) -> Index {
        self.append_as_leader(alloc::vec![EntryData::Members(Rc::new(next))], ctx);
        self.flush(ctx);
        self.log.last().index
    }

    /// Once the membership commits: leaves joint consensus, steps down if removed, or aborts a
    /// transfer to a removed voter.
    pub(super) fn finish_membership_change(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.membership_index() > self.commit {
            return;
        }
        let members = self.members().clone();
        if members.is_joint() && members.auto_leave {
            if let Ok(next) = members.leave_joint() {
                self.append_as_leader(alloc::vec![EntryData::Members(Rc::new(next))], ctx);
            }
        } else if !members.is_voter(self.id) {
            self.become_follower(self.term, /* leader */ None, ctx);
        } else if let Some(Transfer { to, .. }) = self.leader_state.transfer
            && !members.is_voter(to)
        {
            self.abort_transfer(ctx);
        }
    }
}
