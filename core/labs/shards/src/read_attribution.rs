//! Attributes messages to client reads.

use super::{Message, Process, ShardEvent};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<ShardEvent> for Process {
    fn message_role(message: &Message) -> MessageRole {
        match message {
            // Reads go through the log, but Raft traffic is not attributed because groups share
            // envelopes.
            Message::Request(_, request) => {
                let is_read = request.operation.kind.is_read();
                MessageRole::Request { op: request.op, is_read: is_read, propagates: false }
            }
            Message::Response { op, .. }
            | Message::NotLeader { op, .. }
            | Message::Locked { op, .. }
            | Message::NotServed { op, .. } => MessageRole::Response(*op),
            Message::TxnResponse(result) => MessageRole::Response(result.request.op),
            Message::Raft(_)
            | Message::RaftSummary(_)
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
            | Message::Controller { .. }
            | Message::GetLoad { .. }
            | Message::LoadReport(_)
            | Message::NoLoadReport
            | Message::TransferLeader(..)
            | Message::CheckMembership(_)
            | Message::RemoveReplica(..)
            | Message::Redirect { .. } => MessageRole::Other,
        }
    }
}
