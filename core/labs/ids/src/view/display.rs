//! Human-readable descriptions of timers and trace events.
//!
//! The runtime calls these functions through `Lab::FORMAT` to fill the event log and the timeline.
//! ID generators have no messages, so the function for them can never be called.

use crate::system::generator::StallReason;
use crate::system::message::{GeneratorEvent, Message, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::client::pacer::describe_rate_change;
use shardlab_runtime::lab::Trigger;

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match *message {}
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::NextBatch => "next ID batch",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    let Request::SetRate(rate) = request;
    describe_rate_change(*rate)
}

#[must_use]
pub fn event(event: &GeneratorEvent, _: &NodeTable) -> EventDescription {
    match event {
        GeneratorEvent::Generated(batch) => {
            let text = match batch.ids.as_slice() {
                [] => format!(
                    "generated no IDs: {} rejected, {} deferred",
                    batch.rejected, batch.deferred
                ),
                [id] => format!("generated {}", batch.scheme.format(*id)),
                [first, .., last] => format!(
                    "generated {} IDs, {} to {}",
                    batch.ids.len(),
                    batch.scheme.format(*first),
                    batch.scheme.format(*last)
                ),
            };
            // The timeline lists routine events in its `Network` lane.
            EventDescription::new(TimelineLane::Network, "generated", text)
        }
        GeneratorEvent::Stalled(stall) => {
            let (kind, text) = match stall {
                StallReason::SequenceExhausted => {
                    ("exhausted", "sequence exhausted for this millisecond")
                }
                StallReason::WaitingForClock => {
                    ("waiting", "clock moved backwards; deferring requests")
                }
                StallReason::ClockRegressed => {
                    ("id-rejected", "clock moved backwards; rejecting requests")
                }
                StallReason::FieldOverflow => {
                    ("id-rejected", "ID field overflow; rejecting requests")
                }
            };
            EventDescription::new(TimelineLane::Protocol, kind, String::from(text))
        }
    }
}

/// The event's name in a scenario's `when` statement, and the node it concerns.
#[must_use]
pub fn trigger(event: &GeneratorEvent, node: NodeId) -> Option<Trigger> {
    match event {
        GeneratorEvent::Stalled(StallReason::SequenceExhausted) => {
            Some(Trigger::new("exhausted", node))
        }
        GeneratorEvent::Stalled(StallReason::ClockRegressed | StallReason::FieldOverflow) => {
            Some(Trigger::new("id-rejected", node))
        }
        GeneratorEvent::Stalled(StallReason::WaitingForClock) => {
            Some(Trigger::new("waiting", node))
        }
        GeneratorEvent::Generated(_) => None,
    }
}

/// Marks stalls on the timeline. Batches are far too frequent for that.
#[must_use]
pub fn marker(event: &GeneratorEvent) -> TimelineMarker {
    match event {
        GeneratorEvent::Stalled(_) => TimelineMarker::LabelledWithNode,
        GeneratorEvent::Generated(_) => TimelineMarker::Hidden,
    }
}
