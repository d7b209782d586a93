//! Formats messages, timers, requests and trace events for display.

use super::message::{Message, QuorumEvent, ReplicationReason, Request, Timer};
use super::record::{Cells, Record};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_quorum::ConsistencyLevel;
use shardlab_runtime::client::display::format_rows;

pub(super) fn format_values(cells: &Cells) -> String {
    let values: Vec<String> = cells.values().iter().map(|(_, cell)| cell.value.format()).collect();
    if values.is_empty() { String::from("null") } else { values.join(" | ") }
}

pub(super) fn format_record(record: &Record) -> String {
    format!("{} = {}", record.key.text(), format_values(&record.cells))
}

fn level_suffix(level: Option<ConsistencyLevel>) -> String {
    level.map_or_else(String::new, |level| format!(" by {}", level.keyword()))
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        Message::Get { key, level, .. } => format!("{kind} {}{}", key.text(), level_suffix(*level)),
        Message::Scan { from, count, .. } | Message::ReadRange { from, count, .. } => {
            match from.text().strip_suffix('\0') {
                Some(last) => format!("{kind} {count} behind {last}"),
                None => format!("{kind} {} {count}", from.text()),
            }
        }
        Message::ScanReply { rows, .. } => format_rows(rows),
        Message::Put(put) => {
            format!(
                "{kind} {} = {}{}",
                put.key.text(),
                put.cell.value.format(),
                level_suffix(put.level)
            )
        }
        Message::GetReply { cells, copies, .. } => {
            format!("{kind} {}, {} answered", format_values(cells), pluralize(*copies, "copy"))
        }
        Message::PutReply { copies, hints: 0, .. } => {
            format!("{kind}, {}", pluralize(*copies, "copy"))
        }
        Message::PutReply { copies, hints, .. } => {
            format!("{kind}, {} and {}", pluralize(*copies, "copy"), pluralize(*hints, "hint"))
        }
        Message::Failed { received, needed, .. } => {
            format!("{kind}: {received} of {needed} copies answered")
        }
        Message::Read { key, .. } => format!("{kind} {}", key.text()),
        Message::ReadReply { cells, .. } => format!("{kind} {}", format_values(cells)),
        Message::Replicate {
            record,
            reason: ReplicationReason::Hint,
            hint_target: replica,
            ..
        } => {
            format!("{kind} for {}: {}", nodes.name(*replica), format_record(record))
        }
        Message::Replicate { record, .. } => format!("{kind} {}", format_record(record)),
        Message::ReplicateAck { .. } | Message::HintStoreFull { .. } | Message::Rebuild { .. } => {
            String::from(kind)
        }
        Message::Rebuilding { .. } => format!("{kind}: the disk was emptied"),
        Message::CompareTree { .. } => format!("{kind}: a tree of hashes"),
        Message::TreeDiff(it) => {
            format!(
                "{kind} in {}, {}",
                pluralize(it.leaves.len(), "stretch"),
                pluralize(it.records.len(), "record")
            )
        }
        Message::MissingRecords { records } | Message::ReadRangeReply { records, .. } => {
            format!("{kind}: {}", pluralize(records.len(), "record"))
        }
        Message::RebuildReply(it) => format!("{kind}: {}", pluralize(it.records.len(), "record")),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::QuorumTimeout(_) => "no more waiting for copies",
        Timer::LocalWriteDurable(_) => "the own copy is on the disk",
        Timer::LocalHintDurable(_) => "the own hint is on the disk",
        Timer::Handoff => "hand hints over",
        Timer::AntiEntropy => "compare hashes",
        Timer::TombstoneGc => "look for old tombstones",
        Timer::Rebuild => "ask again for what was lost",
        Timer::NextOp => "the next operation",
        Timer::Timeout(_) => "no answer yet",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Get(key, level) => format!("get {}{}", key.text(), level_suffix(*level)),
        Request::Scan(from, count) => format!("scan {} {count}", from.text()),
        Request::Put(key, value, level) => {
            format!("put {} {}{}", key.text(), value.format(), level_suffix(*level))
        }
        Request::SetWorkload(Some(_)) => String::from("work"),
        Request::SetWorkload(None) => String::from("stop working"),
        Request::Repair => String::from("compare with all others"),
    }
}

pub(super) fn node_names(ids: &[NodeId], nodes: &NodeTable) -> String {
    let names: Vec<String> = ids.iter().map(|node| nodes.name(*node)).collect();
    names.join(", ")
}

#[must_use]
pub fn event(event: &QuorumEvent, nodes: &NodeTable) -> EventDescription {
    let name = |node: &NodeId| nodes.name(*node);
    let (lane, kind, text) = match event {
        QuorumEvent::ReadInvoked { key, .. } => {
            (TimelineLane::Network, "reads", format!("reads {}", key.text()))
        }
        QuorumEvent::WriteInvoked(it) => {
            (TimelineLane::Network, "writes", format!("writes {}", it.key.text()))
        }
        QuorumEvent::VersionRaised { .. } => (
            TimelineLane::Network,
            "raised",
            String::from("deletes under a version above the one that it found"),
        ),
        QuorumEvent::ReadCompleted { versions, copies, .. } => (
            TimelineLane::Network,
            "saw",
            format!("saw {} of {}", pluralize(versions.len(), "value"), pluralize(*copies, "copy")),
        ),
        QuorumEvent::WriteAcked { copies, hints, .. } => (
            TimelineLane::Network,
            "acked",
            format!(
                "it is on the disks of {}, and there are {}",
                pluralize(*copies, "home"),
                pluralize(*hints, "hint")
            ),
        ),
        QuorumEvent::LocalQuorumUsed { replicas, .. } => (
            TimelineLane::Network,
            "near",
            format!("copies of {} count", node_names(replicas, nodes)),
        ),
        QuorumEvent::Abandoned { .. } => {
            (TimelineLane::Network, "gave-up", String::from("gives it up"))
        }
        QuorumEvent::Coordinated(write) => {
            let text =
                format!("{} goes to {}", write.key.text(), node_names(&write.replicas, nodes));
            (TimelineLane::Network, "coordinates", text)
        }
        QuorumEvent::QuorumFailed { key, received, needed } => (
            TimelineLane::Protocol,
            "unmet",
            format!("{received} of {needed} copies of {} answered in time", key.text()),
        ),
        QuorumEvent::Stored(record, _) => {
            (TimelineLane::Network, "stored", format!("holds {}", format_record(record)))
        }
        QuorumEvent::HintStored { replica, record, .. } => (
            TimelineLane::Protocol,
            "hinted",
            format!("keeps {} for {}", record.key.text(), name(replica)),
        ),
        QuorumEvent::HintDelivered { replica, key, .. } => {
            (TimelineLane::Protocol, "handed-over", format!("{} has {}", name(replica), key.text()))
        }
        QuorumEvent::HintsExpired { numbers } => (
            TimelineLane::Protocol,
            "expired",
            format!("gives up {}: too old", pluralize(numbers.len(), "hint")),
        ),
        QuorumEvent::Siblings { key, count } => (
            TimelineLane::Protocol,
            "siblings",
            format!("{count} values of {} side by side", key.text()),
        ),
        QuorumEvent::ReadRepair { key, stale } => (
            TimelineLane::Protocol,
            "read-repair",
            format!("repairs {} at {}", key.text(), node_names(stale, nodes)),
        ),
        QuorumEvent::TreesCompared { peer, differing_leaves: 0, .. } => {
            (TimelineLane::Network, "compared", format!("holds the same as {}", name(peer)))
        }
        QuorumEvent::TreesCompared { peer, differing_leaves, hashes } => (
            TimelineLane::Protocol,
            "compared",
            format!(
                "differs from {} in {}, by {}",
                name(peer),
                pluralize(*differing_leaves, "stretch"),
                pluralize(*hashes, "hash")
            ),
        ),
        QuorumEvent::TombstonePurged(record) => (
            TimelineLane::Protocol,
            "collected",
            format!("forgets the tombstone of {}", record.key.text()),
        ),
        QuorumEvent::Removed(key) => {
            (TimelineLane::Network, "removed", format!("removes {}", key.text()))
        }
        QuorumEvent::Booted(it) => (
            TimelineLane::Network,
            "booted",
            format!(
                "finds {} and {} on its disk",
                pluralize(it.records.len(), "record"),
                pluralize(it.hints.len(), "hint")
            ),
        ),
    };
    EventDescription::new(lane, kind, text)
}

/// The `when` trigger that an event fires, and the node that it concerns.
#[must_use]
pub fn trigger(event: &QuorumEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    Some(match event {
        QuorumEvent::HintStored { replica, .. } => ("hinted", *replica),
        QuorumEvent::HintDelivered { replica, .. } => ("handed-over", *replica),
        QuorumEvent::Siblings { .. } => ("siblings", node),
        QuorumEvent::ReadRepair { .. } => ("read-repair", node),
        QuorumEvent::QuorumFailed { .. } => ("unmet", node),
        QuorumEvent::TombstonePurged(_) => ("collected", node),
        QuorumEvent::ReadInvoked { .. }
        | QuorumEvent::WriteInvoked(_)
        | QuorumEvent::VersionRaised { .. }
        | QuorumEvent::ReadCompleted { .. }
        | QuorumEvent::WriteAcked { .. }
        | QuorumEvent::LocalQuorumUsed { .. }
        | QuorumEvent::Abandoned { .. }
        | QuorumEvent::Coordinated(_)
        | QuorumEvent::Stored(..)
        | QuorumEvent::HintsExpired { .. }
        | QuorumEvent::TreesCompared { .. }
        | QuorumEvent::Removed(_)
        | QuorumEvent::Booted(_) => return None,
    })
}

#[must_use]
pub fn marker(event: &QuorumEvent) -> TimelineMarker {
    match event {
        QuorumEvent::HintDelivered { .. }
        | QuorumEvent::HintsExpired { .. }
        | QuorumEvent::Siblings { .. }
        | QuorumEvent::ReadRepair { .. } => TimelineMarker::WithNode,
        QuorumEvent::ReadInvoked { .. }
        | QuorumEvent::WriteInvoked(_)
        | QuorumEvent::VersionRaised { .. }
        | QuorumEvent::ReadCompleted { .. }
        | QuorumEvent::WriteAcked { .. }
        | QuorumEvent::LocalQuorumUsed { .. }
        | QuorumEvent::Abandoned { .. }
        | QuorumEvent::Coordinated(_)
        | QuorumEvent::QuorumFailed { .. }
        | QuorumEvent::Stored(..)
        | QuorumEvent::HintStored { .. }
        | QuorumEvent::TreesCompared { .. }
        | QuorumEvent::TombstonePurged(_)
        | QuorumEvent::Removed(_)
        | QuorumEvent::Booted(_) => TimelineMarker::Hidden,
    }
}
