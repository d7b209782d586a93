//! Tells the runtime which Raft messages are sent for reads, for the `messages-per-read` metric.
//!
//! Dividing all messages by the number of reads would charge reads for writes and for routine
//! heartbeats. The runtime therefore follows the causal links of the trace, and gives each message
//! a *share*, the fraction of it that is charged to reads. The role that this module assigns to a
//! message either fixes its share, or lets it inherit that of the message that caused it. A share
//! *propagates* if it can be inherited in that way.
//!
//! For example, a ReadIndex read on three nodes costs six messages. The request and its response
//! count because the request is read-only. The leader's two heartbeats count because the read
//! caused them, and their two replies inherit that share. A *periodic* heartbeat round, which a
//! timer or an election starts, would be sent anyway and does not count.

use crate::language::key_value::Hooks;
use crate::system::kv::Kv;
use crate::system::read_mode::ReadMode;
use crate::{Message, Process, ReplicaEvent, Timer};
use shardlab_raft::{self as raft, Body, Entry, EntryData, Role};
use shardlab_runtime::lab::{MessageRole, ReadAttribution, TimerRole};

/// A whole message, in millionths.
const FULL_SHARE: u32 = 1_000_000;

impl ReadAttribution<Process> for Hooks {
    fn message_role(&self, message: &Message) -> MessageRole {
        match message {
            Message::ClientRequest(request) => MessageRole::Request {
                op: request.op,
                is_read: request.read_mode.is_some(),
                // A read through the log is replicated like a write, so it is charged for that.
                propagates: request.read_mode == Some(ReadMode::Log),
            },
            Message::ClientReply { op, .. } | Message::NotLeader { op, .. } => {
                MessageRole::Response(*op)
            }
            Message::JoinRequest { .. } | Message::LeaveRequest => MessageRole::Other,
            Message::Raft(message) => match &message.body {
                Body::ReadIndex { .. } | Body::ReadIndexReply { .. } => MessageRole::ReadSupport,
                // Heartbeat rounds confirm leadership for ReadIndex reads. Round 0 asks for no
                // reply.
                Body::Heartbeat { round: 1.., .. } => MessageRole::HeartbeatRound,
                // An append is charged by the fraction of its entries that are reads.
                Body::Append { entries, .. } => MessageRole::Weighted(read_share(entries)),
                // These inherit the share of the message that caused them.
                Body::Heartbeat { .. }
                | Body::HeartbeatReply { .. }
                | Body::Appended { .. }
                | Body::Rejected { .. } => MessageRole::InheritAndPropagate,
                Body::RequestVote { .. }
                | Body::Vote { .. }
                | Body::InstallSnapshot { .. }
                | Body::SnapshotAck { .. }
                | Body::DataLost
                | Body::TimeoutNow => MessageRole::Other,
            },
        }
    }

    fn timer_role(&self, timer: Timer) -> TimerRole {
        match timer {
            // Not a timeout: it signals a durable disk write. The messages sent then inherit the
            // share of the event that caused the write.
            Timer::Raft(raft::Timer::Stored(_)) => TimerRole::WriteCompleted,
            Timer::Raft(raft::Timer::Heartbeat) => TimerRole::HeartbeatRound,
            Timer::Raft(_)
            | Timer::MembershipRetry
            | Timer::Resend
            | Timer::NextOperation
            | Timer::Timeout { .. } => TimerRole::Other,
        }
    }

    fn starts_periodic_round(&self, event: &ReplicaEvent) -> bool {
        matches!(event, ReplicaEvent::Raft(raft::RaftEvent::RoleChanged { role: Role::Leader, .. }))
    }
}

/// The fraction of `entries` that are read-only commands, in millionths.
fn read_share(entries: &[Entry<Kv>]) -> u32 {
    let is_read = |entry: &&Entry<Kv>| match &entry.data {
        EntryData::Command(command) => command.ops.iter().all(|op| op.kind.is_read()),
        EntryData::Noop | EntryData::Members(_) => false,
    };
    let count = entries.iter().filter(is_read).count() as u64;
    (count * u64::from(FULL_SHARE)).checked_div(entries.len() as u64).unwrap_or(0) as u32
}
