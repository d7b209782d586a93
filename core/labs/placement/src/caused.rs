//! Read-cost attribution. This lab sends no messages.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match *message {}
    }
}
