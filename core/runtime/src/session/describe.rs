//! Turns trace events into the one-line descriptions of the event log and the timeline.
//!
//! The simulator's own events, such as a delivery or a crash, are described here. A
//! `SimEventKind::Traced` event was reported by a node or by the scenario, and describes itself. A
//! *partition* in this file is a network partition, and a *link rule* changes the links between two
//! sets of nodes.

use super::view_model::{EventCategory, EventView, TimelineLane};
use crate::client::display;
use crate::lab::{Process, ScriptEvent, TraceEvent, Trigger};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::machine::WriteError;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_base::{DelayDistribution, Duration, NodeId, NodeTable};
use shardlab_sim::{
    Event, Fault, LinkRule, LossReason, NO_CAUSE, NetworkPartition, NodeSelector, SideNames,
    SimEventKind,
};

/// The `slowdown_percent` of a link or node that runs at normal speed.
pub(super) const NORMAL_SPEED_PERCENT: u32 = 100;

/// Returns `None` if no `when` statement can match the event.
pub(super) fn trigger(event: &Event<Process>) -> Option<Trigger> {
    let of_this_node = |keyword: &'static str| Some(Trigger { keyword, node: event.node });
    match &event.kind {
        SimEventKind::Traced(traced) => traced.trigger(event.node),
        SimEventKind::Fault(Fault::Crashed) => of_this_node("crashed"),
        SimEventKind::Fault(Fault::Halted) => of_this_node("halted"),
        SimEventKind::Fault(Fault::Started) => of_this_node("started"),
        SimEventKind::Fault(_)
        | SimEventKind::Sent { .. }
        | SimEventKind::Delivered { .. }
        | SimEventKind::Lost { .. }
        | SimEventKind::TimerFired(_)
        | SimEventKind::WriteCompleted { .. }
        | SimEventKind::Requested { .. }
        | SimEventKind::Replied { .. } => None,
    }
}

#[must_use]
pub fn event_view(event: &Event<Process>, nodes: &NodeTable) -> EventView {
    let EventText { lane, kind, text } = describe_event(event, nodes);
    EventView {
        seq: event.seq,
        at: event.at,
        node: event.node,
        node_name: nodes.name(event.node),
        cause: (event.cause != NO_CAUSE).then_some(event.cause),
        lane,
        category: category(event),
        kind,
        // Keeps right-to-left text, such as a Hebrew key, from reordering adjacent numbers.
        text: isolate_rtl(text),
    }
}

fn category(event: &Event<Process>) -> EventCategory {
    match &event.kind {
        SimEventKind::Sent { message, .. } => EventCategory::Sent(message.class()),
        SimEventKind::Delivered { .. } => EventCategory::Delivered,
        SimEventKind::Lost { .. } => EventCategory::Lost,
        SimEventKind::TimerFired(_) => EventCategory::TimerFired,
        SimEventKind::WriteCompleted { .. } => EventCategory::WriteCompleted,
        SimEventKind::Requested { .. } => EventCategory::Requested,
        SimEventKind::Replied { .. } => EventCategory::Replied,
        // The query plan printed by a scenario's `explain` statement.
        SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Explained { .. })) => {
            EventCategory::Explained
        }
        SimEventKind::Traced(_) => EventCategory::Traced,
        SimEventKind::Fault(_) => EventCategory::Fault,
    }
}

/// The parts of an `EventView` that depend on the kind of event.
struct EventText {
    /// The row of the page's timeline. `Network` also holds timers, disk writes and replies.
    lane: TimelineLane,
    /// A short identifier, such as `sent`.
    kind: &'static str,
    text: String,
}

fn describe_event(event: &Event<Process>, nodes: &NodeTable) -> EventText {
    let name = |node: NodeId| nodes.name(node);
    let network =
        |kind: &'static str, text: String| EventText { lane: TimelineLane::Network, kind, text };
    match &event.kind {
        SimEventKind::Sent { to, bytes, message } => {
            let text = message.text(nodes);
            network("sent", format!("→ {} {text} ({bytes} B)", name(*to)))
        }
        SimEventKind::Delivered { from } => {
            network("delivered", format!("received from {}", name(*from)))
        }
        SimEventKind::Lost { reason } => {
            let reason = match reason {
                LossReason::Random => "random loss",
                LossReason::Partitioned => "network partition",
                LossReason::ReceiverDown => "receiver is down",
                LossReason::Dropped => "dropped by the scenario",
                LossReason::BufferFull => "the paused receiver's buffer is full",
                LossReason::Expired => "its deadline passed in the receiver's queue",
            };
            network("lost", format!("⇥ message lost: {reason}"))
        }
        SimEventKind::TimerFired(timer) => {
            network("timer-fired", format!("timer fired: {}", timer.text()))
        }
        SimEventKind::WriteCompleted { bytes } => {
            network("write-completed", format!("wrote {bytes} B to disk"))
        }
        SimEventKind::Requested { request, .. } => {
            EventText { lane: TimelineLane::Operation, kind: "requested", text: request.text() }
        }
        SimEventKind::Replied { reply, .. } => network("replied", display::format_reply(reply)),
        SimEventKind::Traced(traced) => {
            let description = traced.describe(nodes);
            EventText { lane: description.lane, kind: description.kind, text: description.text }
        }
        SimEventKind::Fault(fault) => EventText {
            lane: TimelineLane::Fault,
            kind: fault_kind(*fault),
            text: format_fault(*fault),
        },
    }
}

/// Formats one side of a partition or link rule. `declared_names` are the names that the scenario
/// wrote for that side, which may include nodes that have not joined yet.
fn format_side(side: &NodeSelector, declared_names: &[String], nodes: &NodeTable) -> String {
    const MAX_NAMES: usize = 4;
    let NodeSelector::Only(selected) = side else { return String::from("all other nodes") };
    let not_yet_joined =
        declared_names.iter().filter(|name| nodes.resolve(name).is_empty()).cloned();
    let names: Vec<String> =
        selected.iter().map(|node| nodes.name(*node)).chain(not_yet_joined).collect();
    if names.len() > MAX_NAMES { format!("{} nodes", names.len()) } else { names.join(" ") }
}

/// Describes the links that a rule affects and its changes, as in `n1 to n2: no loss`.
#[must_use]
pub fn format_link_rule(rule: &LinkRule, names: SideNames<'_>, nodes: &NodeTable) -> String {
    let SideNames { first: from, second: to } = names;
    let is_all = |side: &NodeSelector| match side {
        NodeSelector::AllExcept(excluded) => excluded.is_empty(),
        NodeSelector::Only(_) => false,
    };
    let links = if is_all(&rule.from) && is_all(&rule.to) {
        String::from("all links")
    } else {
        format!("{} to {}", format_side(&rule.from, from, nodes), format_side(&rule.to, to, nodes))
    };
    let format_probability = |millionths: u32, label: &str| match millionths {
        0 => format!("no {label}"),
        millionths => format!("{} {label}", Number::fraction(millionths.into()).format()),
    };
    let change = &rule.change;
    let latency = change.latency.map(|latency| match latency {
        DelayDistribution::Constant(span) => format!("latency {span}"),
        DelayDistribution::Uniform { low, high } => format!("latency {low} to {high}"),
        DelayDistribution::Normal { mean, .. } => format!("mean latency {mean}"),
        DelayDistribution::LogNormal { median, p99 } => {
            format!("median latency {median}, p99 {p99}")
        }
    });
    let bandwidth = change.bandwidth.map(|rate| match rate {
        0 => String::from("unlimited bandwidth"),
        rate => format!("{}/s", Number::bytes(rate).format()),
    });
    let slow = change.slowdown_percent.map(|percent| match percent {
        NORMAL_SPEED_PERCENT => String::from("normal speed"),
        // `Number::ratio` takes millionths, and 1% is 10,000 of them.
        slow => format!("{}× slowdown", Number::ratio(i64::from(slow) * 10_000).format()),
    });
    let parts = [
        latency,
        bandwidth,
        change.loss_ppm.map(|loss| format_probability(loss, "loss")),
        change.duplicate_ppm.map(|probability| format_probability(probability, "duplication")),
        change.reorder_ppm.map(|probability| format_probability(probability, "reordering")),
        slow,
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    format!("{links}: {}", parts.join(", "))
}

/// Describes a network partition, as in `isolated: n3` or `partition: n1 n2 | n3`.
#[must_use]
pub fn format_partition(
    partition: &NetworkPartition,
    names: SideNames<'_>,
    nodes: &NodeTable,
) -> String {
    let SideNames { first: left, second: right } = names;
    let left = format_side(&partition.left, left, nodes);
    let right = format_side(&partition.right, right, nodes);
    if partition.one_way {
        return format!("one-way partition: {left} cannot reach {right}");
    }
    match (&partition.left, &partition.right) {
        (NodeSelector::Only(_), NodeSelector::AllExcept(_)) => format!("isolated: {left}"),
        (NodeSelector::AllExcept(_), NodeSelector::Only(_)) => format!("isolated: {right}"),
        _ => format!("partition: {left} | {right}"),
    }
}

/// Formats a clock drift, using ppm below 1%.
fn format_drift(drift_ppm: i32) -> String {
    let (ppm, direction) = (drift_ppm.unsigned_abs(), if drift_ppm < 0 { "slow" } else { "fast" });
    match ppm {
        0 => String::from("clock stops drifting"),
        1..10_000 => format!("clock runs {ppm} ppm {direction}"),
        _ => format!("clock runs {} {direction}", Number::fraction(ppm.into()).format()),
    }
}

fn fault_kind(fault: Fault) -> &'static str {
    match fault {
        Fault::Started => "started",
        Fault::Crashed => "crashed",
        Fault::Paused => "paused",
        Fault::Resumed => "resumed",
        Fault::Wiped => "wiped",
        Fault::Corrupted => "corrupted",
        Fault::TornWritesEnabled => "torn-write-armed",
        Fault::WritesTorn { .. } => "torn",
        Fault::WriteFailed(_) => "write-failed",
        Fault::Halted => "halted",
        Fault::UnsyncedWritesLost { .. } => "unsynced",
        Fault::ClockSkewed { .. } => "skewed",
        Fault::ClockDrift { .. } => "drifting",
        Fault::Partitioned { .. } => "partitioned",
        Fault::Healed => "healed",
        Fault::LinkRuleAdded { .. } => "network",
        Fault::DiskChanged { .. } => "disk",
        Fault::MessageDelayed { .. } => "delayed",
        Fault::MessageDuplicated => "duplicated",
        Fault::MessageMutated => "edited",
        Fault::NodeCostChanged { .. } => "node-cost",
    }
}

/// Describes a fault. For a node fault, the text is meant to follow the node's name.
fn format_fault(fault: Fault) -> String {
    String::from(match fault {
        Fault::Started => "starts",
        Fault::Crashed => "crashes",
        Fault::Paused => "pauses",
        Fault::Resumed => "resumes",
        Fault::Wiped => "disk is wiped",
        Fault::Corrupted => "disk has a corrupted record",
        Fault::TornWritesEnabled => "may keep, lose or tear any in-flight write at its next crash",
        Fault::WritesTorn { lost, applied, torn } => {
            let count = |count: u32, label: &str| (count > 0).then(|| format!("{count} {label}"));
            let parts = [count(lost, "lost"), count(applied, "intact"), count(torn, "torn")];
            let parts: Vec<String> = parts.into_iter().flatten().collect();
            return format!("crashed with writes in flight: {}", parts.join(", "));
        }
        Fault::WriteFailed(WriteError::Full) => "write failed: disk full",
        Fault::WriteFailed(WriteError::Failed) => "write failed: I/O error",
        Fault::Halted => "halts until it is restarted",
        Fault::UnsyncedWritesLost { writes } => {
            let writes = pluralize(writes, "write");
            return format!("lost {writes} that its disk had reported as durable");
        }
        Fault::ClockSkewed { offset_micros } => {
            let sign = if offset_micros < 0 { "-" } else { "" };
            return format!("wall clock jumps by {sign}{}", Duration(offset_micros.unsigned_abs()));
        }
        Fault::ClockDrift { drift_ppm } => return format_drift(drift_ppm),
        Fault::Partitioned { .. } => "network partitioned",
        Fault::Healed => "network healed",
        Fault::LinkRuleAdded { .. } => "link settings changed",
        // Here and in `NodeCostChanged`, `before` and `after` are severity scores: higher is worse.
        Fault::DiskChanged { before, after } if after.0 > before.0 => {
            "disk becomes slower or less reliable"
        }
        Fault::DiskChanged { before, after } if after.0 < before.0 => {
            "disk becomes faster or more reliable"
        }
        Fault::DiskChanged { .. } => "disk settings changed",
        Fault::MessageDelayed { delay_micros } => {
            return format!("has an incoming message delayed by {}", Duration(delay_micros));
        }
        Fault::MessageDuplicated => "has an incoming message duplicated",
        Fault::MessageMutated => {
            "has an incoming message tampered with; the run is now outside the fault model"
        }
        Fault::NodeCostChanged { before, after } if after.0 > before.0 => "slows down",
        Fault::NodeCostChanged { before, after } if after.0 < before.0 => "speeds up",
        Fault::NodeCostChanged { .. } => "processing costs changed",
    })
}
