//! Formats this lab's messages, timers and trace events for the timeline. Those that all sharded
//! labs have in common are passed on to `shardlab_sharding::display`.
//!
//! Milestones go to the timeline's `Protocol` lane. Routine events go to its `Network` lane, even
//! if they involve no message. The [crate documentation](crate) defines the terms.

use crate::system::app::{KvOutput, KvService};
use crate::system::chunk::{CopyCursor, KvBatch};
use crate::system::message::{Message, Request, ShardEvent, ShardingMessage, Timer};
use crate::system::region::placement_driver::LeaderTransfer;
use crate::system::region::plan::HoldReason;
use crate::system::store::SnapshotRead;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::client::display::{format_operation, format_outcome};
use shardlab_runtime::lab::Trigger;
use shardlab_sharding::display as shared;
use shardlab_sharding::display::{controller_command, group_name, move_cause};

/// Explains why the planner takes no action.
#[must_use]
pub fn describe_hold_reason(reason: &HoldReason) -> String {
    match reason {
        HoldReason::Unsplittable(shard, cause) => {
            format!("s{} is hot but cannot be split: {}", shard.0, cause.message())
        }
        HoldReason::MergeBlocked(cause) => {
            format!("adjacent small ranges are not merged: {}", cause.message())
        }
        HoldReason::NodeBalance { is_balanced: true } => {
            String::from("no moves needed: nodes are balanced")
        }
        HoldReason::NodeBalance { is_balanced: false } => {
            String::from("nodes are imbalanced, but no leader transfer or replica move would help")
        }
        HoldReason::DrainBlocked(id) => format!(
            "a replica of {} remains on a drained node: no replacement node is available",
            group_name(*id)
        ),
        HoldReason::Balanced => String::from("no moves needed: groups are balanced"),
        HoldReason::NoImprovement => {
            String::from("groups are imbalanced, but no shard move would help")
        }
    }
}

fn format_snapshot_read(read: &SnapshotRead) -> String {
    match &read.outcome {
        Outcome::Refused => {
            format!(
                "snapshot too old, versions before {} were garbage-collected",
                read.horizon.to_duration()
            )
        }
        outcome => format_outcome(outcome),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Execute(operation) => format_operation(operation),
        Request::SnapshotRead(operation, staleness) => {
            format!("{} as of {staleness} ago", format_operation(operation))
        }
        Request::SetWorkload(Some(_)) => String::from("start workload"),
        Request::SetWorkload(None) => String::from("stop workload"),
        Request::Controller { command, .. } => controller_command(command),
    }
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Sharding(ShardingMessage::Chunk(chunk)) if chunk.batch.is_dual_write => {
            let keys = chunk.batch.items.iter().map(|item| item.key.text().into());
            let keys: Vec<String> = keys.collect();
            format!(
                "dual write of {} in s{} to {}",
                keys.join(" "),
                chunk.shard.0,
                group_name(chunk.to)
            )
        }
        Message::Sharding(message) => shared::message(message, nodes),
        Message::Request(id, request) => match request.timestamp {
            Some(timestamp) => {
                format!(
                    "{}: {} as of {}",
                    group_name(*id),
                    format_operation(&request.operation),
                    timestamp.to_duration()
                )
            }
            None => format!("{}: {}", group_name(*id), format_operation(&request.operation)),
        },
        Message::Forward(forwarded) => {
            format!(
                "{}, for {}: {}",
                group_name(forwarded.group),
                nodes.name(forwarded.client),
                format_operation(&forwarded.request.operation)
            )
        }
        Message::Response { outcome, .. } => format_outcome(outcome),
        Message::NotLeader { group: id, leader, .. } => match leader {
            Some(leader) => format!("{} leads {}", nodes.name(*leader), group_name(*id)),
            None => format!("not the leader of {}", group_name(*id)),
        },
        Message::NotServed { epoch, .. } => {
            format!("shard not served here in configuration {epoch}")
        }
        Message::DualWriteAck { shard, version, .. } => {
            format!("dual write committed: version {version} of s{}", shard.0)
        }
        Message::Fetch { shard, key, .. } => format!("fetch {} from s{}", key.text(), shard.0),
        Message::TransferLeader { group, .. } => {
            format!("transfer leadership of {}", group_name(*group))
        }
        Message::GetLoad { .. } => String::from("get shard sizes and load"),
        Message::RequestWork { held, .. } => {
            format!("process {}", format_operation(&held.request.operation))
        }
        Message::NoLoadReport => String::from("no load to report: not the leader of any group"),
        Message::LoadReport(report) => {
            let loads = report.shards.iter().filter_map(|shard| shard.load);
            let load: u64 = loads.map(|rate| rate.mean).sum();
            format!("{} serves {load} ops/s", group_name(report.group))
        }
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Sharding(timer) => shared::timer(timer),
        Timer::Retry => "retry a rejected request",
        Timer::NextOperation => "start the next operation",
        Timer::Timeout(_) => "request timeout",
    }
}

#[must_use]
pub fn event(event: &ShardEvent, nodes: &NodeTable) -> EventDescription {
    let (lane, kind, text) = match event {
        ShardEvent::Sharding(event) => return shared::event(event, nodes),
        ShardEvent::Rejected { group: id, shard, .. } => (
            TimelineLane::Network,
            "not-served",
            format!("{} does not serve s{}", group_name(*id), shard.0),
        ),
        ShardEvent::AwaitingKey { group: id, shard, key } => {
            let text = format!(
                "{} asks the migration source of s{} for {}",
                group_name(*id),
                shard.0,
                key.text()
            );
            (TimelineLane::Network, "awaiting-key", text)
        }
        ShardEvent::WritePaused { shard, key, .. } => {
            let text =
                format!("write of {} is paused until the cutover of s{}", key.text(), shard.0);
            (TimelineLane::Network, "paused", text)
        }
        ShardEvent::LeaderTransfer(transfer) => {
            let LeaderTransfer { step: leader_move, cause } = &**transfer;
            // The move's `region` field holds the ID of a Raft group.
            let text = format!(
                "transfers leadership of {} to {} from {}: {}",
                group_name(leader_move.region),
                nodes.name(leader_move.to),
                nodes.name(leader_move.from),
                move_cause(cause)
            );
            (TimelineLane::Protocol, "leader-transfer", text)
        }
        ShardEvent::Forwarded { shard, key, to } => {
            let text = match to {
                Some(to) => {
                    format!("forwards the request for {} to {}", key.text(), group_name(*to))
                }
                None => format!("holds the request for {} until s{} arrives", key.text(), shard.0),
            };
            (TimelineLane::Network, "forwarded", text)
        }
        ShardEvent::FutureTimestampRejected(offset) => (
            TimelineLane::Protocol,
            "refused",
            format!("rejects a read whose timestamp is {offset} ahead of the local clock"),
        ),
        ShardEvent::CommandReceived { command, .. } => {
            let text = format!("queues \"{}\"", controller_command(command));
            (TimelineLane::Network, "command-queued", text)
        }
        ShardEvent::PlannerIdle(hold_reasons) => {
            let reasons: Vec<String> = hold_reasons.iter().map(describe_hold_reason).collect();
            (TimelineLane::Protocol, "planner-idle", reasons.join("; "))
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The name by which a scenario's `when` statement refers to this event, and the event's node.
#[must_use]
pub fn trigger(event: &ShardEvent, node: NodeId) -> Option<Trigger> {
    let ShardEvent::Sharding(event) = event else { return None };
    shared::trigger(event, node)
}

/// The event's timeline marker.
#[must_use]
pub fn marker(event: &ShardEvent) -> TimelineMarker {
    match event {
        ShardEvent::Sharding(event) => shared::marker(event),
        ShardEvent::LeaderTransfer(_) => TimelineMarker::Plain,
        _ => TimelineMarker::Hidden,
    }
}

impl shared::DescribeService for KvService {
    fn describe_batch(batch: &KvBatch) -> String {
        if batch.client_states.is_some() {
            // Deduplication entries, which migrate with the shard.
            return String::from("a batch of per-client state");
        }
        let keys = pluralize(batch.key_count(), "key");
        let versions = batch.items.len() as u64;
        if versions == batch.key_count() { keys } else { format!("{versions} versions of {keys}") }
    }

    fn describe_cursor(cursor: &CopyCursor) -> String {
        match &cursor.last_key {
            Some(key) => format!("key {}", key.text()),
            None => format!("version {}", cursor.to_version),
        }
    }

    /// Describes an applied log entry of the group `id`.
    fn describe_output(id: GroupId, output: &KvOutput) -> EventDescription {
        let group = group_name(id);
        let routine = |kind, text| EventDescription::new(TimelineLane::Network, kind, text);
        match output {
            KvOutput::Executed { shard, is_duplicate: true, .. } => {
                routine("applied", format!("{group}: duplicate request in s{}", shard.0))
            }
            KvOutput::Executed { shard, outcome, .. } => {
                routine("applied", format!("{group}, s{}: {}", shard.0, format_outcome(outcome)))
            }
            KvOutput::SnapshotRead(read) => {
                let is_refused = read.outcome == Outcome::Refused;
                let lane = if is_refused { TimelineLane::Protocol } else { TimelineLane::Network };
                let (read_ts, result) = (read.read_ts.to_duration(), format_snapshot_read(read));
                let text = format!("{group}, s{} as of {read_ts}: {result}", read.shard.0);
                EventDescription::new(lane, "applied", text)
            }
            KvOutput::GarbageCollected { horizon, dropped_versions: count } => {
                let (versions, horizon) = (pluralize(*count, "old version"), horizon.to_duration());
                let text = format!("{group} garbage-collects {versions} up to {horizon}");
                routine("garbage-collected", text)
            }
            KvOutput::NotServed(shard) => {
                routine("not-served", format!("{group} does not serve s{}", shard.0))
            }
        }
    }
}
