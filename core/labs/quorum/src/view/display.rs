//! Formats messages, timers, requests and trace events for the timeline and the CLI.
//!
//! The runtime calls these functions through `Lab::FORMAT`. The [crate documentation](crate)
//! defines the terms.

use crate::system::message::{Message, QuorumEvent, ReplicationReason, Request, Timer};
use crate::system::record::{Cells, Record};
use crate::system::replication::ConsistencyLevel;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::client::display::format_rows;
use shardlab_runtime::lab::Trigger;

/// Joins a key's siblings with ` | `.
pub(crate) fn format_values(cells: &Cells) -> String {
    let values: Vec<String> = cells.iter().map(|cell| cell.value.format()).collect();
    if values.is_empty() { String::from("null") } else { values.join(" | ") }
}

pub(crate) fn format_record(record: &Record) -> String {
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
            // A continued scan starts at the successor of its last key: that key plus a NUL.
            match from.text().strip_suffix('\0') {
                Some(last) => format!("{kind} {count} after {last}"),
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
            format!("{kind} {}, from {}", format_values(cells), pluralize(*copies, "replica"))
        }
        Message::PutReply { copies, hints: 0, .. } => {
            format!("{kind}, {}", pluralize(*copies, "replica"))
        }
        Message::PutReply { copies, hints, .. } => {
            format!("{kind}, {} and {}", pluralize(*copies, "replica"), pluralize(*hints, "hint"))
        }
        Message::Failed { received, needed, .. } => {
            format!("{kind}: {received} of {needed} required responses")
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
        Message::Rebuilding { .. } => format!("{kind}: read refused until lost data is restored"),
        Message::Gossip { heartbeats, .. } => {
            format!("{kind}: {}", pluralize(heartbeats.len(), "heartbeat"))
        }
        Message::CompareTree { .. } => format!("{kind}: Merkle tree"),
        Message::TreeDiff(diff) => {
            format!(
                "{kind} in {}, {}",
                pluralize(diff.leaves.len(), "hash range"),
                pluralize(diff.records.len(), "record")
            )
        }
        Message::MissingRecords { records } | Message::ReadRangeReply { records, .. } => {
            format!("{kind}: {}", pluralize(records.len(), "record"))
        }
        Message::RebuildReply(page) => {
            format!("{kind}: {}", pluralize(page.records.len(), "record"))
        }
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::QuorumTimeout { .. } => "quorum timeout",
        Timer::LocalWriteDurable { .. } => "local write synced",
        Timer::LocalHintDurable { .. } => "local hint synced",
        Timer::Gossip => "gossip round due",
        Timer::Handoff => "hinted handoff due",
        Timer::AntiEntropy => "anti-entropy due",
        Timer::TombstoneGc => "tombstone GC due",
        Timer::Rebuild => "rebuild progress check",
        Timer::NextOp => "next operation due",
        Timer::Timeout { .. } => "request timeout",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Get(key, level) => format!("get {}{}", key.text(), level_suffix(*level)),
        Request::Scan { from, count } => format!("scan {} {count}", from.text()),
        Request::Put(key, value, level) => {
            format!("put {} {}{}", key.text(), value.format(), level_suffix(*level))
        }
        Request::SetWorkload(Some(_)) => String::from("start workload"),
        Request::SetWorkload(None) => String::from("stop workload"),
        Request::SetLevels(levels) => {
            format!(
                "from now on, get{} and put{}",
                level_suffix(levels.read),
                level_suffix(levels.write)
            )
        }
        Request::Repair => String::from("run anti-entropy with all peers"),
    }
}

pub(crate) fn node_names(ids: &[NodeId], nodes: &NodeTable) -> String {
    let names: Vec<String> = ids.iter().map(|node| nodes.name(*node)).collect();
    names.join(", ")
}

/// Notable events go in the timeline's `Protocol` lane; routine ones join messages and disk I/O in
/// the `Network` lane.
#[must_use]
pub fn event(event: &QuorumEvent, nodes: &NodeTable) -> EventDescription {
    let name = |node: &NodeId| nodes.name(*node);
    let (lane, kind, text) = match event {
        QuorumEvent::ReadInvoked { key, .. } => {
            (TimelineLane::Network, "read-started", format!("reads {}", key.text()))
        }
        QuorumEvent::WriteInvoked(write) => {
            (TimelineLane::Network, "write-started", format!("writes {}", write.key.text()))
        }
        // A client reads a key before deleting it, so that its tombstone can supersede that value.
        QuorumEvent::TombstoneVersionRaised { .. } => (
            TimelineLane::Network,
            "version-raised",
            String::from("raises the delete's version above the version it read"),
        ),
        QuorumEvent::ReadCompleted { versions, copies, .. } => (
            TimelineLane::Network,
            "read-completed",
            format!(
                "read {} from {}",
                pluralize(versions.len(), "value"),
                pluralize(*copies, "replica")
            ),
        ),
        QuorumEvent::WriteAcked { copies, hints, .. } => (
            TimelineLane::Network,
            "acked",
            format!(
                "write acknowledged with {} and {}",
                pluralize(*copies, "replica"),
                pluralize(*hints, "hint")
            ),
        ),
        QuorumEvent::LocalQuorumUsed { replicas, .. } => (
            TimelineLane::Network,
            "local-quorum",
            format!("local quorum among {}", node_names(replicas, nodes)),
        ),
        QuorumEvent::Abandoned { .. } => {
            (TimelineLane::Network, "abandoned", String::from("abandons the operation"))
        }
        QuorumEvent::WriteCoordinated(write) => {
            let text = format!(
                "replicates {} to {}",
                write.key.text(),
                node_names(&write.replicas, nodes)
            );
            (TimelineLane::Network, "coordinated", text)
        }
        QuorumEvent::QuorumFailed { key, received, needed } => (
            TimelineLane::Protocol,
            "quorum-failed",
            format!(
                "quorum not reached for {}: {received} of {needed} required responses",
                key.text()
            ),
        ),
        QuorumEvent::Stored(record, _) => {
            (TimelineLane::Network, "stored", format!("stores {}", format_record(record)))
        }
        QuorumEvent::HintStored { replica, record, .. } => (
            TimelineLane::Protocol,
            "hinted",
            format!("stores a hint of {} for {}", record.key.text(), name(replica)),
        ),
        QuorumEvent::HintDelivered { replica, key, .. } => (
            TimelineLane::Protocol,
            "hint-delivered",
            format!("delivered a hint of {} to {}", key.text(), name(replica)),
        ),
        QuorumEvent::HintsExpired { hint_ids } => (
            TimelineLane::Protocol,
            "hint-expired",
            format!("drops {}", pluralize(hint_ids.len(), "expired hint")),
        ),
        QuorumEvent::Siblings { key, count } => (
            TimelineLane::Protocol,
            "siblings",
            format!("read of {} returns {count} siblings", key.text()),
        ),
        QuorumEvent::ReadRepair { key, stale_replicas } => (
            TimelineLane::Protocol,
            "read-repair",
            format!("read-repairs {} on {}", key.text(), node_names(stale_replicas, nodes)),
        ),
        QuorumEvent::TreesCompared { peer, differing_leaves: 0, .. } => (
            TimelineLane::Network,
            "merkle-compared",
            format!("Merkle tree matches {}", name(peer)),
        ),
        QuorumEvent::TreesCompared { peer, differing_leaves, hashes_compared } => (
            TimelineLane::Protocol,
            "merkle-compared",
            format!(
                "Merkle tree differs from {} in {} ({} compared)",
                name(peer),
                pluralize(*differing_leaves, "hash range"),
                pluralize(*hashes_compared, "hash")
            ),
        ),
        QuorumEvent::TombstonePurged(record) => (
            TimelineLane::Protocol,
            "tombstone-purged",
            format!("purges the tombstone of {}", record.key.text()),
        ),
        // Deleted without a tombstone, which happens only under a deliberately planted bug.
        QuorumEvent::RemovedWithoutTombstone(key) => {
            (TimelineLane::Network, "removed", format!("removes {}", key.text()))
        }
        QuorumEvent::GossipStarted => {
            (TimelineLane::Network, "gossip-started", String::from("starts to gossip"))
        }
        QuorumEvent::PeerMarked { peer, is_down: true } => {
            (TimelineLane::Protocol, "marked-down", format!("marks {} down", name(peer)))
        }
        QuorumEvent::PeerMarked { peer, is_down: false } => {
            (TimelineLane::Protocol, "marked-up", format!("marks {} up", name(peer)))
        }
        QuorumEvent::Booted(disk) => (
            TimelineLane::Network,
            "booted",
            format!(
                "recovers {} and {} from disk",
                pluralize(disk.records.len(), "record"),
                pluralize(disk.hints.len(), "hint")
            ),
        ),
    };
    EventDescription::new(lane, kind, text)
}

/// The keyword by which a scenario's `when` statement awaits an event, and the node concerned.
#[must_use]
pub fn trigger(event: &QuorumEvent, node: NodeId) -> Option<Trigger> {
    Some(match event {
        QuorumEvent::HintStored { replica, .. } => Trigger::new("hinted", *replica),
        QuorumEvent::HintDelivered { replica, .. } => Trigger::new("hint-delivered", *replica),
        QuorumEvent::PeerMarked { peer, is_down: true } => Trigger::new("marked-down", *peer),
        QuorumEvent::Siblings { .. } => Trigger::new("siblings", node),
        QuorumEvent::ReadRepair { .. } => Trigger::new("read-repair", node),
        QuorumEvent::QuorumFailed { .. } => Trigger::new("quorum-failed", node),
        QuorumEvent::TombstonePurged(_) => Trigger::new("tombstone-purged", node),
        QuorumEvent::ReadInvoked { .. }
        | QuorumEvent::WriteInvoked(_)
        | QuorumEvent::TombstoneVersionRaised { .. }
        | QuorumEvent::ReadCompleted { .. }
        | QuorumEvent::WriteAcked { .. }
        | QuorumEvent::LocalQuorumUsed { .. }
        | QuorumEvent::Abandoned { .. }
        | QuorumEvent::WriteCoordinated(_)
        | QuorumEvent::Stored(..)
        | QuorumEvent::HintsExpired { .. }
        | QuorumEvent::TreesCompared { .. }
        | QuorumEvent::RemovedWithoutTombstone(_)
        | QuorumEvent::GossipStarted
        | QuorumEvent::PeerMarked { .. }
        | QuorumEvent::Booted(_) => return None,
    })
}

/// Whether the timeline marks an event; `LabelledWithNode` puts the node's name in the marker's
/// label.
#[must_use]
pub fn marker(event: &QuorumEvent) -> TimelineMarker {
    match event {
        QuorumEvent::HintDelivered { .. }
        | QuorumEvent::HintsExpired { .. }
        | QuorumEvent::Siblings { .. }
        | QuorumEvent::PeerMarked { .. }
        | QuorumEvent::ReadRepair { .. } => TimelineMarker::LabelledWithNode,
        QuorumEvent::ReadInvoked { .. }
        | QuorumEvent::WriteInvoked(_)
        | QuorumEvent::TombstoneVersionRaised { .. }
        | QuorumEvent::ReadCompleted { .. }
        | QuorumEvent::WriteAcked { .. }
        | QuorumEvent::LocalQuorumUsed { .. }
        | QuorumEvent::Abandoned { .. }
        | QuorumEvent::WriteCoordinated(_)
        | QuorumEvent::QuorumFailed { .. }
        | QuorumEvent::Stored(..)
        | QuorumEvent::HintStored { .. }
        | QuorumEvent::TreesCompared { .. }
        | QuorumEvent::TombstonePurged(_)
        | QuorumEvent::RemovedWithoutTombstone(_)
        | QuorumEvent::GossipStarted
        | QuorumEvent::Booted(_) => TimelineMarker::Hidden,
    }
}
