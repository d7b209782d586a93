//! Keeps pinned shards in their regions, and moves others towards their load.
//!
//! A request to a leader in another region pays a long round trip. With the option
//! `follow-the-sun`, each leader therefore counts its requests by the sender's region. If one other
//! region has sent two thirds of them at the end of a window, and at least `MIN_REQUESTS`, the data
//! goes there. A group that has a replica in that region only transfers its leadership, which is
//! cheap and is decided by the group's total. Otherwise each shard is considered alone, and moves
//! to a group in that region.
//!
//! For example, if a leader in `eu` counts 10 requests from `eu` and 30 from `us`, its replica in
//! `us` takes over. At 20 and 30, nothing happens, so that leadership does not flap.
//!
//! The option `placement` restricts moves instead. With `regional` or `pinned`, each group must
//! stay within its region (`may_move_replica`). With `pinned`, a shard must stay there too, so the
//! controllers refuse to move it to a group elsewhere (`admit`).

use super::SqlServer;
use crate::SqlEvent;
use crate::system::bugs::Bug;
use crate::system::config::ClusterConfig;
use crate::system::geography::{Placement, RegionId, region_of_group};
use crate::system::machine::ProcessContext;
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
    /// The start of the window.
    since: Time,
    /// The requests for each subject, by the region that sent them.
    requests: BTreeMap<Subject, BTreeMap<RegionId, u64>>,
    /// The groups that this node has handed over but still serves reads for. Only the planted bug
    /// `Bug::ReadAfterHandover` adds any.
    pub(super) retained_groups: BTreeSet<GroupId>,
}

/// A group or a shard whose requests are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject {
    group: GroupId,
    /// `None` for the group's total.
    shard: Option<ShardId>,
}

pub(super) fn count_request(server: &mut SqlServer, from: NodeId, group: GroupId, shard: ShardId) {
    let config = &server.handler.config;
    if config.spec.follow_the_sun.is_some()
        && server.leader_term(group).is_some()
        && let Some(region) = config.geography.region_of(from)
    {
        let requests = &mut server.handler.regional_load.requests;
        for subject in [Subject { group, shard: None }, Subject { group, shard: Some(shard) }] {
            *requests.entry(subject).or_default().entry(region).or_default() += 1;
        }
    }
}

/// At the end of a window, relocates whatever another region has dominated.
pub(super) fn follow_load(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    let Some(window) = server.handler.config.spec.follow_the_sun else { return };
    let load = &mut server.handler.regional_load;
    if ctx.now.since(load.since) < window {
        return;
    }
    load.since = ctx.now;
    for (Subject { group, shard }, counts) in core::mem::take(&mut load.requests) {
        let total: u64 = counts.values().sum();
        let threshold = MIN_REQUESTS.max((2 * total).div_ceil(3));
        if let Some((region, _)) = counts.into_iter().find(|(_, count)| *count >= threshold)
            && server.handler.config.geography.locate(ctx.id, server.latest_config())
                != Some(region)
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
    let is_there = |node: &NodeId| geography.locate(*node, configuration) == Some(region);
    let replica_there = server.machines(group).iter().copied().find(is_there);
    match (replica_there, shard) {
        // The region dominates the group's total, and has a replica that can lead.
        (Some(replica), None) => {
            ctx.send(ctx.id, ShardingMessage::TransferLeader(group, replica).into());
        }
        // The region dominates one shard, which is not moving yet. It goes to the group there that
        // has the fewest shards.
        (None, Some(shard)) if configuration.owner(shard) == Some(group) => {
            let shard_count =
                |id| configuration.owners.iter().filter(|owner| **owner == Some(id)).count();
            let groups = configuration.groups.iter();
            let targets = groups.filter(|candidate| {
                candidate.capacity > 0 && candidate.machines.iter().any(is_there)
            });
            if let Some(target) = targets.min_by_key(|candidate| shard_count(candidate.id)) {
                let command = ControllerCommand::Move(shard, target.id);
                // The choice rests on this configuration, so the move is void under any later one.
                let conditional = ControllerCommand::IfEpoch(configuration.epoch, Rc::new(command));
                server.submit(configuration.epoch, &Rc::new(conditional), ctx);
            }
        }
        // A leader transfer ignores single shards, and a move ignores the group's total. A shard
        // that the shard map has given to another group is moving already.
        _ => {}
    }
}

/// Whether the placement lets a replica move between these machines.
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
    if config.has_bug(Bug::IgnorePins) {
        return true;
    }
    let reason = match (config.spec.placement, command) {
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
