//! The transitions to the follower role, which a node in any role makes when it learns of a later
//! term or of a leader. `election.rs` has the transitions in the other direction. See the [crate's
//! terms](crate#terms).
//!
//! For example, a leader of term 3 that learns of term 4 has been replaced, or soon will be. It
//! forgets its vote, fails its pending reads, stops its heartbeats and starts an election timer.

use super::{ElectionTimer, LeaderState, Node, NodeContext, Role};
use crate::entry::Payload;
use crate::entry_id::Term;
use crate::message::{RaftEvent, Timer};
use shardlab_base::{Duration, NodeId};

impl<P: Payload> Node<P> {
    /// Starts a new timeout. It is random, so that nodes rarely campaign together and split the
    /// vote.
    pub(crate) fn reset_election_timer(&mut self, ctx: &mut NodeContext<'_, P>) {
        let range = self.config.election_timeout;
        let timeout = Duration(ctx.rng.between(range.min.0, range.max.0));
        self.election_timer = ElectionTimer { started_at: ctx.now, timeout };
        ctx.set_timer(Timer::Election, timeout);
    }

    /// Becomes a follower in `term`, which is the current term or a later one.
    #[cold]
    pub(crate) fn become_follower(
        &mut self,
        term: Term,
        leader: Option<NodeId>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let was_leader = self.role == Role::Leader;
        let is_new_term = term != self.term;
        let is_transition = self.role != Role::Follower || is_new_term;
        if is_new_term {
            self.term = term;
            self.vote = None;
            self.mark_hard_state_dirty();
            // The safe time was read from the previous leader's clock, so it does not carry over.
            self.safe_time = None;
            // The previous leader will not finish its snapshot transfer.
            self.incoming_snapshot = None;
            // A leader drops its pending reads when it steps down, even if it is elected again.
            self.reads.fail_forwarded();
        }
        self.role = Role::Follower;
        self.votes.clear();
        // Stop waiting for the disk write that persists this node's vote for itself.
        self.write_state.self_vote_seq = None;
        self.set_leader(leader);
        if was_leader {
            self.clear_leader_state(ctx);
        }
        if is_transition {
            ctx.trace(RaftEvent::RoleChanged { role: self.role, term, last: self.log.last() });
        }
        // Each term gets a new timeout, as in etcd. Otherwise the followers would keep the long
        // timeouts with which they lost the election, and the next failover would be slower.
        if was_leader || is_new_term {
            self.reset_election_timer(ctx);
        }
    }

    pub(crate) fn set_leader(&mut self, leader: Option<NodeId>) {
        if self.leader != leader {
            self.leader = leader;
            // The previous leader will not answer forwarded reads.
            self.reads.fail_forwarded();
        }
    }

    pub(super) fn clear_leader_state(&mut self, ctx: &mut NodeContext<'_, P>) {
        self.leader_state = LeaderState::default();
        self.reads.fail_pending();
        ctx.cancel_timer(Timer::Heartbeat);
        ctx.cancel_timer(Timer::CheckQuorum);
        ctx.cancel_timer(Timer::Transfer);
    }

    /// Notes a message from the leader of the current term, which postpones the next election.
    pub(super) fn on_leader_contact(&mut self, leader: NodeId, ctx: &mut NodeContext<'_, P>) {
        // A candidate has lost the election. A leader can get here only if its term has two
        // leaders, as with a planted bug; it steps down, and the checker reports the violation.
        if self.role != Role::Follower {
            self.become_follower(self.term, Some(leader), ctx);
        }
        self.set_leader(Some(leader));
        self.last_leader_contact = Some(ctx.now);
        // No need to re-arm the timer: when it fires, it waits out the rest of the timeout.
        self.election_timer.started_at = ctx.now;
    }
}
