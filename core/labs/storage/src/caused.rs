//! Which messages of a storage engine are caused by reads: it sends none.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match *message {}
    }
}
