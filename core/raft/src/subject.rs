//! Classifies messages for display.

use super::entry::Payload;
use super::message::Body;
use shardlab_base::Form;

#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    AskPreVote,
    AskVote,
    PreVote,
    Vote,
    NoVote,
    Append,
    Appended,
    Rejected,
    Forgotten,
    Commit,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    SnapshotTaken,
    TimeoutNow,
    ReadIndex,
    ReadIndexReply,
}

impl Subject {
    pub(super) fn of<P: Payload>(body: &Body<P>) -> Self {
        match body {
            Body::RequestVote { pre: true, .. } => Self::AskPreVote,
            Body::RequestVote { .. } => Self::AskVote,
            Body::Vote { granted: true, pre: true } => Self::PreVote,
            Body::Vote { granted: true, .. } => Self::Vote,
            Body::Vote { .. } => Self::NoVote,
            Body::Append { .. } => Self::Append,
            Body::Appended { .. } => Self::Appended,
            Body::Rejected { .. } => Self::Rejected,
            Body::Forgotten => Self::Forgotten,
            Body::Heartbeat { round: 0, .. } => Self::Commit,
            Body::Heartbeat { .. } => Self::Heartbeat,
            Body::HeartbeatReply { .. } => Self::HeartbeatReply,
            Body::InstallSnapshot { .. } => Self::InstallSnapshot,
            Body::SnapshotTaken { .. } => Self::SnapshotTaken,
            Body::TimeoutNow => Self::TimeoutNow,
            Body::ReadIndex { .. } => Self::ReadIndex,
            Body::ReadIndexReply { .. } => Self::ReadIndexReply,
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Self::AskPreVote => "pre-vote?",
            Self::AskVote => "vote?",
            Self::PreVote => "pre-vote",
            Self::Vote => "vote",
            Self::NoVote => "no vote",
            Self::Append => "append",
            Self::Appended => "appended",
            Self::Rejected => "rejected",
            Self::Forgotten => "forgotten",
            Self::Commit => "commit",
            Self::Heartbeat => "heartbeat",
            Self::HeartbeatReply => "alive",
            Self::InstallSnapshot => "snapshot",
            Self::SnapshotTaken => "taken",
            Self::TimeoutNow => "stand now",
            Self::ReadIndex => "read index?",
            Self::ReadIndexReply => "read index",
        }
    }

    pub(super) fn form(self) -> Form {
        match self {
            Self::AskPreVote | Self::AskVote | Self::TimeoutNow => Form::Stand,
            Self::PreVote | Self::Vote => Form::Yes,
            Self::NoVote | Self::Rejected | Self::Forgotten => Form::No,
            Self::Append => Form::Data,
            Self::Commit | Self::Heartbeat => Form::Pulse,
            Self::InstallSnapshot => Form::Block,
            Self::Appended
            | Self::HeartbeatReply
            | Self::SnapshotTaken
            | Self::ReadIndex
            | Self::ReadIndexReply => Form::Ack,
        }
    }
}
