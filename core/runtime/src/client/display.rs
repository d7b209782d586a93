//! Formats client events and outcomes.

use super::{ClientEvent, Invocation, OpKind, Outcome, Reply, ScanRows};
use alloc::format;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_base::description::{EventDescription, TimelineLane};
use shardlab_base::number::pluralize;
use shardlab_storage::Value;

#[must_use]
pub fn reply(reply: &Reply) -> String {
    match reply {
        Reply::Accepted => String::from("understood"),
        Reply::Completed(outcome) => format_outcome(outcome),
    }
}

#[must_use]
pub fn format_outcome(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Found(item) => format!("{} = {}", item.key.text(), item.value.format()),
        Outcome::Rows(rows) => format_rows(rows),
        Outcome::Absent => String::from("null"),
        Outcome::Written(item) if item.value == Value::Tombstone => {
            format!("{} is deleted", item.key.text())
        }
        Outcome::Written(item) => format!("{} is written", item.key.text()),
        Outcome::CasMismatch(value) => format!("it holds {}, nothing is written", value.format()),
        Outcome::Committed => String::from("committed with the other key"),
        Outcome::RolledBack => String::from("rolled back with the other key"),
        Outcome::Refused => String::from("refused, and not done"),
        Outcome::Unknown => String::from("no answer in time"),
    }
}

#[must_use]
pub fn format_rows(rows: &ScanRows) -> String {
    match &*rows.items {
        [] => String::from("no keys"),
        [only] => format!("{} = {}", only.key.text(), only.value.format()),
        all @ [first, .., last] => {
            format!("{}, {} to {}", pluralize(all.len(), "key"), first.key.text(), last.key.text())
        }
    }
}

#[must_use]
pub fn describe_event(describe_event: &ClientEvent) -> EventDescription {
    let (lane, kind, text) = match describe_event {
        ClientEvent::Invoked(invocation) => {
            let Invocation { verb, key, value, expected, .. } = &**invocation;
            let mut text = format!("{} {}", verb.keyword(), key.text());
            if let OpKind::Scan(count) = verb {
                text += &format!(" {count}");
            }
            for value in expected.iter().chain(value) {
                // A tombstone is shown only in a compare-and-swap; in a delete it is implied.
                match value {
                    Value::Tombstone if *verb == OpKind::Cas => text.push_str(" null"),
                    Value::Tombstone => {}
                    value => {
                        text.push(' ');
                        text.push_str(&value.format());
                    }
                }
            }
            (TimelineLane::Operation, "asked", text)
        }
        ClientEvent::Completed {
            outcome: outcome @ (Outcome::Unknown | Outcome::RolledBack),
            ..
        } => (TimelineLane::Operation, "failed", format_outcome(outcome)),
        ClientEvent::Completed { outcome, .. } => {
            (TimelineLane::Operation, "answered", format_outcome(outcome))
        }
        ClientEvent::Redirected { .. } => {
            (TimelineLane::Network, "redirected", String::from("sent elsewhere"))
        }
        ClientEvent::Retried { .. } => {
            (TimelineLane::Network, "retried", String::from("tries again"))
        }
        ClientEvent::Rejected { verb, key } => {
            let text =
                format!("cannot begin to {} {}: too much is open", verb.keyword(), key.text());
            (TimelineLane::Operation, "not-begun", text)
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The `when` trigger that a client event fires.
#[must_use]
pub fn trigger(note: &ClientEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        ClientEvent::Completed { outcome: Outcome::Unknown | Outcome::RolledBack, .. } => {
            Some(("failed", node))
        }
        ClientEvent::Completed { .. }
        | ClientEvent::Invoked(_)
        | ClientEvent::Redirected { .. }
        | ClientEvent::Retried { .. }
        | ClientEvent::Rejected { .. } => None,
    }
}
