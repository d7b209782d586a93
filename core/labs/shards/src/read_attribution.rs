//! Attributes messages to client reads.

use super::{Message, Process, ShardEvent};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<ShardEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match message {
            // Reads go through the log, but Raft traffic is not attributed because groups share
            // envelopes.
            Message::Request(_, call) => {
                let reads = call.operation.verb.is_read();
                MessageRole::Request { op: call.op, is_read: reads, propagates: false }
            }
            Message::Response { op, .. }
            | Message::NotLeader { op, .. }
            | Message::Locked(op, _)
            | Message::NotServed { op, .. } => MessageRole::Response(*op),
            Message::TxnResponse(it) => MessageRole::Response(it.request.op),
            Message::Raft(_)
            | Message::Label(_)
            | Message::Forward(_)
            | Message::GetConfigurations { .. }
            | Message::Configurations(_)
            | Message::Chunk(_)
            | Message::ChunkAck { .. }
            | Message::Fetch { .. }
            | Message::MigrationComplete { .. }
            | Message::DualWriteAck { .. }
            | Message::AbortMigration { .. }
            | Message::MigrationAborted { .. }
            | Message::Controller(..)
            | Message::GetLoad(_)
            | Message::LoadReport(_)
            | Message::Idle
            | Message::TransferLeader(..)
            | Message::CheckMembership(_)
            | Message::RemoveReplica(..)
            | Message::Redirect { .. } => MessageRole::Other,
        }
    }
}
