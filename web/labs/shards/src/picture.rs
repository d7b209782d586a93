//! Describes a sharded store for the cluster picture.

use shardlab_lab_shards::inspect::{
    MigrationPhase, MigrationStatus, MigrationView, ShardGroupView, ShardRole, ShardTile,
    ShardedStoreView,
};
use shardlab_lab_shards::usage::UsageView;
use shardlab_layout::picture::model::{ClusterModel, Group, Service, Shard, Tone, Transfer};
use shardlab_layout::unit;

use crate::labels;

pub(crate) fn model(store: &ShardedStoreView, usage: &UsageView) -> ClusterModel {
    let groups: Vec<_> = store.groups.iter().map(|it| group(it, usage)).collect();
    let controllers = store.machines.iter().filter(|it| it.is_controller).map(|machine| Service {
        node: machine.name.clone(),
        role: "controller",
        is_leader: machine.replicas.iter().any(|it| it.is_leader),
    });
    let migrations = store.configurations.iter().flat_map(|it| &it.moves);
    let draining = store.machines.iter().filter(|it| it.is_marked_for_drain == Some(true));
    ClusterModel {
        services: controllers.collect(),
        shards: shards(store, usage),
        transfers: migrations.filter_map(|it| transfer(&groups, it)).collect(),
        groups,
        draining_nodes: draining.map(|it| it.name.clone()).collect(),
        detail_chars: if usage.is_range_sharded { 21 } else { "copying 50 %".len() },
    }
}

fn group(group: &ShardGroupView, usage: &UsageView) -> Group {
    let is_in_use = group.is_member || !group.tiles.is_empty();
    let mut members =
        usage.members.get(&group.name).filter(|_| is_in_use).cloned().unwrap_or_default();
    let leader = usage.leaders.get(&group.name).filter(|_| is_in_use).cloned();
    // A drained machine keeps leading until its replacement has caught up.
    let departing = leader.clone().filter(|it| !members.contains(it));
    members.extend(departing);
    Group { name: group.name.clone(), members, leader }
}

/// In shard order. Of a shard's copies, the one that serves it or else hands it off counts as owned.
fn shards(store: &ShardedStoreView, usage: &UsageView) -> Vec<Shard> {
    let groups = store.groups.iter().enumerate();
    let mut tiles: Vec<_> =
        groups.flat_map(|(index, it)| it.tiles.iter().map(move |tile| (index, tile))).collect();
    tiles.sort_by_key(|&(_, it)| {
        (it.shard.len(), &it.shard, it.role == ShardRole::Awaited, it.role)
    });
    let mut shards = Vec::new();
    for copies in tiles.chunk_by(|a, b| a.1.shard == b.1.shard) {
        for (rank, &(group, tile)) in copies.iter().enumerate() {
            if copies[..rank].iter().all(|(other, _)| *other != group) {
                shards.push(Shard {
                    name: tile.shard.clone(),
                    group,
                    details: details(tile, usage),
                    requests_per_second: usage
                        .ops_per_second
                        .get(&tile.shard)
                        .copied()
                        .unwrap_or(0),
                    is_incoming: rank > 0,
                });
            }
        }
    }
    shards
}

fn details(tile: &ShardTile, usage: &UsageView) -> Vec<(Tone, String)> {
    let (range, bytes) = tile.region.as_ref().map(labels::region).unzip();
    let keys = || Some(unit::format_value(*usage.key_counts.get(&tile.shard)? as f64, "keys"));
    let status = match (tile.role, tile.migration_progress) {
        (ShardRole::HandedOff, _) => (Tone::Moved, "handed off".to_owned()),
        (ShardRole::Awaited, None) => (Tone::Moved, "pending".to_owned()),
        (_, Some((phase, percent))) => (Tone::Moved, labels::phase(phase, percent)),
        _ => (Tone::Neutral, bytes.or_else(keys).unwrap_or_else(|| "offline".to_owned())),
    };
    let range = usage.is_range_sharded.then(|| (Tone::Neutral, range.unwrap_or_default()));
    [status].into_iter().chain(range).collect()
}

fn transfer(groups: &[Group], migration: &MigrationView) -> Option<Transfer> {
    let phase = migration.phase.filter(|it| *it != MigrationPhase::CleaningUp)?;
    let node = |name: &str| groups.iter().find(|it| it.name == name)?.representative().cloned();
    let status = match migration.state {
        MigrationStatus::Cancelled => return None,
        MigrationStatus::Paused => "paused".to_owned(),
        _ => labels::phase(phase, migration.percent_copied),
    };
    Some(Transfer {
        from: node(&migration.from)?,
        to: node(&migration.to)?,
        label: format!("{} to {}: {status}", migration.shard, migration.to),
        is_flowing: migration.state != MigrationStatus::Paused && migration.bytes_per_second > 0,
    })
}
