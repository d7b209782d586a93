//! Translates a store's view model into the `ClusterModel` that the shared cluster picture draws.
//!
//! The controllers become services, each group's tiles become shards, and each unfinished migration
//! becomes an arrow between two groups. `usage` supplies the groups' members and the shards' load
//! and size. The crate root defines the terms.

use shardlab_lab_shards::inspect::{
    MigrationPhase, MigrationStatus, MigrationView, ShardGroupView, ShardRole, ShardTile,
    ShardedStoreView,
};
use shardlab_lab_shards::usage::UsageView;
use shardlab_layout::picture::model::{ClusterModel, Group, Note, Service, Shard, Tone, Transfer};
use shardlab_layout::unit;

use crate::labels;

/// The room for a region's key range, which is the longest line below its name.
const KEY_RANGE_CHARS: usize = 21;

pub(crate) fn model(store: &ShardedStoreView, usage: &UsageView) -> ClusterModel {
    let groups: Vec<_> = store.groups.iter().map(|view| group(view, usage)).collect();
    let controllers = store.machines.iter().filter(|machine| machine.is_controller);
    let services = controllers.map(|machine| Service {
        node: machine.name.clone(),
        role: "controller",
        is_leader: machine.replicas.iter().any(|replica| replica.is_leader),
        status: None,
    });
    let migrations = store.configurations.iter().flat_map(|configuration| &configuration.moves);
    let draining =
        store.machines.iter().filter(|machine| machine.is_marked_for_drain == Some(true));
    ClusterModel {
        services: services.collect(),
        shards: shards(store, usage),
        transfers: migrations.filter_map(|migration| transfer(&groups, migration)).collect(),
        groups,
        draining_nodes: draining.map(|machine| machine.name.clone()).collect(),
        detail_chars: if usage.is_range_sharded { KEY_RANGE_CHARS } else { "copying 50 %".len() },
    }
}

/// A group that has left the store and handed off all its shards gets no members or leader.
fn group(group: &ShardGroupView, usage: &UsageView) -> Group {
    let is_in_use = group.is_member || !group.tiles.is_empty();
    if !is_in_use {
        return Group { name: group.name.clone(), members: Vec::new(), leader: None };
    }
    let mut members = usage.members.get(&group.name).cloned().unwrap_or_default();
    let leader = usage.leaders.get(&group.name).cloned();
    // A drained machine keeps leading until its replacement has caught up.
    let departing = leader.clone().filter(|leader| !members.contains(leader));
    members.extend(departing);
    Group { name: group.name.clone(), members, leader }
}

/// A tile and the index of the group that has it.
#[derive(Clone, Copy)]
struct PlacedTile<'a> {
    group: usize,
    tile: &'a ShardTile,
}

/// The tiles of all groups, in shard order. Of a shard's copies, the one that serves it or else
/// hands it off counts as owned, and any other as incoming.
fn shards(store: &ShardedStoreView, usage: &UsageView) -> Vec<Shard> {
    let mut tiles: Vec<PlacedTile<'_>> = Vec::new();
    for (group, view) in store.groups.iter().enumerate() {
        tiles.extend(view.tiles.iter().map(|tile| PlacedTile { group, tile }));
    }
    // Comparing lengths first puts `s2` before `s10`. Within a shard, the owned copy comes first.
    tiles.sort_by_key(|&PlacedTile { tile, .. }| {
        (tile.shard.len(), &tile.shard, tile.role == ShardRole::Awaited, tile.role)
    });

    let mut shards = Vec::new();
    for copies in tiles.chunk_by(|left, right| left.tile.shard == right.tile.shard) {
        for (rank, &PlacedTile { group, tile }) in copies.iter().enumerate() {
            // A group shows a shard once, even if it has it in two roles.
            if copies[..rank].iter().any(|earlier| earlier.group == group) {
                continue;
            }
            shards.push(Shard {
                name: tile.shard.clone(),
                group,
                details: details(tile, usage),
                requests_per_second: usage.ops_per_second.get(&tile.shard).copied().unwrap_or(0),
                is_incoming: rank > 0,
            });
        }
    }
    shards
}

/// The state of the tile's migration or else its size, followed by the key range of a region.
fn details(tile: &ShardTile, usage: &UsageView) -> Vec<Note> {
    let status = match (tile.role, tile.migration_progress) {
        (ShardRole::HandedOff, _) => Note::new(Tone::Moved, "handed off".to_owned()),
        (ShardRole::Awaited, None) => Note::new(Tone::Moved, "pending".to_owned()),
        (_, Some(progress)) => {
            Note::new(Tone::Moved, labels::phase(progress.phase, progress.percent_copied))
        }
        _ => Note::new(Tone::Neutral, size(tile, usage)),
    };
    let mut lines = vec![status];
    if usage.is_range_sharded {
        let key_range = tile.region.as_ref().map(labels::key_range).unwrap_or_default();
        lines.push(Note::new(Tone::Neutral, key_range));
    }
    lines
}

/// The bytes of a region or the key count of a hash shard.
fn size(tile: &ShardTile, usage: &UsageView) -> String {
    match (&tile.region, usage.key_counts.get(&tile.shard)) {
        (Some(region), _) => labels::region_size(region),
        (None, Some(keys)) => unit::format_value(*keys as f64, "keys"),
        (None, None) => "offline".to_owned(),
    }
}

/// The arrow for a migration; `None` once its data has arrived or it has been cancelled.
fn transfer(groups: &[Group], migration: &MigrationView) -> Option<Transfer> {
    let phase = migration.phase.filter(|phase| *phase != MigrationPhase::CleaningUp)?;
    let node =
        |name: &str| groups.iter().find(|group| group.name == name)?.representative().cloned();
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
