//! Formats the ring's messages, timers, requests and trace events for the timeline and the CLI.
//!
//! The runtime calls these functions through `Lab::FORMAT`. Milestones go to the timeline's
//! `Protocol` lane, and routine events to its `Network` lane. The [crate documentation](crate)
//! defines the terms.

use crate::system::map::{MigrationPhase, TableEdit, TopologyTask};
use crate::system::message::{Message, Request, RingEvent, Timer};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::client::display::format_rows;
use shardlab_runtime::lab::Trigger;

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        Message::Get { key, .. } => format!("{kind} {}", key.text()),
        Message::Scan { from, count, .. } => format!("{kind} {} {count}", from.text()),
        Message::ScanReply { rows, .. } => format_rows(rows),
        Message::Put { item, .. } => {
            format!("{kind} {} = {}", item.key.text(), item.value.format())
        }
        Message::Replicate { item, .. } => format!("{kind} {}", item.key.text()),
        Message::Response { found, .. } => match found {
            Some(item) => format!("{kind} {} = {}", item.key.text(), item.value.format()),
            None => format!("{kind} null"),
        },
        Message::Rejected { cluster_map, .. } => {
            format!("{kind}, current epoch {}", cluster_map.epoch)
        }
        Message::ClusterMap(cluster_map) => match &cluster_map.task {
            Some(task) => {
                format!(
                    "map epoch {}: {} ({})",
                    cluster_map.epoch,
                    task_text(task, nodes),
                    phase_text(cluster_map.phase)
                )
            }
            None => format!("map epoch {}", cluster_map.epoch),
        },
        Message::Batch { batch, request_id, .. } => {
            format!("batch {request_id}: {}", pluralize(batch.items.len(), "key"))
        }
        Message::BatchAck { request_id, .. } => format!("ack batch {request_id}"),
        Message::RequestTask { task, .. } => format!("request task: {}", task_text(task, nodes)),
        Message::HeartbeatAck { epoch, .. } => format!("{kind}, epoch {epoch}"),
        Message::Heartbeat { epoch, .. } | Message::ConfirmEpoch { epoch, .. } => {
            format!("{kind}, epoch {epoch}")
        }
        Message::Streamed { epoch } | Message::MapAdopted { epoch } => {
            format!("{kind}, epoch {epoch}")
        }
        Message::Offer { keys, .. } => format!("offer of {}", pluralize(keys.len(), "key")),
        Message::OfferReply { missing, .. } if missing.is_empty() => {
            String::from("no offered keys missing")
        }
        Message::OfferReply { missing, .. } => {
            format!("{} of the offered keys missing", missing.len())
        }
        Message::ReplicateAck { .. }
        | Message::EpochConfirmed { .. }
        | Message::Hello(_)
        | Message::GetClusterMap => String::from(kind),
    }
}

fn phase_text(phase: MigrationPhase) -> &'static str {
    match phase {
        MigrationPhase::Idle => "idle",
        MigrationPhase::Streaming => "streaming",
        MigrationPhase::Draining => "active, draining",
        MigrationPhase::Settled => "settled",
    }
}

/// Formats a weight, which is in hundredths, as a decimal such as `1.50`.
fn weight_text(weight: u32) -> String {
    format!("{}.{:02}", weight / 100, weight % 100)
}

#[must_use]
pub fn task_text(task: &TopologyTask, nodes: &NodeTable) -> String {
    match task {
        TopologyTask::Join { node, .. } => format!("{} joins", nodes.name(*node)),
        TopologyTask::Leave(node) => format!("{} leaves", nodes.name(*node)),
        TopologyTask::Weight { node, weight } => {
            format!("{} is reweighted to {}", nodes.name(*node), weight_text(*weight))
        }
        TopologyTask::RemoveFailed(node) => format!("{} is replaced", nodes.name(*node)),
        TopologyTask::CatchUp => String::from("nodes catch up"),
        TopologyTask::Edit(edit) => edit_text(edit, nodes),
        TopologyTask::Group(changes) => {
            let texts: Vec<String> =
                changes.iter().map(|change| task_text(change, nodes)).collect();
            texts.join(", ")
        }
    }
}

fn edit_text(edit: &TableEdit, nodes: &NodeTable) -> String {
    match edit {
        TableEdit::Split(key) => format!("split at {key}"),
        TableEdit::Merge(key) => format!("merge at {key}"),
        TableEdit::Assign { key, node } => format!("move {key} to {}", nodes.name(*node)),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Heartbeat => "heartbeat interval",
        Timer::Hello => "registration retry",
        Timer::Retransmit => "retransmission timeout",
        Timer::NextOp => "next operation",
        Timer::Timeout(_) => "request timeout",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Get(key) => format!("get {}", key.text()),
        Request::Scan { from, count } => format!("scan {} {count}", from.text()),
        Request::Put(key, value) => format!("put {} {}", key.text(), value.format()),
        Request::SetWorkload(Some(_)) => String::from("start workload"),
        Request::SetWorkload(None) => String::from("stop workload"),
        Request::ChangeTopology(TopologyTask::Leave(_)) => String::from("queue node removal"),
        Request::ChangeTopology(_) => String::from("queue topology change"),
        Request::Leave => String::from("leave"),
        Request::Weight(weight) => format!("set weight to {}", weight_text(*weight)),
        Request::Edit(TableEdit::Split(key)) => format!("split at {key}"),
        Request::Edit(TableEdit::Merge(key)) => format!("merge at {key}"),
        Request::Edit(TableEdit::Assign { key, .. }) => format!("move {key}"),
    }
}

#[must_use]
pub fn event(event: &RingEvent, nodes: &NodeTable) -> EventDescription {
    let name = |node: NodeId| nodes.name(node);
    let (lane, kind, text) = match event {
        RingEvent::Stored(item) => {
            (TimelineLane::Network, "stored", format!("stored {}", item.key.text()))
        }
        RingEvent::BatchStored(batch) => {
            let from = name(batch.from);
            (
                TimelineLane::Network,
                "received",
                format!("received {} from {from}", pluralize(batch.items.len(), "key")),
            )
        }
        RingEvent::StreamStarted { to, keys, bytes } => (
            TimelineLane::Protocol,
            "streaming",
            format!("streams {} ({} kB) to {}", pluralize(*keys, "key"), bytes / 1_000, name(*to)),
        ),
        RingEvent::KeysDropped(keys) => (
            TimelineLane::Network,
            "dropped",
            format!("dropped {} now owned by other nodes", pluralize(keys.len(), "key")),
        ),
        RingEvent::TaskStarted(task) => {
            (TimelineLane::Protocol, "started", format!("started: {}", task_text(task, nodes)))
        }
        RingEvent::TaskBlocked { task, blockers } => {
            let names: Vec<String> = blockers.iter().map(|node| name(*node)).collect();
            let (task, names) = (task_text(task, nodes), names.join(", "));
            let blockers = if names.is_empty() { names } else { format!(" by {names}") };
            (TimelineLane::Protocol, "blocked", format!("blocked{blockers}: {task}"))
        }
        RingEvent::TaskCompleted(task) => {
            let text = match task {
                TopologyTask::Join { node, .. } => format!("{} has joined", name(*node)),
                TopologyTask::Leave(node) => format!("{} has left", name(*node)),
                TopologyTask::Weight { node, .. } => format!("{} has its new weight", name(*node)),
                TopologyTask::RemoveFailed(node) => {
                    format!("the replicas of {} are rebuilt", name(*node))
                }
                TopologyTask::CatchUp => String::from("recovered nodes have caught up"),
                TopologyTask::Edit(_) | TopologyTask::Group(_) => {
                    format!("done: {}", task_text(task, nodes))
                }
            };
            (TimelineLane::Protocol, "done", text)
        }
        RingEvent::Suspected(node) => (
            TimelineLane::Protocol,
            "suspected",
            format!("{} is suspected: heartbeats timed out", name(*node)),
        ),
        RingEvent::Recovered(node) => {
            (TimelineLane::Protocol, "recovered", format!("{} is responding again", name(*node)))
        }
        RingEvent::ClusterMapLost => (
            TimelineLane::Protocol,
            "map-lost",
            String::from("cannot start: its disk held the only authoritative cluster map"),
        ),
    };
    EventDescription::new(lane, kind, text)
}

/// The keyword and node by which a scenario line such as `when n5 joined …` matches the event.
#[must_use]
pub fn trigger(event: &RingEvent, emitter: NodeId) -> Option<Trigger> {
    Some(match event {
        RingEvent::TaskCompleted(task) => match task {
            TopologyTask::Join { node, .. } => Trigger::new("joined", *node),
            TopologyTask::Leave(node) => Trigger::new("left", *node),
            TopologyTask::Weight { node, .. } => Trigger::new("weighted", *node),
            TopologyTask::RemoveFailed(node) => Trigger::new("replaced", *node),
            TopologyTask::CatchUp => Trigger::new("repaired", emitter),
            TopologyTask::Edit(_) => Trigger::new("edited", emitter),
            TopologyTask::Group(_) => return None,
        },
        RingEvent::TaskStarted(TopologyTask::Join { node, .. }) => Trigger::new("joining", *node),
        RingEvent::TaskStarted(TopologyTask::Leave(node)) => Trigger::new("leaving", *node),
        RingEvent::StreamStarted { .. } => Trigger::new("streaming", emitter),
        RingEvent::Suspected(node) => Trigger::new("suspected", *node),
        RingEvent::Recovered(node) => Trigger::new("reachable", *node),
        RingEvent::TaskBlocked { task, .. } => {
            Trigger::new("deferred", task.node().unwrap_or(emitter))
        }
        RingEvent::TaskStarted(
            TopologyTask::Weight { .. }
            | TopologyTask::RemoveFailed(_)
            | TopologyTask::CatchUp
            | TopologyTask::Edit(_)
            | TopologyTask::Group(_),
        )
        | RingEvent::Stored(_)
        | RingEvent::BatchStored(_)
        | RingEvent::ClusterMapLost
        | RingEvent::KeysDropped(_) => return None,
    })
}

/// Whether the playback timeline shows a labelled marker for the event (`Plain`) or none.
#[must_use]
pub fn marker(event: &RingEvent) -> TimelineMarker {
    match event {
        RingEvent::TaskCompleted(_)
        | RingEvent::TaskStarted(TopologyTask::Join { .. } | TopologyTask::Leave(_))
        | RingEvent::Suspected(_)
        | RingEvent::Recovered(_)
        | RingEvent::ClusterMapLost
        | RingEvent::TaskBlocked { .. } => TimelineMarker::Plain,
        RingEvent::TaskStarted(
            TopologyTask::Weight { .. }
            | TopologyTask::RemoveFailed(_)
            | TopologyTask::CatchUp
            | TopologyTask::Edit(_)
            | TopologyTask::Group(_),
        )
        | RingEvent::StreamStarted { .. }
        | RingEvent::Stored(_)
        | RingEvent::BatchStored(_)
        | RingEvent::KeysDropped(_) => TimelineMarker::Hidden,
    }
}
