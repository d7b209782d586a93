//! Attributes no message to key-value reads: SQL statements have their own cost accounting.

use super::{Message, Process, SqlEvent};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<SqlEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match message {
            Message::Request(_) | Message::Response(_) | Message::Scan(_) | Message::Cancel(_) => {
                MessageRole::Other
            }
        }
    }
}
