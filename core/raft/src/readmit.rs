//! Detects nodes that lost acknowledged data and readmits them under a new replica id.
//!
//! A *replica id* identifies one incarnation of a node's data. It is `ReplicaId::FIRST` until the
//! node loses data and picks a new one. The leader then demotes the node to a learner, through a
//! membership change that the other voters commit, and promotes it once it has caught up.
//!
//! Invariant: quorums count only replicas that still hold what they acknowledged. If too few
//! remain, the group is unavailable.
//!
//! A node detects a blank or corrupt disk at startup. The leader detects a disk that silently lost
//! synced writes when a follower rejects an entry that it acknowledged in this term. A delayed
//! rejection from before the acknowledgement would look the same. Each append therefore carries
//! `prev_acked`, set if the follower had already acknowledged the entry preceding the appended
//! ones, and a rejection echoes that flag.
//!
//! Messages can outlive replicas, so each carries the sender's and the recipient's replica id. If a
//! message is addressed to a node's old id, the node answers only if it is a heartbeat, whose reply
//! announces the new id. The node writes and sends nothing else until its new id is durable.
//!
//! The planted bug `Amnesia` disables readmission, so a node that lost data still counts in
//! quorums.

use super::bug::Bug;
use super::disk::Write;
use super::entry::Payload;
use super::membership::{MembershipChange, ReplicaId};
use super::message::{Body, RaftEvent};
use super::node::{Node, NodeContext, Role};
use super::progress::Progress;
use shardlab_base::{NodeId, Rng};

/// A random id other than `previous`. On a clash, flips the top bit of `previous` instead.
pub(super) fn new_replica_id(previous: ReplicaId, rng: &mut Rng) -> ReplicaId {
    let candidate = ReplicaId(rng.next_u64() as u32);
    if candidate == previous || candidate == ReplicaId::FIRST {
        ReplicaId(previous.0 ^ 1 << 31)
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

    pub(super) fn is_listed_replica(&self, node: NodeId, replica: ReplicaId) -> bool {
        self.members().replica_of(node) == replica || self.has_bug(Bug::Amnesia)
    }

    pub(super) fn counts_toward_quorum(&self, node: NodeId, progress: &Progress<P>) -> bool {
        !progress.data_lost && self.is_listed_replica(node, progress.replica)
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
                let peer = self.leader_state.progress.iter().find(|(node, _)| *node == from);
                peer.is_none_or(|(_, progress)| progress.replica == replica)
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
        if progress.replica == replica
            || round <= progress.first_seen_heartbeat_round
            || round > latest_round
        {
            return;
        }
        let matched = progress.matched;
        let already_reported = progress.data_lost;
        progress.reset_for_replica(replica, next, latest_round);
        if !already_reported {
            ctx.trace(RaftEvent::FollowerLostData { node: from, upto: matched });
        }
    }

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
        if self.progress_mut(node).is_some_and(|progress| progress.data_lost) {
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
        let updated_members = self.leader_state.progress.iter().find_map(|(node, progress)| {
            let replaced =
                progress.replica != members.replica_of(*node) && progress.recently_active;
            replaced.then(|| members.with_incoming_replica(*node, progress.replica)).flatten()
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
        let readmit = self.leader_state.progress.iter().find_map(|(node, progress)| {
            (progress.replica != members.replica_of(*node))
                .then_some(MembershipChange::Readmit(*node, progress.replica))
        });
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
