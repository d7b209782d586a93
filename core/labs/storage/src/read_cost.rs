//! Every lab must classify its messages, so that the runtime can attribute costs to client reads.
//! The storage lab sends none: its `Message` is an empty enum.

use super::{EngineEvent, Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<EngineEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match *message {}
    }
}
