//! Attributes network messages to the client reads that caused them. This lab sends no messages.

use super::{GeneratorEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<GeneratorEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
