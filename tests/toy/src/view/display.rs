//! Descriptions of messages, timers, requests and trace events.
//!
//! The runtime calls these functions through `Lab::FORMAT` to fill the event log and the timeline.

use crate::{Message, Request, Timer, TokenEvent};
use alloc::format;
use alloc::string::String;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::lab::Trigger;

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match message {
        Message::Token(seq) => format!("token, sequence number {seq}"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Pass => "pass the token",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Hold(duration) => format!("hold the token for {duration}"),
    }
}

#[must_use]
pub fn event(event: &TokenEvent, nodes: &NodeTable) -> EventDescription {
    let (kind, text) = match event {
        TokenEvent::Acquired(seq) => {
            ("acquired", format!("acquires the token with sequence number {seq}"))
        }
        TokenEvent::Passed(to) => ("passed", format!("passes the token to {}", nodes.name(*to))),
    };
    EventDescription::new(TimelineLane::Protocol, kind, text)
}

/// The keyword by which a scenario's `when` statement waits for this event, and the node concerned.
#[must_use]
pub fn trigger(event: &TokenEvent, node: NodeId) -> Option<Trigger> {
    match event {
        TokenEvent::Passed(_) => Some(Trigger::new("passed", node)),
        TokenEvent::Acquired(_) => None,
    }
}

/// Passes are too frequent to mark on the timeline.
#[must_use]
pub fn timeline_marker(event: &TokenEvent) -> TimelineMarker {
    match event {
        TokenEvent::Acquired(_) | TokenEvent::Passed(_) => TimelineMarker::Hidden,
    }
}
