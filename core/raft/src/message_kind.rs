//! Classifies messages for display. The trace of a multi-group host keeps only a message's kind, so
//! that it can be labelled and drawn without storing its contents.

use super::entry::Payload;
use super::message::Body;
use shardlab_base::MessageClass;

/// The variant of a `Body` without its fields. It also tells apart the cases that look different to
/// a user, such as a granted and a denied vote.
#[derive(Clone, Copy, Debug)]
pub(super) enum MessageKind {
    RequestPreVote,
    RequestVote,
    PreVote,
    Vote,
    VoteDenied,
    Append,
    Appended,
    Rejected,
    /// Tells a follower that it has lost entries that it had acknowledged.
    DataLost,
    /// A heartbeat with round 0, which carries the commit index and requests no reply.
    Commit,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    SnapshotAck,
    TimeoutNow,
    ReadIndex,
    ReadIndexReply,
}

impl MessageKind {
    pub(super) fn of<P: Payload>(body: &Body<P>) -> Self {
        match body {
            Body::RequestVote { pre_vote: true, .. } => Self::RequestPreVote,
            Body::RequestVote { .. } => Self::RequestVote,
            Body::Vote { granted: true, pre_vote: true } => Self::PreVote,
            Body::Vote { granted: true, .. } => Self::Vote,
            Body::Vote { .. } => Self::VoteDenied,
            Body::Append { .. } => Self::Append,
            Body::Appended { .. } => Self::Appended,
            Body::Rejected { .. } => Self::Rejected,
            Body::DataLost => Self::DataLost,
            Body::Heartbeat { round: 0, .. } => Self::Commit,
            Body::Heartbeat { .. } => Self::Heartbeat,
            Body::HeartbeatReply { .. } => Self::HeartbeatReply,
            Body::InstallSnapshot { .. } => Self::InstallSnapshot,
            Body::SnapshotAck { .. } => Self::SnapshotAck,
            Body::TimeoutNow => Self::TimeoutNow,
            Body::ReadIndex { .. } => Self::ReadIndex,
            Body::ReadIndexReply { .. } => Self::ReadIndexReply,
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::RequestPreVote => "pre-vote request",
            Self::RequestVote => "vote request",
            Self::PreVote => "pre-vote",
            Self::Vote => "vote",
            Self::VoteDenied => "vote denied",
            Self::Append => "append",
            Self::Appended => "appended",
            Self::Rejected => "rejected",
            Self::DataLost => "data lost",
            Self::Commit => "commit",
            Self::Heartbeat => "heartbeat",
            Self::HeartbeatReply => "heartbeat ack",
            Self::InstallSnapshot => "snapshot",
            Self::SnapshotAck => "snapshot ack",
            Self::TimeoutNow => "timeout now",
            Self::ReadIndex => "read index request",
            Self::ReadIndexReply => "read index",
        }
    }

    /// Selects the message's shape in diagrams, so the classes are only approximate.
    pub(super) fn message_class(self) -> MessageClass {
        match self {
            Self::RequestPreVote | Self::RequestVote | Self::TimeoutNow => MessageClass::Election,
            Self::PreVote | Self::Vote => MessageClass::Accept,
            Self::VoteDenied | Self::Rejected | Self::DataLost => MessageClass::Reject,
            Self::Append => MessageClass::Data,
            Self::Commit | Self::Heartbeat => MessageClass::Heartbeat,
            Self::InstallSnapshot => MessageClass::Bulk,
            Self::Appended
            | Self::HeartbeatReply
            | Self::SnapshotAck
            | Self::ReadIndex
            | Self::ReadIndexReply => MessageClass::Ack,
        }
    }
}
