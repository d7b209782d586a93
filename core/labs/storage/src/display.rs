//! Human-readable descriptions of timers and trace events.
//!
//! This lab has no messages or requests, so those types are empty enums.
//!
//! A *worker* is a simulated thread that runs operations on the storage engine; workers are
//! displayed from 1. The *snapshot reader* scans an MVCC snapshot alongside them.

use super::message::CompletedStorageOp;
use super::{EngineEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{NodeId, NodeTable};
use shardlab_storage::disk::{BackgroundEvent, StorageResponse};

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match *message {}
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Recovered => "recovery completed",
        Timer::NextOp { .. } => "a worker starts its next operation",
        Timer::ReadCompleted { .. } => "disk read completed",
        Timer::WriteCompleted => "disk write completed",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match *request {}
}

fn format_bytes(count: u64) -> String {
    Number::bytes(count).format()
}

/// Returns the event's kind (a short tag) and its text.
fn describe_operation(operation: &CompletedStorageOp) -> (&'static str, String) {
    let CompletedStorageOp { worker, key, latency, response, .. } = operation;
    let (kind, action) = match response {
        // An entry without a value is a tombstone.
        StorageResponse::Written(entry) if entry.value_len.is_none() => {
            ("deleted", format!("deletes key {key}"))
        }
        StorageResponse::Written(_) => ("written", format!("writes key {key}")),
        StorageResponse::GetResult(Some(_)) => ("read", format!("reads key {key}")),
        StorageResponse::GetResult(None) => ("read", format!("reads key {key} (not found)")),
        StorageResponse::Scanned(found) => {
            ("scanned", format!("scans {} starting at key {key}", pluralize(found.len(), "key")))
        }
    };
    if operation.context.is_snapshot_scan {
        return (kind, format!("the snapshot reader {action} in {latency}"));
    }
    (kind, format!("worker {} {action} in {latency}", worker + 1))
}

/// Returns the event's kind (a short tag) and its text.
fn describe_background_event(event: BackgroundEvent) -> (&'static str, String) {
    match event {
        BackgroundEvent::WritesStalled => ("stalled", String::from("stalls writes")),
        BackgroundEvent::WritesResumed => ("resumed", String::from("resumes writes")),
        BackgroundEvent::Flushed { bytes: size } => {
            ("flushed", format!("flushed a memtable of {}", format_bytes(size)))
        }
        BackgroundEvent::CompactionStarted { source_level: from, input_bytes: size } => (
            "compacts",
            format!(
                "starts compacting {} from level {from} into level {}",
                format_bytes(size),
                from + 1
            ),
        ),
        BackgroundEvent::Compacted { source_level: from, output_bytes: size } => {
            ("merged", format!("compacted {} into level {}", format_bytes(size), from + 1))
        }
        BackgroundEvent::CheckpointStarted { pages } => {
            ("checkpoint", format!("begins a checkpoint of {}", pluralize(pages, "dirty page")))
        }
        BackgroundEvent::Checkpointed { pages } => {
            ("checkpointed", format!("checkpointed {}", pluralize(pages, "dirty page")))
        }
    }
}

#[must_use]
pub fn event(event: &EngineEvent, _: &NodeTable) -> EventDescription {
    match event {
        EngineEvent::Opened(opened) if opened.is_restart => {
            let (bytes_read, keys) =
                (format_bytes(opened.bytes_read), pluralize(opened.entries.len(), "key"));
            let text = format!("recovered {keys} after reading {bytes_read}");
            EventDescription::new(TimelineLane::Protocol, "opened", text)
        }
        // The first open is routine, and the timeline lists routine events in its `Network` lane.
        EngineEvent::Opened(_) => EventDescription::new(
            TimelineLane::Network,
            "opened",
            String::from("opened an empty database"),
        ),
        EngineEvent::Snapshot(Some(at)) => EventDescription::new(
            TimelineLane::Protocol,
            "snapshot",
            format!("a reader opens a snapshot at timestamp {at}"),
        ),
        EngineEvent::Snapshot(None) => EventDescription::new(
            TimelineLane::Protocol,
            "snapshot",
            String::from("the reader releases its snapshot"),
        ),
        EngineEvent::Completed(completed) => {
            let (kind, text) = describe_operation(completed);
            EventDescription::new(TimelineLane::Operation, kind, text)
        }
        EngineEvent::Background { event, .. } => {
            let (kind, text) = describe_background_event(*event);
            EventDescription::new(TimelineLane::Protocol, kind, text)
        }
    }
}

/// The keyword by which a scenario's `when` statement reacts to the event, and the node concerned.
#[must_use]
pub fn trigger(event: &EngineEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    let keyword = match event {
        EngineEvent::Background { event: BackgroundEvent::WritesStalled, .. } => "stalled",
        EngineEvent::Background { event: BackgroundEvent::Flushed { .. }, .. } => "flushed",
        EngineEvent::Background { event: BackgroundEvent::Compacted { .. }, .. } => "merged",
        EngineEvent::Background { event: BackgroundEvent::Checkpointed { .. }, .. } => {
            "checkpointed"
        }
        EngineEvent::Background {
            event:
                BackgroundEvent::WritesResumed
                | BackgroundEvent::CompactionStarted { .. }
                | BackgroundEvent::CheckpointStarted { .. },
            ..
        }
        | EngineEvent::Opened(_)
        | EngineEvent::Snapshot(_)
        | EngineEvent::Completed(_) => return None,
    };
    Some((keyword, node))
}

/// Whether the timeline marks the event. `LabelledWithNode` labels the marker with the node's name.
#[must_use]
pub fn marker(event: &EngineEvent) -> TimelineMarker {
    match event {
        EngineEvent::Opened(opened) if opened.is_restart => TimelineMarker::LabelledWithNode,
        EngineEvent::Background { event: BackgroundEvent::WritesStalled, .. }
        | EngineEvent::Snapshot(_) => TimelineMarker::LabelledWithNode,
        EngineEvent::Opened(_) | EngineEvent::Completed(_) | EngineEvent::Background { .. } => {
            TimelineMarker::Hidden
        }
    }
}
