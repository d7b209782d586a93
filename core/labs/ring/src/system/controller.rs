//! The controller, which owns the cluster map, detects failures by heartbeat and runs one topology
//! change at a time.
//!
//! Ownership cannot switch in a single step, because the new owners do not have the keys yet, and
//! nodes learn of a map at different times. The controller therefore publishes three maps for each
//! task, and waits for the nodes' reports before it publishes the next:
//!
//! 1. In `Streaming`, the old ownership still applies, and the owners copy keys to the next ones.
//!    Each node reports `Streamed`.
//! 2. In `Draining`, the new ownership applies. Each node reports `MapAdopted`.
//! 3. In `Settled`, former owners may drop their copies, and the next task may start.
//!
//! A member that is suspected, returns or restarts causes a new map too. If a task is streaming at
//! that moment, it is aborted and queued again, since the member may have lost what it was to send
//! or receive. A returning member serves again after a `CatchUp` task, which precedes the queue.
//!
//! For example, n4 joins at epoch 1. Epoch 2 starts the streams, epoch 3 makes n4 an owner, and
//! epoch 4 lets the others clean up. Had n2 crashed during epoch 2, epoch 3 would instead have
//! marked it as suspected, and the join would start over as soon as it is not blocked.
//!
//! Invariant: a map is durable before any node learns of it.
//!
//! This file publishes the maps. `failure_detection` watches the nodes, and `scheduling` chooses
//! the next task. The [crate documentation](crate) defines the terms.

mod failure_detection;
mod scheduling;

use super::incarnation;
use super::machine::{Durable, Process, ProcessContext};
use super::map::{ClusterMap, Member, MigrationPhase, SharedClusterMap, TopologyTask};
use super::message::{Hello, Message, Reply, Request, RingEvent, Timer, Write};
use super::version_clock::VersionClock;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Input;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::failure_domain::FailureDomain;

/// The settings with which the controller boots.
#[derive(Clone, Debug)]
pub struct ControllerConfig {
    /// The initial cluster map.
    pub cluster_map: SharedClusterMap,
    pub heartbeat_interval: Duration,
    /// The silence after which a member is suspected.
    pub suspect_after: Duration,
    /// Downtime after which a node's data is re-replicated; `None` means never.
    pub rebuild_after: Option<Duration>,
    /// Enables the planted bug `volatile-map`.
    pub is_volatile: bool,
}

/// The controller's durable state.
#[derive(Clone, Debug)]
pub struct ControllerState {
    pub cluster_map: SharedClusterMap,
    /// The tasks that have yet to start, in order.
    tasks: VecDeque<TopologyTask>,
    /// Nodes that were decommissioned and must not rejoin automatically.
    retired: BTreeSet<NodeId>,
    /// The epoch that activated the latest task concerning each node, or the partition table for
    /// `None`. A request that was sent under an earlier map may be a duplicate of that task.
    last_change_epochs: BTreeMap<Option<NodeId>, u32>,
}

impl ControllerState {
    fn initial(cluster_map: &SharedClusterMap) -> Self {
        Self {
            cluster_map: cluster_map.clone(),
            tasks: VecDeque::new(),
            retired: BTreeSet::new(),
            last_change_epochs: BTreeMap::new(),
        }
    }

    /// Adds a task to the on-disk state of a controller that is down.
    #[must_use]
    pub fn with_task(
        existing: Option<&Self>,
        initial_map: &SharedClusterMap,
        task: TopologyTask,
    ) -> Self {
        let mut persistent = existing.cloned().unwrap_or_else(|| Self::initial(initial_map));
        persistent.readmit(&task);
        if !persistent.repeats_latest_change(&task) && persistent.tasks.len() < MAX_TASKS {
            persistent.tasks.push_back(task);
        }
        persistent
    }

    /// The changes of the latest task and of the queued ones, in order.
    fn changes(&self) -> impl DoubleEndedIterator<Item = &TopologyTask> {
        self.cluster_map.changes().iter().chain(self.tasks.iter().flat_map(TopologyTask::changes))
    }

    /// Whether an operator's command is already queued, and no later one changes the same node.
    fn repeats_latest_change(&self, task: &TopologyTask) -> bool {
        let queued = self.tasks.iter().flat_map(TopologyTask::changes);
        queued.rev().find(|change| change.node() == task.node()) == Some(task)
    }

    /// Whether the node has left or is due to leave, with no later join queued.
    #[must_use]
    pub fn is_leaving_or_retired(&self, node: NodeId) -> bool {
        let last = self.changes().rev().find_map(|task| match task {
            TopologyTask::Leave(target) if *target == node => Some(true),
            TopologyTask::Join { node: target, .. } if *target == node => Some(false),
            _ => None,
        });
        last.unwrap_or_else(|| self.retired.contains(&node))
    }

    /// Whether a join of the node is queued or is still streaming.
    fn is_joining(&self, node: NodeId) -> bool {
        let is_join = |task: &TopologyTask| task.is_join_of(node);
        let is_streaming = self.cluster_map.phase == MigrationPhase::Streaming;
        (is_streaming && self.cluster_map.task.as_ref().is_some_and(is_join))
            || self.tasks.iter().any(is_join)
    }

    /// An explicit join lets a retired node return.
    fn readmit(&mut self, task: &TopologyTask) {
        for node in task.joiners() {
            self.retired.remove(&node);
        }
    }
}

/// What the controller has heard from one node since it last booted.
#[derive(Clone, Debug)]
struct NodeLiveness {
    last_seen: Time,
    /// When the node sent its latest acknowledgement, by its own clock. Heartbeats echo this time
    /// as a promise not to suspect the node until `suspect_after` later.
    lease_start: Time,
    /// The node's suspicion aborted a task, and the node has not been heard from since.
    was_suspected_while_streaming: bool,
    /// The number of times that the node proved alive after a suspicion had aborted a task. Each
    /// doubles its timeout until the queue is empty, so that the task ends even if sending a single
    /// item delays heartbeats for longer than `suspect_after` (Chandra and Toueg, 1996).
    timeout_doublings: u32,
    /// The acknowledgements in a row that have shown an outdated map.
    outdated_acks: u32,
    /// Changes when the node restarts; 0 until the node has reported it.
    incarnation: u64,
    /// Changes when the node's disk is wiped.
    disk_id: u64,
    /// `None` until the node has sent `Hello`.
    name: Option<Rc<str>>,
    failure_domain: FailureDomain,
}

/// A task that cannot start until the `blockers` respond.
#[derive(Clone, Debug, PartialEq, Eq)]
struct BlockedTask {
    task: TopologyTask,
    blockers: Vec<NodeId>,
}

/// The memory of a running controller. Only `persistent` survives a crash.
#[derive(Clone, Debug)]
pub struct Controller {
    config: Rc<ControllerConfig>,
    persistent: ControllerState,
    liveness: BTreeMap<NodeId, NodeLiveness>,
    /// Nodes that have not completed the current phase.
    pending_nodes: BTreeSet<NodeId>,
    /// The blocked tasks as last traced, to avoid duplicate events.
    blocked_tasks: Vec<BlockedTask>,
    /// Caches that no member needs catch-up, to avoid a scan on every heartbeat reply.
    all_caught_up: bool,
    version_clock: VersionClock,
}

/// Further tasks are dropped while the queue is full.
const MAX_TASKS: usize = 256;

impl Controller {
    pub fn boot(
        config: &Rc<ControllerConfig>,
        durable: &Durable,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        let persistent = durable
            .controller_state
            .as_deref()
            .cloned()
            .unwrap_or_else(|| ControllerState::initial(&config.cluster_map));
        let mut version_clock = VersionClock::default();
        version_clock.observe(ctx.wall.max(Time(persistent.cluster_map.version_floor)), ctx.now);
        let mut controller = Self {
            config: config.clone(),
            persistent,
            liveness: BTreeMap::new(),
            pending_nodes: BTreeSet::new(),
            blocked_tasks: Vec::new(),
            all_caught_up: false,
            version_clock,
        };
        if durable.was_wiped {
            // Starting over from the initial map would reuse epochs and assign keys to nodes that
            // no longer hold them. Without a controller, the nodes keep serving under their maps.
            ctx.trace(RingEvent::ClusterMapLost);
            ctx.halt();
            return controller;
        }
        for member in controller.persistent.cluster_map.ownership.members().to_vec() {
            controller.liveness_mut(member.node, ctx.now);
        }
        ctx.set_timer(Timer::Heartbeat, config.heartbeat_interval);
        controller.resume_interrupted_task(ctx);
        controller
    }

    /// The nodes' reports were only in memory, so a restart repeats the phase that it interrupted.
    fn resume_interrupted_task(&mut self, ctx: &mut ProcessContext<'_>) {
        let cluster_map = self.persistent.cluster_map.clone();
        if cluster_map.task.is_some() && cluster_map.phase == MigrationPhase::Streaming {
            self.requeue(cluster_map.task.clone());
            self.abort_task(ctx);
        } else if cluster_map.phase == MigrationPhase::Draining {
            self.pending_nodes = cluster_map.all_nodes().into_iter().collect();
        }
    }

    fn liveness_mut(&mut self, node: NodeId, now: Time) -> &mut NodeLiveness {
        self.liveness.entry(node).or_insert_with(|| NodeLiveness {
            last_seen: now,
            lease_start: Time::ZERO,
            was_suspected_while_streaming: false,
            timeout_doublings: 0,
            outdated_acks: 0,
            incarnation: 0,
            disk_id: 0,
            name: None,
            failure_domain: FailureDomain::default(),
        })
    }

    #[must_use]
    pub fn cluster_map(&self) -> &SharedClusterMap {
        &self.persistent.cluster_map
    }

    /// Queued tasks, excluding the running one.
    pub fn queued_tasks(&self) -> impl Iterator<Item = &TopologyTask> {
        self.persistent.tasks.iter()
    }

    /// The nodes last reported as blocking `task`, which is not a group.
    #[must_use]
    pub fn blockers_of(&self, task: &TopologyTask) -> Option<&[NodeId]> {
        let blocked = self.blocked_tasks.iter().find(|blocked| blocked.task == *task)?;
        Some(&blocked.blockers)
    }

    /// Nodes that have not completed the current phase.
    #[must_use]
    pub fn pending_nodes(&self) -> &BTreeSet<NodeId> {
        &self.pending_nodes
    }

    pub fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        // Heartbeats precede the fence, so that a slow disk does not delay them.
        if let Input::Timer(_) = input {
            ctx.set_timer(Timer::Heartbeat, self.config.heartbeat_interval);
            self.send_heartbeats(ctx);
        }
        if !matches!(input, Input::WriteFailed(_)) {
            // The fence holds back messages until earlier writes are durable: no node may learn of
            // a map that a controller crash could roll back.
            ctx.fence();
        }
        let epoch_before = self.persistent.cluster_map.epoch;
        let queue_len_before = self.persistent.tasks.len();
        match input {
            Input::WriteFailed(_) => ctx.halt(),
            Input::Timer(_) => self.detect_failures(ctx),
            Input::Message { from, message } => self.on_message(from, message, ctx),
            Input::Request { id, request } => {
                ctx.reply(id, Reply::Accepted);
                self.on_request(request, ctx);
            }
        }
        // Publishing a map saves the queue too. A task that has to wait must also survive a crash.
        let has_published = self.persistent.cluster_map.epoch != epoch_before;
        if !has_published && self.persistent.tasks.len() > queue_len_before {
            self.save(ctx);
        }
    }

    /// Queues the topology change that an operator has ordered.
    fn on_request(&mut self, request: Request, ctx: &mut ProcessContext<'_>) {
        match request {
            Request::Edit(edit) => self.enqueue_command(TopologyTask::Edit(edit), ctx.now),
            Request::ChangeTopology(task) => {
                self.persistent.readmit(&task);
                self.enqueue_command(task, ctx.now);
            }
            // Addressed to clients and storage nodes.
            Request::Get(_)
            | Request::Scan { .. }
            | Request::Put(..)
            | Request::SetWorkload(_)
            | Request::Leave
            | Request::Weight(_) => return,
        }
        self.advance(ctx);
    }

    fn save(&self, ctx: &mut ProcessContext<'_>) {
        if !self.config.is_volatile {
            ctx.persist(Write::ControllerState(Rc::new(self.persistent.clone())));
        }
    }

    /// Whether a later incarnation of `node` is known, so that a message from this one is outdated.
    fn is_superseded(&self, node: NodeId, sender_incarnation: u64) -> bool {
        let member = self.persistent.cluster_map.ownership.member(node);
        let in_map = member.map_or(0, |member| member.incarnation);
        let last_heard = self.liveness.get(&node).map_or(0, |liveness| liveness.incarnation);
        incarnation::precedes(sender_incarnation, in_map.max(last_heard))
    }

    fn on_message(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::Hello(hello) if self.is_superseded(from, hello.incarnation) => {}
            Message::HeartbeatAck { incarnation, .. } if self.is_superseded(from, incarnation) => {}
            Message::Hello(hello) => {
                let Hello { name, weight, failure_domain, incarnation, first_boot, disk_id } =
                    *hello;
                let liveness = self.liveness_mut(from, ctx.now);
                liveness.name = Some(name);
                liveness.failure_domain = failure_domain;
                // Detect a restart before sending a map that lists the node as serving.
                self.record_heartbeat(from, incarnation, first_boot, disk_id, ctx);
                let is_member = self.persistent.cluster_map.ownership.member(from).is_some();
                let is_expected = is_member || self.persistent.is_joining(from);
                if !is_expected && !self.persistent.is_leaving_or_retired(from) {
                    self.enqueue(TopologyTask::Join { node: from, weight });
                }
                // A joining node needs the map too: if its disk has old keys, it sends them to
                // their owners.
                ctx.send(from, Message::ClusterMap(self.persistent.cluster_map.clone()));
            }
            Message::RequestTask { task, epoch } => {
                // A request from before the node's last change may be a delayed duplicate. The node
                // repeats its request under the newer map if the change is still missing.
                let last_change = self.persistent.last_change_epochs.get(&task.node());
                if last_change.is_none_or(|last_change| epoch >= *last_change) {
                    self.persistent.readmit(&task);
                    self.enqueue(*task);
                }
            }
            Message::HeartbeatAck {
                epoch,
                incarnation,
                first_boot,
                disk_id,
                sent_at,
                version_time,
            } => {
                self.version_clock.observe(version_time, ctx.now);
                self.record_heartbeat(from, incarnation, first_boot, disk_id, ctx);
                let liveness = self.liveness_mut(from, ctx.now);
                liveness.lease_start = liveness.lease_start.max(sent_at);
                self.resend_map_if_outdated(from, epoch, ctx);
            }
            Message::GetClusterMap => {
                ctx.send(from, Message::ClusterMap(self.persistent.cluster_map.clone()));
            }
            Message::Streamed { epoch } => {
                self.on_phase_done(from, epoch, MigrationPhase::Streaming);
            }
            Message::MapAdopted { epoch } => {
                self.on_phase_done(from, epoch, MigrationPhase::Draining);
            }
            // The other messages are addressed to storage nodes and clients.
            _ => {}
        }
        self.advance(ctx);
    }

    /// Publishes a member's new status. A task that is still streaming is aborted and requeued.
    fn update_member(&mut self, mut member: Member, ctx: &mut ProcessContext<'_>) {
        let cluster_map = self.persistent.cluster_map.clone();
        let node = member.node;
        let before = cluster_map.ownership.member(node);
        // A member that is not serving holds every write dated before its `synced_until`, so its
        // catch-up needs only the later ones.
        let mut version_floor = cluster_map.version_floor;
        if before.is_some_and(|before| before.disk_id != member.disk_id) {
            // A replaced or wiped disk lacks everything.
            member.synced_until = 0;
        } else if cluster_map.ownership.serves(node) {
            // Raise the floor so that every write the member misses has a version at or above it.
            version_floor = self.version_clock.read(ctx.now).0.max(version_floor + 1);
            member.synced_until = version_floor;
        }
        let mut next = ClusterMap {
            epoch: cluster_map.epoch + 1,
            ownership: cluster_map.ownership.with_updated_member(&member),
            next_ownership: None,
            version_floor,
            ..(*cluster_map).clone()
        };
        match cluster_map.phase {
            MigrationPhase::Streaming => {
                self.requeue(cluster_map.task.clone());
                next.task = None;
                next.phase = MigrationPhase::Idle;
                self.pending_nodes.clear();
            }
            MigrationPhase::Draining => {
                // The new map is already active, so stop waiting for this node.
                self.pending_nodes.remove(&node);
            }
            MigrationPhase::Idle | MigrationPhase::Settled => {
                next.task = None;
                next.phase = MigrationPhase::Idle;
            }
        }
        self.publish(next, ctx);
    }

    /// Publishes a map without the running task. The caller requeues it first, if it is to be
    /// retried.
    fn abort_task(&mut self, ctx: &mut ProcessContext<'_>) {
        let cluster_map = self.persistent.cluster_map.clone();
        self.pending_nodes.clear();
        let epoch = cluster_map.epoch + 1;
        let next = ClusterMap {
            epoch,
            next_ownership: None,
            task: None,
            phase: MigrationPhase::Idle,
            ..(*cluster_map).clone()
        };
        self.publish(next, ctx);
    }

    /// Saves a new map, and then sends it to every node that it or its predecessor mentions.
    fn publish(&mut self, cluster_map: ClusterMap, ctx: &mut ProcessContext<'_>) {
        let mut nodes = cluster_map.all_nodes();
        nodes.extend(self.persistent.cluster_map.all_nodes());
        nodes.sort();
        nodes.dedup();
        self.persistent.cluster_map = SharedClusterMap::new(cluster_map);
        self.all_caught_up = false;
        self.save(ctx);
        for node in nodes {
            ctx.send(node, Message::ClusterMap(self.persistent.cluster_map.clone()));
        }
    }

    /// Sends the map again for the first, second, fourth and eighth outdated acknowledgement, and
    /// so on. On a slow card, a copy for each would delay the heartbeats until every node is
    /// suspected, which causes yet more maps.
    fn resend_map_if_outdated(&mut self, node: NodeId, epoch: u32, ctx: &mut ProcessContext<'_>) {
        const MAX_ACKS_BETWEEN_COPIES: u32 = 32;
        let is_outdated = epoch < self.persistent.cluster_map.epoch;
        let acks = &mut self.liveness_mut(node, ctx.now).outdated_acks;
        *acks = if is_outdated { *acks + 1 } else { 0 };
        if is_outdated && (acks.is_power_of_two() || acks.is_multiple_of(MAX_ACKS_BETWEEN_COPIES)) {
            ctx.send(node, Message::ClusterMap(self.persistent.cluster_map.clone()));
        }
    }

    fn on_phase_done(&mut self, from: NodeId, epoch: u32, phase: MigrationPhase) {
        let cluster_map = &self.persistent.cluster_map;
        if epoch == cluster_map.epoch && phase == cluster_map.phase {
            self.pending_nodes.remove(&from);
        }
    }

    /// Moves to the next phase or task if possible.
    fn advance(&mut self, ctx: &mut ProcessContext<'_>) {
        let cluster_map = self.persistent.cluster_map.clone();
        match cluster_map.phase {
            MigrationPhase::Streaming if self.pending_nodes.is_empty() => {
                self.activate_next_ownership(&cluster_map, ctx);
            }
            MigrationPhase::Draining if self.pending_nodes.is_empty() => {
                self.complete_task(&cluster_map, ctx);
            }
            MigrationPhase::Idle | MigrationPhase::Settled => {
                self.start_next_task(&cluster_map, ctx);
            }
            MigrationPhase::Streaming | MigrationPhase::Draining => {}
        }
    }

    /// Moves from `Streaming` to `Draining`.
    fn activate_next_ownership(&mut self, cluster_map: &ClusterMap, ctx: &mut ProcessContext<'_>) {
        let epoch = cluster_map.epoch + 1;
        let nodes = cluster_map.all_nodes().into_iter();
        self.pending_nodes = nodes.filter(|node| !self.is_unresponsive(*node, ctx.now)).collect();
        for change in cluster_map.changes() {
            if *change != TopologyTask::CatchUp {
                self.persistent.last_change_epochs.insert(change.node(), epoch);
            }
        }
        let draining_map = ClusterMap {
            epoch,
            ownership: cluster_map.next_or_current_ownership().clone(),
            next_ownership: None,
            phase: MigrationPhase::Draining,
            ..cluster_map.clone()
        };
        self.publish(draining_map, ctx);
    }

    /// Moves from `Draining` to `Settled`.
    fn complete_task(&mut self, cluster_map: &ClusterMap, ctx: &mut ProcessContext<'_>) {
        for change in cluster_map.changes() {
            if let TopologyTask::Leave(node) = change {
                self.persistent.retired.insert(*node);
            }
            // This join may have been queued behind the leave that retired its node.
            self.persistent.readmit(change);
            ctx.trace(RingEvent::TaskCompleted(change.clone()));
        }
        if self.persistent.tasks.is_empty() {
            for liveness in self.liveness.values_mut() {
                liveness.timeout_doublings = 0;
            }
        }
        let settled_map = ClusterMap {
            epoch: cluster_map.epoch + 1,
            phase: MigrationPhase::Settled,
            ..cluster_map.clone()
        };
        self.publish(settled_map, ctx);
    }
}
