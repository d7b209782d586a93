//! Which messages of a database are caused by reads: those of clients are about transactions, and none of them counts.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match message {
            Message::Ask(_)
            | Message::Tell(_)
            | Message::Raft(_)
            | Message::Type(_)
            | Message::Answered(..)
            | Message::Elsewhere(_) => Errand::Other,
        }
    }
}
