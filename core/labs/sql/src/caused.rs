//! Attributes no message to key-value reads: SQL statements have their own cost accounting.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match message {
            Message::Ask(_) | Message::Tell(_) | Message::Read(_) | Message::Stop(_) => {
                Errand::Other
            }
        }
    }
}
