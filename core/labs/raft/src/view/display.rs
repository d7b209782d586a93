//! Formats the Raft lab's messages, timers, requests and trace events for the timeline and the CLI.
//!
//! The runtime calls these functions through `Lab::FORMAT`, and Raft's own messages and events are
//! passed on to `shardlab_raft::display`. A *lane* is a category of events on the page's timeline.
//! The [crate documentation](crate) defines the other terms.

use crate::system::message::{ClientRequest, Message, OpKind, ReplicaEvent, Request, Timer};
use crate::system::replica::LeaderCommand;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{self as raft, RaftError, Role};
use shardlab_runtime::client::Op;
use shardlab_runtime::client::display::format_outcome;
use shardlab_runtime::lab::Trigger;
use shardlab_storage::Value;

/// Formats an operation in scenario syntax.
#[must_use]
pub fn format_op(op: &Op) -> String {
    let mut text = format!("{} {}", op.kind.keyword(), op.key.text());
    if op.kind == OpKind::Delete {
        return text;
    }
    // A compare-and-swap prints its expected value before the new one.
    for value in op.expected.iter().chain(&op.value) {
        text.push(' ');
        text.push_str(match value {
            Value::Tombstone => "null",
            Value::Text(value) => value,
            // A synthetic payload has a size but no contents.
            Value::Filler { .. } => "…",
        });
    }
    text
}

#[must_use]
pub fn format_client_request(request: &ClientRequest) -> String {
    let ops: Vec<String> = request.ops.iter().map(format_op).collect();
    let mut text = ops.join(" and ");
    if let Some(read_mode) = request.read_mode {
        text.push_str(" by ");
        text.push_str(read_mode.keyword());
    }
    text
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Raft(message) => raft::display::describe_message(message),
        Message::ClientRequest(request) => format_client_request(request),
        Message::ClientReply { outcomes, .. } => {
            let texts: Vec<String> = outcomes.iter().map(format_outcome).collect();
            texts.join(", ")
        }
        Message::NotLeader { leader: Some(leader), .. } => {
            format!("redirect to {}", nodes.name(*leader))
        }
        Message::NotLeader { leader: None, .. } => String::from("redirect, leader unknown"),
        Message::JoinRequest { .. } => String::from("request to join the group"),
        Message::LeaveRequest => String::from("request to leave the group"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::MembershipRetry => "join or leave request due",
        Timer::Resend => "retransmission timeout",
        Timer::NextOperation => "next operation due",
        Timer::Timeout { .. } => "request timeout",
        Timer::Raft(timer) => raft::display::describe_timer(timer),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Get(key) => format!("get {}", key.text()),
        Request::Put(key, value) => format!("put {} {}", key.text(), value.format()),
        Request::SetWorkload(Some(_)) => String::from("start workload"),
        Request::SetWorkload(None) => String::from("stop workload"),
        Request::Leave => String::from("leave"),
        Request::Batch(ops, _read_mode) => {
            let ops: Vec<String> = ops.iter().map(format_op).collect();
            ops.join(" and ")
        }
        Request::Admin(LeaderCommand::ChangeMembers { .. }) => String::from("change membership"),
        Request::Admin(LeaderCommand::Transfer(_)) => String::from("transfer leadership"),
        Request::Campaign => String::from("start an election"),
        Request::Compact => String::from("take a snapshot"),
    }
}

#[must_use]
pub fn event(event: &ReplicaEvent, nodes: &NodeTable) -> EventDescription {
    // Routine events go to the `Network` lane, which the event log hides by default.
    let (lane, kind, text) = match event {
        ReplicaEvent::Raft(event) => return raft::display::describe_event(event, nodes),
        ReplicaEvent::Applied { index, is_duplicate: true, .. } => (
            TimelineLane::Network,
            "applied",
            format!("skips entry {}: duplicate command", index.0),
        ),
        ReplicaEvent::Applied { index, is_duplicate: false, .. } => {
            (TimelineLane::Network, "applied", format!("applies entry {}", index.0))
        }
        ReplicaEvent::Restored { index, items, .. } => (
            TimelineLane::Network,
            "restored",
            format!(
                "restores its store from the snapshot at index {}: {}",
                index.0,
                pluralize(
                    items.iter().filter(|item| item.value != Value::Tombstone).count(),
                    "key"
                )
            ),
        ),
        ReplicaEvent::CommandRejected(reason) => {
            // The leader retries a command after `Transferring` or `NotReadyToReconfigure`, and
            // reports those errors only once the command has timed out.
            let reason = match reason {
                RaftError::InvalidMembership(reason) => reason.message(),
                RaftError::IneligibleTransferTarget => {
                    "the node is not a voter and cannot become leader"
                }
                RaftError::Transferring => "timed out waiting for a leadership transfer",
                RaftError::NotLeader(_) => "the node is not the leader",
                RaftError::NotReadyToReconfigure | RaftError::BacklogFull => {
                    "timed out waiting for other changes to complete"
                }
            };
            (TimelineLane::Protocol, "refused", format!("rejects the command: {reason}"))
        }
        ReplicaEvent::StaleReadRejected { .. } => (
            TimelineLane::Network,
            "too-stale",
            String::from("rejects the read: staleness bound exceeded"),
        ),
    };
    EventDescription::new(lane, kind, text)
}

/// The keyword by which a scenario's `when` statement reacts to the event, and the node concerned.
#[must_use]
pub fn trigger(event: &ReplicaEvent, node: NodeId) -> Option<Trigger> {
    match event {
        ReplicaEvent::Raft(raft::RaftEvent::Appended { .. }) => {
            Some(Trigger::new("appended", node))
        }
        ReplicaEvent::Raft(event) => {
            raft::display::event_keyword(event).map(|keyword| Trigger { keyword, node })
        }
        ReplicaEvent::Applied { .. }
        | ReplicaEvent::Restored { .. }
        | ReplicaEvent::StaleReadRejected { .. }
        | ReplicaEvent::CommandRejected(_) => None,
    }
}

/// Whether and how the timeline marks an event.
#[must_use]
pub fn timeline_marker(event: &ReplicaEvent) -> TimelineMarker {
    match event {
        // Becoming a follower is only notable when a leader steps down.
        ReplicaEvent::Raft(raft::RaftEvent::RoleChanged { role: Role::Follower, .. }) => {
            TimelineMarker::IfLostLeadership
        }
        ReplicaEvent::Raft(raft::RaftEvent::TransferAborted) | ReplicaEvent::CommandRejected(_) => {
            TimelineMarker::RejectedCommand
        }
        ReplicaEvent::Raft(raft::RaftEvent::Transferring { .. }) => {
            TimelineMarker::LabelledWithNode
        }
        // Apart from appends, every event that a `when` statement can react to gets a marker.
        ReplicaEvent::Raft(event) if raft::display::event_keyword(event).is_some() => {
            TimelineMarker::LabelledWithNode
        }
        ReplicaEvent::Raft(_)
        | ReplicaEvent::Applied { .. }
        | ReplicaEvent::Restored { .. }
        | ReplicaEvent::StaleReadRejected { .. } => TimelineMarker::Hidden,
    }
}
