//! Tells the runtime which messages are a cost of reads, for the `messages-per-read` metric.
//!
//! A get or scan is charged with its request and with the response or rejection, which the runtime
//! matches by the client's operation ID, `op`. Replication, migration and heartbeats count as
//! `Other`. An owner without a lease asks witnesses to confirm its map before it answers. That round
//! trip inherits the share of the request that caused it, and so counts for a read but not a write.

use crate::language::key_value::Hooks;
use crate::{Message, Process};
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
            Message::ConfirmEpoch { .. } => MessageRole::InheritAndPropagate,
            Message::EpochConfirmed { .. } => MessageRole::Inherit,
            Message::Replicate { .. }
            | Message::ReplicateAck { .. }
            | Message::Batch { .. }
            | Message::BatchAck { .. }
            | Message::Hello(_)
            | Message::RequestTask { .. }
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
