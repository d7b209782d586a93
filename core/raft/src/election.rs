//! Leader election (Raft paper §5.2, §5.4.1) with pre-vote (Ongaro's dissertation §9.6).
//!
//! `write_state` collects the disk writes of a step, and `flush` issues them. Its deferred messages
//! and trace events are released once those writes are durable.

use super::bug::Bug;
use super::entry::{EntryData, Payload};
use super::entry_id::{EntryId, Term};
use super::message::{Body, Message, RaftEvent, Timer};
use super::node::{ElectionTimer, Node, NodeContext, Role};
use super::quorum::VoteResult;
use shardlab_base::{Duration, NodeId};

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
            let forced = false;
            self.start_election(self.config.pre_vote, forced, ctx);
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
        let lease_start = self.last_leader_contact.filter(|_| self.config.lease.is_some());
        if let Some(last_contact) = lease_start.filter(|_| self.has_active_leader(ctx.now)) {
            let min_timeout = self.config.min_election_timeout();
            self.election_timer = ElectionTimer { started_at: last_contact, timeout: min_timeout };
            ctx.set_timer(Timer::Election, Duration(min_timeout.0 - ctx.now.since(last_contact).0));
        } else {
            self.reset_election_timer(ctx);
            let forced = false;
            self.start_election(self.config.pre_vote, forced, ctx);
            self.flush(ctx);
        }
    }

    /// Whether the node is a voter (promotable) and has applied all committed membership changes.
    fn can_campaign(&self) -> bool {
        // `memberships` pairs each membership in the log with the index of its entry.
        let has_unapplied_membership = self
            .memberships
            .iter()
            .any(|(index, _)| *index > self.applied && *index <= self.commit);
        self.is_promotable() && !has_unapplied_membership
    }

    /// Handles `TimeoutNow`, by which a leader transfers its leadership to this node.
    #[cold]
    pub(super) fn on_timeout_now(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Follower && self.can_campaign() {
            self.reset_election_timer(ctx);
            let (pre_vote, forced) = (false, true);
            self.start_election(pre_vote, forced, ctx);
        }
    }

    /// `forced` marks a leadership transfer, which voters honor despite an active leader.
    fn start_election(&mut self, pre_vote: bool, forced: bool, ctx: &mut NodeContext<'_, P>) {
        self.set_leader(None);
        self.votes.clear();
        let last_entry = self.log.last();
        if pre_vote {
            self.role = Role::PreCandidate;
            self.votes.push((self.id, true));
            ctx.trace(RaftEvent::RoleChanged {
                role: self.role,
                term: self.term,
                last: last_entry,
            });
        } else {
            self.role = Role::Candidate;
            self.term = Term(self.term.0.saturating_add(1));
            self.vote = Some(self.id);
            // `safe_time` bounds the staleness of follower reads. It is a time on the old leader's
            // clock, so it does not carry over into the new term.
            self.safe_time = None;
            self.mark_hard_state_dirty();
            ctx.trace(RaftEvent::RoleChanged {
                role: self.role,
                term: self.term,
                last: last_entry,
            });
            // The node's own vote counts only once the next write has made it durable. `replica`
            // identifies the node's persistent state, and changes after data loss.
            let (to, term, replica) = (self.id, self.term, self.replica);
            self.write_state.deferred_events.push(RaftEvent::Voted { to, term, replica });
            // `issued_seq` numbers disk writes. `count_own_vote` runs when the next one completes.
            self.write_state.self_vote_seq = Some(self.write_state.issued_seq.wrapping_add(1));
        }
        let term = if pre_vote { Term(self.term.0.saturating_add(1)) } else { self.term };
        let members = self.members().clone();
        for peer in members.all_nodes().filter(|node| *node != self.id && members.is_voter(*node)) {
            let body = Body::RequestVote { pre_vote, last: last_entry, forced };
            let message = Message { term, ..self.message(peer, body) };
            match pre_vote {
                true => ctx.send(peer, message),
                false => self.write_state.deferred_messages.push((peer, message)),
            }
        }
        self.count_votes(ctx);
    }

    pub(super) fn count_own_vote(&mut self, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Candidate {
            self.votes.push((self.id, true));
            self.count_votes(ctx);
        }
    }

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
        let can_vote = match pre_vote {
            true => term > self.term,
            false => self.vote == Some(from) || (self.vote.is_none() && self.leader.is_none()),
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
        if self.role != expected_role || self.votes.iter().any(|(voter, _)| *voter == from) {
            return;
        }
        self.votes.push((from, granted));
        self.count_votes(ctx);
    }

    fn count_votes(&mut self, ctx: &mut NodeContext<'_, P>) {
        let votes = &self.votes;
        let vote_of = |node: NodeId| {
            votes.iter().find(|(voter, _)| *voter == node).map(|(_, granted)| *granted)
        };
        match (self.tally(vote_of), self.role) {
            (VoteResult::Won, Role::PreCandidate) => {
                self.reset_election_timer(ctx);
                let (pre_vote, forced) = (false, false);
                self.start_election(pre_vote, forced, ctx);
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
