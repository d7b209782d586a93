//! Join and leave requests, and execution of admin commands on the leader.

use super::Order;
use crate::machine::ProcessTurn;
use crate::message::{Message, Note, Timer};
use alloc::rc::Rc;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::Refusal;

const KNOCK: Span = Span::millis(100);

/// An admin command that cannot run within this time is dropped.
const ORDER_TIMEOUT: Span = Span::seconds(10);

impl super::Replica {
    /// Sends the outstanding join or leave request, if any, and schedules a retry.
    pub(super) fn knock(&mut self, turn: &mut ProcessTurn<'_>) {
        let me = turn.id;
        let Some(message) = self.wish(me) else { return };
        turn.arm(Timer::Hello, KNOCK);
        let founders = &self.config.founders;
        let known = self.raft().leader();
        let to = known.or_else(|| {
            let at = turn.rng.below(founders.len().max(1) as u64) as usize;
            founders.get(at).copied()
        });
        match to {
            Some(to) if to == me => self.admit(me, None),
            Some(to) => turn.send(to, message),
            None => {}
        }
    }

    /// The join or leave request that the current membership does not yet satisfy.
    pub(super) fn wish(&self, me: NodeId) -> Option<Message> {
        let members = self.raft().members();
        if self.leaves {
            return members.contains(me).then_some(Message::Release);
        }
        let voter = self.config.joins?;
        let belongs = members.votes(me) || (!voter && members.learners.contains(&me));
        (!belongs).then_some(Message::Admit { voter })
    }

    #[must_use]
    pub fn order(&self) -> Option<&Order> {
        self.order.as_ref().map(|(order, _)| order)
    }

    #[must_use]
    pub fn asks(&self, me: NodeId) -> bool {
        self.wish(me).is_some()
    }

    /// Whether the node was told to leave since it last started.
    #[must_use]
    pub fn leaves(&self) -> bool {
        self.leaves
    }

    /// Queues a join request, or a leave request if `join_as_voter` is `None`.
    pub(super) fn admit(&mut self, node: NodeId, wish: Option<bool>) {
        self.guests.retain(|(guest, _)| *guest != node);
        match wish {
            Some(voter) => self.guests.push((node, voter)),
            None => {
                let members = self.raft().members();
                let without = |list: &[NodeId]| -> Rc<[NodeId]> {
                    list.iter().copied().filter(|other| *other != node).collect()
                };
                let order = Order::Members(without(&members.voters), without(&members.learners));
                if members.contains(node) && !members.is_joint() {
                    self.order.get_or_insert((order, Time::NEVER));
                }
            }
        }
    }

    /// Drops a follower's pending command once it is complete or a leader has had the chance to run
    /// it.
    ///
    /// Every replica receives the command, but it is meant for the current leader, or the next one
    /// if there is none. A follower that kept it would replay it when elected much later.
    pub(super) fn forget_done(&mut self) {
        let members = self.raft().members();
        let Some((order, since)) = &self.order else { return };
        let done = match order {
            Order::Transfer(to) => self.raft().leader() == Some(*to),
            Order::Members(voters, learners) => {
                let same = |now: &[NodeId], wanted: &[NodeId]| {
                    now.len() == wanted.len() && wanted.iter().all(|node| now.contains(node))
                };
                !members.is_joint()
                    && same(&members.voters, voters)
                    && same(&members.learners, learners)
            }
        };
        // A message from an already crashed leader may have been in flight when the command
        // arrived.
        let margin = self.config.raft.election.0;
        // A leaving node retries, so the next leader recreates its command.
        if done || *since == Time::NEVER || self.raft().has_heard_since(*since + margin) {
            self.order = None;
        }
    }

    /// Attempts the pending admin command, then the oldest join request.
    pub(super) fn carry_out(&mut self, turn: &mut ProcessTurn<'_>) {
        let late =
            |since: Time, now: Time| since != Time::NEVER && now.since(since) > ORDER_TIMEOUT;
        if let Some((order, since)) = self.order.clone() {
            let done = match &order {
                _ if late(since, turn.now) => Err(Refusal::Busy),
                Order::Members(voters, learners) => turn
                    .within(|inner| self.raft_mut().reconfigure(voters, learners, inner))
                    .map(|_| ()),
                Order::Transfer(to) => turn.within(|inner| self.raft_mut().transfer(*to, inner)),
            };
            // Only transient errors are retried, until the timeout.
            let waits = matches!(done, Err(Refusal::Busy | Refusal::Transferring));
            if !waits || late(since, turn.now) {
                self.order = None;
                let refused = done.err().filter(|why| !matches!(why, Refusal::NotLeader(_)));
                if let Some(why) = refused.filter(|why| self.refused != Some(*why)) {
                    turn.note(Note::Refused(why));
                }
                self.refused = refused;
            }
        }
        let Some((guest, voter)) = self.guests.first().copied() else { return };
        let members = self.raft().members().clone();
        if members.votes(guest) || (!voter && members.learners.contains(&guest)) {
            self.guests.remove(0);
            return;
        }
        let mut voters = members.voters.clone();
        let mut learners = members.learners.clone();
        // Do not displace another joining node that is still catching up, unless it is
        // unresponsive.
        let timeout = self.config.raft.election.0;
        let comes = self.raft().progress().iter().any(|(node, progress)| {
            let there = progress.heard_at.is_some_and(|at| turn.now.since(at) <= timeout);
            members.awaits(*node) && there
        });
        if members.awaits(guest) || comes {
            return;
        }
        learners.retain(|learner| *learner != guest);
        if voter {
            voters.push(guest);
        } else {
            learners.push(guest);
        }
        // A failed attempt is retried on the next input.
        let _ = turn.within(|inner| self.raft_mut().reconfigure(&voters, &learners, inner));
    }
}
