//! Attributes messages to the client reads that caused them.

use super::{Message, Note, Process};
use shardlab_runtime::lab::{Errand, Reads};

impl Reads<Note> for Process {
    fn errand(message: &Message) -> Errand {
        match message {
            Message::Get { op, .. } | Message::Scan { op, .. } => {
                Errand::Ask { op: *op, reads: true, leads_on: false }
            }
            Message::Put { op, .. } => Errand::Ask { op: *op, reads: false, leads_on: false },
            Message::Answer { op, .. } | Message::Rows { op, .. } | Message::Refused { op, .. } => {
                Errand::Answer(*op)
            }
            Message::Replicate { .. }
            | Message::ReplicateAck { .. }
            | Message::Batch { .. }
            | Message::BatchAck { .. }
            | Message::Hello(_)
            | Message::Order(_)
            | Message::Heartbeat { .. }
            | Message::HeartbeatAck { .. }
            | Message::ClusterMap(_)
            | Message::AskPlan
            | Message::Streamed { .. }
            | Message::Drained { .. }
            | Message::Offer { .. }
            | Message::Lacks { .. } => Errand::Other,
        }
    }
}
