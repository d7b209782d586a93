//! Every lab must classify its messages so that they can be counted toward the cost of client
//! reads. This lab sends none: `Message` is an empty enum.

use super::{AnalyzerEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<AnalyzerEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
