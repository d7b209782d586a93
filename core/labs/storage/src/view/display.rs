//! Human-readable descriptions of timers and trace events.
//!
//! The runtime calls these functions through `Lab::FORMAT` to fill the event log and the timeline.
//! This lab has no messages, so the function for them can never be called. The crate's
//! root defines *worker* and *snapshot reader*.

use crate::system::message::CompletedStorageOp;
use crate::{EngineEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::client::pacer::describe_rate_change;
use shardlab_runtime::lab::Trigger;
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
    match request {
        Request::SetRate(rate) => describe_rate_change(*rate),
        Request::SetWorkload(_) => String::from("change the workload"),
    }
}

fn format_bytes(count: u64) -> String {
    Number::bytes(count).format()
}

fn describe_operation(operation: &CompletedStorageOp) -> EventDescription {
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
    let text = if operation.context.is_snapshot_scan {
        format!("the snapshot reader {action} in {latency}")
    } else {
        // Workers are displayed from 1.
        format!("worker {} {action} in {latency}", worker + 1)
    };
    EventDescription::new(TimelineLane::Operation, kind, text)
}

fn describe_background_event(event: BackgroundEvent) -> EventDescription {
    let (kind, text) = match event {
        BackgroundEvent::WritesStalled => ("stalled", String::from("stalls writes")),
        BackgroundEvent::WritesResumed => ("resumed", String::from("resumes writes")),
        BackgroundEvent::Flushed { bytes } => {
            ("flushed", format!("flushed a memtable of {}", format_bytes(bytes)))
        }
        BackgroundEvent::CompactionStarted { source_level, input_bytes } => {
            let (size, target_level) = (format_bytes(input_bytes), source_level + 1);
            let text = format!(
                "starts compacting {size} from level {source_level} into level {target_level}"
            );
            ("compacts", text)
        }
        BackgroundEvent::Compacted { source_level, output_bytes } => {
            let (size, target_level) = (format_bytes(output_bytes), source_level + 1);
            ("merged", format!("compacted {size} into level {target_level}"))
        }
        BackgroundEvent::CheckpointStarted { pages } => {
            ("checkpoint", format!("begins a checkpoint of {}", pluralize(pages, "dirty page")))
        }
        BackgroundEvent::Checkpointed { pages } => {
            ("checkpointed", format!("checkpointed {}", pluralize(pages, "dirty page")))
        }
    };
    EventDescription::new(TimelineLane::Protocol, kind, text)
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
        EngineEvent::Snapshot(Some(timestamp)) => EventDescription::new(
            TimelineLane::Protocol,
            "snapshot",
            format!("a reader opens a snapshot at timestamp {timestamp}"),
        ),
        EngineEvent::Snapshot(None) => EventDescription::new(
            TimelineLane::Protocol,
            "snapshot",
            String::from("the reader releases its snapshot"),
        ),
        EngineEvent::Rescheduled { pause, .. } => EventDescription::new(
            TimelineLane::Network,
            "rescheduled",
            format!("a worker's next operation starts in {pause}"),
        ),
        EngineEvent::Completed(completed) => describe_operation(completed),
        EngineEvent::Background { event, .. } => describe_background_event(*event),
    }
}

/// The keyword by which a scenario's `when` statement reacts to the event, and the node concerned.
#[must_use]
pub fn trigger(event: &EngineEvent, node: NodeId) -> Option<Trigger> {
    let EngineEvent::Background { event, .. } = event else { return None };
    let keyword = match event {
        BackgroundEvent::WritesStalled => "stalled",
        BackgroundEvent::Flushed { .. } => "flushed",
        BackgroundEvent::Compacted { .. } => "merged",
        BackgroundEvent::Checkpointed { .. } => "checkpointed",
        BackgroundEvent::WritesResumed
        | BackgroundEvent::CompactionStarted { .. }
        | BackgroundEvent::CheckpointStarted { .. } => return None,
    };
    Some(Trigger { keyword, node })
}

/// Whether the timeline marks the event. `LabelledWithNode` labels the marker with the node's name.
#[must_use]
pub fn marker(event: &EngineEvent) -> TimelineMarker {
    match event {
        EngineEvent::Opened(opened) if opened.is_restart => TimelineMarker::LabelledWithNode,
        EngineEvent::Background { event: BackgroundEvent::WritesStalled, .. }
        | EngineEvent::Snapshot(_) => TimelineMarker::LabelledWithNode,
        EngineEvent::Opened(_)
        | EngineEvent::Completed(_)
        | EngineEvent::Background { .. }
        | EngineEvent::Rescheduled { .. } => TimelineMarker::Hidden,
    }
}
