//! Classifies messages for the runtime's measurement of what a key-value read costs. This lab has
//! no such reads, so no message counts.

use super::{DatabaseEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<DatabaseEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match message {
            Message::Request(_)
            | Message::Response(_)
            | Message::Raft(_)
            | Message::Step(_)
            | Message::StepAck { .. }
            | Message::Redirect(_) => MessageRole::Other,
        }
    }
}
