//! Leader election (paper §5.2, §5.4.1) with pre-vote (dissertation §9.6). See the [crate's
//! terms](crate#terms).
//!
//! A follower that hears nothing from a leader for a random timeout becomes a candidate: it starts
//! a new term and asks the voters for their votes. Each voter grants one vote per term, and only to
//! a candidate whose log is at least as up to date as its own. Any two majorities share a voter, so
//! a term has at most one leader, and that leader has every committed entry.
//!
//! A node that is cut off would raise its term at every timeout, and depose a healthy leader on its
//! return. With pre-vote, it first asks whether the voters *would* elect it, which changes no term.
//! For example, n3 is cut off from n1, the leader of term 2. Its pre-votes fail and it stays in
//! term 2. After the partition heals, n2 still refuses, because it has recently heard from n1.
//!
//! Invariant: a vote is durable before it is sent or counted, even a candidate's vote for itself.
//! Otherwise a node could crash, forget its vote, and vote again in the same term.

use super::bug::Bug;
use super::entry::{EntryData, Payload};
use super::entry_id::{EntryId, Term};
use super::message::{Body, Message, RaftEvent, Timer};
use super::node::{DeferredMessage, ElectionTimer, Node, NodeContext, Role, VoteResponse};
use super::quorum::VoteResult;
use shardlab_base::{Duration, NodeId};

/// The kind of request with which a node asks for votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ElectionKind {
    /// Asks whether the node would win the next term, without starting that term.
    PreVote,
    Regular,
    /// An election on the leader's orders, which voters honor although that leader is active.
    Transfer,
}

impl<P: Payload> Node<P> {
    /// Starts an election if the deadline has passed and `can_campaign` allows it. A message from
    /// the leader postpones the deadline without rescheduling the timer, so the timer may fire
    /// early and is then set again.
    #[cold]
    pub(super) fn on_election_timeout(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Leader {
            return;
        }
        let ElectionTimer { started_at, timeout } = self.election_timer;
        let elapsed = ctx.now.since(started_at);
        if elapsed < timeout {
            // With clock drift the timer can fire slightly early. A tiny remainder could round to
            // zero and spin.
            let remaining = Duration(timeout.0 - elapsed.0).max(Duration::millis(1));
            ctx.set_timer(Timer::Election, remaining);
            return;
        }
        self.reset_election_timer(ctx);
        if self.can_campaign() {
            self.start_election(self.first_election_kind(), ctx);
        } else {
            self.set_leader(None);
        }
    }

    /// Starts an election now, unless a leader's lease forbids it. The lease relies on followers
    /// not voting, even for themselves, for the minimum election timeout after hearing from the
    /// leader. The election is then postponed until that time has passed.
    /// Does nothing on a leader, or if `can_campaign` is false.
    pub fn campaign(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Leader || !self.can_campaign() {
            return;
        }
        let lease_may_be_valid = self.config.lease.is_some() && self.has_active_leader(ctx.now);
        if lease_may_be_valid && let Some(last_contact) = self.last_leader_contact {
            let min_timeout = self.config.min_election_timeout();
            self.election_timer = ElectionTimer { started_at: last_contact, timeout: min_timeout };
            // `has_active_leader` implies that less than `min_timeout` has passed since then.
            ctx.set_timer(Timer::Election, Duration(min_timeout.0 - ctx.now.since(last_contact).0));
        } else {
            self.reset_election_timer(ctx);
            self.start_election(self.first_election_kind(), ctx);
            self.flush(ctx);
        }
    }

    /// Whether the node is a voter (promotable) and has applied all committed membership changes.
    fn can_campaign(&self) -> bool {
        let has_unapplied_membership = self
            .memberships
            .iter()
            .any(|entry| entry.index > self.applied && entry.index <= self.commit);
        self.is_promotable() && !has_unapplied_membership
    }

    /// Handles `TimeoutNow`, by which a leader transfers its leadership to this node.
    #[cold]
    pub(super) fn on_timeout_now(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Follower && self.can_campaign() {
            self.reset_election_timer(ctx);
            self.start_election(ElectionKind::Transfer, ctx);
        }
    }

    /// How a node begins when it campaigns of its own accord.
    fn first_election_kind(&self) -> ElectionKind {
        if self.config.pre_vote { ElectionKind::PreVote } else { ElectionKind::Regular }
    }

    /// Becomes a candidate or pre-candidate, and asks the other voters for their votes.
    fn start_election(&mut self, kind: ElectionKind, ctx: &mut NodeContext<'_, P>) {
        self.set_leader(None);
        self.votes.clear();
        let pre_vote = kind == ElectionKind::PreVote;
        let forced = kind == ElectionKind::Transfer;
        let last = self.log.last();
        // A pre-vote only proposes the next term, whereas a candidate enters it.
        let term = Term(self.term.0.saturating_add(1));
        if pre_vote {
            self.role = Role::PreCandidate;
            self.votes.push(VoteResponse { voter: self.id, granted: true });
        } else {
            self.become_candidate();
        }
        ctx.trace(RaftEvent::RoleChanged { role: self.role, term: self.term, last });
        let members = self.members().clone();
        for peer in members.all_nodes().filter(|node| *node != self.id && members.is_voter(*node)) {
            let body = Body::RequestVote { pre_vote, last, forced };
            let message = Message { term, ..self.message(peer, body) };
            if pre_vote {
                ctx.send(peer, message);
            } else {
                // The request waits until the new term and the vote are durable.
                self.write_state.deferred_messages.push(DeferredMessage { to: peer, message });
            }
        }
        self.count_votes(ctx);
    }

    /// Enters the next term and votes for this node.
    fn become_candidate(&mut self) {
        self.role = Role::Candidate;
        self.term = Term(self.term.0.saturating_add(1));
        self.vote = Some(self.id);
        // The safe time, before which this node has every committed entry, was read from the old
        // leader's clock, so it does not carry over.
        self.safe_time = None;
        self.mark_hard_state_dirty();
        // The vote is traced and counted only once the next write has made it durable.
        let (to, term, replica) = (self.id, self.term, self.replica);
        self.write_state.deferred_events.push(RaftEvent::Voted { to, term, replica });
        self.write_state.self_vote_seq = Some(self.write_state.next_seq());
    }

    /// Called when a candidate's vote for itself has become durable.
    pub(super) fn count_own_vote(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Candidate {
            self.votes.push(VoteResponse { voter: self.id, granted: true });
            self.count_votes(ctx);
        }
    }

    /// Grants or denies a vote. For a real vote, `receive` has already adopted a higher `term`.
    /// `forced` marks a leadership transfer.
    #[cold]
    pub(super) fn on_request_vote(
        &mut self,
        from: NodeId,
        term: Term,
        pre_vote: bool,
        candidate_last_entry: EntryId,
        forced: bool,
        ctx: &mut NodeContext<'_, P>,
    ) {
        // Leader stickiness: only a leadership transfer may depose an active leader.
        let no_active_leader = forced || !self.has_active_leader(ctx.now);
        // Entry IDs compare by term, then index. The planted bug, which exists to test the
        // checkers, lets a candidate with a stale log win.
        let up_to_date =
            candidate_last_entry >= self.log.last() || self.has_bug(Bug::SkipUpToDateCheck);
        let can_vote = if pre_vote {
            // The vote of a later term is still free, whatever this node did in the current one.
            term > self.term
        } else {
            // A repeated request gets the same answer, since the first reply may have been lost. A
            // new one is refused if this node has voted, or the term already has a leader.
            self.vote == Some(from) || (self.vote.is_none() && self.leader.is_none())
        };
        if !(no_active_leader && up_to_date && can_vote) {
            self.send(from, Body::Vote { pre_vote, granted: false }, ctx);
            return;
        }
        if pre_vote {
            // A pre-vote changes no state, and its reply carries the prospective term.
            let body = Body::Vote { pre_vote, granted: true };
            ctx.send(from, Message { term, ..self.message(from, body) });
            return;
        }
        // Having voted, give the candidate a full timeout to win.
        self.election_timer.started_at = ctx.now;
        if self.vote.is_none() {
            self.vote = Some(from);
            self.mark_hard_state_dirty();
            self.write_state.deferred_events.push(RaftEvent::Voted {
                to: from,
                term,
                replica: self.replica,
            });
        }
        // Unlike `ctx.send`, `self.send` holds the reply until the vote is durable.
        self.send(from, Body::Vote { pre_vote, granted: true }, ctx);
    }

    #[cold]
    pub(super) fn on_vote(
        &mut self,
        from: NodeId,
        pre_vote: bool,
        granted: bool,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let expected_role = if pre_vote { Role::PreCandidate } else { Role::Candidate };
        if self.role != expected_role || self.votes.iter().any(|vote| vote.voter == from) {
            return;
        }
        self.votes.push(VoteResponse { voter: from, granted });
        self.count_votes(ctx);
    }

    /// Moves on from a pre-vote or an election once its outcome is certain.
    fn count_votes(&mut self, ctx: &mut NodeContext<'_, P>) {
        let votes = &self.votes;
        let vote_of =
            |node: NodeId| votes.iter().find(|vote| vote.voter == node).map(|vote| vote.granted);
        match (self.tally(vote_of), self.role) {
            (VoteResult::Won, Role::PreCandidate) => {
                self.reset_election_timer(ctx);
                self.start_election(ElectionKind::Regular, ctx);
            }
            (VoteResult::Won, Role::Candidate) => self.become_leader(ctx),
            (VoteResult::Lost, Role::PreCandidate | Role::Candidate) => {
                self.become_follower(self.term, /* leader */ None, ctx);
            }
            (VoteResult::Pending, _) | (_, Role::Follower | Role::Leader) => {}
        }
    }

    fn become_leader(&mut self, ctx: &mut NodeContext<'_, P>) {
        self.role = Role::Leader;
        self.leader = Some(self.id);
        self.votes.clear();
        ctx.cancel_timer(Timer::Election);
        ctx.trace(RaftEvent::RoleChanged {
            role: self.role,
            term: self.term,
            last: self.log.last(),
        });
        self.init_leader_state(ctx);
        // Committing a no-op in the new term commits all earlier entries (§5.4.2).
        self.append_as_leader(alloc::vec![EntryData::Noop], ctx);
        self.start_heartbeat_round(ctx);
    }
}
