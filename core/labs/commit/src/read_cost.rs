//! Read-cost attribution. This lab has no key-value reads, so no message is attributed to one.

use super::{BankEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<BankEvent> for Process {
    fn message_role(_: &Message) -> MessageRole {
        MessageRole::Other
    }
}
