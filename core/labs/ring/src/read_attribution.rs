//! Tells the runtime which messages are a cost of reads, for the `messages-per-read` metric.
//!
//! A get or scan is charged with its request and with the response or rejection, which the runtime
//! matches by the client's operation ID, `op`. Replication, migration and heartbeats count as
//! `Other`. So does `ConfirmEpoch`, by which an owner without a lease checks its map before it
//! answers a read or a write.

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
