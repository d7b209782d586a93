//! Read-cost attribution. This lab has no key-value reads, so no message counts.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(_: &Message) -> Errand {
        Errand::Other
    }
}
