//! Builds the view models from which the page draws a sharded store: its groups, its machines and
//! its history of migrations.
//!
//! Most views come from `ShardMetrics`, which records every configuration and migration as it
//! observes the trace. Only leadership and the sizes of regions are read from the running servers.
//! The [crate documentation](crate) defines the terms.

use super::display::describe_hold_reason;
use super::progress::MigrationProgress;
use crate::check::metrics::{MigrationRecord, PublishedConfig, ShardMetrics};
use crate::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use crate::system::store::GroupStore;
use crate::system::strategy::MigrationStrategy;
use crate::{Config, Process, ShardsApp};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable, Role as NodeRole, Time};
use shardlab_raft::host::{Durable, GroupId, GroupReplica};
use shardlab_raft::{Role, Term};
use shardlab_runtime::lab::{Field, LabView};
use shardlab_sharding::cause::MoveCause;
use shardlab_sharding::display::{config_change, group_name, move_cause};

/// Label-value rows that describe a node.
#[must_use]
pub fn state_rows(process: &Process, _: &NodeTable) -> Vec<Field> {
    match process {
        Process::Server(server) => {
            let replicas = server.replicas();
            replicas
                .map(|(id, replica)| Field::new(group_name(id), describe_replica(id, replica)))
                .collect()
        }
        Process::Client(client) => {
            let epoch = client.router().configuration().epoch;
            Vec::from([
                Field::new("Configuration", alloc::format!("{epoch}")),
                Field::new("Pending", pluralize(client.pending_batch_count(), "operation")),
            ])
        }
    }
}

fn describe_replica(id: GroupId, replica: &GroupReplica<ShardsApp>) -> String {
    let (role, state) = (replica.node().role().name(), replica.state());
    if id == CONTROLLER {
        let epoch = state.controller.latest_config().map_or(0, |config| config.epoch);
        return alloc::format!("{role}, configuration {epoch}");
    }
    let shards = pluralize(state.store.shards().count(), "shard");
    alloc::format!("{role}, {shards}, configuration {}", state.store.epoch())
}

/// Summarizes the disk of a stopped node.
#[must_use]
pub fn disk_summary(config: &Config, durable: &Durable<ShardsApp>) -> Option<String> {
    match config {
        Config::Server(_) => Some(pluralize(durable.groups.len(), "group")),
        Config::Client(_) => None,
    }
}

/// The relation of a group to a shard that is drawn in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum ShardRole {
    Served,
    /// Owned, but the data has not arrived.
    Awaited,
    /// Handed off and retained until the target acknowledges.
    HandedOff,
}

/// A shard as drawn within one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardTile {
    pub shard: String,
    pub role: ShardRole,
    /// The other group in the shard's migration: its target or source.
    pub peer_group: Option<String>,
    pub region: Option<RegionView>,
    /// `None` unless the shard is migrating from or to this group.
    pub migration_progress: Option<TileProgress>,
}

/// The progress of a migration, as shown on its shard's tiles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TileProgress {
    pub phase: MigrationPhase,
    /// Percentage of keys copied.
    pub percent_copied: u64,
}

/// The stage that an unfinished migration has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MigrationPhase {
    /// The source still serves, and no data has reached the target.
    Waiting,
    /// The first round, which copies all keys, is under way.
    Copying,
    /// Later rounds are copying the writes made meanwhile.
    CatchingUp,
    /// The source has stopped serving; the final chunk is outstanding.
    Switching,
    /// The target serves while keys still arrive.
    Fetching,
    /// The source has yet to delete its copy.
    CleaningUp,
}

impl MigrationPhase {
    /// Returns `None` once the migration has ended.
    pub(crate) fn of(migration: &MigrationRecord) -> Option<Self> {
        if migration.ended_at.is_some() {
            return None;
        }
        let MigrationProgress { first_round_done, has_final_chunk, .. } = migration.progress;
        let has_data = migration.copied_bytes > 0;
        Some(if migration.target_started_at.is_some() {
            if has_final_chunk { Self::CleaningUp } else { Self::Fetching }
        } else if migration.source_stopped_at.is_some() && (first_round_done || !has_data) {
            // A source that stopped before the first round was done counts as `Copying` once data
            // arrives.
            Self::Switching
        } else if !has_data {
            Self::Waiting
        } else if first_round_done {
            Self::CatchingUp
        } else {
            Self::Copying
        })
    }
}

fn percent_copied(migration: &MigrationRecord) -> u64 {
    (migration.progress.copied_keys * 100).checked_div(migration.progress.total_keys).unwrap_or(0)
}

/// The extent, size and load of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RegionView {
    /// Empty for the first region.
    pub start_key: String,
    /// The start key of the next region; empty for the last region.
    pub end_key: String,
    pub bytes: u64,
    /// Recent operations per second.
    pub ops_per_second: u64,
    /// Number of superseded MVCC versions that are still retained.
    pub old_version_count: u64,
}

/// A Raft group and the shards that it serves, awaits or has handed off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardGroupView {
    pub name: String,
    /// Epoch of the configuration that the group has adopted.
    pub epoch: u32,
    pub leader: Option<String>,
    /// Whether the group is part of the latest configuration. A removed group is still shown.
    pub is_member: bool,
    pub tiles: Vec<ShardTile>,
}

/// One of the replicas on a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardReplicaView {
    pub group: String,
    pub is_leader: bool,
}

/// A storage or controller node. One that is down shows no replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardMachineView {
    pub name: String,
    pub is_up: bool,
    /// True for controller nodes.
    pub is_controller: bool,
    /// Whether the machine is marked to give up its replicas; `None` if replicas cannot move.
    pub is_marked_for_drain: Option<bool>,
    pub replicas: Vec<ShardReplicaView>,
}

/// The progress or the result of one migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MigrationView {
    pub shard: String,
    pub from: String,
    pub to: String,
    /// The number of keys in the shard.
    pub total_keys: u64,
    pub copied_bytes: u64,
    /// Neither the source nor the target currently serves the shard.
    pub is_unavailable: bool,
    /// Downtime so far.
    pub downtime: Duration,
    /// The number of keys that clients waited for.
    pub awaited_keys: usize,
    pub longest_key_wait: Duration,
    /// The target has started serving; fetching and cleanup may still be in progress.
    pub target_started_serving: bool,
    /// The time at which the target started serving.
    pub arrived_at: Option<Time>,
    /// The target's copy has matched the source's checksum.
    pub is_verified: bool,
    /// The number of copies that failed the checksum and were started over.
    pub checksum_failures: u64,
    pub state: MigrationStatus,
    /// Percentage of keys copied.
    pub percent_copied: u64,
    /// The recent copy rate.
    pub bytes_per_second: u64,
    /// Estimated remaining time.
    pub time_remaining: Option<Duration>,
    pub phase: Option<MigrationPhase>,
    /// The shard can be moved back: this is its latest migration, the target serves it, and the
    /// source group still exists.
    pub can_revert: bool,
}

/// The state of a migration as an operator sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MigrationStatus {
    Running,
    Paused,
    /// Cancellation was requested or has taken effect.
    Cancelled,
    /// The target has started serving; fetching and cleanup may still be in progress.
    Finished,
}

/// The move of one of a group's replicas to another machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaMoveView {
    pub group: String,
    pub from: String,
    pub to: String,
    /// `None` if the move balances the load, whose figures are soon out of date.
    pub lasting_cause: Option<String>,
}

/// A configuration, and the migrations that it started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigurationView {
    pub epoch: u32,
    pub at: Time,
    pub reason: String,
    /// Set if the configuration moves a replica.
    pub replica_move: Option<ReplicaMoveView>,
    pub moves: Vec<MigrationView>,
}

/// Everything that the page shows of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardedStoreView {
    pub name: String,
    pub strategy: MigrationStrategy,
    pub groups: Vec<ShardGroupView>,
    pub machines: Vec<ShardMachineView>,
    /// Newest first.
    pub configurations: Vec<ConfigurationView>,
    /// Names of the shards that no group currently serves.
    pub unavailable_shards: Vec<String>,
    /// The most keys that have lacked their acknowledged write at once.
    #[serde(skip)]
    pub peak_lost_keys: u64,
    /// Migration rate limit in bytes per second.
    pub rate_limit: Option<u64>,
    /// The automatic balancer's reasons for taking no action.
    pub balancer_idle_reasons: Vec<String>,
}

const MAX_CONFIGURATIONS_SHOWN: usize = 30;

fn shard_name(id: ShardId) -> String {
    alloc::format!("s{}", id.0)
}

/// Builds the view of a cluster at the current time.
#[must_use]
pub fn store(view: LabView<'_, Process>) -> Option<ShardedStoreView> {
    let metrics = view.lab_metrics()?;
    let machines: Vec<ShardMachineView> =
        view.cluster.nodes().filter_map(|node| machine_view(&view, node)).collect();
    let (now, nodes) = (view.cluster.now(), view.cluster.node_table());
    let leaders = group_leaders(&view);
    let regions = regions(&leaders, metrics, now);
    let groups = metrics
        .groups
        .keys()
        .map(|id| group_view(*id, metrics, &regions, leaders.get(id)))
        .collect();
    let configurations = metrics.configurations.iter().rev().take(MAX_CONFIGURATIONS_SHOWN);
    Some(ShardedStoreView {
        name: String::from(view.cluster.name()),
        strategy: view.cluster.nodes().find_map(|node| strategy(&view, node)).unwrap_or_default(),
        groups,
        machines,
        configurations: configurations
            .map(|PublishedConfig { at, config }| {
                configuration_view(*at, config, metrics, now, nodes)
            })
            .collect(),
        unavailable_shards: metrics.unserved_shards().map(shard_name).collect(),
        peak_lost_keys: view.metrics.common.ledger.peak_lost(),
        rate_limit: metrics.migration_control.rate_limit,
        balancer_idle_reasons: metrics.hold_reasons.iter().map(describe_hold_reason).collect(),
    })
}

/// The replica that leads a group, with its key-value state.
pub(crate) struct GroupLeader<'v> {
    pub node_name: String,
    term: Term,
    store: &'v GroupStore,
}

/// A leader that is paused or cut off may not know that it was replaced, so the highest term wins.
pub(crate) fn group_leaders<'v>(
    view: &'v LabView<'_, Process>,
) -> BTreeMap<GroupId, GroupLeader<'v>> {
    let mut leaders: BTreeMap<GroupId, GroupLeader<'v>> = BTreeMap::new();
    for node in view.cluster.nodes() {
        let Some(Process::Server(server)) = view.cluster.machine(node) else { continue };
        for (group, replica) in server.replicas() {
            let term = replica.node().term();
            let is_latest = leaders.get(&group).is_none_or(|leader| leader.term < term);
            if replica.node().role() == Role::Leader && is_latest {
                let (node_name, store) =
                    (view.cluster.node_table().name(node), &replica.state().store);
                leaders.insert(group, GroupLeader { node_name, term, store });
            }
        }
    }
    leaders
}

fn regions(
    leaders: &BTreeMap<GroupId, GroupLeader<'_>>,
    metrics: &ShardMetrics,
    now: Time,
) -> BTreeMap<ShardId, RegionView> {
    let mut views = BTreeMap::new();
    let Some(config) = metrics.latest_config() else { return views };
    let Some(table) = &config.regions else { return views };
    let rates = metrics.ops_per_second(now);
    for (&group, GroupLeader { store, .. }) in leaders {
        for (shard, local) in
            store.shards().filter(|(shard, _)| config.owner(*shard) == Some(group))
        {
            let Some(range) = table.bounds(shard) else { continue };
            let start_key = String::from(&**range.start);
            let end_key = String::from(range.end.map_or("", |key| &**key));
            let ops_per_second = rates.get(&shard).copied().unwrap_or(0);
            let bytes = local.data.live_and_history_bytes();
            let old_version_count = local.data.history_size().versions;
            views.insert(
                shard,
                RegionView { start_key, end_key, bytes, ops_per_second, old_version_count },
            );
        }
    }
    views
}

fn strategy(view: &LabView<'_, Process>, node: NodeId) -> Option<MigrationStrategy> {
    match view.cluster.config(node)? {
        Config::Server(config) => Some(config.strategy),
        Config::Client(_) => None,
    }
}

fn machine_view(view: &LabView<'_, Process>, node: NodeId) -> Option<ShardMachineView> {
    let entry = view.cluster.node_table().get(node)?;
    if !matches!(entry.role, NodeRole::Storage | NodeRole::Controller) {
        return None;
    }
    let server = match view.cluster.machine(node) {
        Some(Process::Server(server)) => Some(server),
        Some(Process::Client(_)) | None => None,
    };
    let replicas = server.iter().flat_map(|server| server.replicas());
    let is_marked_for_drain = match view.lab_metrics() {
        // Replicas can move between machines only if each shard has its own Raft group.
        Some(metrics) if metrics.features.group_per_shard && entry.role == NodeRole::Storage => {
            metrics.latest_config().map(|config| config.topology.is_marked_for_drain(node))
        }
        _ => None,
    };
    Some(ShardMachineView {
        name: String::from(&*entry.name),
        is_up: server.is_some(),
        is_controller: entry.role == NodeRole::Controller,
        is_marked_for_drain,
        replicas: replicas
            .map(|(id, replica)| ShardReplicaView {
                group: group_name(id),
                is_leader: replica.node().role() == Role::Leader,
            })
            .collect(),
    })
}

fn group_view(
    id: GroupId,
    metrics: &ShardMetrics,
    regions: &BTreeMap<ShardId, RegionView>,
    leader: Option<&GroupLeader<'_>>,
) -> ShardGroupView {
    let name = group_name(id);
    let tile = |DrawnShard { shard, role, peer }: DrawnShard| ShardTile {
        shard: shard_name(shard),
        role,
        peer_group: peer.map(group_name),
        region: regions.get(&shard).cloned(),
        migration_progress: active_migration(id, shard, metrics).and_then(|migration| {
            let phase = MigrationPhase::of(migration)?;
            Some(TileProgress { phase, percent_copied: percent_copied(migration) })
        }),
    };
    ShardGroupView {
        epoch: metrics.groups.get(&id).map_or(0, |status| status.epoch),
        leader: leader.map(|leader| leader.node_name.clone()),
        is_member: metrics.latest_config().is_some_and(|config| config.group(id).is_some()),
        tiles: drawn_shards(id, metrics).into_iter().map(tile).collect(),
        name,
    }
}

/// A shard that gets a tile in some group.
struct DrawnShard {
    shard: ShardId,
    role: ShardRole,
    /// The other group in the shard's migration.
    peer: Option<GroupId>,
}

/// The shards that the group serves, awaits or has handed off, in the order of their IDs.
fn drawn_shards(group: GroupId, metrics: &ShardMetrics) -> Vec<DrawnShard> {
    let status = metrics.groups.get(&group).cloned().unwrap_or_default();
    let mut shards = Vec::new();
    for shard in status.serving {
        shards.push(DrawnShard { shard, role: ShardRole::Served, peer: None });
    }
    for shard in status.awaited_shards {
        let mut newest_first = metrics.migrations.iter().rev();
        let incoming = newest_first.find(|record| record.shard == shard && record.to == group);
        let peer = incoming.map(|record| record.from);
        shards.push(DrawnShard { shard, role: ShardRole::Awaited, peer });
    }
    for record in metrics.migrations.iter().filter(|record| record.from == group) {
        if record.source_stopped_at.is_some() && record.ended_at.is_none() {
            let (shard, peer) = (record.shard, Some(record.to));
            shards.push(DrawnShard { shard, role: ShardRole::HandedOff, peer });
        }
    }
    shards.sort_by_key(|drawn| (drawn.shard, drawn.role));
    shards
}

/// The oldest unfinished migration of the shard from or to the group.
fn active_migration(
    group: GroupId,
    shard: ShardId,
    metrics: &ShardMetrics,
) -> Option<&MigrationRecord> {
    let mut unfinished = metrics.migrations.iter().filter(|record| record.ended_at.is_none());
    unfinished.find(|record| record.shard == shard && (record.from == group || record.to == group))
}

fn migration_status(migration: &MigrationRecord, metrics: &ShardMetrics) -> MigrationStatus {
    let is_cancel_requested =
        metrics.migration_control.is_cancel_requested(migration.shard, migration.epoch);
    // `cancelled_at` is set later than the request, when the source commits the abort.
    match (migration.target_started_at, migration.cancelled_at) {
        (None, Some(_)) => MigrationStatus::Cancelled,
        (Some(_), _) => MigrationStatus::Finished,
        (None, None) if is_cancel_requested => MigrationStatus::Cancelled,
        (None, None) if metrics.migration_control.is_paused(migration.shard) => {
            MigrationStatus::Paused
        }
        (None, None) => MigrationStatus::Running,
    }
}

fn can_revert(migration: &MigrationRecord, metrics: &ShardMetrics) -> bool {
    let latest = metrics.migrations.iter().rev().find(|record| record.shard == migration.shard);
    let is_reversible = |config: &Configuration| {
        config.owner(migration.shard) == Some(migration.to)
            && config.group(migration.from).is_some()
    };
    migration.target_started_at.is_some()
        && latest.is_some_and(|latest| latest.epoch == migration.epoch)
        && metrics.latest_config().is_some_and(is_reversible)
}

fn configuration_view(
    at: Time,
    config: &Configuration,
    metrics: &ShardMetrics,
    now: Time,
    nodes: &NodeTable,
) -> ConfigurationView {
    // Cancelling a migration assigns the shard back to its source. Hide that move if the shard
    // never left.
    let is_noop = |migration: &MigrationRecord| {
        matches!(config.reason, ConfigChange::Cancel(..)) && migration.cancelled_at.is_some()
    };
    let moves = metrics
        .migrations
        .iter()
        .filter(|migration| migration.epoch == config.epoch && !is_noop(migration));
    ConfigurationView {
        epoch: config.epoch,
        at,
        reason: config_change(config, nodes),
        replica_move: match config.reason {
            ConfigChange::MoveReplica(group, [from, to], cause) => Some(ReplicaMoveView {
                group: group_name(group),
                from: nodes.name(from),
                to: nodes.name(to),
                lasting_cause: (!matches!(cause, MoveCause::Load(_))).then(|| move_cause(&cause)),
            }),
            _ => None,
        },
        moves: moves.map(|migration| migration_view(migration, metrics, now)).collect(),
    }
}

fn migration_view(migration: &MigrationRecord, metrics: &ShardMetrics, now: Time) -> MigrationView {
    let longest_key_wait = migration.key_waits.values().copied().max().unwrap_or_default();
    MigrationView {
        shard: shard_name(migration.shard),
        from: group_name(migration.from),
        to: group_name(migration.to),
        total_keys: migration.total_keys,
        copied_bytes: migration.copied_bytes,
        is_unavailable: migration.source_stopped_at.is_some()
            && migration.target_started_at.is_none()
            && migration.cancelled_at.is_none(),
        downtime: migration.downtime(now),
        awaited_keys: migration.key_waits.len(),
        longest_key_wait,
        target_started_serving: migration.target_started_at.is_some(),
        arrived_at: migration.target_started_at,
        is_verified: migration.is_verified,
        checksum_failures: migration.checksum_failures,
        state: migration_status(migration, metrics),
        percent_copied: percent_copied(migration),
        bytes_per_second: migration.progress.rate(now).bytes_per_second,
        time_remaining: migration.progress.eta(now),
        phase: MigrationPhase::of(migration),
        can_revert: can_revert(migration, metrics),
    }
}
