//! Attributes messages to client reads.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match message {
            // Reads go through the log, but Raft traffic is not attributed because groups share
            // envelopes.
            Message::Call(_, call) => {
                let reads = call.what.verb.reads();
                Errand::Ask { op: call.op, reads, leads_on: false }
            }
            Message::Answer { op, .. }
            | Message::NotLeader { op, .. }
            | Message::Locked(op, _)
            | Message::NotServed { op, .. } => Errand::Answer(*op),
            Message::Stepped(it) => Errand::Answer(it.call.op),
            Message::Groups(_)
            | Message::Label(_)
            | Message::Forward(_)
            | Message::Ask { .. }
            | Message::Configurations(_)
            | Message::Piece(_)
            | Message::Copied { .. }
            | Message::Fetch { .. }
            | Message::Taken { .. }
            | Message::Doubled { .. }
            | Message::Recall { .. }
            | Message::Forgone { .. }
            | Message::Order(..)
            | Message::Weigh(_)
            | Message::Weighed(_)
            | Message::Idle
            | Message::Lead(..)
            | Message::Spare(_)
            | Message::Retire(..)
            | Message::Elsewhere { .. } => Errand::Other,
        }
    }
}
