//! Which messages are caused by reads of clients of a store: none, as statements are counted by themselves.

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
