//! Human-readable descriptions of Raft's messages, timers and trace events, which the labs show in
//! the event log and on the timeline. See the [crate's terms](crate#terms).

use super::entry::Payload;
use super::entry_id::Index;
use super::membership::Membership;
use super::message::{Body, Message, RaftEvent, Timer};
use super::node::Role;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane};
use shardlab_base::{NodeId, NodeTable};

fn format_nodes(ids: &[NodeId], nodes: &NodeTable) -> String {
    let names: Vec<String> = ids.iter().map(|node| nodes.name(*node)).collect();
    if names.is_empty() { String::from("none") } else { names.join(" ") }
}

/// Lists the members by name, as in `n1 n2 n4 (joint with n1 n2 n3), learners: n5`.
#[must_use]
pub fn format_membership(members: &Membership, nodes: &NodeTable) -> String {
    let mut text = format_nodes(&members.voters, nodes);
    if members.is_joint() {
        text = format!("{text} (joint with {})", format_nodes(&members.outgoing, nodes));
    }
    // `learners_next` are the old (`outgoing`) voters that become learners after joint consensus.
    let learners: Vec<NodeId> =
        members.learners.iter().chain(&members.learners_next).copied().collect();
    if !learners.is_empty() {
        text = format!("{text}, learners: {}", format_nodes(&learners, nodes));
    }
    text
}

/// One line that says what a message asks or reports.
#[must_use]
pub fn describe_message<P: Payload>(message: &Message<P>) -> String {
    let term = message.term.0;
    match &message.body {
        Body::RequestVote { pre_vote: true, last, .. } => {
            format!("pre-vote request for term {term}, last entry {last}")
        }
        Body::RequestVote { last, forced, .. } => {
            let reason = if *forced { " (leadership transfer)" } else { "" };
            format!("vote request for term {term}{reason}, last entry {last}")
        }
        Body::Vote { granted, pre_vote } => {
            let ballot = if *pre_vote { "pre-vote" } else { "vote" };
            // A denial carries the voter's own term, which need not be that of the election.
            if *granted {
                format!("{ballot} granted for term {term}")
            } else {
                format!("{ballot} denied, term {term}")
            }
        }
        Body::Append { prev, entries, commit, .. } => match entries.len() {
            0 => format!("probe for entry {prev}, term {term}, commit index {}", commit.0),
            count => {
                let first = prev.index.0 + 1;
                let upto = prev.index.0 + count as u64;
                let range = if count == 1 {
                    format!("entry {first}")
                } else {
                    format!("entries {first} to {upto}")
                };
                format!("append {range} after {prev}, term {term}, commit index {}", commit.0)
            }
        },
        Body::Appended { upto } => format!("log matches up to index {}", upto.0),
        Body::Rejected { hint, .. } => {
            format!("append rejected, logs may match up to {hint}, term {term}")
        }
        Body::DataLost => String::from("the receiver has lost entries that it acknowledged"),
        // Round 0 only announces the commit index.
        Body::Heartbeat { commit, round: 0, .. } => {
            format!("commit index {}, term {term}", commit.index.0)
        }
        Body::Heartbeat { commit, round, .. } => {
            format!("heartbeat round {round}, term {term}, commit index {}", commit.index.0)
        }
        Body::HeartbeatReply { round } => format!("heartbeat round {round} acknowledged"),
        Body::InstallSnapshot { last_included, offset, bytes, snapshot } => {
            // Chunks only simulate their size; the final one carries the whole snapshot.
            let suffix = if snapshot.is_some() { ", final chunk" } else { "" };
            format!("snapshot at {last_included}: {bytes} B from offset {offset}{suffix}")
        }
        Body::SnapshotAck { index, offset, .. } => {
            format!("received {offset} B of the snapshot at index {}", index.0)
        }
        Body::TimeoutNow => String::from("start an election now (leadership transfer)"),
        Body::ReadIndex { .. } => String::from("read index request"),
        Body::ReadIndexReply { index: Some(index), .. } => format!("read index {}", index.0),
        Body::ReadIndexReply { index: None, .. } => {
            String::from("read index request rejected: not the leader")
        }
    }
}

#[must_use]
pub fn describe_timer(kind: Timer) -> &'static str {
    match kind {
        Timer::Election => "election timeout",
        Timer::Heartbeat => "heartbeat due",
        Timer::CheckQuorum => "quorum check",
        Timer::Transfer => "leadership transfer timeout",
        Timer::Stored(_) => "write completed",
    }
}

/// Describes a trace event. Notable events go in the timeline's `Protocol` lane, and routine ones
/// join messages and disk I/O in the `Network` lane.
#[must_use]
pub fn describe_event<P: Payload>(event: &RaftEvent<P>, nodes: &NodeTable) -> EventDescription {
    let name = |node: NodeId| nodes.name(node);
    let notable = |kind: &'static str, text: String| {
        EventDescription::new(TimelineLane::Protocol, kind, text)
    };
    let routine =
        |kind: &'static str, text: String| EventDescription::new(TimelineLane::Network, kind, text);
    match event {
        RaftEvent::RoleChanged { role, term, last } => {
            let text = match role {
                Role::Leader => format!("becomes leader in term {}, last entry {last}", term.0),
                Role::Candidate => format!("starts an election for term {}", term.0),
                Role::PreCandidate => format!("starts a pre-vote for term {}", term.0 + 1),
                Role::Follower => format!("becomes follower in term {}", term.0),
            };
            if *role == Role::Follower {
                routine(role.name(), text)
            } else {
                notable(role.name(), text)
            }
        }
        RaftEvent::Voted { to, term, .. } => {
            routine("voted", format!("votes for {} in term {}", name(*to), term.0))
        }
        RaftEvent::Appended { after, entries } => {
            let text = match entries.len() {
                1 => format!("appends entry {}", after.0 + 1),
                count => {
                    format!("appends entries {} to {}", after.0 + 1, after.0 + count as u64)
                }
            };
            routine("appended", text)
        }
        RaftEvent::Truncated { after } => {
            notable("truncated", format!("truncates its log after entry {}", after.0))
        }
        RaftEvent::Committed { upto, .. } => {
            routine("committed", format!("advances its commit index to {}", upto.0))
        }
        RaftEvent::Compacted { last_included, bytes } => notable(
            "compacted",
            format!("compacts its log up to {last_included} into a {bytes} B snapshot"),
        ),
        RaftEvent::SnapshotInstalled { last_included, .. } => {
            notable("installed", format!("installs the leader's snapshot at {last_included}"))
        }
        RaftEvent::MembershipChanged { members, index } => notable(
            "members",
            format!("membership as of entry {}: {}", index.0, format_membership(members, nodes)),
        ),
        RaftEvent::Transferring { to } => {
            notable("transferring", format!("transfers leadership to {}", name(*to)))
        }
        RaftEvent::TransferAborted => {
            let text = "aborts the leadership transfer and remains leader";
            notable("transfer-aborted", String::from(text))
        }
        RaftEvent::QuorumLost { term } => notable(
            "stepped-down",
            format!("steps down in term {}: no contact with a quorum", term.0),
        ),
        RaftEvent::DiskLost { last, .. } => notable(
            "disk-lost",
            format!(
                "lost acknowledged data (last entry {last}); excluded from quorums until readmitted"
            ),
        ),
        // `upto` is the follower's match index, or 0 if it acknowledged nothing to this leader.
        RaftEvent::FollowerLostData { node, upto: Index(0) } => {
            notable("data-loss-detected", format!("detects that {} lost its disk", name(*node)))
        }
        RaftEvent::FollowerLostData { node, upto } => notable(
            "data-loss-detected",
            format!(
                "detects that {} lost acknowledged entries up to index {}",
                name(*node),
                upto.0
            ),
        ),
        RaftEvent::CommitConflict { after } => notable(
            "commit-conflict",
            format!("halts: committed entry {} conflicts with the leader's log", after.0 + 1),
        ),
        RaftEvent::SnapshotSent { to, last_included, bytes } => notable(
            "sends-snapshot",
            format!("sends {} its snapshot at {last_included} ({bytes} B)", name(*to)),
        ),
    }
}

/// The keyword by which a scenario's `when` statement can react to this event, if any.
#[must_use]
pub fn event_keyword<P: Payload>(event: &RaftEvent<P>) -> Option<&'static str> {
    Some(match event {
        RaftEvent::RoleChanged { role: Role::Leader, .. } => "leader",
        RaftEvent::RoleChanged { role: Role::Candidate, .. } => "candidate",
        RaftEvent::RoleChanged { role: Role::Follower, .. } => "follower",
        RaftEvent::Truncated { .. } => "truncated",
        RaftEvent::Compacted { .. } => "compacted",
        RaftEvent::SnapshotInstalled { .. } => "installed",
        RaftEvent::MembershipChanged { .. } => "members",
        RaftEvent::DiskLost { .. } => "disk-lost",
        _ => return None,
    })
}
