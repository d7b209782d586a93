//! Translates a store's view model into the `ClusterModel` that the shared cluster picture draws.
//!
//! The controllers become services, and each shard a row. An unfinished migration adds an incoming
//! copy to its row, and a finished one marks the row with its outage for a while. `usage` supplies
//! the groups' members and the shards' load and size. The crate root defines the terms.

use std::collections::BTreeMap;

use shardlab_lab_shards::view::inspect::{
    MigrationPhase, MigrationStatus, MigrationView, ShardGroupView, ShardRole, ShardTile,
    ShardedStoreView,
};
use shardlab_lab_shards::view::usage::UsageView;
use shardlab_layout::picture::model::{
    ClusterModel, Group, IncomingCopy, Note, RECENT, Service, Shard, Tone,
};
use shardlab_layout::unit;
use shardlab_ui::player::session::Time;

use crate::labels;

/// The model at the time `now`, without its flows.
pub(crate) fn model(store: &ShardedStoreView, usage: &UsageView, now: Time) -> ClusterModel {
    let controllers = store.machines.iter().filter(|machine| machine.is_controller);
    let services = controllers.map(|machine| Service {
        node: machine.name.clone(),
        role: "controller",
        is_leader: machine.replicas.iter().any(|replica| replica.is_leader),
        status: None,
    });
    let draining =
        store.machines.iter().filter(|machine| machine.is_marked_for_drain == Some(true));
    ClusterModel {
        services: services.collect(),
        shards: shards(store, usage, now),
        groups: store.groups.iter().map(|view| group(view, store, usage)).collect(),
        draining_nodes: draining.map(|machine| machine.name.clone()).collect(),
        ..ClusterModel::default()
    }
}

/// A group that has left the store and handed off all its shards gets no members or leader.
fn group(group: &ShardGroupView, store: &ShardedStoreView, usage: &UsageView) -> Group {
    let is_in_use = group.is_member || !group.tiles.is_empty();
    if !is_in_use {
        return Group { name: group.name.clone(), ..Group::default() };
    }
    let mut members = usage.members.get(&group.name).cloned().unwrap_or_default();
    let leader = usage.leaders.get(&group.name).cloned();
    // A drained machine keeps leading until its replacement has caught up.
    let departing = leader.clone().filter(|leader| !members.contains(leader));
    members.extend(departing);
    let deposed = store.machines.iter().filter(|machine| {
        let mut replicas = machine.replicas.iter();
        replicas.any(|replica| replica.is_leader && replica.group == group.name)
            && leader.as_ref() != Some(&machine.name)
    });
    let deposed_leaders = deposed.map(|machine| machine.name.clone()).collect();
    let entries_behind = usage.entries_behind.get(&group.name).cloned().unwrap_or_default();
    Group { name: group.name.clone(), members, leader, deposed_leaders, entries_behind }
}

/// A tile and the index of the group that has it.
#[derive(Clone, Copy)]
struct PlacedTile<'a> {
    group: usize,
    tile: &'a ShardTile,
}

/// The shards in the order of their key ranges, or else of their IDs. A shard belongs to the group
/// that serves it, or else to the one that hands it off.
fn shards(store: &ShardedStoreView, usage: &UsageView, now: Time) -> Vec<Shard> {
    let mut tiles: Vec<PlacedTile<'_>> = Vec::new();
    for (group, view) in store.groups.iter().enumerate() {
        tiles.extend(view.tiles.iter().map(|tile| PlacedTile { group, tile }));
    }
    // Comparing lengths first puts `s2` before `s10`. Within a shard, the owned copy comes first.
    tiles.sort_by_key(|&PlacedTile { tile, .. }| {
        (tile.shard.len(), &tile.shard, tile.role == ShardRole::Awaited, tile.role)
    });

    tiles.dedup_by(|later, first| later.tile.shard == first.tile.shard);
    tiles.sort_by_key(|placed| usage.key_ranges.get(&placed.tile.shard).map(|range| &range.start));

    let migrations = current_migrations(store);
    let shard = |PlacedTile { group, tile }: PlacedTile<'_>| {
        let migration = migrations.get(tile.shard.as_str()).copied();
        let key_range = usage.key_ranges.get(&tile.shard).map(labels::key_range);
        let incoming = migration.and_then(|migration| incoming_copy(store, migration));
        // While there are two copies, the reported size may be that of the unfinished one.
        let size = size(tile, usage).filter(|_| incoming.is_none());
        // An awaited tile is chosen only if no group has the shard's data any more.
        let is_lost = tile.role == ShardRole::Awaited;
        let loss = is_lost.then(|| Note::new(Tone::Fault, "no data".to_owned()));
        Some(Shard {
            id: tile.shard.strip_prefix('s')?.parse().ok()?,
            group: Some(group),
            contents: key_range.into_iter().chain(size).collect(),
            status: migration.and_then(|migration| status(migration, now)),
            details: loss.into_iter().collect(),
            requests_per_second: usage.ops_per_second.get(&tile.shard).copied().unwrap_or(0),
            incoming,
        })
    };
    tiles.into_iter().filter_map(shard).collect()
}

/// For each shard, the oldest migration that is still under way, or else the latest.
fn current_migrations(store: &ShardedStoreView) -> BTreeMap<&str, &MigrationView> {
    let mut current = BTreeMap::new();
    let oldest_first =
        store.configurations.iter().rev().flat_map(|configuration| &configuration.moves);
    for migration in oldest_first.filter(|migration| migration.state != MigrationStatus::Cancelled)
    {
        let shown = current.entry(migration.shard.as_str()).or_insert(migration);
        if shown.state == MigrationStatus::Finished {
            *shown = migration;
        }
    }
    current
}

/// The bytes of a range or the key count of a hash shard; `None` if no running machine has it.
fn size(tile: &ShardTile, usage: &UsageView) -> Option<String> {
    let keys = || Some(unit::format_value(*usage.key_counts.get(&tile.shard)? as f64, "keys"));
    tile.region.as_ref().map(labels::region_size).or_else(keys)
}

/// The stage of a migration; `None` once all of its data has arrived.
fn phase(migration: &MigrationView) -> Option<String> {
    let phase = migration.phase.filter(|phase| *phase != MigrationPhase::CleaningUp)?;
    Some(match migration.state {
        MigrationStatus::Paused => format!("paused at {} %", migration.percent_copied),
        _ => labels::phase(phase, migration.percent_copied),
    })
}

fn status(migration: &MigrationView, now: Time) -> Option<Note> {
    let outage = match migration.downtime.0 {
        0 => "no outage".to_owned(),
        micros => format!("{} outage", unit::time(micros as f64)),
    };
    if migration.is_unavailable {
        return Some(Note::new(Tone::Fault, format!("moving, {outage}")));
    }
    let is_recent = migration.arrived_at.is_some_and(|at| now.since(at) < RECENT);
    let text = phase(migration).or_else(|| is_recent.then(|| format!("moved, {outage}")))?;
    Some(Note::new(Tone::Moved, text))
}

fn incoming_copy(store: &ShardedStoreView, migration: &MigrationView) -> Option<IncomingCopy> {
    Some(IncomingCopy {
        phase: phase(migration)?,
        group: store.groups.iter().position(|group| group.name == migration.to)?,
        amount: format!("{} so far", unit::bytes(migration.copied_bytes as f64)),
        percent: Some(migration.percent_copied),
        is_flowing: migration.state != MigrationStatus::Paused && migration.bytes_per_second > 0,
    })
}
