//! The controller: owns the cluster map, detects failures by heartbeat and runs one topology change
//! at a time.
//!
//! Invariant: a map is durable before any node learns of it.

use super::machine::{Process, ProcessContext};
use super::map::{
    ClusterMap, Member, MigrationPhase, OwnershipMap, RingMemberStatus, SharedClusterMap,
    TopologyTask,
};
use super::message::{Hello, Message, Reply, Request, RingEvent, Timer, Write};
use super::readiness;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Input;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::failure_domain::FailureDomain;

#[derive(Clone, Debug)]
pub struct ControllerConfig {
    /// The initial cluster map.
    pub plan: SharedClusterMap,
    pub heartbeat_interval: Duration,
    pub suspect_after: Duration,
    /// Downtime after which a node's data is re-replicated; `None` means never.
    pub rebuild_after: Option<Duration>,
}

/// The controller's durable state.
#[derive(Clone, Debug)]
pub struct ControllerState {
    pub plan: SharedClusterMap,
    tasks: VecDeque<TopologyTask>,
    /// Nodes that were decommissioned and must not rejoin automatically.
    retired: BTreeSet<NodeId>,
}

impl ControllerState {
    fn initial(plan: &SharedClusterMap) -> Self {
        Self { plan: plan.clone(), tasks: VecDeque::new(), retired: BTreeSet::new() }
    }

    /// Adds a task to the on-disk state of a controller that is down.
    #[must_use]
    pub fn with_task(
        existing: Option<&Self>,
        initial_plan: &SharedClusterMap,
        task: TopologyTask,
    ) -> Self {
        let mut persistent = existing.cloned().unwrap_or_else(|| Self::initial(initial_plan));
        persistent.readmit(&task);
        if !persistent.tasks.contains(&task) && persistent.tasks.len() < MAX_TASKS {
            persistent.tasks.push_back(task);
        }
        persistent
    }

    /// Whether the node has left or is due to leave, with no later join queued.
    #[must_use]
    pub fn is_leaving_or_retired(&self, node: NodeId) -> bool {
        let changes = self.plan.task.iter().chain(&self.tasks);
        let last = changes.rev().find_map(|task| match task {
            TopologyTask::Leave(target) if *target == node => Some(true),
            TopologyTask::Join(target, _) if *target == node => Some(false),
            _ => None,
        });
        last.unwrap_or_else(|| self.retired.contains(&node))
    }

    /// An explicit join lets a retired node return.
    fn readmit(&mut self, task: &TopologyTask) {
        if let TopologyTask::Join(node, _) = task {
            self.retired.remove(node);
        }
    }
}

#[derive(Clone, Debug)]
struct NodeLiveness {
    last_seen: Time,
    incarnation: u64,
    disk_id: u64,
    name: Option<Rc<str>>,
    site: FailureDomain,
}

#[derive(Clone, Debug)]
pub struct Controller {
    config: Rc<ControllerConfig>,
    persistent: ControllerState,
    liveness: BTreeMap<NodeId, NodeLiveness>,
    waiting: BTreeSet<NodeId>,
    /// Blocked tasks and their blockers as last traced, to avoid duplicate events.
    blocked_tasks: Vec<(TopologyTask, Vec<NodeId>)>,
    /// Caches that no member needs catch-up, to avoid a scan on every heartbeat reply.
    none_behind: bool,
}

/// Further tasks are dropped while the queue is full.
const MAX_TASKS: usize = 256;

impl Controller {
    pub fn boot(
        config: &Rc<ControllerConfig>,
        persistent: Option<&ControllerState>,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        let persistent =
            persistent.cloned().unwrap_or_else(|| ControllerState::initial(&config.plan));
        let mut controller = Self {
            config: config.clone(),
            persistent,
            liveness: BTreeMap::new(),
            waiting: BTreeSet::new(),
            blocked_tasks: Vec::new(),
            none_behind: false,
        };
        for member in controller.persistent.plan.map.members().to_vec() {
            controller.liveness_mut(member.node, ctx.now);
        }
        ctx.set_timer(Timer::Heartbeat, config.heartbeat_interval);
        let interrupted = controller.persistent.plan.task.clone();
        if interrupted.is_some() && controller.persistent.plan.phase == MigrationPhase::Streaming {
            // Restart the interrupted task under a new epoch.
            controller.requeue(interrupted);
            controller.abort_task(ctx);
        } else if controller.persistent.plan.phase == MigrationPhase::Draining {
            controller.waiting = controller.persistent.plan.all_nodes().into_iter().collect();
        }
        controller
    }

    fn liveness_mut(&mut self, node: NodeId, now: Time) -> &mut NodeLiveness {
        self.liveness.entry(node).or_insert_with(|| NodeLiveness {
            last_seen: now,
            incarnation: 0,
            disk_id: 0,
            name: None,
            site: FailureDomain::default(),
        })
    }

    #[must_use]
    pub fn plan(&self) -> &SharedClusterMap {
        &self.persistent.plan
    }

    /// Queued tasks, excluding the running one.
    pub fn tasks(&self) -> impl Iterator<Item = &TopologyTask> {
        self.persistent.tasks.iter()
    }

    /// The nodes last reported as blocking `task`.
    #[must_use]
    pub fn blockers_of(&self, task: &TopologyTask) -> Option<&[NodeId]> {
        let entry = self.blocked_tasks.iter().find(|(other, _)| other == task)?;
        Some(&entry.1)
    }

    /// Nodes that have not completed the current phase.
    #[must_use]
    pub fn waiting(&self) -> &BTreeSet<NodeId> {
        &self.waiting
    }

    pub fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        if let Input::Timer(_) = input {
            ctx.set_timer(Timer::Heartbeat, self.config.heartbeat_interval);
            self.send_heartbeats(ctx);
        }
        if !matches!(input, Input::WriteFailed(_)) {
            // No node may learn of a map that a controller crash could roll back.
            ctx.fence();
        }
        match input {
            Input::WriteFailed(_) => ctx.halt(),
            Input::Timer(_) => self.detect_failures(ctx),
            Input::Message { from, message } => self.on_message(from, message, ctx),
            Input::Request { id, request } => {
                ctx.reply(id, Reply::Accepted);
                let task = match request {
                    Request::Edit(edit) => TopologyTask::Edit(edit),
                    Request::Change(task) => {
                        self.persistent.readmit(&task);
                        task
                    }
                    Request::Get(_)
                    | Request::Scan(..)
                    | Request::Put(..)
                    | Request::SetWorkload(_)
                    | Request::Leave
                    | Request::Weight(_) => return,
                };
                self.enqueue(task);
                self.advance(ctx);
            }
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::Hello(hello) => {
                let Hello { name, weight, site, incarnation, first_boot, disk_id } = *hello;
                let liveness = self.liveness_mut(from, ctx.now);
                liveness.name = Some(name);
                liveness.site = site;
                // Detect a restart before sending a map that lists the node as serving.
                self.record_heartbeat(from, incarnation, first_boot, disk_id, ctx);
                let known = self.persistent.plan.map.member(from).is_some();
                if !known && !self.persistent.retired.contains(&from) {
                    self.enqueue(TopologyTask::Join(from, weight));
                }
                // A joining node needs the map too: it may hold old keys to offer to their owners.
                ctx.send(from, Message::ClusterMap(self.persistent.plan.clone()));
            }
            Message::RequestTask(task) => self.enqueue(task),
            Message::HeartbeatAck { epoch, incarnation, first_boot, disk_id } => {
                self.record_heartbeat(from, incarnation, first_boot, disk_id, ctx);
                if epoch < self.persistent.plan.epoch {
                    ctx.send(from, Message::ClusterMap(self.persistent.plan.clone()));
                }
            }
            Message::GetClusterMap => {
                ctx.send(from, Message::ClusterMap(self.persistent.plan.clone()));
            }
            Message::Streamed { epoch } => {
                self.on_phase_done(from, epoch, MigrationPhase::Streaming, ctx);
            }
            Message::Drained { epoch } => {
                self.on_phase_done(from, epoch, MigrationPhase::Draining, ctx);
            }
            _ => {}
        }
        self.advance(ctx);
    }

    fn enqueue(&mut self, task: TopologyTask) {
        let plan = &self.persistent.plan;
        let redundant = match &task {
            TopologyTask::Join(node, _) => {
                plan.map.member(*node).is_some() && !self.persistent.is_leaving_or_retired(*node)
            }
            TopologyTask::Leave(node) | TopologyTask::Replace(node) => {
                plan.map.member(*node).is_none()
            }
            TopologyTask::Weight(node, weight) => {
                plan.map.member(*node).is_none_or(|member| member.weight == *weight)
            }
            TopologyTask::Edit(edit) => plan.map.edited(edit).is_none(),
            TopologyTask::Repair => false,
        };
        let known = plan.task.as_ref() == Some(&task) || self.persistent.tasks.contains(&task);
        if !redundant && !known && self.persistent.tasks.len() < MAX_TASKS {
            self.persistent.tasks.push_back(task);
        }
    }

    /// Puts an aborted task at the front of the queue. Repairs are not queued: they take priority
    /// whenever a member is behind.
    fn requeue(&mut self, task: Option<TopologyTask>) {
        if let Some(task) = task.filter(|task| *task != TopologyTask::Repair) {
            self.persistent.tasks.push_front(task);
        }
    }

    /// Heartbeats need no fence, because they carry no map.
    fn send_heartbeats(&self, ctx: &mut ProcessContext<'_>) {
        let plan = &self.persistent.plan;
        let mut nodes = plan.all_nodes();
        for task in &self.persistent.tasks {
            // Skip joiners whose names a controller crash erased; without heartbeats they resend
            // `Hello`.
            if let TopologyTask::Join(node, _) = task
                && self.liveness.get(node).is_some_and(|liveness| liveness.name.is_some())
            {
                nodes.push(*node);
            }
        }
        nodes.sort();
        nodes.dedup();
        for node in nodes {
            ctx.send(node, Message::Heartbeat { epoch: plan.epoch });
        }
    }

    fn detect_failures(&mut self, ctx: &mut ProcessContext<'_>) {
        let plan = self.persistent.plan.clone();
        for member in plan.map.members() {
            let last_seen = self.liveness_mut(member.node, ctx.now).last_seen;
            let silent = ctx.now.since(last_seen);
            if silent > self.config.suspect_after && member.status != RingMemberStatus::Suspected {
                ctx.trace(RingEvent::Suspected(member.node));
                let status = RingMemberStatus::Suspected;
                self.update_member(Member { status, ..member.clone() }, ctx);
            } else if member.status == RingMemberStatus::Suspected
                && plan.map.replicas() > 1
                && self.config.rebuild_after.is_some_and(|limit| silent > limit)
            {
                self.enqueue(TopologyTask::Replace(member.node));
            }
        }
        if plan.phase == MigrationPhase::Draining {
            // A node removed from the map is never suspected, so it must not block draining.
            let silent = |node: &NodeId| self.is_silent(*node, ctx.now);
            let unresponsive: Vec<NodeId> = self.waiting.iter().copied().filter(silent).collect();
            for node in unresponsive {
                self.waiting.remove(&node);
            }
        }
        let joining = match &plan.task {
            Some(TopologyTask::Join(node, _)) if plan.phase == MigrationPhase::Streaming => {
                Some(*node)
            }
            _ => None,
        };
        if let Some(node) = joining.filter(|node| self.is_silent(*node, ctx.now)) {
            if let Some(task) = plan.task.clone() {
                self.requeue(Some(task.clone()));
                self.abort_task(ctx);
                self.report_blocked(task, alloc::vec![node], ctx);
            }
            self.liveness.remove(&node);
        }
        self.advance(ctx);
    }

    fn is_silent(&self, node: NodeId, now: Time) -> bool {
        self.liveness
            .get(&node)
            .is_none_or(|liveness| now.since(liveness.last_seen) > self.config.suspect_after)
    }

    fn record_heartbeat(
        &mut self,
        node: NodeId,
        incarnation: u64,
        first_boot: bool,
        disk_id: u64,
        ctx: &mut ProcessContext<'_>,
    ) {
        let liveness = self.liveness_mut(node, ctx.now);
        // The map records incarnation 0 for an initial member; only `liveness` has the real ID.
        let restarted = liveness.incarnation != 0 && liveness.incarnation != incarnation;
        (liveness.last_seen, liveness.incarnation, liveness.disk_id) =
            (ctx.now, incarnation, disk_id);
        let plan = self.persistent.plan.clone();
        let Some(member) = plan.map.member(node).cloned() else {
            let next = plan.next.as_ref().and_then(|next| next.member(node));
            if next.is_some_and(|member| {
                member.incarnation != incarnation || member.disk_id != disk_id
            }) {
                // The node restarted while joining, possibly with an empty disk.
                self.requeue(plan.task.clone());
                self.abort_task(ctx);
            }
            return;
        };
        if member.status == RingMemberStatus::Suspected {
            ctx.trace(RingEvent::Recovered(node));
            self.persistent.tasks.retain(|task| *task != TopologyTask::Replace(node));
        } else if member.is_incarnation(incarnation, first_boot)
            && !restarted
            && member.disk_id == disk_id
        {
            return;
        }
        self.update_member(
            Member { status: RingMemberStatus::CatchingUp, incarnation, disk_id, ..member },
            ctx,
        );
    }

    /// Publishes a member's new status. A task that is still streaming is aborted and requeued.
    fn update_member(&mut self, mut member: Member, ctx: &mut ProcessContext<'_>) {
        let plan = self.persistent.plan.clone();
        let (node, before) = (member.node, plan.map.member(member.node));
        let mut version_floor = plan.version_floor;
        if before.is_some_and(|before| before.disk_id != member.disk_id) {
            // A replaced or wiped disk lacks everything.
            member.synced_until = 0;
        } else if plan.map.serves(node) {
            // Raise the floor so that every write the member misses has a version at or above it.
            version_floor = ctx.wall.0.max(version_floor + 1);
            member.synced_until = version_floor;
        }
        let mut next = ClusterMap {
            epoch: plan.epoch + 1,
            map: plan.map.updated(&member),
            next: None,
            version_floor,
            ..(*plan).clone()
        };
        match plan.phase {
            MigrationPhase::Streaming => {
                self.requeue(plan.task.clone());
                next.task = None;
                next.phase = MigrationPhase::Idle;
                self.waiting.clear();
            }
            MigrationPhase::Draining => {
                // The new map is already active, so stop waiting for this node.
                self.waiting.remove(&node);
            }
            MigrationPhase::Idle | MigrationPhase::Settled => {
                next.task = None;
                next.phase = MigrationPhase::Idle;
            }
        }
        self.publish(next, ctx);
    }

    fn abort_task(&mut self, ctx: &mut ProcessContext<'_>) {
        let plan = self.persistent.plan.clone();
        self.waiting.clear();
        let epoch = plan.epoch + 1;
        let next = ClusterMap {
            epoch,
            next: None,
            task: None,
            phase: MigrationPhase::Idle,
            ..(*plan).clone()
        };
        self.publish(next, ctx);
    }

    fn publish(&mut self, plan: ClusterMap, ctx: &mut ProcessContext<'_>) {
        let mut nodes = plan.all_nodes();
        nodes.extend(self.persistent.plan.all_nodes());
        nodes.sort();
        nodes.dedup();
        (self.persistent.plan, self.none_behind) = (SharedClusterMap::new(plan), false);
        ctx.persist(Write::ClusterMap(Rc::new(self.persistent.clone())));
        for node in nodes {
            ctx.send(node, Message::ClusterMap(self.persistent.plan.clone()));
        }
    }

    fn on_phase_done(
        &mut self,
        from: NodeId,
        epoch: u32,
        phase: MigrationPhase,
        _turn: &mut ProcessContext<'_>,
    ) {
        if epoch == self.persistent.plan.epoch && phase == self.persistent.plan.phase {
            self.waiting.remove(&from);
        }
    }

    /// Moves to the next phase or task if possible.
    fn advance(&mut self, ctx: &mut ProcessContext<'_>) {
        let plan = self.persistent.plan.clone();
        match plan.phase {
            MigrationPhase::Streaming if self.waiting.is_empty() => {
                let map = plan.next.clone().unwrap_or_else(|| plan.map.clone());
                self.waiting = self.responsive_nodes(&plan, ctx.now);
                self.publish(
                    ClusterMap {
                        epoch: plan.epoch + 1,
                        map,
                        next: None,
                        phase: MigrationPhase::Draining,
                        ..(*plan).clone()
                    },
                    ctx,
                );
            }
            MigrationPhase::Draining if self.waiting.is_empty() => {
                if let Some(task) = &plan.task {
                    if let TopologyTask::Leave(node) = task {
                        self.persistent.retired.insert(*node);
                    }
                    ctx.trace(RingEvent::TaskCompleted(task.clone()));
                }
                self.publish(
                    ClusterMap {
                        epoch: plan.epoch + 1,
                        phase: MigrationPhase::Settled,
                        ..(*plan).clone()
                    },
                    ctx,
                );
            }
            MigrationPhase::Idle | MigrationPhase::Settled => self.start_next_task(&plan, ctx),
            MigrationPhase::Streaming | MigrationPhase::Draining => {}
        }
    }

    fn responsive_nodes(&self, plan: &ClusterMap, now: Time) -> BTreeSet<NodeId> {
        plan.all_nodes().into_iter().filter(|node| !self.is_silent(*node, now)).collect()
    }

    /// Members queued for replacement.
    fn lost(&self) -> Vec<NodeId> {
        let lost = |task: &TopologyTask| match task {
            TopologyTask::Replace(node) => Some(*node),
            _ => None,
        };
        self.persistent.tasks.iter().filter_map(lost).collect()
    }

    fn report_blocked(
        &mut self,
        task: TopologyTask,
        blockers: Vec<NodeId>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let entry = (task, blockers);
        if !self.blocked_tasks.contains(&entry) {
            let (task, blockers) = (Box::new(entry.0.clone()), Rc::from(entry.1.as_slice()));
            ctx.trace(RingEvent::TaskBlocked { task, blockers });
            self.blocked_tasks.retain(|(task, _)| *task != entry.0);
            self.blocked_tasks.push(entry);
        }
    }

    fn start_next_task(&mut self, plan: &SharedClusterMap, ctx: &mut ProcessContext<'_>) {
        if self.none_behind && self.persistent.tasks.is_empty() {
            return;
        }
        let recovery = readiness::plan_recovery(&plan.map, &self.lost());
        self.none_behind = recovery.ready.is_empty() && recovery.waiting.is_empty();
        if !recovery.waiting.is_empty() {
            self.report_blocked(TopologyTask::Repair, recovery.blockers, ctx);
        }
        let (task, next) = if recovery.ready.is_empty() {
            let Some(found) = self.next_task(plan, ctx) else { return };
            found
        } else {
            let serve = |map: OwnershipMap, node: &NodeId| {
                map.with_status(*node, RingMemberStatus::Serving)
            };
            (TopologyTask::Repair, recovery.ready.iter().fold(plan.map.clone(), serve))
        };
        // Every serving node must report, even with nothing to stream. A timeout aborts the task.
        let serve = |map: &OwnershipMap| -> Vec<NodeId> {
            map.members()
                .iter()
                .map(|member| member.node)
                .filter(|node| map.serves(*node))
                .collect()
        };
        self.waiting = serve(&plan.map).into_iter().chain(serve(&next)).collect();
        let begun = ClusterMap {
            epoch: plan.epoch + 1,
            map: plan.map.clone(),
            next: Some(next),
            task: Some(task.clone()),
            phase: MigrationPhase::Streaming,
            version_floor: plan.version_floor,
        };
        self.blocked_tasks.retain(|(other, _)| *other != task);
        ctx.trace(RingEvent::TaskStarted(task));
        self.publish(begun, ctx);
    }

    /// Dequeues the first unblocked task and returns it with its target map.
    fn next_task(
        &mut self,
        plan: &ClusterMap,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<(TopologyTask, OwnershipMap)> {
        let mut index = 0;
        while let Some(task) = self.persistent.tasks.get(index).cloned() {
            let silent =
                matches!(&task, TopologyTask::Join(node, _) if !self.can_join(*node, ctx.now));
            let blockers = if silent {
                task.node().into_iter().collect()
            } else {
                let Some((next, lost)) = self.target_map(&task, &plan.map) else {
                    // The task is already done or no longer applies.
                    self.persistent.tasks.remove(index);
                    continue;
                };
                let blockers = readiness::blocking_nodes(&plan.map, &next, &lost);
                if blockers.is_empty() && !next.members().is_empty() {
                    self.persistent.tasks.remove(index);
                    return Some((task, next.with_sync_points_reset()));
                }
                blockers
            };
            self.report_blocked(task, blockers, ctx);
            index += 1;
        }
        None
    }

    fn can_join(&self, node: NodeId, now: Time) -> bool {
        let known = self.liveness.get(&node).is_some_and(|liveness| liveness.name.is_some());
        known && !self.is_silent(node, now)
    }

    /// The map after `task` and the nodes that it declares lost; `None` if it does not apply.
    fn target_map(
        &self,
        task: &TopologyTask,
        map: &OwnershipMap,
    ) -> Option<(OwnershipMap, Vec<NodeId>)> {
        let next = match task {
            TopologyTask::Join(node, weight) => {
                let NodeLiveness { incarnation, disk_id, name, site, .. } =
                    self.liveness.get(node)?.clone();
                let founding = Member::founding(*node, name?, *weight, site);
                map.with_member(Member { incarnation, disk_id, ..founding })
            }
            TopologyTask::Weight(node, weight) => {
                map.with_member(Member { weight: *weight, ..map.member(*node)?.clone() })
            }
            TopologyTask::Leave(node) => {
                map.member(*node).map(|member| map.without_member(member.node))?
            }
            TopologyTask::Replace(node) => {
                let next = map.member(*node).map(|member| map.without_member(member.node))?;
                let target = alloc::vec![*node];
                if readiness::blocking_nodes(map, &next, &target).is_empty() {
                    return Some((next, target));
                }
                // Some keys may be owned only by lost nodes, so remove these together.
                let lost = self.lost();
                return Some((
                    lost.iter().fold(map.clone(), |map, node| map.without_member(*node)),
                    lost,
                ));
            }
            TopologyTask::Edit(edit) => map.edited(edit)?,
            TopologyTask::Repair => return None,
        };
        Some((next, Vec::new()))
    }
}
