//! Read-cost attribution. This lab has no key-value reads, so no message counts toward their cost.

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
