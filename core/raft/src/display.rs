//! Human-readable descriptions of messages, timers and trace events.

use super::entry::Payload;
use super::entry_id::Index;
use super::membership::Membership;
use super::message::{Body, Message, RaftEvent, Timer};
use super::node::Role;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::TimelineLane;
use shardlab_base::{NodeId, NodeTable};

fn format_nodes(ids: &[NodeId], nodes: &NodeTable) -> String {
    let names: Vec<String> = ids.iter().map(|node| nodes.name(*node)).collect();
    if names.is_empty() { String::from("nobody") } else { names.join(" ") }
}

#[must_use]
pub fn format_membership(members: &Membership, nodes: &NodeTable) -> String {
    let mut text = format_nodes(&members.voters, nodes);
    if members.is_joint() {
        text = format!("{text} together with {}", format_nodes(&members.outgoing, nodes));
    }
    let learners: Vec<NodeId> =
        members.learners.iter().chain(&members.learners_next).copied().collect();
    if !learners.is_empty() {
        text = format!("{text}, learning: {}", format_nodes(&learners, nodes));
    }
    text
}

#[must_use]
pub fn message<P: Payload>(message: &Message<P>) -> String {
    let term = message.term.0;
    match &message.body {
        Body::RequestVote { pre: true, last, .. } => {
            format!("would you vote for me in term {term}? my log ends at {last}")
        }
        Body::RequestVote { last, forced, .. } => {
            let reason = if *forced { ", the leader wants it" } else { "" };
            format!("vote for me in term {term}{reason}: my log ends at {last}")
        }
        Body::Vote { granted: true, pre } => {
            format!("{} in term {term}", if *pre { "I would" } else { "you have my vote" })
        }
        Body::Vote { .. } => format!("no, my term is {term}"),
        Body::Append { prev, entries, commit, .. } => match entries.len() {
            0 => format!("do you hold {prev}? term {term}, committed {}", commit.0),
            count => {
                let first = prev.index.0 + 1;
                let upto = prev.index.0 + count as u64;
                let range = if count == 1 {
                    format!("entry {first}")
                } else {
                    format!("entries {first} to {upto}")
                };
                format!("append {range} behind {prev}, term {term}, committed {}", commit.0)
            }
        },
        Body::Appended { upto } => format!("I hold everything up to {}", upto.0),
        Body::Rejected { hint, .. } => {
            format!("I do not hold that; we may agree up to {hint}, my term is {term}")
        }
        Body::DataLost => String::from("you lost what you acknowledged"),
        Body::Heartbeat { commit, round: 0, .. } => {
            format!("committed up to {}, term {term}", commit.index.0)
        }
        Body::Heartbeat { commit, round, .. } => {
            format!("I lead term {term} (round {round}), committed {}", commit.index.0)
        }
        Body::HeartbeatReply { round } => format!("you do (round {round})"),
        Body::InstallSnapshot { last_included: mark, offset, bytes, snapshot: whole } => {
            let end = if whole.is_some() { ", the last piece" } else { "" };
            format!("snapshot of {mark}: {bytes} B from {offset}{end}")
        }
        Body::SnapshotAck { index, offset, .. } => {
            format!("I have {offset} B of the snapshot of {}", index.0)
        }
        Body::TimeoutNow => String::from("stand for election now"),
        Body::ReadIndex { .. } => String::from("how far must I be to answer a read?"),
        Body::ReadIndexReply { index: Some(index), .. } => format!("up to {}", index.0),
        Body::ReadIndexReply { index: None, .. } => String::from("I cannot say, I do not lead"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Election => "no leader was heard",
        Timer::Heartbeat => "time for a heartbeat",
        Timer::CheckQuorum => "count who was heard",
        Timer::Transfer => "the hand-over takes too long",
        Timer::Stored(_) => "a write has landed",
    }
}

/// The lane, label and description of a trace event.
#[must_use]
pub fn note<P: Payload>(
    note: &RaftEvent<P>,
    nodes: &NodeTable,
) -> (TimelineLane, &'static str, String) {
    let name = |node: NodeId| nodes.name(node);
    match note {
        RaftEvent::RoleChanged { role, term, last } => {
            let lane = if *role == Role::Follower {
                TimelineLane::Network
            } else {
                TimelineLane::Protocol
            };
            let text = match role {
                Role::Leader => format!("leads term {}, its log ends at {last}", term.0),
                Role::Candidate => format!("stands for election in term {}", term.0),
                Role::PreCandidate => format!("asks whether it would win term {}", term.0 + 1),
                Role::Follower => format!("follows in term {}", term.0),
            };
            (lane, role.name(), text)
        }
        RaftEvent::Voted { to, term, .. } => {
            (TimelineLane::Network, "voted", format!("votes for {} in term {}", name(*to), term.0))
        }
        RaftEvent::Appended { after, entries } => {
            let text = match entries.len() {
                1 => format!("entry {} is in its log", after.0 + 1),
                count => {
                    format!("entries {} to {} are in its log", after.0 + 1, after.0 + count as u64)
                }
            };
            (TimelineLane::Network, "appended", text)
        }
        RaftEvent::Truncated { after } => (
            TimelineLane::Protocol,
            "truncated",
            format!("cuts off what stood behind entry {}", after.0),
        ),
        RaftEvent::Committed { upto, .. } => (
            TimelineLane::Network,
            "committed",
            format!("knows everything up to {} committed", upto.0),
        ),
        RaftEvent::Compacted { last_included: mark, bytes } => (
            TimelineLane::Protocol,
            "compacted",
            format!("a snapshot of {bytes} B stands for the log up to {mark}"),
        ),
        RaftEvent::SnapshotInstalled { last_included: mark, .. } => (
            TimelineLane::Protocol,
            "installed",
            format!("begins anew from the leader's snapshot of {mark}"),
        ),
        RaftEvent::Members { members, index } => (
            TimelineLane::Protocol,
            "members",
            format!("from entry {} on: {}", index.0, format_membership(members, nodes)),
        ),
        RaftEvent::Transferring { to } => {
            (TimelineLane::Protocol, "transferring", format!("hands leadership to {}", name(*to)))
        }
        RaftEvent::TransferAborted => {
            let text = "gives the hand-over up, as that node does not take it, and leads on";
            (TimelineLane::Protocol, "kept", String::from(text))
        }
        RaftEvent::QuorumLost { term } => (
            TimelineLane::Protocol,
            "stepped-down",
            format!("heard no majority: it leads term {} no more", term.0),
        ),
        RaftEvent::DiskLost { last, .. } => (
            TimelineLane::Protocol,
            "disk-lost",
            format!(
                "lost what it had acknowledged (its log ends at {last}): it neither votes nor counts until it is let in again"
            ),
        ),
        RaftEvent::FollowerLostData { node, upto: Index(0) } => (
            TimelineLane::Protocol,
            "forgot",
            format!("learns that {} has lost its disk", name(*node)),
        ),
        RaftEvent::FollowerLostData { node, upto } => (
            TimelineLane::Protocol,
            "forgot",
            format!(
                "learns that {} lost entries up to {} that it had acknowledged",
                name(*node),
                upto.0
            ),
        ),
        RaftEvent::CommitConflict { after } => (
            TimelineLane::Protocol,
            "at-odds",
            format!(
                "knows entry {} to be committed, and its leader holds another there: it stops",
                after.0 + 1
            ),
        ),
        RaftEvent::SnapshotSent { to, last_included: mark, bytes } => (
            TimelineLane::Protocol,
            "sends-snapshot",
            format!("sends {} its snapshot of {mark} ({bytes} B)", name(*to)),
        ),
    }
}

/// The scenario keyword that matches a trace event, if any.
#[must_use]
pub fn event_keyword<P: Payload>(note: &RaftEvent<P>) -> Option<&'static str> {
    Some(match note {
        RaftEvent::RoleChanged { role: Role::Leader, .. } => "leader",
        RaftEvent::RoleChanged { role: Role::Candidate, .. } => "candidate",
        RaftEvent::RoleChanged { role: Role::Follower, .. } => "follower",
        RaftEvent::Truncated { .. } => "truncated",
        RaftEvent::Compacted { .. } => "compacted",
        RaftEvent::SnapshotInstalled { .. } => "installed",
        RaftEvent::Members { .. } => "members",
        RaftEvent::DiskLost { .. } => "disk-lost",
        _ => return None,
    })
}
