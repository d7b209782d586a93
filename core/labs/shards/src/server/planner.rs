//! Collects load reports and plans rebalancing.
//!
//! The controller's leader polls the servers several times per second. Its commands go through the
//! log, so each applies once even across leader changes.
//!
//! The controller is the Raft group that assigns shards to the other groups; each configuration
//! that it issues has a new epoch. In `group_per_shard` mode, every shard has its own Raft group,
//! and the planner also places replicas and leaders on nodes. A group is settled if no migration or
//! membership change is in progress. *Load* is measured in operations per second.
//!
//! A region is a shard that covers a key range. "Machine", "node" and "server" are synonyms here. A
//! drained node is one from which replicas and leaders are to be moved away.

use super::{KvHandler, Server};
use crate::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use crate::controller::{Controller, ControllerCommand};
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent};
use crate::region::load_tracker::LoadTracker;
use crate::region::merge::RegionStats;
use crate::region::placement_driver::{NodeHealth, PlacementAction, next_action};
use crate::region::plan::{
    BalanceMode, GroupReport, HoldReason, PlannerPolicy, RebalancePlan, ShardReport, ShardSummary,
    plan,
};
use crate::region::split::split_key_by_size;
use crate::store::GroupStore;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::cause::MoveCause;
use shardlab_sharding::server::pending_membership;
use shardlab_storage::Key;

const REPORT_INTERVAL: Duration = Duration::millis(250);
const REPORT_TTL: Duration = Duration::seconds(1);
/// Wait after a change before balancing by load again.
const REMEASURE_TIME: Duration = Duration::seconds(2);

/// In `group_per_shard` mode, a node that is silent for this long has its replicas moved away.
const NODE_DOWN_AFTER: Duration = Duration::seconds(5);
/// A node that failed to take over leadership or a replica is not a target for this long.
const EXCLUSION_TIME: Duration = Duration::seconds(20);

/// Volatile state of the controller's leader.
#[derive(Clone, Debug)]
pub(super) struct Planner {
    /// The latest report of each group and its arrival time.
    reports: BTreeMap<GroupId, (Time, Rc<GroupReport>)>,
    leaders: BTreeMap<GroupId, NodeId>,
    last_seen: BTreeMap<NodeId, Time>,
    first_polled: BTreeMap<NodeId, Time>,
    /// The group and target node of a leadership transfer whose outcome is not yet checked.
    pending_transfer: Option<(GroupId, NodeId)>,
    /// The node that last failed to take over leadership, and when that was noticed.
    failed_transfer_target: Option<(NodeId, Time)>,
    /// For each group whose membership change is waiting: the silent node, and since when.
    silent_nodes: BTreeMap<GroupId, (NodeId, Time)>,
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
    /// The epoch on which the latest command was based, and when it was issued.
    last_command: (u32, Time),
}

impl Planner {
    pub(super) fn new(now: Time) -> Self {
        let (reports, shard_changed_at, hold_reasons) =
            (BTreeMap::new(), BTreeMap::new(), Rc::default());
        let (polled_at, last_command) = (Time::ZERO, (0, Time::ZERO));
        let (leaders, last_seen) = (BTreeMap::new(), BTreeMap::new());
        Self {
            reports,
            leaders,
            last_seen,
            first_polled: BTreeMap::new(),
            pending_transfer: None,
            failed_transfer_target: None,
            silent_nodes: BTreeMap::new(),
            unreachable_at: BTreeMap::new(),
            polled_at,
            observed_epoch: 0,
            shard_changed_at,
            last_change: now,
            hold_reasons,
            last_command,
        }
    }

    pub(super) fn record_report(
        &mut self,
        from: NodeId,
        report: Option<&Rc<GroupReport>>,
        now: Time,
    ) {
        self.last_seen.insert(from, now);
        let Some(report) = report else { return };
        let previous = self.reports.get(&report.group);
        if previous.is_none_or(|(_, previous)| previous.epoch <= report.epoch) {
            self.reports.insert(report.group, (now, report.clone()));
            self.leaders.insert(report.group, from);
            self.record_silent_node(report, now);
        }
    }

    /// A node may answer the controller and yet be cut off from the group that is moving to it.
    /// Only that group's leader can tell.
    fn record_silent_node(&mut self, report: &GroupReport, now: Time) {
        let previous = self.silent_nodes.remove(&report.group);
        let Some(node) = report.silent_node else { return };
        let since = previous.filter(|(other, _)| *other == node).map_or(now, |(_, since)| since);
        self.silent_nodes.insert(report.group, (node, since));
        if now.since(since) >= NODE_DOWN_AFTER {
            self.unreachable_at.insert(node, now);
        }
    }

    /// Records when shards moved or split, so that the planner leaves them alone for a while. A new
    /// leader does not know when past changes happened, so it dates them all to `now`.
    fn observe_changes(&mut self, controller: &Controller, now: Time) {
        let from = self.observed_epoch.saturating_sub(1);
        let configs = controller.configs_after(from);
        for pair in configs.windows(2) {
            let moves = pair[0].moves(&pair[1]);
            let mut changed_shards: Vec<ShardId> = moves.iter().map(|(shard, ..)| *shard).collect();
            match pair[1].reason {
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
        let latest_epoch = controller.configs_after(0).len();
        if self.observed_epoch as usize != latest_epoch {
            // Forget the traced reasons, so that those that still apply are traced again.
            self.hold_reasons = Rc::default();
        }
        self.observed_epoch = controller.latest_config().map_or(0, |config| config.epoch);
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
        if let Some((group, to)) = self.pending_transfer.take_if(|_| is_load_remeasured) {
            self.failed_transfer_target = (self.leaders.get(&group) != Some(&to))
                .then_some((to, now))
                .or(self.failed_transfer_target);
        }
        let is_drained = |machine| {
            controller.latest_config().is_some_and(|it| it.topology.is_marked_for_drain(machine))
        };
        let live = self
            .last_seen
            .iter()
            .filter(|(it, at)| now.since(**at) < REPORT_TTL && !is_drained(**it));
        let is_reachable = |machine: &NodeId| {
            self.unreachable_at.get(machine).is_none_or(|at| now.since(*at) >= EXCLUSION_TIME)
        };
        let live: Vec<NodeId> = live.map(|(machine, _)| *machine).filter(is_reachable).collect();
        let leader = |group| {
            let (at, report) = self.reports.get(&group)?;
            self.leaders
                .get(&group)
                .copied()
                .filter(|_| now.since(*at) < REPORT_TTL && report.epoch == self.observed_epoch)
        };
        let health = NodeHealth {
            leader: &leader,
            is_settled: &|group| self.reports.get(&group).is_some_and(|(_, it)| it.is_settled),
            eligible_nodes: &live,
            is_down: &|machine| {
                self.last_seen
                    .get(&machine)
                    .or(self.first_polled.get(&machine))
                    .is_some_and(|at| now.since(*at) >= NODE_DOWN_AFTER)
            },
            unreachable_node: &|group| {
                let (node, since) = self.silent_nodes.get(&group)?;
                (now.since(*since) >= NODE_DOWN_AFTER).then_some(*node)
            },
            failed_transferee: self
                .failed_transfer_target
                .filter(|(_, at)| now.since(*at) < EXCLUSION_TIME)
                .map(|(node, _)| node),
        };
        match next_action(controller, summaries, &health) {
            Some(PlacementAction::Command(ControllerCommand::MoveReplica(
                ..,
                MoveCause::Load(_) | MoveCause::NodeDown,
            ))) if !is_load_remeasured => {}
            Some(PlacementAction::Command(command)) => plan.commands.push(command),
            // Draining waits only for the previous transfer, not for load measurements.
            Some(PlacementAction::TransferLeader(step, cause))
                if is_load_remeasured
                    || cause == MoveCause::NodeDraining
                        && self
                            .pending_transfer
                            .is_none_or(|(group, to)| leader(group) == Some(to)) =>
            {
                // Each shard has its own group in this mode, and `step.region` is that group's ID.
                (self.last_change, self.pending_transfer) = (now, Some((step.region, step.to)));
                ctx.trace(ShardEvent::LeaderTransfer(Box::new((step, cause))));
                let (group, to) = (step.region, step.to);
                let term = self.reports.get(&group).map_or(Term(0), |(_, report)| report.term);
                ctx.send(step.from, Message::TransferLeader { group, to, term });
            }
            Some(PlacementAction::Hold(hold_reason)) => plan.hold_reasons.push(hold_reason),
            _ => {}
        }
    }

    /// Shards in key order whose owners have a fresh, settled report at the latest epoch.
    fn summaries(&self, config: &Configuration, now: Time) -> Vec<ShardSummary> {
        let summarize = |shard: ShardId| {
            let group = config.owner(shard)?;
            let (at, report) = self.reports.get(&group)?;
            let is_current =
                now.since(*at) < REPORT_TTL && report.epoch == config.epoch && report.is_settled;
            let shard_report =
                report.shards.iter().find(|it| it.shard == shard).filter(|_| is_current)?;
            let changed_at = self.shard_changed_at.get(&shard).copied().unwrap_or(Time::ZERO);
            let (since_change, load) =
                (now.since(changed_at), shard_report.load.map_or(0, |(_, peak)| peak));
            let stats = RegionStats { bytes: shard_report.bytes, load, since_change };
            Some(ShardSummary { group, report: shard_report.clone(), stats })
        };
        config.shards_in_key_order().into_iter().filter_map(summarize).collect()
    }
}

impl KvHandler {
    pub(super) fn record_load(
        &mut self,
        group_and_shard: (GroupId, ShardId),
        key: &Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(policy) = self.config.policy else { return };
        let (now, split_load_threshold) = (ctx.now, policy.limits.split_load);
        let tracker =
            self.load_trackers.entry(group_and_shard).or_insert_with(|| LoadTracker::new(now));
        tracker.record(&key.text().into(), now, split_load_threshold, ctx.rng);
    }

    /// A split or merge invalidates the measured load.
    pub(super) fn reset_load_after_split_or_merge(&mut self, group: GroupId, next: &Configuration) {
        if let ConfigChange::Split { left, right, .. }
        | ConfigChange::Merge { left, absorbed: right } = next.reason
        {
            self.load_trackers.retain(|(tracked_group, shard), _| {
                *tracked_group != group || *shard != left && *shard != right
            });
        }
    }

    pub(super) fn on_get_load(
        server: &mut Server,
        from: NodeId,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.discover_epoch(epoch, ctx);
        let Some(policy) = server.handler.config.policy else { return };
        let led_groups = server.replicas().map(|(group, _)| group);
        let led_groups: Vec<GroupId> = led_groups
            .filter(|it| *it != CONTROLLER && server.local_leader(*it).is_some())
            .collect();
        // Drop the measurements of groups that this server no longer leads; they would go stale.
        server.handler.load_trackers.retain(|(group, _), _| led_groups.contains(group));
        if led_groups.is_empty() && server.moves_replicas() {
            ctx.send(from, Message::NoLoadReport);
        }
        for group in led_groups {
            let Some(replica) = server.local_leader(group) else { continue };
            let (state, node) = (replica.state().clone(), replica.node());
            let wanted_nodes =
                pending_membership(group, replica).filter(|_| server.moves_replicas());
            let is_changing_membership = wanted_nodes.is_some();
            let silent_node = node.progress().iter().find_map(|(peer, progress)| {
                let is_silent =
                    progress.last_contact.is_none_or(|at| ctx.now.since(at) >= REPORT_TTL);
                (is_silent && *peer != ctx.id && wanted_nodes?.contains(peer)).then_some(*peer)
            });
            let (store, term) = (&state.store, node.term());
            let has_migration = !store.is_settled() || store.outgoing_shards().next().is_some();
            let report = GroupReport {
                group,
                epoch: store.epoch(),
                is_settled: !has_migration && !is_changing_membership,
                term,
                silent_node,
                shards: server.handler.shard_reports(group, store, &policy, ctx.now),
            };
            ctx.send(from, Message::LoadReport(Rc::new(report)));
        }
    }

    fn shard_reports(
        &mut self,
        group: GroupId,
        store: &GroupStore,
        policy: &PlannerPolicy,
        now: Time,
    ) -> Vec<ShardReport> {
        let limits = &policy.limits;
        self.load_trackers
            .retain(|(tracked_group, shard), _| *tracked_group != group || store.serves(*shard));
        let shard_report = |(shard, local): (ShardId, &crate::store::LocalShard)| {
            let tracker =
                self.load_trackers.entry((group, shard)).or_insert_with(|| LoadTracker::new(now));
            tracker.advance_to(now, limits.split_load);
            let bytes = local.data.live_and_history_bytes();
            let is_large = bytes > limits.split_bytes;
            let size_split_key = is_large
                .then(|| split_key_by_size(&local.data.key_sizes(), limits.split_bytes))
                .flatten();
            ShardReport {
                shard,
                bytes,
                load: tracker.mean_and_peak_rate(),
                load_split: tracker.split_decision(now),
                size_split_key,
            }
        };
        store.shards().map(shard_report).collect()
    }

    pub(super) fn run_planner(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let Some(policy) = server.handler.config.policy else { return };
        let Some(replica) = server.local_leader(CONTROLLER) else {
            server.handler.planner = Planner::new(ctx.now);
            return;
        };
        let state = replica.state().clone();
        let Some(config) = state.controller.latest_config() else { return };
        server.handler.planner.observe_changes(&state.controller, ctx.now);
        if ctx.now.since(server.handler.planner.polled_at) >= REPORT_INTERVAL {
            server.handler.planner.polled_at = ctx.now;
            let mut machines: Vec<NodeId> =
                config.groups.iter().flat_map(|group| group.machines.iter().copied()).collect();
            if server.moves_replicas() {
                machines.extend(
                    state
                        .controller
                        .machines()
                        .chain(server.handler.config.sharding.layout.storage_nodes.iter().copied()),
                );
            }
            machines.sort();
            machines.dedup();
            for machine in machines {
                if server.moves_replicas() {
                    // Give a new node time to reply before declaring it down.
                    server.handler.planner.first_polled.entry(machine).or_insert(ctx.now);
                }
                ctx.send(machine, Message::GetLoad { epoch: config.epoch });
            }
        }
        let summaries = server.handler.planner.summaries(config, ctx.now);
        let mut plan = plan(config, &summaries, &policy);
        if server.moves_replicas() && plan.commands.is_empty() {
            server.handler.planner.plan_placement(&state.controller, &summaries, &mut plan, ctx);
        }
        if !plan.hold_reasons.is_empty()
            && plan.hold_reasons != *server.handler.planner.hold_reasons
        {
            server.handler.planner.hold_reasons = plan.hold_reasons.into();
            ctx.trace(ShardEvent::PlannerIdle(server.handler.planner.hold_reasons.clone()));
        }
        // Issue one command, or all moves that balance data size, and then observe the effect.
        let Some(first) = plan.commands.first() else { return };
        let count = if matches!(first, ControllerCommand::BalanceSize { .. }) {
            plan.commands.len()
        } else {
            1
        };
        let by_load = matches!(first, ControllerCommand::BalanceLoad(..))
            && policy.balance == BalanceMode::Load;
        let awaits_measurement =
            by_load && ctx.now.since(server.handler.planner.last_change) < REMEASURE_TIME;
        let (command_epoch, at) = server.handler.planner.last_command;
        // A command that has produced no new epoch within `REPORT_TTL` is presumed to have failed.
        let is_in_flight = command_epoch == config.epoch && ctx.now.since(at) < REPORT_TTL;
        if !awaits_measurement && !is_in_flight {
            server.handler.planner.last_command = (config.epoch, ctx.now);
            // Each command creates one epoch, so it applies only directly after its predecessor.
            for (epoch, command) in (config.epoch..).zip(plan.commands).take(count) {
                let command = ControllerCommand::IfEpoch(epoch, Rc::new(command));
                let command_id = StableHasher::of(&(ctx.now, &command));
                server.accept_command(command_id, Rc::new(command), ctx);
            }
        }
    }
}
