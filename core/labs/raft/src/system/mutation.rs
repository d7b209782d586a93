//! Alters in-flight messages for a scenario's `edit` statement.
//!
//! Raft assumes that a message may be lost, delayed or duplicated, but never changed, so these
//! faults are outside its failure model. They let a user see what that assumption protects. For
//! example, `edit n1 -> n2 value z` makes n2 store an entry that differs from the leader's at the
//! same index and term.

use super::kv::Command;
use super::message::{ClientRequest, Message, Outcome};
use alloc::rc::Rc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_raft::{self as raft, Body, Entry, EntryData, Term};
use shardlab_runtime::client::Op;
use shardlab_storage::{Item, Value};

/// The change that an `edit` statement makes to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageMutation {
    /// Replaces the message's Raft term.
    Term(u32),
    /// Replaces the value that the message carries.
    Value(Rc<str>),
}

impl MessageMutation {
    /// Parses `term 9` or `value x`.
    pub(crate) fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        match reader.word("`term` or `value`")? {
            "term" => Ok(Self::Term(reader.count("a term", 0, u64::from(u32::MAX))? as u32)),
            "value" => Ok(Self::Value(reader.text("a value")?.into())),
            _ => reader.expected("`term` or `value`"),
        }
    }
}

/// Overwrites the message's Raft term, the values that an append or a client request writes, or
/// the values that a reply to a `get` returns. Returns `None` if the message has no such field.
#[must_use]
pub fn mutate(message: &Message, mutation: &MessageMutation) -> Option<Message> {
    match (mutation, message) {
        (MessageMutation::Term(term), Message::Raft(message)) => {
            let edited = raft::Message { term: Term(*term), ..raft::Message::clone(message) };
            Some(Message::Raft(Rc::new(edited)))
        }
        (MessageMutation::Value(value), Message::Raft(message)) => {
            let Body::Append { prev, entries, commit, prev_acked } = &message.body else {
                return None;
            };
            let has_value = entries.iter().any(|entry| match &entry.data {
                EntryData::Command(command) => command.ops.iter().any(writes_value),
                EntryData::Noop | EntryData::Members(_) => false,
            });
            if !has_value {
                return None;
            }
            let entries = entries.iter().map(|entry| match &entry.data {
                EntryData::Command(command) => {
                    let ops = command.ops.iter().map(|op| with_value(op, value)).collect();
                    let command = Command::new(command.session, command.seq, ops)
                        .sent_by(command.incarnation);
                    Entry::new(entry.term, EntryData::Command(Rc::new(command)))
                }
                EntryData::Noop | EntryData::Members(_) => entry.clone(),
            });
            let (prev, commit, prev_acked) = (*prev, *commit, *prev_acked);
            let body = Body::Append { prev, entries: entries.collect(), commit, prev_acked };
            Some(Message::Raft(Rc::new(raft::Message { body, ..**message })))
        }
        (MessageMutation::Value(value), Message::ClientRequest(request))
            if request.ops.iter().any(writes_value) =>
        {
            let ops = request.ops.iter().map(|op| with_value(op, value)).collect();
            Some(Message::ClientRequest(Rc::new(ClientRequest {
                ops,
                ..ClientRequest::clone(request)
            })))
        }
        (MessageMutation::Value(value), Message::ClientReply { op, session, outcomes, index })
            if outcomes.iter().any(|outcome| matches!(outcome, Outcome::Found(_))) =>
        {
            let outcomes = outcomes.iter().map(|outcome| match outcome {
                Outcome::Found(item) => {
                    let value = Value::Text(value.clone());
                    Outcome::Found(Rc::new(Item { value, ..Item::clone(item) }))
                }
                other => other.clone(),
            });
            Some(Message::ClientReply {
                op: *op,
                session: *session,
                outcomes: outcomes.collect(),
                index: *index,
            })
        }
        _ => None,
    }
}

/// False for a read, and for a delete, which carries only a tombstone.
fn writes_value(op: &Op) -> bool {
    op.value.as_ref().is_some_and(|value| *value != Value::Tombstone)
}

/// `op` with its value replaced, if it writes one.
fn with_value(op: &Op, value: &Rc<str>) -> Op {
    if !writes_value(op) {
        return op.clone();
    }
    Op { value: Some(Value::Text(value.clone())), ..op.clone() }
}
