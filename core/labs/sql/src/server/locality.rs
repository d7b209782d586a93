//! Keeps pinned shards in their regions, and moves others towards their load.

use super::SqlServer;
use crate::SqlEvent;
use crate::bugs::Bug;
use crate::config::ClusterConfig;
use crate::geography::{Placement, RegionId, region_of_group};
use crate::machine::ProcessContext;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sharding::message::ShardingMessage;

/// A region attracts data only with at least this many requests in a window, and two thirds of all.
const MIN_REQUESTS: u64 = 5;

/// The requests that this node has received as a leader in the current window.
#[derive(Clone, Debug, Default)]
pub(super) struct RegionalLoad {
    since: Time,
    /// Without a shard, the group's total.
    requests: BTreeMap<(GroupId, Option<ShardId>), BTreeMap<RegionId, u64>>,
    /// Empty without `Bug::ReadAfterHandover`: the groups that this node still serves reads for.
    pub(super) retained_groups: BTreeSet<GroupId>,
}

pub(super) fn count_request(server: &mut SqlServer, from: NodeId, group: GroupId, shard: ShardId) {
    let config = &server.handler.config;
    if config.spec.follow_the_sun.is_some()
        && server.leader_term(group).is_some()
        && let Some(region) = config.geography.region_of(from)
    {
        for key in [(group, None), (group, Some(shard))] {
            *server
                .handler
                .regional_load
                .requests
                .entry(key)
                .or_default()
                .entry(region)
                .or_default() += 1;
        }
    }
}

pub(super) fn follow_load(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    let load = &mut server.handler.regional_load;
    if server.handler.config.spec.follow_the_sun.is_none_or(|it| ctx.now.since(load.since) < it) {
        return;
    }
    load.since = ctx.now;
    for ((group, shard), counts) in core::mem::take(&mut load.requests) {
        let threshold = MIN_REQUESTS.max((2 * counts.values().sum::<u64>()).div_ceil(3));
        if let Some((region, _)) = counts.into_iter().find(|(_, count)| *count >= threshold)
            && server.handler.config.geography.region_of(ctx.id) != Some(region)
            && server.leader_term(group).is_some()
        {
            relocate(server, group, shard, region, ctx);
            if server.handler.config.has_bug(Bug::ReadAfterHandover) {
                server.handler.regional_load.retained_groups.insert(group);
            }
        }
    }
}

/// Transfers leadership if the group has a replica in the region, and otherwise moves the shard.
fn relocate(
    server: &SqlServer,
    group: GroupId,
    shard: Option<ShardId>,
    region: RegionId,
    ctx: &mut ProcessContext<'_>,
) {
    let (geography, configuration) = (&server.handler.config.geography, server.latest_config());
    let is_there = |node: &NodeId| geography.region_of(*node) == Some(region);
    match (server.machines(group).iter().copied().find(is_there), shard) {
        (Some(replica), None) => {
            ctx.send(ctx.id, ShardingMessage::TransferLeader(group, replica).into());
        }
        (None, Some(shard)) if configuration.owner(shard) == Some(group) => {
            let shard_count =
                |id| configuration.owners.iter().filter(|it| **it == Some(id)).count();
            let groups = configuration.groups.iter();
            let targets = groups.filter(|it| it.capacity > 0 && it.machines.iter().any(is_there));
            if let Some(target) = targets.min_by_key(|it| shard_count(it.id)) {
                let command = ControllerCommand::Move(shard, target.id);
                let conditional = ControllerCommand::IfEpoch(configuration.epoch, Rc::new(command));
                server.submit(configuration.epoch, &Rc::new(conditional), ctx);
            }
        }
        _ => {}
    }
}

pub(super) fn may_move_replica(config: &ClusterConfig, from: NodeId, to: NodeId) -> bool {
    config.spec.placement == Placement::Spread
        || config.geography.region_of(from) == config.geography.region_of(to)
}

/// Whether an operator's command respects the placement. Raises an alert if not.
pub(super) fn admit(
    server: &SqlServer,
    command: &ControllerCommand,
    ctx: &mut ProcessContext<'_>,
) -> bool {
    let (config, configuration) =
        (&server.handler.config, super::controller::configuration(server));
    let region = |group| region_of_group(&config.geography, configuration.group(group)?);
    let reason = match (config.spec.placement, command) {
        _ if config.has_bug(Bug::IgnorePins) => return true,
        (Placement::Pinned, ControllerCommand::Move(shard, to))
            if configuration.owner(*shard).and_then(region) != region(*to) =>
        {
            format!("refused to move s{}: it is pinned to its region", shard.0)
        }
        (
            Placement::Pinned | Placement::Regional,
            ControllerCommand::Join { .. } | ControllerCommand::Leave(_),
        ) => {
            "`join` and `leave` need `placement spread`, because rebalancing ignores regions".into()
        }
        _ => return true,
    };
    ctx.trace(SqlEvent::PartError(reason.into()));
    false
}
