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
//! A command that names several nodes reaches the controller as one `Group`, before the nodes' own
//! requests, which then count as duplicates. A group runs as a whole, or is blocked as a whole.
//!
//! The [crate documentation](crate) defines the terms.

use super::{BlockedTask, Controller, MAX_TASKS, NodeLiveness};
use crate::system::machine::ProcessContext;
use crate::system::map::{
    ClusterMap, Member, MigrationPhase, OwnershipMap, RingMemberStatus, SharedClusterMap,
    TopologyTask,
};
use crate::system::message::RingEvent;
use crate::system::readiness;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// A task that can start now, with the ownership that it leads to.
struct ReadyTask {
    task: TopologyTask,
    next_ownership: OwnershipMap,
}

/// Whether a queued task can start.
enum TaskStatus {
    /// The task can start, and leads to this ownership.
    Ready(OwnershipMap),
    /// A joining node has not sent `Hello` yet, but has not timed out either.
    AwaitingRegistration,
    /// The task waits for these nodes. There are none if it would remove the last member.
    Blocked(Vec<NodeId>),
    /// The task is already done or no longer applies.
    Obsolete,
}

/// The ownership after a task.
struct TargetMap {
    ownership: OwnershipMap,
    /// The failed members that the task removes without waiting for their keys.
    lost: Vec<NodeId>,
}

impl Controller {
    /// Queues a task that the operator has ordered. Unlike a node's request, a command is never a
    /// retransmission, so it also counts if it equals a change that a queued one will undo.
    pub(super) fn enqueue_command(&mut self, task: TopologyTask, now: Time) {
        if matches!(task, TopologyTask::Group(_)) {
            // The nodes that have just been started get the usual time to make themselves known.
            for node in task.joiners() {
                self.liveness_mut(node, now);
            }
        }
        let latest_change = self.persistent.changes().rfind(|change| change.node() == task.node());
        let follows_other_change = latest_change.is_some_and(|change| *change != task);
        // `enqueue` drops a task that the current map or a queued task seems to cover. That is
        // wrong if another change comes in between: with weight 2 queued for n1, a command that
        // restores its weight 1 is needed. Any earlier task may change the table, so an edit is
        // judged only when its turn comes.
        let must_queue = match task {
            TopologyTask::Edit(_) => true,
            TopologyTask::Weight { .. } => follows_other_change,
            _ => follows_other_change && self.persistent.changes().any(|change| *change == task),
        };
        if !must_queue {
            self.enqueue(task);
        } else if self.persistent.tasks.len() < MAX_TASKS {
            self.persistent.tasks.push_back(task);
        }
    }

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
            // The tasks before a group decide which of its changes are needed.
            TopologyTask::CatchUp | TopologyTask::Group(_) => false,
        };
        let is_duplicate = self.persistent.changes().any(|change| *change == task);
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
            self.report_blocked(&TopologyTask::CatchUp, &recovery.blockers, ctx);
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
        for change in task.changes() {
            self.blocked_tasks.retain(|blocked| blocked.task != *change);
            ctx.trace(RingEvent::TaskStarted(change.clone()));
        }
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
            if earlier_tasks.any(|earlier| must_follow(&task, earlier)) {
                index += 1;
                continue;
            }
            let Some(task) = without_needless_changes(task, &cluster_map.ownership) else {
                self.persistent.tasks.remove(index);
                continue;
            };
            match self.task_status(&task, &cluster_map.ownership, ctx.now) {
                TaskStatus::Ready(next_ownership) => {
                    self.persistent.tasks.remove(index);
                    return Some(ReadyTask { task, next_ownership });
                }
                // The registration is probably on the way. A later leave must not overtake the
                // join, because it may remove the nodes that the joiners replace.
                TaskStatus::AwaitingRegistration => return None,
                TaskStatus::Blocked(blockers) => {
                    self.report_blocked(&task, &blockers, ctx);
                    index += 1;
                }
                TaskStatus::Obsolete => {
                    self.persistent.tasks.remove(index);
                }
            }
        }
        None
    }

    fn task_status(&self, task: &TopologyTask, map: &OwnershipMap, now: Time) -> TaskStatus {
        let absent_joiners: Vec<NodeId> =
            task.joiners().filter(|node| !self.can_join(*node, now)).collect();
        if absent_joiners.iter().any(|node| self.is_unresponsive(*node, now)) {
            return TaskStatus::Blocked(absent_joiners);
        }
        if !absent_joiners.is_empty() {
            return TaskStatus::AwaitingRegistration;
        }
        let Some(TargetMap { ownership: next, lost }) = self.target_map(task, map) else {
            return TaskStatus::Obsolete;
        };
        let blockers = readiness::blocking_nodes(map, &next, &lost);
        // The last member cannot leave, because no node would remain to hold the keys.
        if !blockers.is_empty() || next.members().is_empty() {
            return TaskStatus::Blocked(blockers);
        }
        // A non-serving member may gain keys whose old writes it never had, so its `synced_until`
        // is reset to make its catch-up copy everything.
        TaskStatus::Ready(next.with_sync_points_reset())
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
            TopologyTask::Leave(node) => map.without_member(map.member(*node)?.node),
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
            TopologyTask::Group(changes) => self.group_target_map(changes, map)?,
            TopologyTask::CatchUp => return None,
        };
        Some(TargetMap { ownership: next, lost: Vec::new() })
    }

    fn group_target_map(
        &self,
        changes: &[TopologyTask],
        map: &OwnershipMap,
    ) -> Option<OwnershipMap> {
        let (mut next, mut reweighted) = (map.clone(), Vec::new());
        for change in changes {
            if let TopologyTask::Weight { node, weight } = change {
                reweighted.push(Member { weight: *weight, ..map.member(*node)?.clone() });
            } else {
                next = self.target_map(change, &next)?.ownership;
            }
        }
        Some(if reweighted.is_empty() { next } else { next.with_weights(&reweighted) })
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
        task: &TopologyTask,
        blockers: &[NodeId],
        ctx: &mut ProcessContext<'_>,
    ) {
        for change in task.changes() {
            let blocked = BlockedTask { task: change.clone(), blockers: blockers.to_vec() };
            if self.blocked_tasks.contains(&blocked) {
                continue;
            }
            let task = Box::new(change.clone());
            ctx.trace(RingEvent::TaskBlocked { task, blockers: Rc::from(blockers) });
            self.blocked_tasks.retain(|earlier| earlier.task != *change);
            self.blocked_tasks.push(blocked);
        }
    }
}

/// Whether `task` must not overtake the blocked task `earlier`.
fn must_follow(task: &TopologyTask, earlier: &TopologyTask) -> bool {
    let mut nodes = task.changes().iter().filter_map(TopologyTask::node);
    match (task, earlier) {
        // The removal of a failed node may be what a group waits for.
        (TopologyTask::RemoveFailed(_), TopologyTask::Group(_)) => false,
        // A node orders its own requests, but a group does not pass through its nodes.
        (TopologyTask::Group(_), _) | (_, TopologyTask::Group(_)) => {
            nodes.any(|node| earlier.changes().iter().any(|change| change.node() == Some(node)))
        }
        // An edit applies to the table that the earlier edits leave, and the last weight must win.
        (TopologyTask::Edit(_), TopologyTask::Edit(_))
        | (TopologyTask::Weight { .. }, TopologyTask::Weight { .. }) => {
            task.node() == earlier.node()
        }
        // A node's other changes would not apply until its join has run.
        _ => nodes.any(|node| earlier.is_join_of(node)),
    }
}

/// Reduces a group to the changes that `map` does not reflect yet; `None` if there are none.
fn without_needless_changes(task: TopologyTask, map: &OwnershipMap) -> Option<TopologyTask> {
    let TopologyTask::Group(changes) = &task else { return Some(task) };
    let needed = changes.iter().filter(|change| !change.is_reflected_in(map));
    TopologyTask::combining(needed.cloned().collect())
}
