//! Readmits a node that lost acknowledged data, under a new replica id. See the [crate's
//! terms](crate#terms).
//!
//! Raft's safety rests on nodes keeping their promises. Suppose that n1 and n2 store an entry and
//! commit it, and n2 then loses its disk. If n2 simply carried on, it could elect n3, which never
//! had the entry. A node that loses data therefore takes a new replica id, which the membership
//! does not list, so that no quorum counts it. The leader makes it a learner under the new id,
//! through a membership change that the other voters commit, and promotes it once it has caught up.
//!
//! A node detects a blank or corrupt disk at startup. The leader detects a disk that silently lost
//! synced writes when a follower rejects an entry that it acknowledged in this term. A delayed
//! rejection from before the acknowledgement would look the same. Each append therefore carries
//! `prev_acked`, set if the follower had already acknowledged the entry preceding the appended
//! ones, and a rejection echoes that flag.
//!
//! Messages can outlive replicas, so each carries the sender's and the recipient's replica id. A
//! node that is addressed by its old id denies votes and ignores entries. It answers heartbeats,
//! because the reply announces the new id. It writes and sends nothing until that id is durable.
//!
//! Invariant: quorums count only replicas that still hold what they acknowledged. If too few
//! remain, the group is unavailable.

use super::bug::Bug;
use super::disk::Write;
use super::entry::Payload;
use super::membership::{MembershipChange, ReplicaId};
use super::message::{Body, RaftEvent};
use super::node::{Node, NodeContext, Role};
use super::progress::{Peer, Progress};
use shardlab_base::{NodeId, Rng};

/// A random id other than `previous`. It cannot be a counter, because a wiped node has forgotten
/// which ids it used. If the draw is `previous` or `FIRST`, the top bit of `previous` is flipped.
pub(super) fn new_replica_id(previous: ReplicaId, rng: &mut Rng) -> ReplicaId {
    let candidate = ReplicaId(rng.next_u64() as u32);
    if candidate == previous || candidate == ReplicaId::FIRST {
        ReplicaId(previous.0 ^ (1 << 31))
    } else {
        candidate
    }
}

impl<P: Payload> Node<P> {
    /// Whether the membership lists a different replica id for this node, which excludes it from
    /// quorums.
    #[must_use]
    pub fn needs_readmission(&self) -> bool {
        self.members().replica_of(self.id) != self.replica
    }

    /// Whether `replica` is the id under which the membership knows `node`.
    pub(super) fn is_listed_replica(&self, node: NodeId, replica: ReplicaId) -> bool {
        self.members().replica_of(node) == replica || self.has_bug(Bug::Amnesia)
    }

    pub(super) fn counts_toward_quorum(&self, node: NodeId, progress: &Progress<P>) -> bool {
        !progress.data_lost && self.is_listed_replica(node, progress.replica)
    }

    /// The progress of a follower, unless it is excluded from quorums for having lost data.
    pub(super) fn counted_progress(&self, node: NodeId) -> Option<&Progress<P>> {
        self.progress_of(node).filter(|progress| self.counts_toward_quorum(node, progress))
    }

    /// Filters out replies from superseded replicas. Heartbeat replies always pass, because they
    /// announce new ids.
    pub(super) fn is_from_current_replica(
        &self,
        from: NodeId,
        replica: ReplicaId,
        body: &Body<P>,
    ) -> bool {
        match body {
            Body::Appended { .. } | Body::Rejected { .. } | Body::SnapshotAck { .. } => {
                self.progress_of(from).is_none_or(|progress| progress.replica == replica)
            }
            Body::Vote { .. } => self.is_listed_replica(from, replica),
            _ => true,
        }
    }

    /// Resets a follower's progress when its heartbeat reply carries a different replica id.
    /// `round` is the number of the heartbeat that it answers. Only heartbeats sent since the last
    /// reset (`first_seen_heartbeat_round`) count, so a delayed reply cannot restore an old id.
    pub(super) fn observe_replica(
        &mut self,
        from: NodeId,
        replica: ReplicaId,
        round: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let next = self.log.last().index.next();
        let latest_round = self.leader_state.round;
        let Some(progress) = self.progress_mut(from) else { return };
        let is_round_since_reset =
            progress.first_seen_heartbeat_round < round && round <= latest_round;
        if progress.replica == replica || !is_round_since_reset {
            return;
        }
        let matched = progress.matched;
        let already_reported = progress.data_lost;
        progress.reset_for_replica(replica, next, latest_round);
        if !already_reported {
            ctx.trace(RaftEvent::FollowerLostData { node: from, upto: matched });
        }
    }

    /// Stops counting a follower that has lost acknowledged entries, and tells it so.
    pub(super) fn on_follower_data_loss(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        let Some(progress) = self.progress_mut(node) else { return };
        if progress.data_lost {
            return;
        }
        let upto = progress.matched;
        progress.mark_data_lost();
        ctx.trace(RaftEvent::FollowerLostData { node, upto });
        self.notify_data_loss(node, ctx);
    }

    /// Repeated on every heartbeat reply until the node responds with a new replica id.
    pub(super) fn notify_data_loss(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        if self.progress_of(node).is_some_and(|progress| progress.data_lost) {
            self.send(node, Body::DataLost, ctx);
        }
    }

    /// Takes a new replica id when the leader reports that this node lost data. This is necessary
    /// even if delayed appends have restored the entries, because the node's replies since the loss
    /// were based on an incomplete log. The id is announced only once durable. If a crash reverts
    /// it, the leader thus still has the old id marked as lost, and repeats its notice.
    #[cold]
    pub(super) fn on_data_loss_notice(&mut self, from: NodeId, ctx: &mut NodeContext<'_, P>) {
        let from_leader = self.leader == Some(from) && self.role == Role::Follower;
        if !from_leader || self.has_bug(Bug::Amnesia) {
            return;
        }
        self.replica = new_replica_id(self.replica, ctx.rng);
        // A barrier write holds back all later writes and messages until it is durable.
        self.queue_barrier_write(Write::SetReplicaId(self.replica));
        self.write_state
            .deferred_events
            .push(RaftEvent::DiskLost { replica: self.replica, last: self.log.last() });
    }

    /// Unblocks an uncommitted joint configuration whose newly added voter lost its disk. The entry
    /// may need that voter to commit, yet normal readmission must wait until it has committed. The
    /// leader therefore appends the same configuration with the voter's new replica id.
    ///
    /// This is safe because every joint quorum also needs a majority of the old voters. The node is
    /// not one of them, so that majority still holds every committed entry. Under its new id, the
    /// node can acknowledge the new entry only after it has received the whole log before it.
    fn replace_incoming_replica(&mut self, ctx: &mut NodeContext<'_, P>) {
        // As for any membership change, the leader must have committed an entry of its own term.
        let change_pending = self.membership_index() > self.commit
            && self.commit >= self.leader_state.term_start_index;
        if !change_pending || self.has_bug(Bug::Amnesia) {
            return;
        }
        let members = self.members();
        let updated_members = self.leader_state.peers.iter().find_map(|Peer { node, progress }| {
            let replaced =
                progress.replica != members.replica_of(*node) && progress.recently_active;
            if replaced { members.with_incoming_replica(*node, progress.replica) } else { None }
        });
        if let Some(next) = updated_members {
            self.append_members(next, ctx);
        }
    }

    /// Proposes the next demotion or promotion, one change at a time.
    pub(super) fn advance_readmission(&mut self, ctx: &mut NodeContext<'_, P>) {
        self.replace_incoming_replica(ctx);
        if self.ensure_can_reconfigure().is_err() || self.has_bug(Bug::Amnesia) {
            return;
        }
        let members = self.members();
        // `Readmit` is the demotion: it lists the node as a learner under its new replica id.
        let mut peers = self.leader_state.peers.iter();
        let unlisted = peers.find(|peer| peer.progress.replica != members.replica_of(peer.node));
        let readmit =
            unlisted.map(|peer| MembershipChange::Readmit(peer.node, peer.progress.replica));
        let now = ctx.now;
        let promote = || {
            let mut pending = members.readmitted.iter().filter(|member| member.pending_promotion);
            pending
                .find(|member| self.is_caught_up(member.node, now))
                .map(|member| MembershipChange::MakeVoter(member.node))
        };
        if let Some(change) = readmit.or_else(promote) {
            let auto_leave_joint = true;
            // Fails harmlessly if no voter would remain.
            let _ = self.propose_membership_change(&[change], auto_leave_joint, ctx);
        }
    }
}
