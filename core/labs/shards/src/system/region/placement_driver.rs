//! Places leaders and replicas on nodes when each region has a Raft group of its own, as TiKV's
//! Placement Driver does.
//!
//! Several goals compete, so [`next_action`] picks one action for the most urgent of them:
//!
//! 1. Move replicas off nodes that are down or unreachable, and then off drained nodes.
//! 2. Restore one region per group, which a split or a merge has disturbed.
//! 3. Spread each group over failure domains.
//! 4. Even out load, by moving leadership if possible and replicas otherwise.
//!
//! For example, after a split leaves g1 with two regions, one call adds a group g2 on the nodes
//! with the fewest replicas, and a later call moves one region there. Unlike in TiKV, a split thus
//! copies data, but it needs no protocol beyond the ordinary split and migration.
//!
//! A replica's *colocation* counts the group's other replicas in the same failure domain, and lower
//! is better. The [crate documentation](crate) defines the other terms.

use super::balance::{BalanceRules, BalanceStep, LoadMove, NoMove, RegionLoad, balance_where};
use super::plan::{HoldReason, IMBALANCE_THRESHOLD_PERCENT, ShardSummary};
use crate::configuration::{Configuration, DEFAULT_CAPACITY, ReplicaGroup};
use crate::controller::{Controller, ControllerCommand, GroupSelector, MAX_GROUPS};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_sharding::cause::MoveCause;

/// A request that a group's leader hand over to another of its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LeaderTransfer {
    /// Each group has one region, so the step's `region` field holds the group's ID.
    pub step: BalanceStep<GroupId, NodeId>,
    pub cause: MoveCause,
}

/// The placement driver's decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementAction {
    Command(ControllerCommand),
    TransferLeader(LeaderTransfer),
    /// Take no action, for the given reason.
    Hold(HoldReason),
}

/// The planner's knowledge of nodes and groups, from their recent reports.
#[derive(Clone, Copy)]
pub struct NodeHealth<'h> {
    /// A group's leader, if it reported recently and has adopted the latest shard assignment.
    pub leader: &'h dyn Fn(GroupId) -> Option<NodeId>,
    /// True if the group last reported no migration or membership change in progress.
    pub is_settled: &'h dyn Fn(GroupId) -> bool,
    /// Responsive nodes that are not drained.
    pub eligible_nodes: &'h [NodeId],
    /// Whether the node has been silent for so long that its replicas must be replaced.
    pub is_down: &'h dyn Fn(NodeId) -> bool,
    /// The node, if any, to which a group cannot move a replica because it gets no answer.
    pub unreachable_node: &'h dyn Fn(GroupId) -> Option<NodeId>,
    /// A node that recently failed to take over leadership.
    pub failed_transferee: Option<NodeId>,
}

/// The load that one pass of `balance_nodes` evens out.
#[derive(Clone, Copy)]
enum BalancePass {
    /// A group's load counts only on its leader's node.
    Leaders,
    /// A group's load counts on the node of each of its replicas.
    Replicas,
}

/// A group has no capacity until it has started and is ready for shards.
fn is_joining(group: &ReplicaGroup) -> bool {
    group.capacity == 0
}

/// The most urgent action; `None` while waiting for reports or joining groups.
#[must_use]
pub fn next_action(
    controller: &Controller,
    shards: &[ShardSummary],
    health: &NodeHealth<'_>,
) -> Option<PlacementAction> {
    let config = controller.latest_config()?;
    if let Some(command) = config.groups.iter().find_map(|group| repair(config, group, health)) {
        return Some(PlacementAction::Command(command));
    }
    if let Some(command) =
        config.groups.iter().find_map(|group| abandon_move(controller, group, health))
    {
        return Some(PlacementAction::Command(command));
    }
    // A drain that is blocked is reported only later, so that it holds up no other action.
    let drain_actions = || config.groups.iter().filter_map(|group| drain(config, group, health));
    if let Some(action) = drain_actions().find(|action| !matches!(action, PlacementAction::Hold(_)))
    {
        return Some(action);
    }
    // The remaining goals are not urgent, and need a complete picture.
    let all_reported = shards.len() == config.shards().count()
        && shards.iter().all(|shard| shard.report.load.is_some());
    if !all_reported || config.groups.iter().any(is_joining) {
        return None;
    }
    if let Some(command) = restore_one_region_per_group(controller, config, shards, health) {
        return Some(PlacementAction::Command(command));
    }
    if let Some(command) = config.groups.iter().find_map(|group| diversify(config, group, health)) {
        return Some(PlacementAction::Command(command));
    }
    if let Some(blocked_drain) = drain_actions().next() {
        return Some(blocked_drain);
    }
    balance_nodes(config, health, &|group| {
        let group_shards = shards.iter().filter(|shard| shard.group == group);
        group_shards.filter_map(|shard| shard.report.load).map(|rate| rate.mean).sum()
    })
}

/// Takes one step towards one region per group. A split leaves a group with a surplus region, and a
/// merge leaves a group empty.
fn restore_one_region_per_group(
    controller: &Controller,
    config: &Configuration,
    shards: &[ShardSummary],
    health: &NodeHealth<'_>,
) -> Option<ControllerCommand> {
    let shards_of = |group: GroupId| shards.iter().filter(move |shard| shard.group == group);
    let surplus_shard = config.groups.iter().find_map(|group| shards_of(group.id).nth(1));
    let empty_group = config.groups.iter().find(|group| shards_of(group.id).next().is_none());
    match (surplus_shard, empty_group) {
        (Some(surplus), Some(empty)) if (health.leader)(empty.id).is_some() => {
            Some(ControllerCommand::Move(surplus.report.shard, empty.id))
        }
        // The empty group is not needed, or has no leader that could receive the region.
        (_, Some(empty)) => Some(ControllerCommand::Leave(GroupSelector::Group(empty.id))),
        // The new group starts empty, so a later call moves the surplus region to it.
        (Some(_), None) => add_group(controller, config, health.eligible_nodes),
        (None, None) => None,
    }
}

/// Moves a replica off a down node, or removes the group if it has not started.
fn repair(
    config: &Configuration,
    group: &ReplicaGroup,
    health: &NodeHealth<'_>,
) -> Option<ControllerCommand> {
    let from = group.machines.iter().copied().find(|node| (health.is_down)(*node))?;
    if is_joining(group) {
        return Some(ControllerCommand::Leave(GroupSelector::Group(group.id)));
    }
    // A membership change needs a leader.
    let has_leader = (health.leader)(group.id).is_some();
    if !has_leader {
        return None;
    }
    let to = replacement_node(config, group, from, health)?;
    Some(ControllerCommand::MoveReplica(group.id, [from, to], MoveCause::NodeDown))
}

/// Gives up moving a replica to a node that the group cannot reach. The move would otherwise keep
/// the group unsettled, and with it stop all balancing. The replica goes to another node or, if
/// there is none, stays where it was.
fn abandon_move(
    controller: &Controller,
    group: &ReplicaGroup,
    health: &NodeHealth<'_>,
) -> Option<ControllerCommand> {
    let target =
        (health.unreachable_node)(group.id).filter(|node| group.machines.contains(node))?;
    // The configuration already lists `target`, so only the history tells where the replica was.
    let origin = controller.history().replica_origin(group.id, target)?;
    let can_stay = !(health.is_down)(origin) && !group.machines.contains(&origin);
    let next_target = replacement_node(controller.latest_config()?, group, target, health)
        .or(can_stay.then_some(origin))?;
    Some(ControllerCommand::MoveReplica(
        group.id,
        [target, next_target],
        MoveCause::NodeUnreachable,
    ))
}

/// The best node for the group's replica on `from`. Prefers domain diversity, then the fewest
/// replicas.
fn replacement_node(
    config: &Configuration,
    group: &ReplicaGroup,
    from: NodeId,
    health: &NodeHealth<'_>,
) -> Option<NodeId> {
    let rank = |to: &NodeId| {
        let replicas = config.groups.iter().filter(|other| other.machines.contains(to)).count();
        (
            config.topology.failure_domains.colocation_after_move(&group.machines, from, *to),
            replicas,
        )
    };
    health
        .eligible_nodes
        .iter()
        .copied()
        .filter(|node| !group.machines.contains(node))
        .min_by_key(rank)
}

/// Moves a replica off a drained node, transferring leadership first to avoid an election timeout.
fn drain(
    config: &Configuration,
    group: &ReplicaGroup,
    health: &NodeHealth<'_>,
) -> Option<PlacementAction> {
    let from =
        group.machines.iter().copied().find(|node| config.topology.is_marked_for_drain(*node))?;
    if is_joining(group) || !(health.is_settled)(group.id) {
        return None;
    }
    let can_lead = |node: &NodeId| {
        health.eligible_nodes.contains(node) && Some(*node) != health.failed_transferee
    };
    if (health.leader)(group.id)? == from
        && let Some(to) = group.machines.iter().copied().find(can_lead)
    {
        let step = BalanceStep { region: group.id, from, to, moves_data: false };
        let cause = MoveCause::NodeDraining;
        return Some(PlacementAction::TransferLeader(LeaderTransfer { step, cause }));
    }
    Some(match replacement_node(config, group, from, health) {
        Some(to) => PlacementAction::Command(ControllerCommand::MoveReplica(
            group.id,
            [from, to],
            MoveCause::NodeDraining,
        )),
        None => PlacementAction::Hold(HoldReason::DrainBlocked(group.id)),
    })
}

/// Restores failure domain diversity once a suitable node exists.
fn diversify(
    config: &Configuration,
    group: &ReplicaGroup,
    health: &NodeHealth<'_>,
) -> Option<ControllerCommand> {
    group.machines.iter().find_map(|&from| {
        let to = replacement_node(config, group, from, health)?;
        let failure_domains = &config.topology.failure_domains;
        let colocation = |node| failure_domains.colocation_after_move(&group.machines, from, node);
        (colocation(to) < colocation(from)).then_some(ControllerCommand::MoveReplica(
            group.id,
            [from, to],
            MoveCause::SharedDomain,
        ))
    })
}

/// Adds a group under the lowest free ID. Reusing a removed group's ID puts the group back on its
/// old nodes, which `controller` remembers, so that ID is free only if they are all in `live`.
/// A group that an operator removed stays removed.
fn add_group(
    controller: &Controller,
    config: &Configuration,
    live: &[NodeId],
) -> Option<ControllerCommand> {
    let is_free = |id: &GroupId| {
        let is_live = |group: &ReplicaGroup| group.machines.iter().all(|node| live.contains(node));
        config.group(*id).is_none()
            && !controller.is_operator_managed(*id)
            && controller.group(*id).is_none_or(is_live)
    };
    let selector = GroupSelector::Group((1..=MAX_GROUPS as u32).map(GroupId).find(is_free)?);
    let replicas = config.groups.first()?.machines.len();
    (live.len() >= replicas).then(|| ControllerCommand::Join {
        selector,
        capacity: DEFAULT_CAPACITY,
        replicas: replicas as u32,
        // Here `machines` are only candidates; the controller picks `replicas` of them.
        machines: live.into(),
        zones: config.topology.failure_domains.clone(),
    })
}

/// Balances leader load, then replica load. Both use a group's total operation rate: reads go
/// through the Raft log like writes, so every replica processes every operation.
fn balance_nodes(
    config: &Configuration,
    health: &NodeHealth<'_>,
    load: &dyn Fn(GroupId) -> u64,
) -> Option<PlacementAction> {
    let machines: Vec<NodeId> = health
        .eligible_nodes
        .iter()
        .copied()
        .filter(|node| Some(*node) != health.failed_transferee)
        .collect();
    let failure_domains = &config.topology.failure_domains;
    // Never trade domain diversity for balance.
    let keeps_diversity = |BalanceStep { region, from, to, .. }: BalanceStep<GroupId, NodeId>| {
        let colocation = |group: &ReplicaGroup, to| {
            failure_domains.colocation_after_move(&group.machines, from, to)
        };
        config.group(region).is_some_and(|group| colocation(group, to) <= colocation(group, from))
    };
    let mut is_balanced = true;
    for pass in [BalancePass::Leaders, BalancePass::Replicas] {
        let region = |group: &ReplicaGroup| {
            let (id, leader) = (group.id, (health.leader)(group.id)?);
            let followers = group.machines.iter().copied().filter(|node| *node != leader).collect();
            // `load` falls on the leader only, and `replica_load` on every replica.
            let (load, replica_load) = match pass {
                BalancePass::Leaders => (load(id), 0),
                BalancePass::Replicas => (0, load(id)),
            };
            Some(RegionLoad { id, load, replica_load, owner: leader, followers })
        };
        let regions: Vec<_> = config.groups.iter().map(region).collect::<Option<_>>()?;
        let total_load: u64 = regions
            .iter()
            .map(|region| region.load + region.replica_load * (region.followers.len() as u64 + 1))
            .sum();
        let mean = total_load / machines.len().max(1) as u64;
        // A move must improve the balance by 25% of the mean load, and by more than random noise:
        // two standard deviations of a Poisson count, each the square root of the mean.
        let min_gain = (mean / 4).max(2 * mean.isqrt());
        let rules = BalanceRules { threshold_percent: IMBALANCE_THRESHOLD_PERCENT, min_gain };
        match balance_where(&regions, &machines, &rules, &keeps_diversity) {
            Ok(LoadMove { step, stats }) => {
                let cause = MoveCause::Load(stats);
                return Some(if step.moves_data {
                    let nodes = [step.from, step.to];
                    PlacementAction::Command(ControllerCommand::MoveReplica(
                        step.region,
                        nodes,
                        cause,
                    ))
                } else {
                    PlacementAction::TransferLeader(LeaderTransfer { step, cause })
                });
            }
            Err(reason) => is_balanced &= matches!(reason, NoMove::Balanced(_)),
        }
    }
    Some(PlacementAction::Hold(HoldReason::NodeBalance { is_balanced }))
}
