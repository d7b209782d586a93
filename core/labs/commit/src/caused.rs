//! Which messages are caused by reads of clients of a store: none, as money is only moved here.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(_: &Message) -> Errand {
        Errand::Other
    }
}
