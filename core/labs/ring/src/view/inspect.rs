//! Builds the view models that the page and the CLI show for a ring cluster.
//!
//! These are the rows of the node inspector, the picture of the placement with its running streams,
//! and the reason why a command has not taken effect. A `CommandGoal` is the intended result of
//! such a command. The [crate documentation](crate) defines the other terms.

use super::display::task_text;
use crate::language::build::RingCluster;
use crate::system::controller::Controller;
use crate::system::machine::{Config, Durable};
use crate::system::map::{Member, OwnershipMap, TableEdit};
use crate::system::storage::Storage;
use crate::{ClusterMap, MigrationPhase, Process, RingMemberStatus, TopologyTask};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable};
use shardlab_runtime::lab::{
    ClusterView, CommandGoal, Field, MemberStatus, MemberView, PlacementView, StreamView,
};

/// Describes the topology change in progress according to `cluster_map`.
#[must_use]
pub fn describe_topology_change(cluster_map: &ClusterMap, nodes: &NodeTable) -> String {
    running_task(cluster_map).map_or_else(|| String::from("steady"), |task| task_text(task, nodes))
}

/// The task for which keys are being moved, if any.
fn running_task(cluster_map: &ClusterMap) -> Option<&TopologyTask> {
    let is_moving_keys =
        matches!(cluster_map.phase, MigrationPhase::Streaming | MigrationPhase::Draining);
    if is_moving_keys { cluster_map.task.as_ref() } else { None }
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_rows(process: &Process, nodes: &NodeTable) -> Vec<Field> {
    match process {
        Process::Storage(storage) => storage_rows(storage, nodes),
        Process::Controller(controller) => controller_rows(controller, nodes),
        Process::Client(client) => Vec::from([
            Field::new("Cluster map", format!("epoch {}", client.router().cluster_map().epoch)),
            Field::new("In flight", pluralize(client.pending_batch_count(), "request")),
        ]),
    }
}

fn storage_rows(storage: &Storage, nodes: &NodeTable) -> Vec<Field> {
    let cluster_map = storage.cluster_map();
    let mut rows = Vec::from([
        Field::new("Cluster map", format!("epoch {}", cluster_map.epoch)),
        Field::new("Topology", describe_topology_change(cluster_map, nodes)),
        Field::new("Stored", pluralize(storage.key_count(), "key")),
        Field::new("Pending writes", storage.pending_writes().to_string()),
    ]);
    for progress in storage.stream_progress() {
        let acked = pluralize(progress.acked_keys, "key");
        let text = format!("{acked} acknowledged, {} unsent", progress.unsent_keys);
        rows.push(Field::new(format!("Stream to {}", nodes.name(progress.to)), text));
    }
    rows
}

fn controller_rows(controller: &Controller, nodes: &NodeTable) -> Vec<Field> {
    let cluster_map = controller.cluster_map();
    let members = cluster_map.ownership.members().iter();
    let suspects = members.filter(|member| member.status == RingMemberStatus::Suspected);
    let mut rows = Vec::from([
        Field::new("Map epoch", cluster_map.epoch.to_string()),
        Field::new("Topology", describe_topology_change(cluster_map, nodes)),
        Field::new("Waiting for", names_or_none(controller.pending_nodes().iter().copied(), nodes)),
        Field::new("Suspected", names_or_none(suspects.map(|member| member.node), nodes)),
    ]);
    let describe = |task: &TopologyTask| match controller.blockers_of(task) {
        Some([]) => format!("{} (no node would remain)", task_text(task, nodes)),
        Some(blockers) => {
            let blockers = names_or_none(blockers.iter().copied(), nodes);
            format!("{} (blocked by {blockers})", task_text(task, nodes))
        }
        None => task_text(task, nodes),
    };
    let queued: Vec<String> =
        controller.queued_tasks().flat_map(TopologyTask::changes).map(describe).collect();
    if !queued.is_empty() {
        rows.push(Field::new("Queued tasks", queued.join(", ")));
    }
    rows
}

fn names_or_none(ids: impl Iterator<Item = NodeId>, nodes: &NodeTable) -> String {
    let names: Vec<String> = ids.map(|node| nodes.name(node)).collect();
    if names.is_empty() { String::from("none") } else { names.join(", ") }
}

/// Summarizes the disk of a node that is down.
#[must_use]
pub fn disk_summary(_: &Config, durable: &Durable) -> Option<String> {
    Some(pluralize(durable.disk.items.len(), "key"))
}

/// The controller's map. If the controller is down, this is the map on its disk, or the initial one
/// from `state` if it has stored none.
#[must_use]
pub fn current_cluster_map<'w>(
    cluster: ClusterView<'w, Process>,
    state: &'w RingCluster,
) -> Option<&'w ClusterMap> {
    if let Some(Process::Controller(controller)) = cluster.machine(state.controller) {
        return Some(controller.cluster_map());
    }
    let persistent = cluster.durable(state.controller)?.controller_state.as_ref();
    Some(persistent.map_or(&*state.cluster_map, |persistent| &*persistent.cluster_map))
}

/// The placement as the page draws it, according to the controller's map.
#[must_use]
pub fn placement_view(
    cluster: ClusterView<'_, Process>,
    state: &RingCluster,
) -> Option<PlacementView> {
    let cluster_map = current_cluster_map(cluster, state)?;
    Some(PlacementView {
        epoch: cluster_map.epoch,
        change_description: running_task(cluster_map)
            .map(|task| task_text(task, cluster.node_table())),
        members: members(cluster_map),
        streams: streams(cluster),
    })
}

/// Why a command has not taken effect. Returns `None` if it has, and also if that cannot be told:
/// when the controller's map is unavailable, or when a later edit may have undone this one.
#[must_use]
pub fn pending_reason(
    cluster: ClusterView<'_, Process>,
    state: &RingCluster,
    goal: &CommandGoal,
) -> Option<String> {
    let cluster_map = current_cluster_map(cluster, state)?;
    if !is_pending(goal, &cluster_map.ownership) {
        return None;
    }
    let matches_goal = |task: &TopologyTask| achieves(task, goal);
    let Some(Process::Controller(controller)) = cluster.machine(state.controller) else {
        return Some(String::from("the controller is down"));
    };
    if cluster_map.changes().iter().any(matches_goal) {
        return Some(String::from("the change is in progress"));
    }
    let Some(task) = controller.queued_tasks().find(|task| task.changes().iter().any(matches_goal))
    else {
        // No task matches. An edit may have run and been undone by a later one, so it is not
        // reported. A membership change is assumed not to have reached the controller.
        return table_edit_for_goal(goal)
            .is_none()
            .then(|| String::from("the controller has not received the request"));
    };
    let is_leaving = |member: &Member| task.changes().contains(&TopologyTask::Leave(member.node));
    if cluster_map.ownership.members().iter().all(is_leaving) {
        return Some(String::from("no node would remain to hold the keys"));
    }
    let change = task.changes().iter().find(|change| matches_goal(change))?;
    let blockers = controller.blockers_of(change).unwrap_or_default();
    let blockers: Vec<String> =
        blockers.iter().map(|node| cluster.node_table().name(*node)).collect();
    if blockers.is_empty() {
        return Some(String::from("the change is queued"));
    }
    Some(format!("the change is blocked by {}", blockers.join(", ")))
}

/// Whether `ownership` does not yet reflect `goal`.
fn is_pending(goal: &CommandGoal, ownership: &OwnershipMap) -> bool {
    match goal {
        CommandGoal::Join(node) => ownership.member(*node).is_none(),
        CommandGoal::Leave(node) => ownership.member(*node).is_some(),
        CommandGoal::Weight { node, weight } => {
            ownership.member(*node).is_some_and(|member| member.weight != *weight)
        }
        CommandGoal::Split(_) | CommandGoal::Merge(_) | CommandGoal::Move { .. } => {
            // An edit is pending as long as applying it would still change the table.
            table_edit_for_goal(goal).is_some_and(|edit| ownership.edited(&edit).is_some())
        }
        // `Lab` wraps the commands that are specific to other kinds of cluster.
        CommandGoal::Lab(_) => false,
    }
}

fn achieves(task: &TopologyTask, goal: &CommandGoal) -> bool {
    match (task, goal) {
        (TopologyTask::Join { node, .. }, CommandGoal::Join(other))
        | (TopologyTask::Leave(node), CommandGoal::Leave(other)) => node == other,
        (
            TopologyTask::Weight { node, weight },
            CommandGoal::Weight { node: other, weight: goal_weight },
        ) => node == other && weight == goal_weight,
        (TopologyTask::Edit(edit), _) => table_edit_for_goal(goal).as_ref() == Some(edit),
        _ => false,
    }
}

fn table_edit_for_goal(goal: &CommandGoal) -> Option<TableEdit> {
    Some(match goal {
        CommandGoal::Split(key) => TableEdit::Split(key.clone()),
        CommandGoal::Merge(key) => TableEdit::Merge(key.clone()),
        CommandGoal::Move { key, to: node } => TableEdit::Assign { key: key.clone(), node: *node },
        CommandGoal::Join(_)
        | CommandGoal::Leave(_)
        | CommandGoal::Weight { .. }
        | CommandGoal::Lab(_) => return None,
    })
}

/// Current members, plus the joining nodes.
fn members(cluster_map: &ClusterMap) -> BTreeMap<NodeId, MemberView> {
    let nodes: Vec<NodeId> =
        cluster_map.ownership.members().iter().map(|member| member.node).collect();
    // Each member's share of the key space, in parts per million.
    let shares = cluster_map.ownership.placement().shares_ppm(&nodes);
    let mut members = BTreeMap::new();
    for (member, key_space_ppm) in cluster_map.ownership.members().iter().zip(shares) {
        let status = member_status(cluster_map, member.node);
        let view = MemberView { status, may_leave: true, weight: member.weight, key_space_ppm };
        members.insert(member.node, view);
    }
    for change in cluster_map.changes() {
        if let TopologyTask::Join { node, weight } = *change {
            let status = member_status(cluster_map, node);
            let member = MemberView { status, may_leave: false, weight, key_space_ppm: 0 };
            members.entry(node).or_insert(member);
        }
    }
    members
}

fn member_status(cluster_map: &ClusterMap, node: NodeId) -> MemberStatus {
    let change = cluster_map.changes().iter().find(|change| change.node() == Some(node));
    match (cluster_map.phase, change) {
        (MigrationPhase::Streaming, Some(TopologyTask::Join { .. })) => MemberStatus::Joining,
        (MigrationPhase::Streaming | MigrationPhase::Draining, Some(TopologyTask::Leave(_))) => {
            MemberStatus::Leaving
        }
        _ => match cluster_map.ownership.member(node).map(|member| member.status) {
            Some(RingMemberStatus::Serving) => MemberStatus::Serving,
            Some(RingMemberStatus::CatchingUp) => MemberStatus::Behind,
            Some(RingMemberStatus::Suspected) => MemberStatus::Suspected,
            None => MemberStatus::NonMember,
        },
    }
}

/// The key transfers in progress between nodes, with their mean rates in bytes per second.
fn streams(cluster: ClusterView<'_, Process>) -> Vec<StreamView> {
    let mut streams = Vec::new();
    for from in cluster.nodes() {
        let Some(Process::Storage(storage)) = cluster.machine(from) else { continue };
        let now = cluster.clock(from);
        for progress in storage.stream_progress() {
            let elapsed_micros = now.since(progress.started_at).0.max(1);
            let bytes_per_second = u128::from(progress.acked_bytes)
                * u128::from(Duration::seconds(1).0)
                / u128::from(elapsed_micros);
            streams.push(StreamView {
                from,
                to: progress.to,
                keys: progress.acked_keys,
                bytes: progress.acked_bytes,
                unsent_keys: progress.unsent_keys,
                bytes_per_second: bytes_per_second as u64,
            });
        }
    }
    // Hide finished streams: those with no unsent keys and no batch of keys in flight.
    streams.retain(|stream| {
        stream.unsent_keys > 0
            || cluster
                .in_flight(stream.from, stream.to)
                .any(|message| message.kind() == crate::system::message::BATCH_KIND)
    });
    streams
}
