//! Descriptions of messages, timers, requests and trace events.

use super::message::{ClientRequest, Message, Note, Request, Timer, Verb};
use super::replica::Order;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{self as raft, Refusal, Role};
use shardlab_runtime::client::Op;
use shardlab_runtime::client::tell::outcome_text;
use shardlab_storage::Value;

/// Formats an operation in scenario syntax.
#[must_use]
pub fn act_text(act: &Op) -> String {
    let mut text = format!("{} {}", act.verb.word(), act.key.text());
    let values = act.expected.iter().chain(&act.value);
    for value in values.filter(|_| act.verb != Verb::Delete) {
        text.push(' ');
        text.push_str(match value {
            Value::Gone => "null",
            Value::Text(value) => value,
            Value::Filler { .. } => "…",
        });
    }
    text
}

#[must_use]
pub fn call_text(call: &ClientRequest) -> String {
    let acts: Vec<String> = call.acts.iter().map(act_text).collect();
    let mut text = acts.join(" and ");
    if let Some(reading) = call.reading {
        text.push_str(" by ");
        text.push_str(reading.word());
    }
    text
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Raft(message) => raft::tell::message(message),
        Message::ClientRequest(call) => call_text(call),
        Message::ClientReply { answer, .. } => {
            let texts: Vec<String> = answer.iter().map(outcome_text).collect();
            texts.join(", ")
        }
        Message::NotLeader { leader: Some(leader), .. } => format!("ask {}", nodes.name(*leader)),
        Message::NotLeader { leader: None, .. } => String::from("not here"),
        Message::Admit { .. } => String::from("let me belong"),
        Message::Release => String::from("let me go"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Hello => "say hello",
        Timer::Again => "send again what was not answered",
        Timer::Next => "the next operation",
        Timer::Timeout(_) => "no answer yet",
        Timer::Raft(timer) => raft::tell::timer(timer),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Get(key) => format!("get {}", key.text()),
        Request::Put(key, value) => format!("put {} {}", key.text(), value.shown()),
        Request::Work(Some(_)) => String::from("work"),
        Request::Work(None) => String::from("stop working"),
        Request::Leave => String::from("leave"),
        Request::Call(acts, _) => {
            let acts: Vec<String> = acts.iter().map(act_text).collect();
            acts.join(" and ")
        }
        Request::Order(Order::Members(..)) => String::from("change the members"),
        Request::Order(Order::Transfer(_)) => String::from("hand leadership over"),
        Request::Campaign => String::from("stand for election"),
        Request::Compact => String::from("make a snapshot"),
    }
}

#[must_use]
pub fn note(note: &Note, nodes: &NodeTable) -> Told {
    let (lane, kind, text) = match note {
        Note::Raft(note) => raft::tell::note(note, nodes),
        Note::Applied { index, again, .. } => {
            let text = match again {
                true => format!("entry {} was applied before: nothing is done", index.0),
                false => format!("entry {} is applied", index.0),
            };
            (Lane::Wire, "applied", text)
        }
        Note::Restored { index, items, .. } => (
            Lane::Wire,
            "restored",
            format!("its store is as of entry {}: {}", index.0, many(items.len(), "key")),
        ),
        Note::Refused(why) => {
            let why = match why {
                Refusal::Members(why) => why.words(),
                Refusal::NotVoter => "that node has no vote, so it cannot lead",
                Refusal::Transferring => "the lead was being handed over all the time",
                Refusal::NotLeader(_) => "it does not lead",
                Refusal::Busy | Refusal::Full => "other changes were under way all the time",
            };
            (Lane::Note, "refused", format!("does not do it: {why}"))
        }
        Note::TooStale { .. } => {
            (Lane::Wire, "too-stale", String::from("is too far behind to answer"))
        }
    };
    Told::new(lane, kind, text)
}

/// The `when` keyword that an event triggers, and the node concerned.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Raft(note) => raft::tell::happening(note).map(|word| (word, node)),
        Note::Applied { .. } | Note::Restored { .. } | Note::TooStale { .. } | Note::Refused(_) => {
            None
        }
    }
}

#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        // Becoming a follower is only notable when a leader steps down.
        Note::Raft(raft::Note::Became { role: Role::Follower, .. }) => Mark::IfLed,
        Note::Raft(raft::Note::TransferEnded) | Note::Refused(_) => Mark::Refused,
        Note::Raft(raft::Note::Transferring { .. }) => Mark::Placed,
        Note::Raft(note) if raft::tell::happening(note).is_some() => Mark::Placed,
        Note::Raft(_) | Note::Applied { .. } | Note::Restored { .. } | Note::TooStale { .. } => {
            Mark::Quiet
        }
    }
}
