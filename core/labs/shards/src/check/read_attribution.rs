//! Tells the runtime which messages are a client's requests and their responses, so that it can
//! compute the `messages-per-read` metric.

use crate::language::key_value::Hooks;
use crate::{Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<Process> for Hooks {
    fn message_role(&self, message: &Message) -> MessageRole {
        match message {
            // `op` is the client operation's ID. Reads go through the Raft log, but one network
            // message batches the Raft traffic of several groups. The messages that a request
            // causes are therefore not charged to it (`propagates` is false).
            Message::Request(_, request) => {
                let is_read = request.operation.kind.is_read();
                MessageRole::Request { op: request.op, is_read, propagates: false }
            }
            Message::Response { id, .. } => MessageRole::Response(id.op),
            Message::NotLeader { op, .. } | Message::NotServed { op, .. } => {
                MessageRole::Response(*op)
            }
            Message::Sharding(_)
            | Message::Forward(_)
            | Message::Fetch { .. }
            | Message::DualWriteAck { .. }
            | Message::GetLoad { .. }
            | Message::TransferLeader { .. }
            | Message::LoadReport(_)
            | Message::RequestWork { .. }
            | Message::NoLoadReport => MessageRole::Other,
        }
    }
}
