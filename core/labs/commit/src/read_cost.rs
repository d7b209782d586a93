//! Every lab must classify its messages for the messages-per-read metric. This lab has no key-value
//! reads, so no message counts toward it.

use super::{BankEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<BankEvent> for Process {
    fn message_role(_: &Message) -> MessageRole {
        MessageRole::Other
    }
}
