//! Tells the runtime which messages are a cost of reads, for the `messages-per-read` metric.
//!
//! A get or scan is charged with its request, the coordinator's messages to and from the replicas,
//! the reply, and any read repair. Each message has a *share*, which is the fraction of it that
//! counts. If a message `propagates`, the messages that it causes can inherit its share.

use crate::language::key_value::Hooks;
use crate::system::message::ReplicationReason;
use crate::{Message, Process};
use shardlab_runtime::lab::{MessageRole, ReadAttribution};

/// A whole message, in millionths.
const FULL_SHARE: u32 = 1_000_000;

impl ReadAttribution<Process> for Hooks {
    fn message_role(&self, message: &Message) -> MessageRole {
        match message {
            Message::Get { op, .. } | Message::Scan { op, .. } => {
                MessageRole::Request { op: *op, is_read: true, propagates: false }
            }
            Message::Put(put) => {
                MessageRole::Request { op: put.op, is_read: false, propagates: false }
            }
            Message::Failed { op, .. } => MessageRole::Response(*op),
            Message::Read { .. }
            | Message::ReadReply { .. }
            | Message::Rebuilding { .. }
            | Message::GetReply { .. }
            | Message::ReadRange { .. }
            | Message::ReadRangeReply { .. }
            | Message::ScanReply { .. } => MessageRole::ReadSupport,
            Message::Replicate { reason: ReplicationReason::Repair, .. } => {
                // Read repair counts in full. Unlike `Read`, this role passes its share on, so the
                // acknowledgement counts too.
                MessageRole::Weighted(FULL_SHARE)
            }
            Message::ReplicateAck { .. } => MessageRole::Inherit,
            Message::Replicate { .. }
            | Message::PutReply { .. }
            | Message::Gossip { .. }
            | Message::HintStoreFull { .. }
            | Message::CompareTree { .. }
            | Message::TreeDiff(_)
            | Message::MissingRecords { .. }
            | Message::Rebuild { .. }
            | Message::RebuildReply(_) => MessageRole::Other,
        }
    }
}
