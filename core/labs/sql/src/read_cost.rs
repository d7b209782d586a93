//! Opts out of the runtime's read cost breakdown, which attributes messages to key-value reads.
//! SQL statements are accounted for in `cost.rs` instead.

use super::{Message, Process, SqlEvent};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<SqlEvent> for Process {
    fn message_role(_: &Message) -> MessageRole {
        MessageRole::Other
    }
}
