//! Builds view models from the current state of a run.

use super::fact::{
    CaptionFact, ClusterFact, CutFact, FLIGHTS_MAX, FlightFact, KeyFact, NodeFact, PathFact,
    PointFact, Role, Snapshot, Standing,
};
use super::run::Run;
use super::script::Script;
use crate::lab::{MapFact, Process};
use crate::scenario::ClusterSpec;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::machine::{Machine, WriteError};
use shardlab_base::text::direction::isolated;
use shardlab_base::{NodeId, Span, Time};
use shardlab_placement::Strategy;
use shardlab_sim::{Flight, Power, Side};

#[must_use]
pub fn snapshot(run: &Run, script: &Script) -> Snapshot {
    let (flights, flight_count) = flights(run);
    let parties = (0..).zip(run.built.iter());
    let maps = parties.map(|(party, built)| built.map(&run.world, &run.nodes, party));
    let maps: Vec<Option<MapFact>> = maps.collect();
    Snapshot {
        now: run.now(),
        clusters: (0..)
            .zip(script.scenario.stores())
            .map(|(at, spec)| cluster(run, at, spec, maps.get(at).and_then(Option::as_ref)))
            .collect(),
        nodes: nodes(run, &maps),
        flights,
        flight_count,
        streams: maps.into_iter().flatten().flat_map(|map| map.streams).collect(),
        cuts: cuts(run),
        caption: run
            .caption
            .as_ref()
            .map(|(at, text)| CaptionFact { at: *at, text: String::from(&**text) }),
    }
}

fn cluster(run: &Run, at: usize, spec: &ClusterSpec, map: Option<&MapFact>) -> ClusterFact {
    let vnodes = match &spec.head.strategy {
        Strategy::Ring { vnodes, .. } | Strategy::Bounded { vnodes, .. } => *vnodes,
        _ => 0,
    };
    let ledger = &run.measures.clusters()[at].common.ledger;
    let points = map.map_or(&[][..], |map| &map.points);
    let doing =
        map.and_then(|map| map.doing.clone().or_else(|| away(run, map.members.keys().copied())));
    ClusterFact {
        name: spec.name.clone(),
        strategy: String::from(spec.kind.capabilities().word(&spec.head)),
        vnodes,
        replicas: spec.head.replicas,
        epoch: map.map_or(0, |map| map.epoch),
        doing,
        keys: ledger.keys(),
        unavailable: ledger.unavailable(),
        lost: ledger.lost(),
        moved: ledger.moved(),
        moved_bytes: ledger.copied().bytes,
        points: points
            .iter()
            .map(|(position, node)| PointFact { position: *position, node: *node })
            .collect(),
        pieces: map.map_or_else(Vec::new, |map| map.pieces.clone()),
    }
}

fn away(run: &Run, nodes: impl Iterator<Item = NodeId>) -> Option<String> {
    let mut down = nodes.filter(|node| run.world.power(*node) != Power::Up);
    let name = |node| run.nodes.get(node).map_or("", |entry| &*entry.short);
    Some(match (down.next()?, down.count()) {
        (node, 0) if run.world.power(node) == Power::Paused => {
            format!("{} is paused", name(node))
        }
        (node, 0) => format!("{} is down", name(node)),
        (_, more) => format!("{} nodes are down", more + 1),
    })
}

fn nodes(run: &Run, maps: &[Option<MapFact>]) -> Vec<NodeFact> {
    let cost = |id: NodeId| run.world.load(id).map_or(0, |load| load.message.0);
    // The lowest per-message cost among each cluster's storage nodes.
    let mut least = alloc::vec![u64::MAX; run.built.len()];
    for (number, actor) in (0..).zip(run.nodes.all()) {
        if let (Role::Storage | Role::Replica, Some(least)) =
            (actor.role, least.get_mut(actor.cluster))
        {
            *least = cost(NodeId(number)).min(*least);
        }
    }
    (0..)
        .zip(run.nodes.all())
        .map(|(number, actor)| {
            let id = NodeId(number);
            let map = maps.get(actor.cluster).and_then(Option::as_ref);
            let member = map.and_then(|map| map.members.get(&id));
            let standing = match (actor.role, map) {
                // Without a placement map, every storage node is serving.
                (Role::Storage, None) => Standing::Serving,
                _ => member.map_or(Standing::Outside, |member| member.standing),
            };
            let holding = run.measures.clusters()[actor.cluster].common.ledger.holding(id);
            let peers = least.get(actor.cluster).copied().unwrap_or(u64::MAX);
            NodeFact {
                id,
                name: actor.name.to_string(),
                cluster: actor.cluster as u32,
                role: actor.role,
                power: run.world.power(id),
                standing,
                may_leave: member.is_some_and(|member| member.may_leave),
                weight: member.map_or(100, |member| member.weight),
                keys: holding.keys,
                bytes: holding.bytes,
                share: member.map_or(0, |member| member.share),
                clock_error: run.world.clock(id).error(run.now()),
                unsafe_writes: run.world.unsafe_writes(id) as u32,
                queue: run.world.load(id).map(|load| load.queue),
                busy: run.world.load(id).map_or(0, |load| share_of(load.worked, run.now())),
                ails: ails(run, id, cost(id), peers),
                slowed: run.world.network().slowness(id) != 100,
                signs: run.world.machine(id).map_or_else(Vec::new, |process| process.signs()),
                state: state(run, id),
            }
        })
        .collect()
}

/// Labels for a node's hardware faults. `cost` is its per-message cost and `peer_cost` the lowest
/// in its cluster.
fn ails(run: &Run, node: NodeId, cost: u64, peers: u64) -> Vec<String> {
    let over_peers = cost.saturating_mul(100).checked_div(peers).unwrap_or(0).max(100);
    let costly = (cost > 0 && peers == 0).then(|| format!("{} a message", Span(cost)));
    let disk = run.world.disk(node);
    let slow = u64::from(run.world.slowness(node)).saturating_mul(over_peers) / 100;
    let refused = run.world.refused(node).map(|why| match why {
        WriteError::Full => String::from("disk full"),
        WriteError::Failed => String::from("disk failed"),
    });
    let times = |slow: u64, words: &str| {
        (slow != 100).then(|| match slow % 100 {
            0 => format!("{words} {}×", slow / 100),
            rest => format!("{words} {}.{rest:02}×", slow / 100),
        })
    };
    let links = times(run.world.network().slowness(node).into(), "links slow");
    let slow = times(slow, "slow");
    let lies = disk.lie.is_some().then(|| String::from("disk lies"));
    let fails = (disk.fails > 0 && refused.is_none()).then(|| String::from("disk errors"));
    [refused, lies, fails, costly, slow, links].into_iter().flatten().collect()
}

/// `span` as a share of the elapsed time, in millionths.
fn share_of(span: Span, now: Time) -> u32 {
    (u128::from(span.0) * 1_000_000 / u128::from(now.0.max(1))).min(1_000_000) as u32
}

/// The machine's state as `(label, value)`, or its disk contents if it is down.
fn state(run: &Run, node: NodeId) -> Vec<(String, String)> {
    if let Some(machine) = run.world.machine(node) {
        return machine.rows(&run.nodes);
    }
    let Some(durable) = run.world.durable(node) else { return Vec::new() };
    let on_disk = run.world.config(node).and_then(|config| config.describe_disk(durable));
    let used = run.world.disk(node).size.map(|size| {
        let used = Process::disk_bytes(durable);
        (String::from("Its disk"), format!("{used} B of {size} B are taken"))
    });
    on_disk.map(|text| (String::from("On its disk"), text)).into_iter().chain(used).collect()
}

fn flights(run: &Run) -> (Vec<FlightFact>, u32) {
    let (flights, count) = soonest(run);
    let mut numbers: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    let flights = flights
        .into_iter()
        .map(|(flight, message)| {
            let number = numbers.entry((flight.from, flight.to)).or_default();
            *number += 1;
            FlightFact {
                seq: flight.sent,
                from: flight.from,
                to: flight.to,
                left: flight.left,
                due: flight.due,
                bytes: flight.bytes,
                kind: message.kind(),
                form: message.form(),
                text: isolated(message.text(&run.nodes)),
                number: *number,
            }
        })
        .collect();
    (flights, count)
}

/// The next `MAX_LISTED_MESSAGES` messages to arrive, and the total in flight.
fn soonest(run: &Run) -> (Vec<(Flight, &<Process as Machine>::Message)>, u32) {
    let all: Vec<_> = run.world.flights().collect();
    let places = all.iter().enumerate();
    let mut keys: Vec<(Time, u32, usize)> =
        places.map(|(place, (flight, _))| (flight.due, flight.sent, place)).collect();
    keys.sort();
    let soonest = keys.into_iter().take(FLIGHTS_MAX).map(|(.., place)| all[place]);
    (soonest.collect(), all.len() as u32)
}

/// Up to `MAX_LISTED_MESSAGES` in-flight messages, unordered and without payloads.
#[must_use]
pub fn paths(run: &Run) -> Vec<PathFact> {
    let path = |(flight, message): (Flight, &<Process as Machine>::Message)| PathFact {
        from: flight.from,
        to: flight.to,
        left: flight.left,
        due: flight.due,
        form: message.form(),
    };
    run.world.flights().take(FLIGHTS_MAX).map(path).collect()
}

fn cuts(run: &Run) -> Vec<CutFact> {
    let nodes = |side: &Side| match side {
        Side::These(nodes) => nodes.clone(),
        Side::AllBut(_) => Vec::new(),
    };
    let cuts = run.world.network().cuts().iter();
    cuts.map(|cut| CutFact {
        left: nodes(&cut.left),
        right: nodes(&cut.right),
        one_way: cut.one_way,
    })
    .collect()
}

/// Up to `limit` keys of a cluster, sampled evenly in ring order.
#[must_use]
pub fn keys(run: &Run, cluster: usize, most: usize) -> Vec<KeyFact> {
    let Some(measures) = run.measures.clusters().get(cluster) else { return Vec::new() };
    let sample = measures.common.ledger.sample(most).into_iter();
    sample
        .map(|(key, holders)| KeyFact {
            key: String::from(key.text()),
            position: key.position(),
            holders,
        })
        .collect()
}
