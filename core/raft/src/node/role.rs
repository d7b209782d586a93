//! Role transitions.

use super::{LeaderState, Node, NodeTurn, Role};
use crate::entry::Payload;
use crate::entry_id::Term;
use crate::message::{Note, Timer};
use shardlab_base::{NodeId, Span};

impl<P: Payload> Node<P> {
    pub(crate) fn wait_again(&mut self, turn: &mut NodeTurn<'_, P>) {
        let (low, high) = self.config.election;
        let span = Span(turn.rng.between(low.0, high.0));
        self.waits = (turn.now, span);
        turn.arm(Timer::Election, span);
    }

    #[cold]
    pub(crate) fn become_follower(
        &mut self,
        term: Term,
        leader: Option<NodeId>,
        turn: &mut NodeTurn<'_, P>,
    ) {
        let led = self.role == Role::Leader;
        let changed = self.role != Role::Follower || term != self.term;
        if term != self.term {
            self.term = term;
            self.vote = None;
            self.bind();
            self.fresh = None;
            // The previous leader will not finish its snapshot transfer.
            self.incoming = None;
        }
        self.role = Role::Follower;
        self.votes.clear();
        self.disk.candidacy = None;
        self.set_leader(leader);
        if led {
            self.end_reign(turn);
        }
        if changed {
            turn.note(Note::Became { role: self.role, term, last: self.log.last() });
        }
        if led {
            self.wait_again(turn);
        }
    }

    pub(crate) fn set_leader(&mut self, leader: Option<NodeId>) {
        if self.leader != leader {
            self.leader = leader;
            // The previous leader will not answer forwarded reads.
            self.reading.forget_asked();
        }
    }

    pub(super) fn end_reign(&mut self, turn: &mut NodeTurn<'_, P>) {
        let stored = self.leading.stored;
        self.leading = LeaderState { stored, ..LeaderState::default() };
        self.reading.forget_waiting();
        turn.disarm(Timer::Heartbeat);
        turn.disarm(Timer::Quorum);
        turn.disarm(Timer::Transfer);
    }

    pub(super) fn follow(&mut self, leader: NodeId, turn: &mut NodeTurn<'_, P>) {
        if self.role == Role::Leader {
            // Only a planted bug allows two leaders in a term. Step down; the checker reports the
            // violation.
            self.become_follower(self.term, Some(leader), turn);
        } else if self.role != Role::Follower {
            self.become_follower(self.term, Some(leader), turn);
        }
        self.set_leader(Some(leader));
        self.heard_at = Some(turn.now);
        self.waits.0 = turn.now;
    }
}
