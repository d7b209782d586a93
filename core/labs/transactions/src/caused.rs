//! Attributes no message to key-value reads: all client traffic is transactional.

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
