//! View models of a sharded store.
//!
//! Each shard is owned by a Raft group. A controller group publishes the assignments as
//! configurations, numbered by epoch. A region is a shard that covers a key range.
//!
//! A migration copies a shard from a source to a target group in rounds: the first copies all keys,
//! and later ones catch up with concurrent writes. `ShardMetrics` holds not only measurements, but
//! also the history of configurations and migrations, from which most views are built.

use super::configuration::{CONTROLLER, Configuration, ShardId};
use super::display::describe_hold_reason;
use super::metrics::{MigrationRecord, ShardMetrics};
use super::progress::MigrationProgress;
use super::store::GroupStore;
use super::strategy::MigrationStrategy;
use super::{Config, Process, ShardsApp};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable, Role as NodeRole, Time};
use shardlab_raft::Role;
use shardlab_raft::host::{Durable, GroupId};
use shardlab_runtime::lab::LabView;
use shardlab_sharding::display::{config_change, group_name};

/// Label-value rows that describe a node.
#[must_use]
pub fn state_rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    match process {
        Process::Server(server) => server
            .replicas()
            .map(|(id, replica)| {
                let role = replica.node().role().name();
                let state = replica.state();
                let value = match id {
                    CONTROLLER => {
                        let epoch = state.controller.latest_config().map_or(0, |it| it.epoch);
                        alloc::format!("{role}, configuration {epoch}")
                    }
                    _ => {
                        let count = state.store.shards().count();
                        let epoch = state.store.epoch();
                        alloc::format!(
                            "{role}, {}, configuration {epoch}",
                            pluralize(count, "shard")
                        )
                    }
                };
                (group_name(id), value)
            })
            .collect(),
        Process::Client(client) => {
            let epoch = client.router().configuration().epoch;
            Vec::from([
                (String::from("Configuration"), alloc::format!("{epoch}")),
                (String::from("Pending"), pluralize(client.pending_batch_count(), "operation")),
            ])
        }
    }
}

/// Summarizes the disk of a stopped node.
#[must_use]
pub fn disk_summary(config: &Config, durable: &Durable<ShardsApp>) -> Option<String> {
    match config {
        Config::Server(_) => Some(pluralize(durable.groups.len(), "group")),
        Config::Client(_) => None,
    }
}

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
    /// Migration phase and percentage of keys copied.
    pub migration_progress: Option<(MigrationPhase, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MigrationPhase {
    /// The source still serves, and no data has reached the target.
    Waiting,
    Copying,
    CatchingUp,
    /// The source has stopped serving; the final chunk is outstanding.
    Switching,
    /// The target serves while keys still arrive.
    Fetching,
    /// The source has yet to delete its copy.
    CleaningUp,
}

impl MigrationPhase {
    fn of(migration: &MigrationRecord) -> Option<Self> {
        let MigrationProgress { first_round_done, has_final_chunk, .. } = migration.progress;
        // `has_final_chunk` means that the final chunk has arrived. The source *stops* and the target
        // *starts* serving the shard. Once the source has deleted its copy, there is no phase.
        migration.ended_at.is_none().then_some(
            match (migration.source_stopped_at, migration.target_started_at) {
                (_, Some(_)) if has_final_chunk => Self::CleaningUp,
                (_, Some(_)) => Self::Fetching,
                // If the source stopped before the first round was done, the phase becomes
                // `Copying` once data arrives.
                (Some(_), None) if first_round_done || migration.copied_bytes == 0 => {
                    Self::Switching
                }
                _ if migration.copied_bytes == 0 => Self::Waiting,
                _ if first_round_done => Self::CatchingUp,
                _ => Self::Copying,
            },
        )
    }
}

fn percent_copied(migration: &MigrationRecord) -> u64 {
    (migration.progress.copied_keys * 100).checked_div(migration.progress.total_keys).unwrap_or(0)
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RegionView {
    /// Start key and exclusive end key; an empty string means unbounded on that side.
    pub key_range: (String, String),
    pub bytes: u64,
    /// Recent operations per second.
    pub ops_per_second: u64,
    /// Number of superseded MVCC versions that are still retained.
    pub old_version_count: u64,
}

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

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardReplicaView {
    pub group: String,
    pub is_leader: bool,
}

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

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MigrationView {
    pub shard: String,
    pub from: String,
    pub to: String,
    /// The number of keys in the shard, and the bytes copied so far.
    pub keys_and_copied_bytes: (u64, u64),
    /// Neither the source nor the target currently serves the shard.
    pub is_unavailable: bool,
    /// Downtime so far.
    pub downtime: Duration,
    /// Number of keys that clients waited for, and the longest wait.
    pub key_waits: (usize, Duration),
    /// The target has started serving; fetching and cleanup may still be in progress.
    pub target_started_serving: bool,
    /// Whether the checksum matched, and the number of earlier mismatches.
    pub checksum_results: (bool, u64),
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MigrationStatus {
    Running,
    Paused,
    /// Cancellation was requested or has taken effect.
    Cancelled,
    /// The target has started serving; fetching and cleanup may still be in progress.
    Finished,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigurationView {
    pub epoch: u32,
    pub at: Time,
    pub reason: String,
    pub moves: Vec<MigrationView>,
}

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
    /// Migration rate limit in bytes per second.
    pub rate_limit: Option<u64>,
    /// The automatic balancer's reasons for taking no action.
    pub balancer_idle_reasons: Vec<String>,
}

const MAX_CONFIGURATIONS_SHOWN: usize = 30;

fn shard_name(id: ShardId) -> String {
    alloc::format!("s{}", id.0)
}

#[must_use]
pub fn store(view: LabView<'_, Process>) -> Option<ShardedStoreView> {
    let metrics = view.lab_metrics()?;
    let machines: Vec<ShardMachineView> =
        view.cluster.nodes().filter_map(|it| machine_view(&view, it)).collect();
    let (now, nodes) = (view.cluster.now(), view.cluster.node_table());
    let regions = regions(&view, metrics, now);
    let groups =
        metrics.groups.keys().map(|id| group_view(*id, metrics, &regions, &machines)).collect();
    let configurations = metrics.configurations.iter().rev().take(MAX_CONFIGURATIONS_SHOWN);
    Some(ShardedStoreView {
        name: String::from(view.cluster.name()),
        strategy: view.cluster.nodes().find_map(|it| strategy(&view, it)).unwrap_or_default(),
        groups,
        machines,
        configurations: configurations
            .map(|(at, it)| configuration_view(*at, it, metrics, now, nodes))
            .collect(),
        unavailable_shards: metrics.unserved_shards().map(shard_name).collect(),
        rate_limit: metrics.migration_control.rate_limit,
        balancer_idle_reasons: metrics.hold_reasons.iter().map(describe_hold_reason).collect(),
    })
}

/// Each group's key-value state, as held by its Raft leader.
fn stores_of_leaders<'v>(
    view: &'v LabView<'_, Process>,
) -> impl Iterator<Item = (GroupId, &'v GroupStore)> {
    let servers = view.cluster.nodes().filter_map(|node| match view.cluster.machine(node)? {
        Process::Server(server) => Some(server),
        Process::Client(_) => None,
    });
    let replicas = servers.flat_map(|server| server.replicas());
    replicas
        .filter(|(_, it)| it.node().role() == Role::Leader)
        .map(|(id, it)| (id, &it.state().store))
}

fn regions(
    view: &LabView<'_, Process>,
    metrics: &ShardMetrics,
    now: Time,
) -> BTreeMap<ShardId, RegionView> {
    let mut views = BTreeMap::new();
    let Some((config, table)) =
        metrics.latest_config().and_then(|it| Some((it, it.regions.as_ref()?)))
    else {
        return views;
    };
    let recent_ops = metrics.recent_ops(now);
    for (id, store) in stores_of_leaders(view) {
        for (shard, local) in store.shards().filter(|(shard, _)| config.owner(*shard) == Some(id)) {
            let Some((start_key, end_key)) = table.bounds(shard) else { continue };
            let key_range = (
                String::from(&**start_key),
                end_key.map_or_else(String::new, |it| String::from(&**it)),
            );
            // `recent_ops` covers two seconds.
            let ops_per_second = recent_ops.get(&shard).map_or(0, |count| count / 2);
            let bytes = local.data.live_and_history_bytes();
            let (old_version_count, _) = local.data.history_size();
            views.insert(shard, RegionView { key_range, bytes, ops_per_second, old_version_count });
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
    Some(ShardMachineView {
        name: String::from(&*entry.name),
        is_up: server.is_some(),
        is_controller: entry.role == NodeRole::Controller,
        // Replicas can move between machines only if each shard has its own Raft group.
        is_marked_for_drain: view
            .lab_metrics()
            .filter(|it| it.features.group_per_shard && entry.role == NodeRole::Storage)
            .and_then(|it| Some(it.latest_config()?.topology.is_marked_for_drain(node))),
        replicas: replicas
            .map(|(id, it)| ShardReplicaView {
                group: group_name(id),
                is_leader: it.node().role() == Role::Leader,
            })
            .collect(),
    })
}

fn group_view(
    id: GroupId,
    metrics: &ShardMetrics,
    regions: &BTreeMap<ShardId, RegionView>,
    machines: &[ShardMachineView],
) -> ShardGroupView {
    let name = group_name(id);
    let status = metrics.groups.get(&id).cloned().unwrap_or_default();
    let source_name = |shard: &ShardId| {
        let mut moves = metrics.migrations.iter().rev();
        moves.find(|it| (it.shard, it.to) == (*shard, id)).map(|it| group_name(it.from))
    };
    let served = status.serving.keys().map(|id| (*id, ShardRole::Served, None));
    let awaited = status.awaited_shards.iter().map(|id| (*id, ShardRole::Awaited, source_name(id)));
    let handed_off = metrics
        .migrations
        .iter()
        .filter(|it| it.from == id && it.source_stopped_at.is_some() && it.ended_at.is_none());
    let handed_off = handed_off.map(|it| (it.shard, ShardRole::HandedOff, Some(group_name(it.to))));
    let mut tiles: Vec<(ShardId, ShardRole, Option<String>)> =
        served.chain(awaited).chain(handed_off).collect();
    tiles.sort_by_key(|(id, role, _)| (*id, *role));
    let is_group_leader =
        |it: &&ShardMachineView| it.replicas.iter().any(|it| it.is_leader && it.group == name);
    ShardGroupView {
        epoch: status.epoch,
        leader: machines.iter().find(is_group_leader).map(|it| it.name.clone()),
        is_member: metrics.latest_config().is_some_and(|config| config.group(id).is_some()),
        tiles: tiles
            .into_iter()
            .map(|(shard_id, role, peer_group)| {
                let region = regions.get(&shard_id).cloned();
                let mut active = metrics
                    .migrations
                    .iter()
                    .filter(|it| it.shard == shard_id && it.ended_at.is_none());
                let migration = active.find(|it| it.from == id || it.to == id);
                let migration_progress = migration.and_then(|migration| {
                    Some((MigrationPhase::of(migration)?, percent_copied(migration)))
                });
                ShardTile {
                    shard: shard_name(shard_id),
                    role,
                    peer_group,
                    region,
                    migration_progress,
                }
            })
            .collect(),
        name,
    }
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
    let latest = metrics.migrations.iter().rev().find(|it| it.shard == migration.shard);
    let is_reversible = |config: &Configuration| {
        config.owner(migration.shard) == Some(migration.to)
            && config.group(migration.from).is_some()
    };
    migration.target_started_at.is_some()
        && latest.is_some_and(|it| it.epoch == migration.epoch)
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
        matches!(config.reason, super::configuration::ConfigChange::Cancel(..))
            && migration.cancelled_at.is_some()
    };
    let moves = metrics
        .migrations
        .iter()
        .filter(|migration| migration.epoch == config.epoch && !is_noop(migration));
    ConfigurationView {
        epoch: config.epoch,
        at,
        reason: config_change(config, nodes),
        moves: moves
            .map(|migration| MigrationView {
                state: migration_status(migration, metrics),
                percent_copied: percent_copied(migration),
                phase: MigrationPhase::of(migration),
                can_revert: can_revert(migration, metrics),
                bytes_per_second: {
                    let (_keys_per_second, bytes_per_second) =
                        migration.progress.key_and_byte_rates(now);
                    bytes_per_second
                },
                time_remaining: migration.progress.eta(now),
                shard: shard_name(migration.shard),
                from: group_name(migration.from),
                to: group_name(migration.to),
                keys_and_copied_bytes: (migration.total_keys, migration.copied_bytes),
                is_unavailable: migration.source_stopped_at.is_some()
                    && migration.target_started_at.is_none()
                    && migration.cancelled_at.is_none(),
                downtime: migration.downtime(now),
                key_waits: (
                    migration.key_waits.len(),
                    migration.key_waits.values().copied().max().unwrap_or_default(),
                ),
                target_started_serving: migration.target_started_at.is_some(),
                checksum_results: (migration.is_verified, migration.checksum_failures),
            })
            .collect(),
    }
}
