//! What a screen may know of a sharded store.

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

/// What a node says about itself: labels with their values.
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

/// What the disk of a node that is off holds, in words.
#[must_use]
pub fn on_disk(config: &Config, durable: &Durable<Shards>) -> Option<String> {
    match config {
        Config::Server(_) => Some(many(durable.groups.len(), "group")),
        Config::Client(_) => None,
    }
}

/// What a group has to do with a shard at a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Stand {
    /// It serves it.
    Served,
    /// It owns it, and its data is on the way.
    Awaited,
    /// It has given it away, and keeps it until the new owner has it.
    Given,
}

/// A shard at a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Tile {
    /// Its name.
    pub shard: String,
    /// What the group has to do with it.
    pub stand: Stand,
    /// The other group, if it moves.
    pub other: Option<String>,
    /// What it is like, if it is a region.
    pub region: Option<RegionFact>,
    /// What its move is at, and how many of its keys have come, in hundredths.
    pub phase: Option<(Phase, u64)>,
    /// The keys that are locked in it, as the group's leader has them.
    pub locked: Vec<String>,
}

/// What a move is at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Phase {
    /// Nothing has come, and the old owner serves.
    Waiting,
    /// Keys come for the first time.
    Copying,
    /// What was written meanwhile comes.
    CatchingUp,
    /// The old owner has stopped, and the new one lacks the last piece.
    Switching,
    /// The new owner serves, and keys still come.
    Fetching,
    /// The old owner has not deleted it.
    CleaningUp,
}

impl Phase {
    /// Of a move that is not over.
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

/// How many keys of a move have come, in hundredths.
fn part(one: &Move) -> u64 {
    (one.course.keys * 100).checked_div(one.course.of).unwrap_or(0)
}

/// A region at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RegionFact {
    /// Its first key, and the first one behind it; empty if nothing lies there.
    pub keys: (String, String),
    /// How many bytes it has.
    pub bytes: u64,
    /// Operations a second, of late.
    pub load: u64,
    /// How many old versions it keeps.
    pub versions: u64,
}

/// A group at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupFact {
    /// Its name.
    pub name: String,
    /// The configuration that it goes by.
    pub number: u32,
    /// Who leads it, if somebody does.
    pub leader: Option<String>,
    /// It takes part in the last configuration.
    pub takes_part: bool,
    /// Its shards.
    pub tiles: Vec<Tile>,
}

/// A replica on a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaFact {
    /// The name of its group.
    pub group: String,
    /// It leads.
    pub leads: bool,
}

/// A machine at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MachineFact {
    /// Its name.
    pub name: String,
    /// It runs.
    pub is_up: bool,
    /// It keeps configurations, and no shards.
    pub controls: bool,
    /// Whether it is to have no replicas; nothing if they cannot leave it.
    pub is_drained: Option<bool>,
    /// Its replicas.
    pub replicas: Vec<ReplicaFact>,
}

/// A shard that moved, or is to move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MoveFact {
    /// Its name.
    pub shard: String,
    /// The old owner.
    pub from: String,
    /// The new owner.
    pub to: String,
    /// How many keys it has, and how many bytes of it have come.
    pub size: (u64, u64),
    /// Nobody serves it now.
    pub is_dark: bool,
    /// For how long nobody has served it.
    pub dark: Span,
    /// How many keys clients had to wait for, and the longest of these times.
    pub waits: (usize, Span),
    /// The new owner serves it.
    pub is_done: bool,
    /// Its copy was found to be what the old owner had, and so many before it were not.
    pub verified: (bool, u64),
    /// What one can do about it.
    pub state: Moving,
    /// How many of its keys have come, in hundredths.
    pub part: u64,
    /// Bytes a second.
    pub rate: u64,
    /// After so long all keys will have come.
    pub left: Option<Span>,
    /// What it is at, unless it is over.
    pub phase: Option<Phase>,
    /// It is over, and the shard can go back to where it came from.
    pub can_return: bool,
}

/// Whether a move is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Moving {
    /// The copy goes on, or is to begin.
    Goes,
    /// It stands still.
    Paused,
    /// It was cancelled, and the shard may still be on its way back.
    Cancelled,
    /// It is over.
    Over,
}

/// A configuration, and what came of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigurationFact {
    /// Its number.
    pub number: u32,
    /// When it was decided.
    pub at: Time,
    /// Why.
    pub reason: String,
    /// What moves by it.
    pub moves: Vec<MoveFact>,
}

/// A store at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoreFact {
    /// Its name in the text.
    pub name: String,
    /// How its shards go to their new owners.
    pub way: Way,
    /// Its groups.
    pub groups: Vec<GroupFact>,
    /// Its machines.
    pub machines: Vec<MachineFact>,
    /// Its configurations, the newest first.
    pub configurations: Vec<ConfigurationFact>,
    /// Shards that nobody serves.
    pub dark: Vec<String>,
    /// Copies may take so many bytes a second.
    pub limit: Option<u64>,
    /// Why the controller leaves things as they are, if it decides by itself.
    pub reasons: Vec<String>,
}

/// A screen shows so many configurations.
const SHOWN: usize = 30;

fn shard(id: ShardId) -> String {
    alloc::format!("s{}", id.0)
}

/// A store as it stands.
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

/// The stores of the replicas that lead.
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

/// The keys that a group has locks on in a shard, which it may have given away.
fn locked(store: &Store, shard: ShardId, stand: Stand) -> Vec<String> {
    let data = match stand {
        Stand::Given => store.parcels().filter(|it| it.shard == shard).last().map(|it| &it.data),
        Stand::Served | Stand::Awaited => store.shard(shard).map(|it| &it.data),
    };
    data.iter().flat_map(|it| it.locks()).map(|it| String::from(it.key.text())).collect()
}

/// What all regions are like, as the leaders of their groups have them.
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
    // The way back of a shard that never left is no move.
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
