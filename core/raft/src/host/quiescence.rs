//! Quiescence: an idle group has no timers and sends no messages. See the [module's
//! terms](super#terms).
//!
//! With thousands of groups, most of them idle, heartbeats would be most of the traffic. Yet all
//! they establish is that the leader's host is alive, which one message can do for every group. So
//! a leader whose followers are caught up sends `Quiesce` and cancels its timers, and followers
//! with the same log do likewise. Their hosts then exchange one `LivenessHeartbeat` per tick,
//! however many groups they share. Any other envelope also proves liveness. This resembles
//! CockroachDB's range quiescence and TiKV's region hibernation.
//!
//! A group wakes on a request or a Raft message, and a waking leader's heartbeat wakes its
//! followers. It also wakes when a peer restarts or is silent for the minimum election timeout. For
//! example, if the leader's host was last heard at 10 s and that timeout is 150 ms, the followers
//! wake at 10.15 s. Their election timers count from 10 s, so failover is no slower than without
//! quiescence.
//!
//! A leader may also wake or disappear unnoticed on a healthy host. Liveness heartbeats therefore
//! carry a digest of the quiesced groups that the sender leads. After two consecutive mismatches
//! the receiver sends `CheckQuiesced` for each group, and wakes those answered with `Unquiesce`.
//!
//! A follower that misses `Quiesce` times out, and its pre-vote wakes the leader without changing
//! the term. Quiescence only postpones heartbeats and timeouts, and Raft's safety does not depend
//! on their timing.

use super::{
    App, GroupId, GroupMessage, Host, HostContext, HostEvent, LivenessHeartbeat, WakeReason,
};
use crate::entry::Payload;
use crate::node::{Node, NodeContext, Role};
use crate::progress::{Progress, ProgressState};
use crate::{Body, EntryId, Message, ReplicaId, Term, Timer};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_base::{Duration, NodeId, Time};

/// The `after_write` argument of `Outbox::send` for a message that waits for no disk write.
const SEND_IMMEDIATELY: bool = false;
/// The most heartbeat rounds that a follower may have left unanswered when its leader quiesces.
const MAX_UNACKED_ROUNDS: u64 = 8;

/// Summary of a set of quiesced groups.
#[derive(Clone, Debug, Default)]
struct QuiescedGroups {
    count: u32,
    /// XOR of each group's `group_digest`.
    digest: u64,
}

/// What this host knows of another.
#[derive(Clone, Debug, Default)]
struct Peer {
    /// Changes whenever the peer restarts; `None` before the first contact.
    incarnation: Option<u64>,
    last_contact: Time,
    /// Quiesced groups that this host leads and the peer follows.
    led_locally: QuiescedGroups,
    /// Quiesced groups that the peer leads and this host follows.
    led_by_peer: QuiescedGroups,
    /// When the peer last sent a digest, or quiesced a group.
    awaits_digest_since: Time,
    /// The peer's last digest differed from the expected one.
    last_digest_mismatched: bool,
}

impl Peer {
    fn shares_quiesced_groups(&self) -> bool {
        self.led_locally.count + self.led_by_peer.count > 0
    }
}

/// The liveness of the other hosts, and the quiesced groups that depend on each.
#[derive(Clone, Debug, Default)]
pub(super) struct Peers {
    by_id: BTreeMap<NodeId, Peer>,
    /// When liveness heartbeats are next due; `None` if no quiesced group is shared with a peer.
    next_heartbeat: Option<Time>,
}

impl Peers {
    /// The next liveness heartbeat or peer timeout.
    pub(super) fn next_deadline(&self, timeout: Duration) -> Option<Time> {
        let monitored = self.by_id.values().filter(|peer| peer.shares_quiesced_groups());
        monitored.fold(self.next_heartbeat, |due, peer| {
            Time::earlier(due, Some(peer.last_contact + timeout))
        })
    }

    fn last_contact(&self, node: NodeId) -> Option<Time> {
        let peer = self.by_id.get(&node)?;
        let has_been_heard = peer.incarnation.is_some();
        has_been_heard.then_some(peer.last_contact)
    }
}

/// A set of groups is summarized by the XOR of these, so the same operation adds and removes one.
fn group_digest(group: GroupId, term: Term) -> u64 {
    mix(u64::from(group.0) << 32 | u64::from(term.0))
}

impl<A: App> Host<A> {
    /// Called when a leader's heartbeat is due. Returns true if the group quiesced instead.
    pub(super) fn try_quiesce(&mut self, group: GroupId, ctx: &mut HostContext<'_, A>) -> bool {
        let required_idle_ticks = self.config.quiesce_after_heartbeats;
        let timeout = self.config.raft.min_election_timeout();
        let (now, peers) = (self.timers.now(), &self.peers);
        let Some(hosted) = self.replicas.get_mut(&group) else { return false };
        let node = hosted.replica.node();
        let is_live = |peer| {
            peers.last_contact(peer).is_some_and(|last_contact| now.since(last_contact) < timeout)
        };
        let is_enabled = required_idle_ticks > 0;
        let is_log_unchanged = node.log.last() == hosted.last_entry;
        // A silent peer would wake the group again at once, so all of them must be live.
        let idle = is_enabled
            && is_log_unchanged
            && node.leader_can_quiesce()
            && node.progress().iter().all(|follower| is_live(follower.node));
        hosted.last_entry = node.log.last();
        hosted.idle_ticks = if idle { hosted.idle_ticks + 1 } else { 0 };
        if !idle || hosted.idle_ticks < required_idle_ticks {
            return false;
        }
        let (term, last) = (node.term, node.log.last());
        for follower in node.progress() {
            let item = GroupMessage::Quiesce { term, to: follower.progress.replica, last };
            self.outbox.send(follower.node, group, item, SEND_IMMEDIATELY);
        }
        self.quiesce(group, ctx);
        true
    }

    /// Quiesces a follower, provided that the message is from its leader and its log ends at
    /// `last`.
    pub(super) fn on_quiesce(
        &mut self,
        from: NodeId,
        group: GroupId,
        term: Term,
        target_replica: ReplicaId,
        last: EntryId,
        ctx: &mut HostContext<'_, A>,
    ) {
        let Some(hosted) = self.replicas.get(&group) else { return };
        let node = hosted.node();
        let from_current_leader =
            node.leader == Some(from) && (node.term, node.replica) == (term, target_replica);
        if hosted.quiesced
            || !from_current_leader
            || !node.follower_can_quiesce(last)
            || self.config.quiesce_after_heartbeats == 0
        {
            return;
        }
        // A leader quiesces only once its whole log is committed, so `last` is committed.
        self.step_group(group, ctx, |node, node_ctx| {
            node.commit_to(last.index, /* quorum_members */ None, node_ctx);
        });
        self.peers.by_id.entry(from).or_default().awaits_digest_since = self.timers.now();
        self.quiesce(group, ctx);
    }

    fn quiesce(&mut self, group: GroupId, ctx: &mut HostContext<'_, A>) {
        let Some(hosted) = self.replicas.get_mut(&group) else { return };
        hosted.quiesced = true;
        ctx.trace(HostEvent::Quiesced(group, hosted.node().term));
        self.timers.cancel_group(group);
        self.track_quiesced(group, /* quiesced */ true);
    }

    /// Adds a group to its peers' counts and digests if `quiesced`, and otherwise removes it.
    /// Liveness heartbeats run only while some group is counted.
    fn track_quiesced(&mut self, group: GroupId, quiesced: bool) {
        let Some(hosted) = self.replicas.get(&group) else { return };
        let node = hosted.node();
        let group_digest = group_digest(group, node.term);
        let change = |QuiescedGroups { count, digest }: &mut QuiescedGroups| {
            *count = if quiesced { *count + 1 } else { count.saturating_sub(1) };
            *digest ^= group_digest;
        };
        if node.role == Role::Leader {
            for follower in node.progress() {
                change(&mut self.peers.by_id.entry(follower.node).or_default().led_locally);
            }
        } else if let Some(leader) = node.leader {
            change(&mut self.peers.by_id.entry(leader).or_default().led_by_peer);
        }
        let any_quiesced = self.peers.by_id.values().any(Peer::shares_quiesced_groups);
        if !any_quiesced {
            self.peers.next_heartbeat = None;
        } else if self.peers.next_heartbeat.is_none() {
            let last_tick = self.timers.align_to_tick(self.timers.now());
            self.peers.next_heartbeat = Some(last_tick + self.config.raft.heartbeat_interval);
        }
    }

    pub(super) fn untrack_quiesced(&mut self, group: GroupId) {
        if self.replicas.get(&group).is_some_and(|hosted| hosted.quiesced) {
            self.track_quiesced(group, /* quiesced */ false);
        }
    }

    /// Restarts the timers of a group if it is quiesced. A request also resets an awake group's
    /// idle count.
    pub(super) fn wake(
        &mut self,
        group: GroupId,
        reason: WakeReason,
        ctx: &mut HostContext<'_, A>,
    ) {
        let Some(hosted) = self.replicas.get_mut(&group) else { return };
        if reason == WakeReason::Request {
            hosted.idle_ticks = 0;
        }
        if !hosted.quiesced {
            return;
        }
        self.track_quiesced(group, /* quiesced */ false);
        let Some(hosted) = self.replicas.get_mut(&group) else { return };
        hosted.quiesced = false;
        hosted.idle_ticks = 0;
        let last_contact = hosted.node().leader.and_then(|leader| self.peers.last_contact(leader));
        ctx.trace(HostEvent::Woke(group, reason));
        self.step_group(group, ctx, |node, node_ctx| node.unquiesce(last_contact, node_ctx));
    }

    /// Wakes the quiesced groups that depend on `peer`.
    #[cold]
    fn on_peer_lost(&mut self, peer: NodeId, ctx: &mut HostContext<'_, A>) {
        let depends_on_peer = |node: &Node<A>| match node.role {
            Role::Leader => node.progress().iter().any(|follower| follower.node == peer),
            _ => node.leader == Some(peer),
        };
        let affected = self
            .replicas
            .iter()
            .filter(|(_, hosted)| hosted.quiesced && depends_on_peer(hosted.node()));
        let affected: Vec<GroupId> = affected.map(|(group, _)| *group).collect();
        for group in affected {
            self.wake(group, WakeReason::PeerLost, ctx);
        }
    }

    /// Notes an envelope from a peer. A new incarnation means that the peer has restarted, and has
    /// forgotten which groups were quiesced.
    pub(super) fn record_contact(
        &mut self,
        from: NodeId,
        incarnation: u64,
        ctx: &mut HostContext<'_, A>,
    ) {
        let mut peer = self.peers.by_id.entry(from).or_default();
        if peer.incarnation.is_some_and(|previous| previous != incarnation) {
            // Wake first, so that election timers resume from the last contact with the old
            // incarnation.
            self.on_peer_lost(from, ctx);
            peer = self.peers.by_id.entry(from).or_default();
        }
        peer.incarnation = Some(incarnation);
        peer.last_contact = ctx.now;
    }

    /// Wakes the groups that depend on a peer which has been silent for too long.
    pub(super) fn check_liveness(&mut self, ctx: &mut HostContext<'_, A>) {
        let (now, timeout) = (self.timers.now(), self.config.raft.min_election_timeout());
        let is_silent =
            |peer: &Peer| peer.shares_quiesced_groups() && now.since(peer.last_contact) >= timeout;
        let silent_peers = self.peers.by_id.iter().filter(|(_, peer)| is_silent(peer));
        let silent_peers: Vec<NodeId> = silent_peers.map(|(node, _)| *node).collect();
        for peer in silent_peers {
            self.on_peer_lost(peer, ctx);
        }
    }

    pub(super) fn send_liveness_heartbeats(&mut self) {
        let now = self.timers.now();
        if self.peers.next_heartbeat.is_none_or(|due| due > now) {
            return;
        }
        self.peers.next_heartbeat =
            Some(self.timers.align_to_tick(now) + self.config.raft.heartbeat_interval);
        for (node, peer) in
            self.peers.by_id.iter().filter(|(_, peer)| peer.shares_quiesced_groups())
        {
            let heartbeat = LivenessHeartbeat { quiesced_digest: peer.led_locally.digest };
            self.outbox.send_liveness(*node, heartbeat);
        }
    }

    /// Handles an envelope without a liveness heartbeat. A host stops sending those when it loses
    /// its last quiesced group, yet its other groups' messages still prove it alive. An overdue
    /// digest therefore counts as that of the empty set.
    pub(super) fn check_overdue_digest(&mut self, from: NodeId) {
        let (now, timeout) = (self.timers.now(), self.config.raft.min_election_timeout());
        let is_overdue = |peer: &Peer| {
            peer.led_by_peer.count > 0 && now.since(peer.awaits_digest_since) >= timeout
        };
        if self.peers.by_id.get(&from).is_some_and(is_overdue) {
            self.on_liveness_heartbeat(from, LivenessHeartbeat { quiesced_digest: 0 });
        }
    }

    /// Compares the peer's view of the quiesced groups that it leads with this host's, and asks
    /// about each group if they keep differing.
    pub(super) fn on_liveness_heartbeat(&mut self, from: NodeId, heartbeat: LivenessHeartbeat) {
        let peer = self.peers.by_id.entry(from).or_default();
        peer.awaits_digest_since = self.timers.now();
        let mismatch = peer.led_by_peer.digest != heartbeat.quiesced_digest;
        // A single mismatch may be caused by messages in flight.
        let reconcile = mismatch && peer.last_digest_mismatched;
        // Counting starts again after a check, which gives the replies time to arrive.
        peer.last_digest_mismatched = mismatch && !reconcile;
        if !reconcile {
            return;
        }
        for (group, hosted) in self.replicas.iter() {
            let node = hosted.node();
            if hosted.quiesced && node.role != Role::Leader && node.leader == Some(from) {
                let check = GroupMessage::CheckQuiesced(node.term);
                self.outbox.send(from, *group, check, SEND_IMMEDIATELY);
            }
        }
    }

    #[cold]
    pub(super) fn on_check_quiesced(&mut self, from: NodeId, group: GroupId, term: Term) {
        let is_leader_in_term = |node: &Node<A>| node.role == Role::Leader && node.term == term;
        let hosted = self.replicas.get(&group);
        if !hosted.is_some_and(|hosted| hosted.quiesced && is_leader_in_term(hosted.node())) {
            self.outbox.send(from, group, GroupMessage::Unquiesce(term), SEND_IMMEDIATELY);
        }
    }

    #[cold]
    pub(super) fn on_unquiesce(
        &mut self,
        from: NodeId,
        group: GroupId,
        term: Term,
        ctx: &mut HostContext<'_, A>,
    ) {
        let follows_sender = |node: &Node<A>| node.leader == Some(from) && node.term == term;
        if self.replicas.get(&group).is_some_and(|hosted| follows_sender(hosted.node())) {
            self.wake(group, WakeReason::LeaderNotQuiesced, ctx);
        }
    }
}

impl<P: Payload> Node<P> {
    /// Whether `message` is a reply that was in flight when the group quiesced, and need not wake
    /// it.
    pub(super) fn is_redundant_reply(&self, from: NodeId, message: &Message<P>) -> bool {
        let is_reply = matches!(message.body, Body::HeartbeatReply { .. } | Body::Appended { .. });
        is_reply
            && message.term == self.term
            && self.progress_of(from).is_some_and(|progress| progress.replica == message.replica)
    }

    /// Whether no write or incoming snapshot is pending.
    fn is_io_idle(&self) -> bool {
        let writes = &self.write_state;
        let all_durable = writes.issued_seq == writes.durable_seq
            && !writes.hard_state_dirty
            && writes.barrier_seq.is_none();
        all_durable && self.incoming_snapshot.is_none()
    }

    /// Unlike a leader, a follower may quiesce with pending reads. It has forwarded them to the
    /// leader, whose reply wakes the group.
    fn follower_can_quiesce(&self, last: EntryId) -> bool {
        self.role == Role::Follower && self.is_io_idle() && self.log.last() == last
    }

    /// Whether this node leads and has nothing left to replicate, commit, apply or confirm.
    fn leader_can_quiesce(&self) -> bool {
        let last = self.log.last().index;
        let members = self.members();
        // `target` is an unfinished membership change. A readmitted replica has rejoined after
        // losing its data, and `pending_promotion` means that it is not a voter again yet.
        let membership_stable = !members.is_joint()
            && members.target.is_none()
            && members.readmitted.iter().all(|replica| !replica.pending_promotion);
        let caught_up = |node: NodeId, progress: &Progress<P>| {
            // A follower that lost data needs heartbeats, which drive its readmission.
            let is_counted = self.counts_toward_quorum(node, progress);
            let has_everything = progress.matched == last && progress.sent_commit == last;
            let is_replicating = matches!(progress.state, ProgressState::Replicate);
            // A live host does not prove that its replica of this group still answers.
            let is_responsive =
                progress.acked_heartbeat_round + MAX_UNACKED_ROUNDS >= self.leader_state.round;
            is_counted && has_everything && is_replicating && is_responsive
        };
        // A transfer or a read needs the timers and heartbeats that quiescence would stop.
        let has_open_requests =
            self.leader_state.transfer.is_some() || self.reads.pending_count() > 0;
        self.role == Role::Leader
            && self.is_io_idle()
            && membership_stable
            && (self.commit, self.applied, self.durable_index) == (last, last, last)
            && !has_open_requests
            && self.leader_state.peers.iter().all(|peer| caught_up(peer.node, &peer.progress))
    }

    /// Restarts the timers. `last_contact` is when a follower last heard from the leader's host.
    fn unquiesce(&mut self, last_contact: Option<Time>, ctx: &mut NodeContext<'_, P>) {
        if self.role == Role::Leader {
            // Followers were silent on purpose; that must not fail the next quorum check.
            for peer in &mut self.leader_state.peers {
                peer.progress.recently_active = true;
            }
            if self.config.check_quorum {
                ctx.set_timer(Timer::CheckQuorum, self.config.min_election_timeout());
            }
            self.on_timer(Timer::Heartbeat, ctx);
            return;
        }
        self.last_leader_contact = self.last_leader_contact.max(last_contact);
        if let Some(last_contact) = last_contact {
            self.election_timer.started_at = self.election_timer.started_at.max(last_contact);
        }
        let remaining =
            (self.election_timer.started_at + self.election_timer.timeout).since(ctx.now);
        ctx.set_timer(Timer::Election, remaining);
    }
}
