//! Every lab must classify its messages, so that the runtime can attribute costs to client reads.
//! The ID generator lab sends none: its `Message` is an empty enum.

use super::{GeneratorEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<GeneratorEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
