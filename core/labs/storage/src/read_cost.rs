//! Read-cost attribution. This lab sends no messages.

use super::{EngineEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<EngineEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
