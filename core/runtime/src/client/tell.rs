//! Formats client events and outcomes.

use super::{Asked, Note, Outcome, Reply, Rows, Verb};
use alloc::format;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_base::number::many;
use shardlab_base::told::{Lane, Told};
use shardlab_storage::Value;

#[must_use]
pub fn reply(reply: &Reply) -> String {
    match reply {
        Reply::Noted => String::from("understood"),
        Reply::Ended(outcome) => outcome_text(outcome),
    }
}

#[must_use]
pub fn outcome_text(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Found(item) => format!("{} = {}", item.key.text(), item.value.shown()),
        Outcome::Rows(rows) => rows_text(rows),
        Outcome::Absent => String::from("null"),
        Outcome::Written(item) if item.value == Value::Gone => {
            format!("{} is deleted", item.key.text())
        }
        Outcome::Written(item) => format!("{} is written", item.key.text()),
        Outcome::Differs(value) => format!("it holds {}, nothing is written", value.shown()),
        Outcome::Committed => String::from("committed with the other key"),
        Outcome::RolledBack => String::from("rolled back with the other key"),
        Outcome::Refused => String::from("refused, and not done"),
        Outcome::Unknown => String::from("no answer in time"),
    }
}

#[must_use]
pub fn rows_text(rows: &Rows) -> String {
    match &*rows.items {
        [] => String::from("no keys"),
        [only] => format!("{} = {}", only.key.text(), only.value.shown()),
        all @ [first, .., last] => {
            format!("{}, {} to {}", many(all.len(), "key"), first.key.text(), last.key.text())
        }
    }
}

#[must_use]
pub fn note(note: &Note) -> Told {
    let (lane, kind, text) = match note {
        Note::Asked(asked) => {
            let Asked { verb, key, value, expected, .. } = &**asked;
            let mut text = format!("{} {}", verb.word(), key.text());
            if let Verb::Scan(count) = verb {
                text += &format!(" {count}");
            }
            for value in expected.iter().chain(value) {
                // A tombstone is shown only in a compare-and-swap; in a delete it is implied.
                match value {
                    Value::Gone if *verb == Verb::Cas => text.push_str(" null"),
                    Value::Gone => {}
                    value => {
                        text.push(' ');
                        text.push_str(&value.shown());
                    }
                }
            }
            (Lane::Operation, "asked", text)
        }
        Note::Answered { outcome: outcome @ (Outcome::Unknown | Outcome::RolledBack), .. } => {
            (Lane::Operation, "failed", outcome_text(outcome))
        }
        Note::Answered { outcome, .. } => (Lane::Operation, "answered", outcome_text(outcome)),
        Note::Redirected { .. } => (Lane::Wire, "redirected", String::from("sent elsewhere")),
        Note::Retried { .. } => (Lane::Wire, "retried", String::from("tries again")),
        Note::NotBegun { verb, key } => {
            let text = format!("cannot begin to {} {}: too much is open", verb.word(), key.text());
            (Lane::Operation, "not-begun", text)
        }
    };
    Told::new(lane, kind, text)
}

/// The `when` trigger that a client event fires.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Answered { outcome: Outcome::Unknown | Outcome::RolledBack, .. } => {
            Some(("failed", node))
        }
        Note::Answered { .. }
        | Note::Asked(_)
        | Note::Redirected { .. }
        | Note::Retried { .. }
        | Note::NotBegun { .. } => None,
    }
}
