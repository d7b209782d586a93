//! The controller's failure detector, which decides when a member stops serving and when it has
//! returned.
//!
//! A write waits for every serving owner, so one crashed owner would block its keys forever. The
//! controller therefore sends heartbeats, and suspects a member that has not answered for
//! `suspect_after`. Silence alone would miss a quick restart, so each answer also identifies the
//! node's incarnation and its disk. A member that was suspected, or for which either has changed,
//! must catch up before it serves again.
//!
//! For example, n2 restarts with a wiped disk between two heartbeats. It is never suspected, but
//! its next message has a new disk ID, so the controller publishes a map in which it catches up.
//!
//! The [crate documentation](crate) defines the terms.

use super::Controller;
use crate::system::machine::ProcessContext;
use crate::system::map::{ClusterMap, Member, MigrationPhase, RingMemberStatus, TopologyTask};
use crate::system::message::{Message, RingEvent};
use shardlab_base::{Duration, NodeId, Time};

/// Bounds a node's timeout to 256 times `suspect_after`.
const MAX_TIMEOUT_DOUBLINGS: u32 = 8;

impl Controller {
    /// Heartbeats need no fence, because they carry no map.
    pub(super) fn send_heartbeats(&self, ctx: &mut ProcessContext<'_>) {
        let cluster_map = &self.persistent.cluster_map;
        let mut nodes = cluster_map.all_nodes();
        for node in self.persistent.tasks.iter().flat_map(TopologyTask::joiners) {
            if self.liveness.get(&node).is_some_and(|liveness| liveness.name.is_some()) {
                nodes.push(node);
            } else if cluster_map.ownership.member(node).is_none() {
                // A controller crash has erased the joiner's name. Without heartbeats it resends
                // `Hello`, so skip it even if the map still mentions it as having left.
                nodes.retain(|other| *other != node);
            }
        }
        nodes.sort();
        nodes.dedup();
        let (epoch, version_time) = (cluster_map.epoch, self.version_clock.read(ctx.now));
        for node in nodes {
            let lease_start =
                self.liveness.get(&node).map_or(Time::ZERO, |liveness| liveness.lease_start);
            ctx.send(node, Message::Heartbeat { epoch, lease_start, version_time });
        }
    }

    /// Runs on every heartbeat timer.
    pub(super) fn detect_failures(&mut self, ctx: &mut ProcessContext<'_>) {
        let cluster_map = self.persistent.cluster_map.clone();
        self.suspect_silent_members(&cluster_map, ctx);
        if cluster_map.phase == MigrationPhase::Draining {
            // Suspecting a member stops the wait for it, but a node that this task removed is no
            // longer a member and is never suspected. Stop waiting for such nodes here.
            let mut pending_nodes = core::mem::take(&mut self.pending_nodes);
            pending_nodes.retain(|node| !self.is_unresponsive(*node, ctx.now));
            self.pending_nodes = pending_nodes;
        }
        // A joining node is not a member either. Its task waits until it sends `Hello` again.
        // Suspecting a member above may have aborted the task, which must not be requeued twice.
        if self.persistent.cluster_map.phase == MigrationPhase::Streaming
            && let Some(task) = &cluster_map.task
            && let Some(node) = task.joiners().find(|node| self.is_unresponsive(*node, ctx.now))
        {
            self.requeue(Some(task.clone()));
            self.abort_task(ctx);
            self.report_blocked(task, &[node], ctx);
            let liveness = self.liveness_mut(node, Time::ZERO);
            liveness.name = None;
            liveness.was_suspected_while_streaming = true;
        }
        self.advance(ctx);
    }

    /// Suspects the members whose heartbeats have timed out, and queues the removal of those that
    /// have been silent for `rebuild_after`.
    fn suspect_silent_members(&mut self, cluster_map: &ClusterMap, ctx: &mut ProcessContext<'_>) {
        for member in cluster_map.ownership.members() {
            let last_seen = self.liveness_mut(member.node, ctx.now).last_seen;
            let since_heartbeat = ctx.now.since(last_seen);
            if self.is_unresponsive(member.node, ctx.now)
                && member.status != RingMemberStatus::Suspected
            {
                self.liveness_mut(member.node, ctx.now).was_suspected_while_streaming =
                    cluster_map.phase == MigrationPhase::Streaming;
                ctx.trace(RingEvent::Suspected(member.node));
                let status = RingMemberStatus::Suspected;
                self.update_member(Member { status, ..member.clone() }, ctx);
            } else if member.status == RingMemberStatus::Suspected
                // With one replica, there would be no copy from which to rebuild.
                && cluster_map.ownership.replication_factor() > 1
                && self.config.rebuild_after.is_some_and(|limit| since_heartbeat > limit)
            {
                self.enqueue(TopologyTask::RemoveFailed(member.node));
            }
        }
    }

    pub(super) fn is_unresponsive(&self, node: NodeId, now: Time) -> bool {
        self.liveness.get(&node).is_none_or(|liveness| {
            let timeout =
                self.config.suspect_after.0.saturating_mul(1 << liveness.timeout_doublings);
            now.since(liveness.last_seen) > Duration(timeout)
        })
    }

    /// Marks `node` as alive. A member that was suspected, has restarted or has a new disk starts
    /// catching up. `first_boot` is set only while an initial member has never restarted.
    pub(super) fn record_heartbeat(
        &mut self,
        node: NodeId,
        incarnation: u64,
        first_boot: bool,
        disk_id: u64,
        ctx: &mut ProcessContext<'_>,
    ) {
        let liveness = self.liveness_mut(node, ctx.now);
        // The initial map records incarnation 0, which `is_incarnation` matches to any first boot.
        // The previous heartbeat has the real incarnation, so compare with that too.
        let restarted = liveness.incarnation != 0 && liveness.incarnation != incarnation;
        let has_aborted_task = core::mem::take(&mut liveness.was_suspected_while_streaming);
        if has_aborted_task && !restarted {
            // The node was only slow, and the same timeout would abort the task again.
            liveness.timeout_doublings =
                (liveness.timeout_doublings + 1).min(MAX_TIMEOUT_DOUBLINGS);
        }
        liveness.last_seen = ctx.now;
        liveness.incarnation = incarnation;
        liveness.disk_id = disk_id;
        let cluster_map = self.persistent.cluster_map.clone();
        let Some(member) = cluster_map.ownership.member(node).cloned() else {
            let next = cluster_map.next_ownership.as_ref().and_then(|next| next.member(node));
            if next.is_some_and(|member| {
                member.incarnation != incarnation || member.disk_id != disk_id
            }) {
                // The node restarted while joining, possibly with an empty disk.
                self.requeue(cluster_map.task.clone());
                self.abort_task(ctx);
            }
            return;
        };
        let is_unchanged = member.is_incarnation(incarnation, first_boot)
            && !restarted
            && member.disk_id == disk_id;
        if member.status == RingMemberStatus::Suspected {
            ctx.trace(RingEvent::Recovered(node));
            self.persistent.tasks.retain(|task| *task != TopologyTask::RemoveFailed(node));
        } else if is_unchanged {
            return;
        }
        self.update_member(
            Member { status: RingMemberStatus::CatchingUp, incarnation, disk_id, ..member },
            ctx,
        );
    }
}
