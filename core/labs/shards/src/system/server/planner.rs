//! The planner's control loop: it collects load reports, and turns plans into controller commands.
//!
//! The controller's leader polls the servers every `REPORT_INTERVAL`, and each answers for the
//! groups that it leads (`load_reports`). The policies in `region` make a plan from the *current*
//! reports: those that are younger than `REPORT_TTL` and describe the latest configuration.
//!
//! The planner then issues one command and waits for its effect, since acting on measurements from
//! before a change would overshoot. For example, after moving a hot region, it balances by load
//! again only two seconds later. Balancing by size is the exception: its moves involve disjoint
//! pairs of groups, so they are issued together.
//!
//! If each shard has a group of its own, the planner also moves replicas and leaders between nodes
//! (`placement_driver`). The polls then serve as a failure detector too: a node that has not
//! answered for `NODE_DOWN_AFTER` loses its replicas.
//!
//! The planner's state is volatile, and a new leader starts afresh. That is safe because commands
//! go through the log and name the epoch for which they were planned, so an outdated one has no
//! effect.
//!
//! Here a group is *settled* if no migration or membership change is in progress. The [crate
//! documentation](crate) defines the other terms.

use super::{KvHandler, Server};
use crate::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use crate::controller::{Controller, ControllerCommand};
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, ShardEvent};
use crate::system::region::merge::RegionStats;
use crate::system::region::placement_driver::{
    LeaderTransfer, NodeHealth, PlacementAction, next_action,
};
use crate::system::region::plan::{
    BalanceMode, GroupReport, HoldReason, RebalancePlan, ShardSummary, plan,
};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::cause::MoveCause;

const REPORT_INTERVAL: Duration = Duration::millis(250);
/// An older report is ignored, and its sender does not count as responsive.
pub(crate) const REPORT_TTL: Duration = Duration::seconds(1);
/// Wait after a change before balancing by load again.
const REMEASURE_TIME: Duration = Duration::seconds(2);

/// In `group_per_shard` mode, a node that is silent for this long has its replicas moved away.
const NODE_DOWN_AFTER: Duration = Duration::seconds(5);
/// A node that failed to take over leadership or a replica is not a target for this long.
const EXCLUSION_TIME: Duration = Duration::seconds(20);

/// A group's report and the time at which it arrived.
#[derive(Clone, Debug)]
struct ReceivedReport {
    received_at: Time,
    report: Rc<GroupReport>,
}

impl ReceivedReport {
    /// Whether the report is younger than `REPORT_TTL` and describes the configuration of `epoch`.
    fn is_current(&self, epoch: u32, now: Time) -> bool {
        now.since(self.received_at) < REPORT_TTL && self.report.epoch == epoch
    }
}

/// A node that has failed to respond, and when that was first noticed.
#[derive(Clone, Copy, Debug)]
struct SuspectNode {
    node: NodeId,
    since: Time,
}

/// Volatile state of the controller's leader.
#[derive(Clone, Debug)]
pub(super) struct Planner {
    /// The latest report of each group.
    reports: BTreeMap<GroupId, ReceivedReport>,
    /// The sender of each of those reports.
    leaders: BTreeMap<GroupId, NodeId>,
    /// When each node last answered a poll.
    last_seen: BTreeMap<NodeId, Time>,
    /// Stands in for `last_seen` if a node has never answered.
    first_polled: BTreeMap<NodeId, Time>,
    /// A leadership transfer whose outcome is not yet checked.
    pending_transfer: Option<LeaderTransfer>,
    /// The node that last failed to take over leadership.
    failed_transfer_target: Option<SuspectNode>,
    /// The node for which each group's membership change is waiting.
    silent_nodes: BTreeMap<GroupId, SuspectNode>,
    /// When each node was last found to be unreachable for a group that was moving to it.
    unreachable_at: BTreeMap<NodeId, Time>,
    polled_at: Time,
    /// The latest configuration that `observe_changes` has processed.
    observed_epoch: u32,
    shard_changed_at: BTreeMap<ShardId, Time>,
    /// When a shard, replica or leader last moved or a shard split, which outdates measured loads.
    last_change: Time,
    /// The most recently traced reasons for taking no action.
    hold_reasons: Rc<[HoldReason]>,
    /// The epoch on which the latest command was based.
    last_command_epoch: u32,
    last_command_at: Time,
}

impl Planner {
    pub(super) fn new(now: Time) -> Self {
        Self {
            reports: BTreeMap::new(),
            leaders: BTreeMap::new(),
            last_seen: BTreeMap::new(),
            first_polled: BTreeMap::new(),
            pending_transfer: None,
            failed_transfer_target: None,
            silent_nodes: BTreeMap::new(),
            unreachable_at: BTreeMap::new(),
            polled_at: Time::ZERO,
            observed_epoch: 0,
            shard_changed_at: BTreeMap::new(),
            last_change: now,
            hold_reasons: Rc::default(),
            last_command_epoch: 0,
            last_command_at: Time::ZERO,
        }
    }

    /// Records a node's answer to a poll. `report` is `None` if the node leads no group.
    pub(super) fn record_report(
        &mut self,
        from: NodeId,
        report: Option<&Rc<GroupReport>>,
        now: Time,
    ) {
        self.last_seen.insert(from, now);
        let Some(report) = report else { return };
        let previous = self.reports.get(&report.group);
        // A delayed report, or one from a deposed leader, must not replace that of a later epoch.
        if previous.is_none_or(|previous| previous.report.epoch <= report.epoch) {
            self.reports
                .insert(report.group, ReceivedReport { received_at: now, report: report.clone() });
            self.leaders.insert(report.group, from);
            self.record_silent_node(report, now);
        }
    }

    /// A node may answer the controller and yet be cut off from the group that is moving to it.
    /// Only that group's leader can tell.
    fn record_silent_node(&mut self, report: &GroupReport, now: Time) {
        let previous = self.silent_nodes.remove(&report.group);
        let Some(node) = report.silent_node else { return };
        let since =
            previous.filter(|silent| silent.node == node).map_or(now, |silent| silent.since);
        self.silent_nodes.insert(report.group, SuspectNode { node, since });
        if now.since(since) >= NODE_DOWN_AFTER {
            self.unreachable_at.insert(node, now);
        }
    }

    /// Records when shards moved or split, so that the planner leaves them alone for a while. A new
    /// leader does not know when past changes happened, so it dates them all to `now`.
    fn observe_changes(&mut self, controller: &Controller, now: Time) {
        // Include the last observed configuration, to compare the first new one with it.
        let configs = controller.configs_after(self.observed_epoch.saturating_sub(1));
        for pair in configs.windows(2) {
            let [previous, next] = pair else { continue };
            let moves = previous.moves(next);
            let mut changed_shards: Vec<ShardId> = moves.iter().map(|moved| moved.shard).collect();
            match next.reason {
                ConfigChange::Split { left, right, .. } => changed_shards.extend([left, right]),
                // `Colocate` moves a shard to its neighbor's group so that the two can merge.
                // Recording that move as a change would delay the merge.
                ConfigChange::Colocate(..) => changed_shards.clear(),
                ConfigChange::MoveReplica(..) => self.last_change = now,
                _ => {}
            }
            for shard in changed_shards {
                self.shard_changed_at.insert(shard, now);
                self.last_change = now;
            }
        }
        let latest_epoch = controller.history().latest_epoch();
        if self.observed_epoch != latest_epoch {
            // Forget the traced reasons, so that those that still apply are traced again.
            self.hold_reasons = Rc::default();
        }
        self.observed_epoch = latest_epoch;
    }

    /// The nodes that may receive replicas and leaders: responsive, reachable and not drained.
    fn eligible_nodes(&self, controller: &Controller, now: Time) -> Vec<NodeId> {
        let is_drained = |node: NodeId| {
            controller
                .latest_config()
                .is_some_and(|config| config.topology.is_marked_for_drain(node))
        };
        let is_reachable = |node: NodeId| {
            self.unreachable_at
                .get(&node)
                .is_none_or(|failed_at| now.since(*failed_at) >= EXCLUSION_TIME)
        };
        let responsive =
            self.last_seen.iter().filter(|(_, seen_at)| now.since(**seen_at) < REPORT_TTL);
        responsive
            .map(|(node, _)| *node)
            .filter(|node| !is_drained(*node) && is_reachable(*node))
            .collect()
    }

    /// The group's leader, if it has sent a current report.
    fn current_leader(&self, group: GroupId, now: Time) -> Option<NodeId> {
        let is_current = self.reports.get(&group)?.is_current(self.observed_epoch, now);
        if is_current { self.leaders.get(&group).copied() } else { None }
    }

    /// Asks the placement driver for its next action.
    fn next_placement_action(
        &self,
        controller: &Controller,
        summaries: &[ShardSummary],
        now: Time,
    ) -> Option<PlacementAction> {
        let eligible_nodes = self.eligible_nodes(controller, now);
        let recent_failure =
            self.failed_transfer_target.filter(|failed| now.since(failed.since) < EXCLUSION_TIME);
        let health = NodeHealth {
            leader: &|group| self.current_leader(group, now),
            is_settled: &|group| {
                self.reports.get(&group).is_some_and(|received| received.report.is_settled)
            },
            eligible_nodes: &eligible_nodes,
            is_down: &|node| {
                let silent_since = self.last_seen.get(&node).or(self.first_polled.get(&node));
                silent_since.is_some_and(|since| now.since(*since) >= NODE_DOWN_AFTER)
            },
            unreachable_node: &|group| {
                let silent = self.silent_nodes.get(&group)?;
                (now.since(silent.since) >= NODE_DOWN_AFTER).then_some(silent.node)
            },
            failed_transferee: recent_failure.map(|failed| failed.node),
        };
        next_action(controller, summaries, &health)
    }

    /// Plans at most one move of a replica or leader between nodes. A replica move is added to
    /// `plan`. A leadership transfer changes no configuration, so it is requested directly.
    fn plan_placement(
        &mut self,
        controller: &Controller,
        summaries: &[ShardSummary],
        plan: &mut RebalancePlan,
        ctx: &mut ProcessContext<'_>,
    ) {
        let now = ctx.now;
        let is_load_remeasured = now.since(self.last_change) >= REMEASURE_TIME;
        // By now, the reports show whether the last transfer has succeeded.
        if is_load_remeasured
            && let Some(LeaderTransfer { step, .. }) = self.pending_transfer.take()
            && self.leaders.get(&step.region) != Some(&step.to)
        {
            self.failed_transfer_target = Some(SuspectNode { node: step.to, since: now });
        }
        match self.next_placement_action(controller, summaries, now) {
            Some(PlacementAction::Command(command)) => {
                // These moves wait until the previous change has had time to take effect.
                let needs_measurement = matches!(
                    command,
                    ControllerCommand::MoveReplica(
                        ..,
                        MoveCause::Load(_) | MoveCause::NodeDown | MoveCause::NodeUnreachable
                    )
                );
                if is_load_remeasured || !needs_measurement {
                    plan.commands.push(command);
                }
            }
            Some(PlacementAction::TransferLeader(transfer)) => {
                // Draining waits only for the previous transfer, not for load measurements.
                let is_previous_done = self.pending_transfer.is_none_or(|previous| {
                    self.current_leader(previous.step.region, now) == Some(previous.step.to)
                });
                let may_drain = transfer.cause == MoveCause::NodeDraining && is_previous_done;
                if is_load_remeasured || may_drain {
                    self.request_transfer(transfer, ctx);
                }
            }
            Some(PlacementAction::Hold(hold_reason)) => plan.hold_reasons.push(hold_reason),
            None => {}
        }
    }

    fn request_transfer(&mut self, transfer: LeaderTransfer, ctx: &mut ProcessContext<'_>) {
        self.last_change = ctx.now;
        self.pending_transfer = Some(transfer);
        ctx.trace(ShardEvent::LeaderTransfer(Box::new(transfer)));
        // Each shard has its own group in this mode, and `step.region` is that group's ID.
        let (group, to) = (transfer.step.region, transfer.step.to);
        let term = self.reports.get(&group).map_or(Term(0), |received| received.report.term);
        ctx.send(transfer.step.from, Message::TransferLeader { group, to, term });
    }

    /// Shards in key order whose owners have a fresh, settled report at the latest epoch.
    fn summaries(&self, config: &Configuration, now: Time) -> Vec<ShardSummary> {
        let summarize = |shard: ShardId| {
            let group = config.owner(shard)?;
            let received = self.reports.get(&group)?;
            if !received.is_current(config.epoch, now) || !received.report.is_settled {
                return None;
            }
            let shard_report =
                received.report.shards.iter().find(|report| report.shard == shard)?;
            let changed_at = self.shard_changed_at.get(&shard).copied().unwrap_or(Time::ZERO);
            let since_change = now.since(changed_at);
            let load = shard_report.load.map_or(0, |rate| rate.peak);
            let stats = RegionStats { bytes: shard_report.bytes, load, since_change };
            Some(ShardSummary { group, report: shard_report.clone(), stats })
        };
        config.shards_in_key_order().into_iter().filter_map(summarize).collect()
    }
}

impl KvHandler {
    /// Runs one iteration of the control loop, if this server leads the controller group.
    pub(super) fn run_planner(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let Some(policy) = server.handler.config.policy else { return };
        let Some(replica) = server.local_leader(CONTROLLER) else {
            server.handler.planner = Planner::new(ctx.now);
            return;
        };
        let state = replica.state().clone();
        let controller = &state.controller;
        let Some(config) = controller.latest_config() else { return };
        server.handler.planner.observe_changes(controller, ctx.now);
        if ctx.now.since(server.handler.planner.polled_at) >= REPORT_INTERVAL {
            Self::poll_servers(server, controller, config, ctx);
        }

        let moves_replicas = server.moves_replicas();
        let planner = &mut server.handler.planner;
        let summaries = planner.summaries(config, ctx.now);
        let mut plan = plan(config, &summaries, &policy);
        if moves_replicas && plan.commands.is_empty() {
            planner.plan_placement(controller, &summaries, &mut plan, ctx);
        }
        if !plan.hold_reasons.is_empty() && plan.hold_reasons != *planner.hold_reasons {
            planner.hold_reasons = plan.hold_reasons.into();
            ctx.trace(ShardEvent::PlannerIdle(planner.hold_reasons.clone()));
        }
        Self::issue_commands(server, plan.commands, config.epoch, policy.balance, ctx);
    }

    /// Asks the nodes of all groups for their load. If replicas can move, idle nodes are asked too,
    /// to learn whether they could take one.
    fn poll_servers(
        server: &mut Server,
        controller: &Controller,
        config: &Configuration,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.handler.planner.polled_at = ctx.now;
        let mut nodes: Vec<NodeId> =
            config.groups.iter().flat_map(|group| group.machines.iter().copied()).collect();
        if server.moves_replicas() {
            nodes.extend(controller.machines());
            nodes.extend_from_slice(&server.handler.config.sharding.layout.storage_nodes);
        }
        nodes.sort();
        nodes.dedup();
        for node in nodes {
            if server.moves_replicas() {
                // Give a new node time to reply before declaring it down.
                server.handler.planner.first_polled.entry(node).or_insert(ctx.now);
            }
            ctx.send(node, Message::GetLoad { epoch: config.epoch });
        }
    }

    /// Issues the first of the planned commands, or all moves that balance data size, unless the
    /// effect of an earlier command has yet to be observed.
    fn issue_commands(
        server: &mut Server,
        commands: Vec<ControllerCommand>,
        latest_epoch: u32,
        mode: BalanceMode,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(first) = commands.first() else { return };
        let planner = &mut server.handler.planner;
        let by_size = matches!(first, ControllerCommand::BalanceSize { .. });
        // Balancing by count uses `BalanceLoad` too, but a count needs no time to be measured.
        let by_load =
            matches!(first, ControllerCommand::BalanceLoad(..)) && mode == BalanceMode::Load;
        let awaits_measurement = by_load && ctx.now.since(planner.last_change) < REMEASURE_TIME;
        // A command that has produced no new epoch within `REPORT_TTL` is presumed to have failed.
        let is_in_flight = planner.last_command_epoch == latest_epoch
            && ctx.now.since(planner.last_command_at) < REPORT_TTL;
        if awaits_measurement || is_in_flight {
            return;
        }
        planner.last_command_epoch = latest_epoch;
        planner.last_command_at = ctx.now;
        // The moves of a round of size balancing involve different groups, so they run together.
        let count = if by_size { commands.len() } else { 1 };
        // Each command creates one epoch, so it applies only directly after its predecessor.
        for (epoch, command) in (latest_epoch..).zip(commands).take(count) {
            let command = ControllerCommand::IfEpoch(epoch, Rc::new(command));
            let command_id = StableHasher::of(&(ctx.now, &command));
            server.accept_command(command_id, Rc::new(command), ctx);
        }
    }
}
