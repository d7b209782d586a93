//! Read-cost attribution. This lab sends no messages.

use super::{AnalyzerEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<AnalyzerEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
