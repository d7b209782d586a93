//! View models of a sharded store.

use super::configuration::{CONTROLLER, Configuration, ShardId};
use super::course::Course;
use super::measure::{Measures, Move};
use super::store::Store;
use super::tell::{group, opinion, reason};
use super::way::Way;
use super::{Config, Process, Shards};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable, Role as NodeRole, Span, Time};
use shardlab_raft::Role;
use shardlab_raft::host::{Durable, GroupId};
use shardlab_runtime::lab::View;

/// Label-value rows that describe a node.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    match process {
        Process::Server(server) => server
            .replicas()
            .map(|(id, member)| {
                let role = member.node().role().word();
                let state = member.state();
                let value = match id {
                    CONTROLLER => {
                        let last = state.controller.last().map_or(0, |it| it.number);
                        alloc::format!("{role}, configuration {last}")
                    }
                    _ => {
                        let count = state.store.shards().count();
                        let number = state.store.number();
                        alloc::format!("{role}, {}, configuration {number}", many(count, "shard"))
                    }
                };
                (group(id), value)
            })
            .collect(),
        Process::Client(client) => {
            let number = client.reach().configuration().number;
            Vec::from([
                (String::from("Configuration"), alloc::format!("{number}")),
                (String::from("Open"), many(client.open(), "operation")),
            ])
        }
    }
}

/// Summarizes the disk of a stopped node.
#[must_use]
pub fn on_disk(config: &Config, durable: &Durable<Shards>) -> Option<String> {
    match config {
        Config::Server(_) => Some(many(durable.groups.len(), "group")),
        Config::Client(_) => None,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Stand {
    Served,
    /// Owned, but the data has not arrived.
    Awaited,
    /// Handed off and retained until the target acknowledges.
    Given,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Tile {
    pub shard: String,
    pub stand: Stand,
    /// The peer group of a migration.
    pub other: Option<String>,
    pub region: Option<RegionFact>,
    /// Migration phase and percentage of keys copied.
    pub phase: Option<(Phase, u64)>,
    /// Locked keys according to the leader.
    pub locked: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Phase {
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

impl Phase {
    fn of(one: &Move) -> Option<Self> {
        let Course { is_through, is_whole, .. } = one.course;
        one.deleted.is_none().then_some(match (one.stopped, one.started) {
            (_, Some(_)) if is_whole => Self::CleaningUp,
            (_, Some(_)) => Self::Fetching,
            (Some(_), None) if is_through || one.bytes == 0 => Self::Switching,
            _ if one.bytes == 0 => Self::Waiting,
            _ if is_through => Self::CatchingUp,
            _ => Self::Copying,
        })
    }
}

fn part(one: &Move) -> u64 {
    (one.course.keys * 100).checked_div(one.course.of).unwrap_or(0)
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RegionFact {
    /// Start and exclusive end key; empty if unbounded.
    pub keys: (String, String),
    pub bytes: u64,
    /// Recent operations per second.
    pub load: u64,
    /// Number of retained old versions.
    pub versions: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupFact {
    pub name: String,
    /// Adopted epoch.
    pub number: u32,
    pub leader: Option<String>,
    /// Member of the latest configuration.
    pub takes_part: bool,
    pub tiles: Vec<Tile>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaFact {
    pub group: String,
    pub leads: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MachineFact {
    pub name: String,
    pub is_up: bool,
    /// True for controller nodes.
    pub controls: bool,
    /// `None` if replicas cannot move.
    pub is_drained: Option<bool>,
    pub replicas: Vec<ReplicaFact>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MoveFact {
    pub shard: String,
    pub from: String,
    pub to: String,
    /// Total keys and bytes copied.
    pub size: (u64, u64),
    /// Currently unavailable.
    pub is_dark: bool,
    /// Downtime so far.
    pub dark: Span,
    /// Number of keys that clients waited for, and the longest wait.
    pub waits: (usize, Span),
    pub is_done: bool,
    /// Whether the checksum matched, and the number of earlier mismatches.
    pub verified: (bool, u64),
    pub state: Moving,
    /// Percentage of keys copied.
    pub part: u64,
    /// Bytes per second.
    pub rate: u64,
    /// Estimated remaining time.
    pub left: Option<Span>,
    pub phase: Option<Phase>,
    /// The migration has finished and can be reversed.
    pub can_return: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Moving {
    Goes,
    Paused,
    Cancelled,
    Over,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigurationFact {
    pub number: u32,
    pub at: Time,
    pub reason: String,
    pub moves: Vec<MoveFact>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoreFact {
    pub name: String,
    pub way: Way,
    pub groups: Vec<GroupFact>,
    pub machines: Vec<MachineFact>,
    /// Newest first.
    pub configurations: Vec<ConfigurationFact>,
    /// Unavailable shards.
    pub dark: Vec<String>,
    /// Migration rate limit in bytes per second.
    pub limit: Option<u64>,
    /// The planner's reasons for taking no action.
    pub reasons: Vec<String>,
}

const SHOWN: usize = 30;

fn shard(id: ShardId) -> String {
    alloc::format!("s{}", id.0)
}

#[must_use]
pub fn store(view: View<'_, Process>) -> Option<StoreFact> {
    let counts = view.counts()?;
    let machines: Vec<MachineFact> =
        view.site.nodes().filter_map(|it| machine(&view, it)).collect();
    let now = (view.site.now(), view.site.table());
    let regions = regions(&view, counts, now.0);
    let (groups, led) = (counts.groups.keys(), leaders(&view).collect::<BTreeMap<_, _>>());
    let groups = groups
        .map(|id| group_fact(*id, led.get(id).copied(), counts, &regions, &machines))
        .collect();
    let configurations = counts.configurations.iter().rev().take(SHOWN);
    Some(StoreFact {
        name: String::from(view.site.name()),
        way: view.site.nodes().find_map(|it| way(&view, it)).unwrap_or_default(),
        groups,
        machines,
        configurations: configurations
            .map(|(at, it)| configuration(*at, it, counts, now))
            .collect(),
        dark: counts.unserved().map(shard).collect(),
        limit: counts.pace.limit,
        reasons: counts.opinions.iter().map(opinion).collect(),
    })
}

fn leaders<'v>(view: &'v View<'_, Process>) -> impl Iterator<Item = (GroupId, &'v Store)> {
    let servers = view.site.nodes().filter_map(|node| match view.site.machine(node)? {
        Process::Server(server) => Some(server),
        Process::Client(_) => None,
    });
    let replicas = servers.flat_map(|server| server.replicas());
    replicas
        .filter(|(_, it)| it.node().role() == Role::Leader)
        .map(|(id, it)| (id, &it.state().store))
}

fn locked(store: &Store, shard: ShardId, stand: Stand) -> Vec<String> {
    let data = match stand {
        Stand::Given => store.parcels().filter(|it| it.shard == shard).last().map(|it| &it.data),
        Stand::Served | Stand::Awaited => store.shard(shard).map(|it| &it.data),
    };
    data.iter().flat_map(|it| it.locks()).map(|it| String::from(it.key.text())).collect()
}

fn regions(
    view: &View<'_, Process>,
    counts: &Measures,
    now: Time,
) -> BTreeMap<ShardId, RegionFact> {
    let mut all = BTreeMap::new();
    let Some((last, table)) = counts.last().and_then(|it| Some((it, it.regions.as_ref()?))) else {
        return all;
    };
    let late = counts.late(now);
    for (id, store) in leaders(view) {
        for (shard, held) in store.shards().filter(|it| last.owner(it.0) == Some(id)) {
            let Some((first, next)) = table.stretch(shard) else { continue };
            let keys =
                (String::from(&**first), next.map_or_else(String::new, |it| String::from(&**it)));
            let load = late.get(&shard).map_or(0, |count| count / 2);
            let (bytes, versions) = (held.data.live_bytes(), held.data.kept().0);
            all.insert(shard, RegionFact { keys, bytes, load, versions });
        }
    }
    all
}

fn way(view: &View<'_, Process>, node: NodeId) -> Option<Way> {
    match view.site.config(node)? {
        Config::Server(config) => Some(config.way),
        Config::Client(_) => None,
    }
}

fn machine(view: &View<'_, Process>, node: NodeId) -> Option<MachineFact> {
    let entry = view.site.table().get(node)?;
    if !matches!(entry.role, NodeRole::Storage | NodeRole::Controller) {
        return None;
    }
    let server = match view.site.machine(node) {
        Some(Process::Server(server)) => Some(server),
        Some(Process::Client(_)) | None => None,
    };
    let replicas = server.iter().flat_map(|server| server.replicas());
    Some(MachineFact {
        name: String::from(&*entry.name),
        is_up: server.is_some(),
        controls: entry.role == NodeRole::Controller,
        is_drained: view
            .counts()
            .filter(|it| it.manner.is_apart && entry.role == NodeRole::Storage)
            .and_then(|it| Some(it.last()?.estate.is_drained(node))),
        replicas: replicas
            .map(|(id, it)| ReplicaFact {
                group: group(id),
                leads: it.node().role() == Role::Leader,
            })
            .collect(),
    })
}

fn group_fact(
    id: GroupId,
    led: Option<&Store>,
    counts: &Measures,
    regions: &BTreeMap<ShardId, RegionFact>,
    machines: &[MachineFact],
) -> GroupFact {
    let name = group(id);
    let standing = counts.groups.get(&id).cloned().unwrap_or_default();
    let from = |shard: &ShardId| {
        let mut moves = counts.moves.iter().rev();
        moves.find(|it| (it.shard, it.to) == (*shard, id)).map(|it| group(it.from))
    };
    let served = standing.has.keys().map(|id| (*id, Stand::Served, None));
    let awaited = standing.awaits.iter().map(|id| (*id, Stand::Awaited, from(id)));
    let given = counts
        .moves
        .iter()
        .filter(|it| it.from == id && it.stopped.is_some() && it.deleted.is_none());
    let given = given.map(|it| (it.shard, Stand::Given, Some(group(it.to))));
    let mut tiles: Vec<(ShardId, Stand, Option<String>)> =
        served.chain(awaited).chain(given).collect();
    tiles.sort_by_key(|(id, stand, _)| (*id, *stand));
    let leads = |it: &&MachineFact| it.replicas.iter().any(|it| it.leads && it.group == name);
    GroupFact {
        number: standing.number,
        leader: machines.iter().find(leads).map(|it| it.name.clone()),
        takes_part: counts.last().is_some_and(|last| last.group(id).is_some()),
        tiles: tiles
            .into_iter()
            .map(|(own, stand, other)| {
                let region = regions.get(&own).cloned();
                let mut open =
                    counts.moves.iter().filter(|it| it.shard == own && it.deleted.is_none());
                let one = open.find(|it| it.from == id || it.to == id);
                let phase = one.and_then(|one| Some((Phase::of(one)?, part(one))));
                let locked = led.map_or_else(Vec::new, |store| locked(store, own, stand));
                Tile { shard: shard(own), stand, other, region, phase, locked }
            })
            .collect(),
        name,
    }
}

fn moving(one: &Move, counts: &Measures) -> Moving {
    let is_cancelled = counts.pace.is_cancelled(one.shard, one.number);
    match (one.started, one.cancelled) {
        (None, Some(_)) => Moving::Cancelled,
        (Some(_), _) => Moving::Over,
        (None, None) if is_cancelled => Moving::Cancelled,
        (None, None) if counts.pace.is_paused(one.shard) => Moving::Paused,
        (None, None) => Moving::Goes,
    }
}

fn can_return(one: &Move, counts: &Measures) -> bool {
    let latest = counts.moves.iter().rev().find(|it| it.shard == one.shard);
    let is_there = |last: &Configuration| {
        last.owner(one.shard) == Some(one.to) && last.group(one.from).is_some()
    };
    one.started.is_some()
        && latest.is_some_and(|it| it.number == one.number)
        && counts.last().is_some_and(is_there)
}

fn configuration(
    at: Time,
    it: &Configuration,
    counts: &Measures,
    (now, nodes): (Time, &NodeTable),
) -> ConfigurationFact {
    // Hide the return move of a shard that never left.
    let is_void = |one: &Move| {
        matches!(it.reason, super::configuration::Reason::Cancel(..)) && one.cancelled.is_some()
    };
    let moves = counts.moves.iter().filter(|one| one.number == it.number && !is_void(one));
    ConfigurationFact {
        number: it.number,
        at,
        reason: reason(it, nodes),
        moves: moves
            .map(|one| MoveFact {
                state: moving(one, counts),
                part: part(one),
                phase: Phase::of(one),
                can_return: can_return(one, counts),
                rate: one.course.rate(now).1,
                left: one.course.left(now),
                shard: shard(one.shard),
                from: group(one.from),
                to: group(one.to),
                size: (one.keys, one.bytes),
                is_dark: one.stopped.is_some() && one.started.is_none() && one.cancelled.is_none(),
                dark: one.dark(now),
                waits: (one.waits.len(), one.waits.values().copied().max().unwrap_or_default()),
                is_done: one.started.is_some(),
                verified: (one.is_verified, one.bad_copies),
            })
            .collect(),
    }
}
