//! Quiescence: idle groups have no timers and send no messages.
//!
//! A leader whose followers are caught up sends `Quiesce` and cancels its timers; followers with
//! the same log do likewise. Their hosts then exchange one `LivenessHeartbeat` per interval,
//! however many groups they share. Any other envelope also proves liveness.
//!
//! A group wakes on a request or a Raft message; a waking leader's heartbeat wakes its followers.
//! It also wakes when a peer host restarts or is silent for the minimum election timeout. The
//! election timer then resumes from the last contact, so failover is no slower than without
//! quiescence.
//!
//! A leader may also wake or disappear unnoticed on a healthy host. Liveness heartbeats therefore
//! carry a digest of the quiesced groups that the sender leads. After two consecutive mismatches
//! the receiver checks each group.
//!
//! A follower that misses `Quiesce` times out, and its pre-vote wakes the leader without changing
//! the term. Quiescence is safe because it is indistinguishable from message delay.

use super::{App, GroupId, Host, HostTurn, Item, Note, Pulse, Waking};
use crate::entry::Payload;
use crate::node::{Node, NodeTurn, Role};
use crate::progress::Stage;
use crate::{Body, EntryId, Message, ReplicaId, Term, Timer};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_base::{NodeId, Span, Time};

#[derive(Clone, Debug, Default)]
struct Peer {
    life: Option<u64>,
    heard: Time,
    /// Count and digest of the quiesced groups that this host leads and the peer follows.
    leads: (u32, u64),
    /// The same for groups that the peer leads.
    follows: (u32, u64),
    /// The peer's last digest differed from the expected one.
    odd: bool,
}

impl Peer {
    fn is_related(&self) -> bool {
        self.leads.0 + self.follows.0 > 0
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Peers {
    of: BTreeMap<NodeId, Peer>,
    /// `None` if no quiesced group is shared with a peer.
    pulse: Option<Time>,
}

impl Peers {
    /// The next liveness heartbeat or peer timeout.
    pub(super) fn due(&self, timeout: Span) -> Option<Time> {
        let related = self.of.values().filter(|peer| peer.is_related());
        related.fold(self.pulse, |due, peer| Time::earlier(due, Some(peer.heard + timeout)))
    }

    fn heard(&self, node: NodeId) -> Option<Time> {
        self.of.get(&node).filter(|peer| peer.life.is_some()).map(|peer| peer.heard)
    }
}

fn share(group: GroupId, term: Term) -> u64 {
    mix(u64::from(group.0) << 32 | u64::from(term.0))
}

impl<A: App> Host<A> {
    /// Called when a leader's heartbeat is due. Returns true if the group quiesced instead.
    pub(super) fn falls_quiet(&mut self, group: GroupId, turn: &mut HostTurn<'_, A>) -> bool {
        let after = self.config.quiet_after;
        let timeout = self.config.raft.election.0;
        let (now, peers) = (self.alarms.now(), &self.peers);
        let Some(member) = self.members.get_mut(&group) else { return false };
        let node = member.replica.node();
        let heard = |peer| peers.heard(peer).is_some_and(|heard| now.since(heard) < timeout);
        let idle = after > 0
            && node.log.last() == member.last
            && node.could_rest()
            && node.progress().iter().all(|(peer, _)| heard(*peer));
        member.last = node.log.last();
        member.idle = if idle { member.idle + 1 } else { 0 };
        if !idle || member.idle < after {
            return false;
        }
        let (term, last) = (node.term, node.log.last());
        for (peer, progress) in node.progress() {
            let item = Item::Quiet { term, to: progress.replica, last };
            self.outbox.send(*peer, group, item, false);
        }
        self.rest(group, turn);
        true
    }

    pub(super) fn on_quiet(
        &mut self,
        from: NodeId,
        group: GroupId,
        said: (Term, ReplicaId, EntryId),
        turn: &mut HostTurn<'_, A>,
    ) {
        let (term, to, last) = said;
        let Some(member) = self.members.get(&group) else { return };
        let node = member.node();
        let agrees = node.leader == Some(from) && (node.term, node.replica) == (term, to);
        if member.quiet || !agrees || !node.holds_exactly(last) || self.config.quiet_after == 0 {
            return;
        }
        // `Quiesce` from the current leader implies that `last` is committed.
        self.run(group, turn, |node, inner| node.commit_to(last.index, None, inner));
        self.rest(group, turn);
    }

    fn rest(&mut self, group: GroupId, turn: &mut HostTurn<'_, A>) {
        let Some(member) = self.members.get_mut(&group) else { return };
        member.quiet = true;
        turn.note(Note::Quiet(group, member.node().term));
        self.alarms.forget(group);
        self.relate(group, true);
    }

    /// Adds a group to its peers' counts and digests, or removes it.
    fn relate(&mut self, group: GroupId, on: bool) {
        let Some(member) = self.members.get(&group) else { return };
        let node = member.node();
        let share = share(group, node.term);
        let change = |(count, sum): &mut (u32, u64)| {
            *count = if on { *count + 1 } else { count.saturating_sub(1) };
            *sum ^= share;
        };
        if node.role == Role::Leader {
            for (peer, _) in node.progress() {
                change(&mut self.peers.of.entry(*peer).or_default().leads);
            }
        } else if let Some(leader) = node.leader {
            change(&mut self.peers.of.entry(leader).or_default().follows);
        }
        let some = self.peers.of.values().any(Peer::is_related);
        let next = self.alarms.beat_before(self.alarms.now()) + self.config.raft.heartbeat;
        self.peers.pulse = some.then(|| self.peers.pulse.unwrap_or(next));
    }

    pub(super) fn forget_quiet(&mut self, group: GroupId) {
        if self.members.get(&group).is_some_and(|member| member.quiet) {
            self.relate(group, false);
        }
    }

    pub(super) fn wake(&mut self, group: GroupId, why: Waking, turn: &mut HostTurn<'_, A>) {
        let Some(member) = self.members.get_mut(&group) else { return };
        if why == Waking::Asked {
            member.idle = 0;
        }
        if !member.quiet {
            return;
        }
        self.relate(group, false);
        let Some(member) = self.members.get_mut(&group) else { return };
        (member.quiet, member.idle) = (false, 0);
        let heard = member.node().leader.and_then(|leader| self.peers.heard(leader));
        turn.note(Note::Woke(group, why));
        self.run(group, turn, |node, inner| node.rouse(heard, inner));
    }

    /// Wakes the quiesced groups that depend on `peer`.
    #[cold]
    fn lose(&mut self, peer: NodeId, turn: &mut HostTurn<'_, A>) {
        let relies = |node: &Node<A>| match node.role {
            Role::Leader => node.progress().iter().any(|(other, _)| *other == peer),
            _ => node.leader == Some(peer),
        };
        let these = self.members.iter().filter(|(_, it)| it.quiet && relies(it.node()));
        let these: Vec<GroupId> = these.map(|(group, _)| *group).collect();
        for group in these {
            self.wake(group, Waking::PeerLost, turn);
        }
    }

    pub(super) fn hear(&mut self, from: NodeId, life: u64, turn: &mut HostTurn<'_, A>) {
        let mut peer = self.peers.of.entry(from).or_default();
        if peer.life.is_some_and(|known| known != life) {
            // Wake first, so that election timers resume from the last contact with the old
            // incarnation.
            self.lose(from, turn);
            peer = self.peers.of.entry(from).or_default();
        }
        (peer.life, peer.heard) = (Some(life), turn.now);
    }

    pub(super) fn watch(&mut self, turn: &mut HostTurn<'_, A>) {
        let (now, timeout) = (self.alarms.now(), self.config.raft.election.0);
        let late = |peer: &Peer| peer.is_related() && now.since(peer.heard) >= timeout;
        let late: Vec<NodeId> =
            self.peers.of.iter().filter(|(_, peer)| late(peer)).map(|(node, _)| *node).collect();
        for peer in late {
            self.lose(peer, turn);
        }
    }

    pub(super) fn add_pulses(&mut self) {
        let now = self.alarms.now();
        if self.peers.pulse.is_none_or(|due| due > now) {
            return;
        }
        self.peers.pulse = Some(self.alarms.beat_before(now) + self.config.raft.heartbeat);
        for (node, peer) in self.peers.of.iter().filter(|(_, peer)| peer.is_related()) {
            self.outbox.pulse(*node, Pulse { leads: peer.leads.1 });
        }
    }

    pub(super) fn on_pulse(&mut self, from: NodeId, pulse: Pulse) {
        let peer = self.peers.of.entry(from).or_default();
        let odd = peer.follows.1 != pulse.leads;
        // A single mismatch may be caused by messages in flight.
        let ask = odd && peer.odd;
        peer.odd = odd && !ask;
        if !ask {
            return;
        }
        for (group, member) in self.members.iter() {
            let node = member.node();
            if member.quiet && node.role != Role::Leader && node.leader == Some(from) {
                self.outbox.send(from, *group, Item::Believes(node.term), false);
            }
        }
    }

    #[cold]
    pub(super) fn on_believes(&mut self, from: NodeId, group: GroupId, term: Term) {
        let leads = |node: &Node<A>| node.role == Role::Leader && node.term == term;
        let member = self.members.get(&group);
        if !member.is_some_and(|member| member.quiet && leads(member.node())) {
            self.outbox.send(from, group, Item::Awake(term), false);
        }
    }

    #[cold]
    pub(super) fn on_awake(
        &mut self,
        from: NodeId,
        group: GroupId,
        term: Term,
        turn: &mut HostTurn<'_, A>,
    ) {
        let follows = |node: &Node<A>| node.leader == Some(from) && node.term == term;
        if self.members.get(&group).is_some_and(|member| follows(member.node())) {
            self.wake(group, Waking::NotQuiet, turn);
        }
    }
}

impl<P: Payload> Node<P> {
    /// Whether `message` is a reply that was in flight when the group quiesced, and need not wake
    /// it.
    pub(super) fn has_no_news(&self, from: NodeId, message: &Message<P>) -> bool {
        let answer = matches!(message.body, Body::HeartbeatReply { .. } | Body::Appended { .. });
        let known = self.progress().iter().find(|(peer, _)| *peer == from);
        answer
            && message.term == self.term
            && known.is_some_and(|(_, progress)| progress.replica == message.replica)
    }

    /// Whether no write or incoming snapshot is pending.
    fn is_settled(&self) -> bool {
        let disk = &self.disk;
        let written = disk.issued == disk.landed && !disk.dirty && disk.seal.is_none();
        written && self.incoming.is_none()
    }

    /// A forwarded read does not prevent quiescence: its reply, if any, wakes the group.
    fn holds_exactly(&self, last: EntryId) -> bool {
        self.role == Role::Follower && self.is_settled() && self.log.last() == last
    }

    fn could_rest(&self) -> bool {
        let last = self.log.last().index;
        let members = self.members();
        let whole = !members.is_joint()
            && members.wanted.is_none()
            && members.returned.iter().all(|returned| !returned.voter);
        let has_all = |(node, progress): &(NodeId, super::super::progress::Progress<P>)| {
            self.relies_on(*node, progress)
                && progress.matched == last
                && progress.told == last
                && matches!(progress.stage, Stage::Replicate)
                && progress.round + ROUNDS_OPEN >= self.leading.round
        };
        self.role == Role::Leader
            && self.is_settled()
            && whole
            && (self.commit, self.applied, self.leading.stored) == (last, last, last)
            && self.leading.transfer.is_none()
            && self.reading.waits() == 0
            && self.leading.progress.iter().all(has_all)
    }

    /// Restarts the timers. `last_contact` is when a follower last heard from the leader's host.
    fn rouse(&mut self, heard: Option<Time>, turn: &mut NodeTurn<'_, P>) {
        if self.role == Role::Leader {
            for (_, progress) in &mut self.leading.progress {
                progress.active = true;
            }
            if self.config.check_quorum {
                turn.arm(Timer::Quorum, self.config.election.0);
            }
            self.ring(Timer::Heartbeat, turn);
            return;
        }
        self.heard_at = self.heard_at.max(heard);
        self.waits.0 = heard.map_or(self.waits.0, |heard| self.waits.0.max(heard));
        let rest = (self.waits.0 + self.waits.1).since(turn.now);
        turn.arm(Timer::Election, rest);
    }
}

/// Heartbeat rounds that may be outstanding when a leader quiesces.
const ROUNDS_OPEN: u64 = 8;
