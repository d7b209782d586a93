//! Explains a stale read: the write it missed and the replica that served it.

use super::Note;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::client::{self, Outcome, Verb};
use shardlab_runtime::lab::{Note as AnyNote, Past, Process, Step};
use shardlab_sim::{Event, Kind, NO_CAUSE, Trace};
use shardlab_storage::{Item, Key, Version};

/// The steps that led to a stale read. Empty unless event `seq` completes one.
#[must_use]
pub fn read(past: Past<'_>, seq: u32) -> Vec<Step> {
    story(past, seq).unwrap_or_default()
}

fn story(Past { trace, nodes }: Past<'_>, seq: u32) -> Option<Vec<Step>> {
    let answer = trace.get(seq)?;
    let Kind::Noted(AnyNote::Client(client::Note::Answered { op, outcome })) = &answer.kind else {
        return None;
    };
    let (asked, key) = asked(trace, answer.node, *op, seq)?;
    let seen = match outcome {
        Outcome::Found(item) => item.version,
        Outcome::Absent => Version(0),
        _ => return None,
    };
    let cluster = nodes.get(answer.node)?.cluster;
    let inside = |node: NodeId| nodes.get(node).is_some_and(|actor| actor.cluster == cluster);
    let (told, item) = newest(trace, &key, asked.seq, &inside)?;
    if item.version <= seen {
        return None;
    }
    let server = answered_by(trace, answer)?;
    let applies = |event: &&Event<Process>| match crate::story::lab_event(event) {
        Some(Note::Applied { items, .. }) => {
            inside(event.node)
                && items.iter().any(|one| one.key == key && one.version >= item.version)
        }
        _ => false,
    };
    let first = trace.since(0).find(applies);
    let late = trace.since(0).filter(applies).find(|event| event.node == server.node);
    let mut steps = Vec::new();
    let mut add = |event: &Event<Process>, text: String| {
        steps.push(Step { seq: event.seq, text });
    };
    if let Some(first) = first {
        add(first, format!("applies the write of {} = {}", key.text(), item.value.shown()));
    }
    add(told, format!("hears that {} = {} is written", key.text(), item.value.shown()));
    add(asked, format!("asks for {}, after that", key.text()));
    let missing = match late {
        Some(late) if late.seq < server.seq => "answers, though it has applied the write",
        _ => "answers from its own store, where the write is not applied",
    };
    add(server, String::from(missing));
    let shown = match outcome {
        Outcome::Found(item) => item.value.shown(),
        _ => String::from("nothing"),
    };
    add(answer, format!("takes the old {shown} for the truth"));
    if let Some(late) = late.filter(|late| late.seq > server.seq) {
        add(late, String::from("applies the write only now"));
    }
    Some(steps)
}

/// The event that started a client's read, and the key.
fn asked(
    trace: &Trace<Process>,
    client: NodeId,
    op: u32,
    before: u32,
) -> Option<(&Event<Process>, Key)> {
    let events = trace.since(0).take_while(|event| event.seq < before);
    let asked = events.filter(|event| event.node == client).filter_map(|event| match &event.kind {
        Kind::Noted(AnyNote::Client(client::Note::Asked(asked)))
            if asked.op == op && asked.verb == Verb::Get =>
        {
            Some((event, asked.key.clone()))
        }
        _ => None,
    });
    asked.last()
}

fn newest<'t>(
    trace: &'t Trace<Process>,
    key: &Key,
    before: u32,
    inside: &impl Fn(NodeId) -> bool,
) -> Option<(&'t Event<Process>, &'t Item)> {
    let events = trace.since(0).take_while(|event| event.seq < before);
    let written = events.filter_map(|event| match &event.kind {
        Kind::Noted(AnyNote::Client(client::Note::Answered {
            outcome: Outcome::Written(item),
            ..
        })) if item.key == *key && inside(event.node) => Some((event, &**item)),
        _ => None,
    });
    written.max_by_key(|(_, item)| item.version)
}

/// Follows the causal chain from a client's completion event back to the replica's send.
fn answered_by<'t>(
    trace: &'t Trace<Process>,
    answer: &Event<Process>,
) -> Option<&'t Event<Process>> {
    let mut next = answer.cause;
    while next != NO_CAUSE {
        let event = trace.get(next)?;
        if matches!(event.kind, Kind::Sent { .. }) && event.node != answer.node {
            return Some(event);
        }
        next = event.cause;
    }
    None
}
