//! Descriptions of messages, timers, requests and trace events.

use super::{Message, Note, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match message {
        Message::Token(number) => format!("token: pass {number}"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Pass => "hand the token on",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Hold(span) => format!("hold the token for {span}"),
    }
}

#[must_use]
pub fn note(note: &Note, nodes: &NodeTable) -> Told {
    let (kind, text) = match note {
        Note::Took(number) => ("took", format!("has the token, by pass {number}")),
        Note::Passed(to) => ("passed", format!("hands the token to {}", nodes.name(*to))),
    };
    Told::new(Lane::Note, kind, text)
}

/// The `when` keyword that an event triggers, and the node concerned.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Passed(_) => Some(("passed", node)),
        Note::Took(_) => None,
    }
}

#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Took(_) | Note::Passed(_) => Mark::Quiet,
    }
}
