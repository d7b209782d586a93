//! Attributes messages to the client reads that caused them.
//!
//! `op` is the ID of a client operation. With `propagates: false`, further messages that a request
//! causes are not charged to its operation.

use super::key_value::Hooks;
use super::{Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

impl ReadAttribution<Process> for Hooks {
    fn message_role(&self, message: &Message) -> MessageRole {
        match message {
            Message::Get { op, .. } | Message::Scan { op, .. } => {
                MessageRole::Request { op: *op, is_read: true, propagates: true }
            }
            Message::Put { id, .. } => {
                MessageRole::Request { op: id.op, is_read: false, propagates: false }
            }
            Message::Response { op, .. }
            | Message::ScanReply { op, .. }
            | Message::Rejected { op, .. } => MessageRole::Response(*op),
            Message::Replicate { .. }
            | Message::ReplicateAck { .. }
            | Message::Batch { .. }
            | Message::BatchAck { .. }
            | Message::Hello(_)
            | Message::RequestTask { .. }
            | Message::ConfirmEpoch { .. }
            | Message::EpochConfirmed { .. }
            | Message::Heartbeat { .. }
            | Message::HeartbeatAck { .. }
            | Message::ClusterMap(_)
            | Message::GetClusterMap
            | Message::Streamed { .. }
            | Message::MapAdopted { .. }
            | Message::Offer { .. }
            | Message::OfferReply { .. } => MessageRole::Other,
        }
    }
}
