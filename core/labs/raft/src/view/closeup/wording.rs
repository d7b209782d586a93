//! Labels for entries, requests and messages that are short enough to draw, and free of jargon.

use super::Topic;
use crate::Message;
use crate::system::kv::Kv;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{Body, Entry, EntryData};
use shardlab_runtime::client::display::format_outcome;
use shardlab_runtime::client::{Op, OpKind, Outcome};
use shardlab_storage::Value;

/// The label of a heartbeat that checks the leadership for a read.
pub(super) const READ_QUESTION: &str = "am I still leader?";

fn command(op: &Op) -> String {
    let key = op.key.text();
    let new = op.value.as_ref().map_or_default(Value::short_label);
    match op.kind {
        OpKind::Get => format!("read {key}"),
        OpKind::Put => format!("{key} = {new}"),
        OpKind::Delete => format!("delete {key}"),
        OpKind::Append => format!("{key} += {new}"),
        OpKind::Cas => {
            let expected = op.expected.as_ref().map_or_default(Value::short_label);
            format!("{key} = {new} if {expected}")
        }
        OpKind::Scan(_) => format!("scan from {key}"),
    }
}

pub(super) fn request(op: &Op) -> String {
    if op.kind == OpKind::Put { format!("write {}", command(op)) } else { command(op) }
}

pub(super) fn answer(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Found(item) => format!("{} = {}", item.key.text(), item.value.short_label()),
        Outcome::Absent => "no value".into(),
        Outcome::Written(_) => "done".into(),
        Outcome::CasMismatch(found) => format!("no, it is {}", found.short_label()),
        _ => format_outcome(outcome),
    }
}

fn list<T>(items: &[T], label: impl Fn(&T) -> String) -> String {
    Vec::from_iter(items.iter().map(label)).join(", ")
}

fn names(ids: &[NodeId], nodes: &NodeTable) -> String {
    list(ids, |id| nodes.name(*id).rsplit('.').next().unwrap_or_default().into())
}

/// The label of a log entry, such as `x = 1`, `no-op` or `3 voters`.
pub(super) fn entry(entry: &Entry<Kv>, nodes: &NodeTable) -> String {
    match &entry.data {
        EntryData::Noop => "no-op".into(),
        EntryData::Command(batch) => list(&batch.ops, command),
        EntryData::Members(members) if members.is_joint() => "old + new voters".into(),
        EntryData::Members(members) if members.learners.is_empty() => {
            format!("{} voters", members.voters.len())
        }
        EntryData::Members(members) => format!("learner {}", names(&members.learners, nodes)),
    }
}

pub(super) fn entry_kind(entry: &Entry<Kv>) -> &'static str {
    match &entry.data {
        EntryData::Noop => "no-op",
        EntryData::Members(_) => "voters",
        EntryData::Command(batch) => match &batch.ops[..] {
            [op] if op.kind.is_read() => "get",
            [_] => "put",
            _ => "batch",
        },
    }
}

/// `confirms_read` says that the message belongs to the heartbeat round for which a read waits.
pub(super) fn message(
    message: &Message,
    topic: Topic,
    confirms_read: bool,
    nodes: &NodeTable,
) -> String {
    match message {
        Message::Raft(message) => {
            let usual = raft_message(&message.body, confirms_read, nodes);
            let label = match topic {
                Topic::Log | Topic::LogChecks | Topic::Commits => usual,
                Topic::Election | Topic::Terms => {
                    election_message(&message.body).map_or(usual, String::from)
                }
            };
            match (topic, &message.body) {
                (Topic::Terms, _) if !label.is_empty() => {
                    format!("{label}\nterm {}", message.term.0)
                }
                (Topic::LogChecks, Body::RequestVote { last, .. }) => {
                    format!("{label}\nlast: entry {}, term {}", last.index.0, last.term.0)
                }
                (Topic::LogChecks, Body::Append { prev, .. }) => {
                    format!("{label}\nafter entry {}, term {}", prev.index.0, prev.term.0)
                }
                (Topic::Commits, Body::Heartbeat { commit, .. }) => {
                    format!("{} is committed", commit.index.0)
                }
                _ => label,
            }
        }
        Message::ClientRequest(batch) if batch.min_index.0 > 0 => {
            format!("{}\nneeds entry {}", list(&batch.ops, request), batch.min_index.0)
        }
        Message::ClientRequest(batch) => list(&batch.ops, request),
        Message::ClientReply { outcomes, .. } => list(outcomes, answer),
        Message::NotLeader { leader: Some(leader), .. } => {
            format!("ask {}", names(&[*leader], nodes))
        }
        Message::NotLeader { leader: None, .. } => "ask another node".into(),
        Message::JoinRequest { .. } => "may I join?".into(),
        Message::LeaveRequest => "may I leave?".into(),
    }
}

/// The label of a message that replicates a new leader's no-op, for a reader who sees no log.
fn election_message(body: &Body<Kv>) -> Option<&'static str> {
    match body {
        Body::Append { prev, entries, commit, .. } => match &entries[..] {
            [] if *commit == prev.index => Some(""),
            [only] if matches!(only.data, EntryData::Noop) => Some("I am the leader"),
            _ => None,
        },
        Body::Appended { .. } => Some(""),
        _ => None,
    }
}

fn raft_message(body: &Body<Kv>, confirms_read: bool, nodes: &NodeTable) -> String {
    match body {
        Body::RequestVote { pre_vote: true, .. } => "would you vote?".into(),
        Body::RequestVote { .. } => "vote for me?".into(),
        Body::Vote { granted: false, .. } => "no".into(),
        Body::Vote { pre_vote: true, .. } => "I would".into(),
        Body::Vote { .. } => "yes".into(),
        // An append without entries either announces the commit index or probes for a match.
        Body::Append { prev, entries, commit, .. } => match &entries[..] {
            [] if *commit == prev.index => format!("{} is committed", commit.0),
            [] => format!("do you have {}?", prev.index.0),
            [only] => format!("append {}", entry(only, nodes)),
            all => format!("append {} to {}", prev.index.0 + 1, prev.index.0 + all.len() as u64),
        },
        Body::Appended { upto } => format!("stored up to {}", upto.0),
        // The rejection of an outdated term carries a placeholder instead of an index.
        Body::Rejected { prev, .. } if prev.0 == u64::MAX => "your term is over".into(),
        Body::Rejected { prev, .. } => format!("no match at {}", prev.0),
        Body::DataLost => "I lost my disk".into(),
        Body::Heartbeat { .. } if confirms_read => READ_QUESTION.into(),
        Body::HeartbeatReply { .. } if confirms_read => "yes".into(),
        Body::Heartbeat { .. } | Body::HeartbeatReply { .. } => String::new(),
        Body::InstallSnapshot { last_included, .. } => {
            format!("snapshot up to {}", last_included.index.0)
        }
        Body::SnapshotAck { .. } => "received".into(),
        Body::TimeoutNow => "take over".into(),
        Body::ReadIndex { .. } => "what is committed?".into(),
        Body::ReadIndexReply { index: Some(index), .. } => format!("up to {}", index.0),
        Body::ReadIndexReply { index: None, .. } => "I am not leader".into(),
    }
}
