//! Formats client events and outcomes.

use super::{ClientEvent, Invocation, OpKind, Outcome, Reply, ScanRows};
use alloc::format;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_base::description::{EventDescription, TimelineLane};
use shardlab_base::number::pluralize;
use shardlab_storage::Value;

#[must_use]
pub fn format_reply(reply: &Reply) -> String {
    match reply {
        Reply::Accepted => String::from("accepted"),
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
            format!("deleted {}", item.key.text())
        }
        Outcome::Written(item) => format!("wrote {}", item.key.text()),
        Outcome::CasMismatch(value) => {
            format!("compare-and-swap failed: current value is {}", value.format())
        }
        Outcome::Refused => String::from("refused (not applied)"),
        Outcome::Unknown => String::from("timed out"),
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
pub fn describe_event(event: &ClientEvent) -> EventDescription {
    let (lane, kind, text) = match event {
        ClientEvent::Invoked(invocation) => {
            let Invocation { kind: op_kind, key, value, expected, .. } = &**invocation;
            let mut text = format!("{} {}", op_kind.keyword(), key.text());
            if let OpKind::Scan(count) = op_kind {
                text += &format!(" {count}");
            }
            for value in expected.iter().chain(value) {
                // A tombstone is shown only in a compare-and-swap; in a delete it is implied.
                match value {
                    Value::Tombstone if *op_kind == OpKind::Cas => text.push_str(" null"),
                    Value::Tombstone => {}
                    value => {
                        text.push(' ');
                        text.push_str(&value.format());
                    }
                }
            }
            (TimelineLane::Operation, "invoked", text)
        }
        ClientEvent::Completed { outcome: outcome @ Outcome::Unknown, .. } => {
            (TimelineLane::Operation, "failed", format_outcome(outcome))
        }
        ClientEvent::Completed { outcome, .. } => {
            (TimelineLane::Operation, "completed", format_outcome(outcome))
        }
        ClientEvent::Redirected { .. } => {
            (TimelineLane::Network, "redirected", String::from("redirected to another node"))
        }
        ClientEvent::Retried { .. } => (TimelineLane::Network, "retried", String::from("retrying")),
        ClientEvent::Rejected { kind: op_kind, key } => {
            let text = format!(
                "{} {} rejected by the client without being sent",
                op_kind.keyword(),
                key.text()
            );
            (TimelineLane::Operation, "shed", text)
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The keyword by which a scenario's `when` statement waits for this event, and the node concerned.
#[must_use]
pub fn trigger(event: &ClientEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    match event {
        ClientEvent::Completed { outcome: Outcome::Unknown, .. } => Some(("failed", node)),
        ClientEvent::Completed { .. }
        | ClientEvent::Invoked(_)
        | ClientEvent::Redirected { .. }
        | ClientEvent::Retried { .. }
        | ClientEvent::Rejected { .. } => None,
    }
}
