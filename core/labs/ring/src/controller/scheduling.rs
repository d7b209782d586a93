//! The controller's queue of topology changes, and the choice of the task that runs next.
//!
//! A task is *blocked* while it needs a node that is unreachable: the node that is to join, or a
//! member that may have the only current copy of a key (see `readiness`). The task that would end
//! the outage may be further back in the queue, so the controller skips blocked tasks instead of
//! waiting for them. A member that is ready to catch up goes before the whole queue.
//!
//! For example, n4 asks to join and then crashes. Its join stays queued, and so does a change of
//! its weight, but a later change of n1's weight runs.
//!
//! The [crate documentation](crate) defines the terms.

use super::{BlockedTask, Controller, MAX_TASKS, NodeLiveness};
use crate::machine::ProcessContext;
use crate::map::{
    ClusterMap, Member, MigrationPhase, OwnershipMap, RingMemberStatus, SharedClusterMap,
    TopologyTask,
};
use crate::message::RingEvent;
use crate::readiness;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// A task that can start now, with the ownership that it leads to.
struct ReadyTask {
    task: TopologyTask,
    next_ownership: OwnershipMap,
}

/// The ownership after a task.
struct TargetMap {
    ownership: OwnershipMap,
    /// The failed members that the task removes without waiting for their keys.
    lost: Vec<NodeId>,
}

impl Controller {
    /// Queues a task, unless it is already queued or would change nothing.
    pub(super) fn enqueue(&mut self, task: TopologyTask) {
        let cluster_map = &self.persistent.cluster_map;
        let redundant = match &task {
            TopologyTask::Join { node, .. } => {
                cluster_map.ownership.member(*node).is_some()
                    && !self.persistent.is_leaving_or_retired(*node)
            }
            // The node is not a member yet, but will be by the time that this task runs.
            TopologyTask::Leave(node) | TopologyTask::Weight { node, .. }
                if self.persistent.is_joining(*node) =>
            {
                false
            }
            TopologyTask::Leave(node) | TopologyTask::RemoveFailed(node) => {
                cluster_map.ownership.member(*node).is_none()
            }
            TopologyTask::Weight { node, weight } => {
                cluster_map.ownership.member(*node).is_none_or(|member| member.weight == *weight)
            }
            TopologyTask::Edit(edit) => cluster_map.ownership.edited(edit).is_none(),
            TopologyTask::CatchUp => false,
        };
        let is_duplicate =
            cluster_map.task.as_ref() == Some(&task) || self.persistent.tasks.contains(&task);
        if !redundant && !is_duplicate && self.persistent.tasks.len() < MAX_TASKS {
            self.persistent.tasks.push_back(task);
        }
    }

    /// Puts an aborted task at the front of the queue. A `CatchUp` is not requeued, because
    /// `start_next_task` starts one ahead of the queue whenever a member is ready to catch up.
    pub(super) fn requeue(&mut self, task: Option<TopologyTask>) {
        if let Some(task) = task.filter(|task| *task != TopologyTask::CatchUp) {
            self.persistent.tasks.push_front(task);
        }
    }

    /// Starts a `CatchUp` if some returning member is ready for one, and otherwise the first queued
    /// task that is not blocked.
    pub(super) fn start_next_task(
        &mut self,
        cluster_map: &SharedClusterMap,
        ctx: &mut ProcessContext<'_>,
    ) {
        if self.all_caught_up && self.persistent.tasks.is_empty() {
            return;
        }
        let recovery = readiness::plan_recovery(&cluster_map.ownership);
        self.all_caught_up = recovery.ready.is_empty() && recovery.waiting.is_empty();
        if !recovery.waiting.is_empty() {
            self.report_blocked(TopologyTask::CatchUp, recovery.blockers, ctx);
        }
        let ready_task = if recovery.ready.is_empty() {
            self.next_task(cluster_map, ctx)
        } else {
            let mut next_ownership = cluster_map.ownership.clone();
            for node in recovery.ready {
                next_ownership = next_ownership.with_status(node, RingMemberStatus::Serving);
            }
            Some(ReadyTask { task: TopologyTask::CatchUp, next_ownership })
        };
        let Some(ReadyTask { task, next_ownership: next }) = ready_task else { return };
        // Every serving node must send `Streamed`, even with nothing to stream. If one becomes
        // suspected instead, `update_member` aborts the task.
        self.pending_nodes =
            cluster_map.ownership.serving_members().chain(next.serving_members()).collect();
        let streaming_map = ClusterMap {
            epoch: cluster_map.epoch + 1,
            ownership: cluster_map.ownership.clone(),
            next_ownership: Some(next),
            task: Some(task.clone()),
            phase: MigrationPhase::Streaming,
            version_floor: cluster_map.version_floor,
        };
        self.blocked_tasks.retain(|blocked| blocked.task != task);
        ctx.trace(RingEvent::TaskStarted(task));
        self.publish(streaming_map, ctx);
    }

    /// Dequeues the first task that is not blocked, and reports the blocked ones before it.
    fn next_task(
        &mut self,
        cluster_map: &ClusterMap,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<ReadyTask> {
        let mut index = 0;
        while let Some(task) = self.persistent.tasks.get(index).cloned() {
            let mut earlier_tasks = self.persistent.tasks.iter().take(index);
            if task.node().is_some_and(|node| earlier_tasks.any(|other| other.is_join_of(node))) {
                // A node's other changes would not apply until its blocked join has run.
                index += 1;
                continue;
            }
            let joiner_unreachable =
                matches!(&task, TopologyTask::Join { node, .. } if !self.can_join(*node, ctx.now));
            let blockers = if joiner_unreachable {
                task.node().into_iter().collect()
            } else {
                let Some(TargetMap { ownership: next, lost }) =
                    self.target_map(&task, &cluster_map.ownership)
                else {
                    // The task is already done or no longer applies.
                    self.persistent.tasks.remove(index);
                    continue;
                };
                let blockers = readiness::blocking_nodes(&cluster_map.ownership, &next, &lost);
                // The last member cannot leave, because no node would remain to hold the keys.
                if blockers.is_empty() && !next.members().is_empty() {
                    self.persistent.tasks.remove(index);
                    // A non-serving member may gain keys whose old writes it never had, so its
                    // `synced_until` is reset to make its catch-up copy everything.
                    return Some(ReadyTask { task, next_ownership: next.with_sync_points_reset() });
                }
                blockers
            };
            self.report_blocked(task, blockers, ctx);
            index += 1;
        }
        None
    }

    fn can_join(&self, node: NodeId, now: Time) -> bool {
        let has_registered =
            self.liveness.get(&node).is_some_and(|liveness| liveness.name.is_some());
        has_registered && !self.is_unresponsive(node, now)
    }

    /// The result of applying `task` to `map`; `None` if it does not apply.
    fn target_map(&self, task: &TopologyTask, map: &OwnershipMap) -> Option<TargetMap> {
        let next = match task {
            TopologyTask::Join { node, weight } => {
                let NodeLiveness { incarnation, disk_id, name, failure_domain, .. } =
                    self.liveness.get(node)?.clone();
                let member = Member::new(*node, name?, *weight, failure_domain);
                map.with_member(Member { incarnation, disk_id, ..member })
            }
            TopologyTask::Weight { node, weight } => {
                map.with_member(Member { weight: *weight, ..map.member(*node)?.clone() })
            }
            TopologyTask::Leave(node) => {
                map.member(*node).map(|member| map.without_member(member.node))?
            }
            TopologyTask::RemoveFailed(node) => {
                let target = alloc::vec![map.member(*node)?.node];
                let next = map.without_failed_members(&target);
                if readiness::blocking_nodes(map, &next, &target).is_empty() {
                    return Some(TargetMap { ownership: next, lost: target });
                }
                // Lost nodes that are the only owners of a key would block each other's
                // replacement, so one task removes all of them. It also removes the members that
                // cannot catch up without them, which then join again.
                let mut lost = self.lost_nodes();
                lost.retain(|node| map.member(*node).is_some());
                lost.extend(readiness::plan_recovery(map).waiting);
                return Some(TargetMap { ownership: map.without_failed_members(&lost), lost });
            }
            TopologyTask::Edit(edit) => map.edited(edit)?,
            TopologyTask::CatchUp => return None,
        };
        Some(TargetMap { ownership: next, lost: Vec::new() })
    }

    /// The failed members whose removal is queued.
    fn lost_nodes(&self) -> Vec<NodeId> {
        let lost = |task: &TopologyTask| match task {
            TopologyTask::RemoveFailed(node) => Some(*node),
            _ => None,
        };
        self.persistent.tasks.iter().filter_map(lost).collect()
    }

    pub(super) fn report_blocked(
        &mut self,
        task: TopologyTask,
        blockers: Vec<NodeId>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let blocked = BlockedTask { task, blockers };
        if self.blocked_tasks.contains(&blocked) {
            return;
        }
        ctx.trace(RingEvent::TaskBlocked {
            task: Box::new(blocked.task.clone()),
            blockers: Rc::from(blocked.blockers.as_slice()),
        });
        self.blocked_tasks.retain(|earlier| earlier.task != blocked.task);
        self.blocked_tasks.push(blocked);
    }
}
