//! Membership changes (dissertation, chapter 4) and leadership transfer (§3.10).

use super::bug::Bug;
use super::entry::{Payload, What};
use super::entry_id::Index;
use super::membership::{Change, Invalid, Membership};
use super::message::{Body, Note, Refusal, Timer};
use super::node::{Node, NodeTurn};
use super::progress::Progress;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    pub(super) fn note_members(&self, turn: &mut NodeTurn<'_, P>) {
        let (index, members) = (self.members_since(), self.members().clone());
        turn.note(Note::Members { index, members });
    }

    /// Sets the voters and learners, using joint consensus if more than one voter changes. New
    /// voters first catch up as learners.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, another change is pending, or no voter would remain.
    pub fn reconfigure(
        &mut self,
        voters: &[NodeId],
        learners: &[NodeId],
        turn: &mut NodeTurn<'_, P>,
    ) -> Result<Index, Refusal> {
        self.may_change()?;
        let now = self.members();
        let fresh = voters.iter().any(|node| !now.voters.contains(node));
        if !fresh || now.is_joint() || self.makes(Bug::OneStep) {
            return self.exchange(voters, learners, turn);
        }
        let next = now.prepare(voters, learners).map_err(Refusal::Members)?;
        if next == **now {
            return Ok(self.members_since());
        }
        Ok(self.append_members(next, turn))
    }

    /// Like `reconfigure`, without the catch-up phase.
    fn exchange(
        &mut self,
        voters: &[NodeId],
        learners: &[NodeId],
        turn: &mut NodeTurn<'_, P>,
    ) -> Result<Index, Refusal> {
        let now = Membership { wanted: None, ..Membership::clone(self.members()) };
        let changes = now.changes_to(voters, learners);
        self.change_from(&now, &changes, true, turn)
    }

    /// Proposes the target membership once all new voters have caught up.
    pub(super) fn tend_wanted(&mut self, turn: &mut NodeTurn<'_, P>) {
        let members = self.members();
        let Some(wanted) = &members.wanted else { return };
        let fresh = wanted.voters.iter().filter(|node| members.awaits(**node));
        // Require an acknowledgement of the preparing entry: older ones may come from a replica
        // that is gone.
        let holds = |node: NodeId| {
            let known = self.leading.progress.iter().find(|(id, _)| *id == node);
            known.is_some_and(|(_, progress)| progress.matched >= self.members_since())
        };
        let ready = fresh.copied().all(|node| holds(node) && self.keeps_up(node, turn.now));
        if ready && self.may_change().is_ok() {
            let wanted = wanted.clone();
            // The target was validated when it was requested.
            let _ = self.exchange(&wanted.voters, &wanted.learners, turn);
        }
    }

    /// Whether the listed replica of `node` could vote without stalling commits.
    #[must_use]
    pub fn keeps_up(&self, node: NodeId, now: Time) -> bool {
        let (commit, timeout) = (self.commit, self.config.election.0);
        let known = self.leading.progress.iter().find(|(id, _)| *id == node);
        known.is_some_and(|(_, progress)| {
            progress.replica == self.members().replica_of(node)
                && progress.keeps_up(commit, now, timeout)
        })
    }

    /// Proposes `changes` without a catch-up phase.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, another change is pending, or no voter would remain.
    pub fn change(
        &mut self,
        changes: &[Change],
        auto_leave: bool,
        turn: &mut NodeTurn<'_, P>,
    ) -> Result<Index, Refusal> {
        let now = self.members().clone();
        self.change_from(&now, changes, auto_leave, turn)
    }

    fn change_from(
        &mut self,
        now: &Membership,
        changes: &[Change],
        auto_leave: bool,
        turn: &mut NodeTurn<'_, P>,
    ) -> Result<Index, Refusal> {
        self.may_change()?;
        let next = match now.simple(changes) {
            Err(Invalid::TooMany) if self.makes(Bug::OneStep) => {
                now.enter(changes, false).and_then(|joint| joint.leave())
            }
            Err(Invalid::TooMany) => now.enter(changes, auto_leave),
            other => other,
        };
        let next = next.map_err(Refusal::Members)?;
        Ok(self.append_members(next, turn))
    }

    /// Leaves a joint membership entered without `auto_leave`.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader or the membership is not joint and committed.
    pub fn leave_joint(&mut self, turn: &mut NodeTurn<'_, P>) -> Result<Index, Refusal> {
        self.may_change()?;
        let next = self.members().leave().map_err(Refusal::Members)?;
        Ok(self.append_members(next, turn))
    }

    /// Allows one change at a time, and none before the first commit of the term: an earlier
    /// leader's uncommitted change could otherwise resurface.
    pub(super) fn may_change(&self) -> Result<(), Refusal> {
        self.must_lead()?;
        if self.leading.transfer.is_some() {
            return Err(Refusal::Transferring);
        }
        if self.members_since() > self.commit || self.commit < self.leading.start {
            return Err(Refusal::Busy);
        }
        Ok(())
    }

    pub(super) fn append_members(&mut self, next: Membership, turn: &mut NodeTurn<'_, P>) -> Index {
        self.append_own(alloc::vec![What::Members(Rc::new(next))], turn);
        self.finish(turn);
        self.log.last().index
    }

    /// Once the membership commits: leaves joint consensus, steps down if removed, or aborts a
    /// transfer to a removed voter.
    pub(super) fn end_change(&mut self, turn: &mut NodeTurn<'_, P>) {
        if self.members_since() > self.commit {
            return;
        }
        let members = self.members().clone();
        if members.is_joint() && members.auto_leave {
            if let Ok(next) = members.leave() {
                self.append_own(alloc::vec![What::Members(Rc::new(next))], turn);
            }
        } else if !members.votes(self.id) {
            self.become_follower(self.term, None, turn);
        } else if let Some((to, _)) = self.leading.transfer
            && !members.votes(to)
        {
            self.end_transfer(turn);
        }
    }

    /// Transfers leadership to `to` once it has caught up.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader or `to` is not an eligible voter.
    pub fn transfer(&mut self, to: NodeId, turn: &mut NodeTurn<'_, P>) -> Result<(), Refusal> {
        self.must_lead()?;
        if to == self.id {
            return Ok(());
        }
        let able = |progress: &Progress<P>| self.relies_on(to, progress);
        let known = self.leading.progress.iter().find(|(node, _)| *node == to);
        if !self.members().votes(to) || !known.is_some_and(|(_, progress)| able(progress)) {
            return Err(Refusal::NotVoter);
        }
        if self.leading.transfer.is_some_and(|(under_way, _)| under_way == to) {
            return Ok(());
        }
        self.leading.transfer = Some((to, false));
        turn.note(Note::Transferring { to });
        turn.arm(Timer::Transfer, self.config.election.0);
        self.send_to(to, turn);
        self.hand_over(to, turn);
        Ok(())
    }

    pub(super) fn hand_over(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        let last = self.log.last().index;
        let Some((to, false)) = self.leading.transfer else { return };
        let holds = |progress: &mut Progress<P>| !progress.forgot && progress.matched >= last;
        if to != node || !self.progress_of(to).is_some_and(holds) {
            return;
        }
        self.leading.transfer = Some((to, true));
        // `TimeoutNow` may arrive arbitrarily late, so leases are unsafe for the rest of the term,
        // even if the transfer aborts.
        self.leading.lease_void = true;
        self.say(to, Body::TimeoutNow, turn);
    }

    pub(super) fn end_transfer(&mut self, turn: &mut NodeTurn<'_, P>) {
        if self.leading.transfer.take().is_some() {
            turn.disarm(Timer::Transfer);
            turn.note(Note::TransferEnded);
        }
    }
}
