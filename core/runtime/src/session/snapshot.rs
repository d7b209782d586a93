//! Builds the [`Snapshot`] from which the page draws a run's clusters, nodes and messages.
//!
//! A snapshot combines three sources. The simulator, `run.world`, knows the nodes' hardware and the
//! messages in flight. Each cluster's replica ledger knows which nodes hold each key. A lab that
//! assigns keys to nodes adds a [`PlacementView`], with its members and the transfers between them.

use super::build::DEFAULT_WEIGHT;
use super::hardware_fault::HardwareFault;
use super::run::Run;
use super::script::Script;
use super::view_model::{
    CaptionView, ClusterSnapshot, InFlightMessageView, MAX_LISTED_MESSAGES, MemberStatus,
    NetworkPartitionView, NodeSnapshot, Role, Snapshot,
};
use crate::lab::{Field, PlacementView, Process};
use crate::scenario::ClusterSpec;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::machine::{Machine, WriteError};
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::Strategy;
use shardlab_sim::{NodeSelector, PowerState};

/// The slowdown factor, in hundredths, of a node or link that runs at normal speed.
const NO_SLOWDOWN: u64 = 100;

#[must_use]
pub fn snapshot(run: &Run, script: &Script) -> Snapshot {
    let clusters = (0..).zip(run.clusters.iter());
    let placements =
        clusters.map(|(index, state)| state.placement_view(&run.world, &run.nodes, index));
    let placements: Vec<Option<PlacementView>> = placements.collect();
    Snapshot {
        now: run.now(),
        // Clusters that hold keys come first in the scenario, so `index` is the cluster's index.
        clusters: (0..)
            .zip(script.scenario.key_holding_clusters())
            .map(|(index, spec)| {
                cluster_snapshot(run, index, spec, placements.get(index).and_then(Option::as_ref))
            })
            .collect(),
        nodes: node_snapshots(run, &placements),
        in_flight: in_flight_views(run),
        in_flight_count: run.world.in_flight().count() as u32,
        streams: placements.into_iter().flatten().flat_map(|placement| placement.streams).collect(),
        partitions: partitions(run),
        caption: run
            .caption
            .as_ref()
            .map(|caption| CaptionView { at: caption.at, text: String::from(&*caption.text) }),
    }
}

fn cluster_snapshot(
    run: &Run,
    index: usize,
    spec: &ClusterSpec,
    placement: Option<&PlacementView>,
) -> ClusterSnapshot {
    let vnodes = match &spec.common.strategy {
        Strategy::Ring { vnodes, .. } | Strategy::Bounded { vnodes, .. } => *vnodes,
        _ => 0,
    };
    let ledger = &run.metrics.clusters()[index].common.ledger;
    let activity = placement.and_then(|placement| {
        let down_members = || describe_down_nodes(run, placement.members.keys().copied());
        placement.change_description.clone().or_else(down_members)
    });
    ClusterSnapshot {
        name: spec.name.clone(),
        strategy: String::from(spec.keyword()),
        vnodes,
        replicas: spec.common.replicas,
        epoch: placement.map_or(0, |placement| placement.epoch),
        activity,
        live_keys: ledger.live_key_count(),
        unavailable_keys: ledger.unavailable(),
        lost_keys: ledger.lost(),
        moved_keys: ledger.moved(),
        moved_bytes: ledger.total_transferred().bytes,
    }
}

/// Names the one node that is not running, or counts several. Returns `None` if all are up.
fn describe_down_nodes(run: &Run, nodes: impl Iterator<Item = NodeId>) -> Option<String> {
    let mut down = nodes.filter(|node| run.world.power(*node) != PowerState::Up);
    let name = |node| run.nodes.get(node).map_or("", |entry| &*entry.short_name);
    let first = down.next()?;
    let down_count = 1 + down.count();
    Some(if down_count > 1 {
        format!("{down_count} nodes are down")
    } else if run.world.power(first) == PowerState::Paused {
        format!("{} is paused", name(first))
    } else {
        format!("{} is down", name(first))
    })
}

/// The node's CPU time per message; zero if processing is not simulated.
fn message_cpu_micros(run: &Run, node: NodeId) -> u64 {
    run.world.cpu_load(node).map_or(0, |load| load.per_message.0)
}

/// For each cluster, the lowest CPU time per message of a node that holds data. A cluster without
/// such nodes gets `u64::MAX`, so that none of its nodes looks slow.
fn fastest_message_costs(run: &Run) -> Vec<u64> {
    let mut costs = alloc::vec![u64::MAX; run.clusters.len()];
    for (number, entry) in (0..).zip(run.nodes.all()) {
        if matches!(entry.role, Role::Storage | Role::Replica)
            && let Some(fastest) = costs.get_mut(entry.cluster)
        {
            *fastest = message_cpu_micros(run, NodeId(number)).min(*fastest);
        }
    }
    costs
}

/// `placements` is indexed by cluster.
fn node_snapshots(run: &Run, placements: &[Option<PlacementView>]) -> Vec<NodeSnapshot> {
    let fastest_costs = fastest_message_costs(run);
    (0..)
        .zip(run.nodes.all())
        .map(|(number, entry)| {
            let id = NodeId(number);
            let placement = placements.get(entry.cluster).and_then(Option::as_ref);
            let member = placement.and_then(|placement| placement.members.get(&id));
            let status = match (entry.role, placement) {
                // Without a placement map, every storage node is serving.
                (Role::Storage, None) => MemberStatus::Serving,
                _ => member.map_or(MemberStatus::NonMember, |member| member.status),
            };
            let usage = run.metrics.clusters()[entry.cluster].common.ledger.usage(id);
            let fastest_peer_cost = fastest_costs.get(entry.cluster).copied().unwrap_or(u64::MAX);
            NodeSnapshot {
                id,
                name: entry.name.to_string(),
                cluster: entry.cluster as u32,
                role: entry.role,
                power: run.world.power(id),
                member_status: status,
                may_leave: member.is_some_and(|member| member.may_leave),
                weight: member.map_or(DEFAULT_WEIGHT, |member| member.weight),
                keys: usage.keys,
                bytes: usage.bytes,
                // The node's share of the key space, in millionths.
                key_space_ppm: member.map_or(0, |member| member.key_space_ppm),
                clock_error_micros: run.world.clock(id).wall_error_micros(run.now()),
                unsynced_writes: run.world.non_durable_writes(id) as u32,
                cpu_queue_len: run.world.cpu_load(id).map(|load| load.queue_len),
                utilization: run
                    .world
                    .cpu_load(id)
                    .map_or(0, |load| utilization(load.busy_time, run.now().since(Time::ZERO))),
                recent_utilization: run.recent_utilization(entry.cluster, id),
                faults: hardware_faults(run, id, message_cpu_micros(run, id), fastest_peer_cost),
                cpu_slowdown_percent: run.world.slowdown_percent(id),
                has_slow_links: u64::from(run.world.network().slowdown_percent(id)) != NO_SLOWDOWN,
                is_leader: run
                    .world
                    .machine(id)
                    .is_some_and(|process| process.leader_rank().is_some()),
                client_trouble: run.client_trouble.of(id, run.now()),
                state: node_state_fields(run, id),
            }
        })
        .collect()
}

/// A node's hardware faults. `cost` is its CPU time per message in microseconds, and
/// `fastest_peer_cost` the lowest in its cluster.
fn hardware_faults(
    run: &Run,
    node: NodeId,
    cost: u64,
    fastest_peer_cost: u64,
) -> Vec<HardwareFault> {
    // A higher cost than the fastest peer's is shown as a slowdown factor, in hundredths. If that
    // peer's cost is zero, there is no ratio, so the cost itself is shown.
    let relative_cost =
        cost.saturating_mul(100).checked_div(fastest_peer_cost).unwrap_or(0).max(NO_SLOWDOWN);
    let message_cost =
        (cost > 0 && fastest_peer_cost == 0).then_some(HardwareFault::MessageCost(Duration(cost)));
    let disk = run.world.disk(node);
    // The factors multiply: twice the cost under an injected slowdown of 300 % gives `slow 6×`.
    let cpu_slowdown =
        u64::from(run.world.slowdown_percent(node)).saturating_mul(relative_cost) / 100;
    let write_error = run.world.last_write_error(node).map(|error| match error {
        WriteError::Full => HardwareFault::DiskFull,
        WriteError::Failed => HardwareFault::DiskFailed,
    });
    let link_slowdown = u64::from(run.world.network().slowdown_percent(node));
    [
        write_error,
        disk.durability_lag.is_some().then_some(HardwareFault::LyingFsync),
        (disk.failure_ppm > 0 && write_error.is_none()).then_some(HardwareFault::DiskErrors),
        message_cost,
        (cpu_slowdown != NO_SLOWDOWN).then_some(HardwareFault::SlowCpu { percent: cpu_slowdown }),
        (link_slowdown != NO_SLOWDOWN)
            .then_some(HardwareFault::SlowLinks { percent: link_slowdown }),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// `busy_time` as a share of the elapsed time, in millionths.
pub(super) fn utilization(busy_time: Duration, elapsed: Duration) -> u32 {
    (u128::from(busy_time.0) * 1_000_000 / u128::from(elapsed.0.max(1))).min(1_000_000) as u32
}

/// The fields that the inspector shows: the node's state, or its disk contents if it is down.
fn node_state_fields(run: &Run, node: NodeId) -> Vec<Field> {
    if let Some(machine) = run.world.machine(node) {
        return machine.state_fields(&run.nodes);
    }
    let Some(durable) = run.world.durable(node) else { return Vec::new() };
    let on_disk = run.world.config(node).and_then(|config| config.describe_disk(durable));
    let used = run.world.disk(node).capacity.map(|size| {
        let used = Process::disk_bytes(durable);
        Field::new("Disk usage", format!("{used} B of {size} B"))
    });
    on_disk.map(|text| Field::new("On disk", text)).into_iter().chain(used).collect()
}

/// The next `MAX_LISTED_MESSAGES` messages to arrive, in order of arrival.
fn in_flight_views(run: &Run) -> Vec<InFlightMessageView> {
    let in_flight: Vec<_> = run.world.in_flight().collect();
    let indexed = in_flight.iter().enumerate();
    let mut arrival_order: Vec<(Time, u32, usize)> =
        indexed.map(|(index, envelope)| (envelope.due, envelope.send_seq, index)).collect();
    arrival_order.sort();
    let mut counts_by_link: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    let mut views = Vec::new();
    for (.., index) in arrival_order.into_iter().take(MAX_LISTED_MESSAGES) {
        let envelope = &in_flight[index];
        let message = envelope.message;
        let position_on_link = counts_by_link.entry((envelope.from, envelope.to)).or_default();
        *position_on_link += 1;
        views.push(InFlightMessageView {
            seq: envelope.send_seq,
            from: envelope.from,
            to: envelope.to,
            sent_at: envelope.sent_at,
            due: envelope.due,
            bytes: envelope.bytes,
            kind: isolate_rtl(message.kind().into()),
            class: message.class(),
            text: isolate_rtl(message.text(&run.nodes)),
            arrival_rank: *position_on_link,
        });
    }
    views
}

fn partitions(run: &Run) -> Vec<NetworkPartitionView> {
    let nodes = |side: &NodeSelector| match side {
        NodeSelector::Only(nodes) => nodes.clone(),
        // In the view, an empty side stands for all nodes that are not on the other side.
        NodeSelector::AllExcept(_) => Vec::new(),
    };
    let partitions = run.world.network().partitions().iter();
    partitions
        .map(|partition| NetworkPartitionView {
            left: nodes(&partition.left),
            right: nodes(&partition.right),
            one_way: partition.one_way,
        })
        .collect()
}
