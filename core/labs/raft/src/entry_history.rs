//! Reconstructs the history of a Raft log entry from the simulation's event trace.
//!
//! The trace is typed by the runtime's `Process`, which erases the kind of simulated system (lab).
//! `get::<crate::Process>()` downcasts a payload to the Raft lab's type.

use super::{Message, ReplicaEvent};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{self as raft, Body, Role};
use shardlab_runtime::lab::{ExplanationStep, Process, TraceView};
use shardlab_sim::{Event, SimEventKind, Trace};

const MAX_STEPS: usize = 120;

/// The payload of a trace event that a node of this lab emitted.
pub(crate) fn lab_event(event: &Event<Process>) -> Option<&ReplicaEvent> {
    let SimEventKind::Traced(payload) = &event.kind else { return None };
    payload.get::<crate::Process>()
}

/// The events that proposed, replicated, acknowledged, committed, truncated or applied the entry at
/// `index` and `term`.
#[must_use]
pub fn explain(
    TraceView { trace, nodes }: TraceView<'_>,
    cluster: usize,
    index: u64,
    term: u32,
) -> Vec<ExplanationStep> {
    let mut tracker = EntryTracker { nodes, index, term, ..EntryTracker::new(nodes) };
    let mut steps = Vec::new();
    let mut last_term_led_by_node: Vec<(NodeId, u32)> = Vec::new();
    for event in trace.since(0) {
        if steps.len() >= MAX_STEPS {
            break;
        }
        if nodes.get(event.node).is_none_or(|info| info.cluster != cluster) {
            continue;
        }
        if let Some(ReplicaEvent::Raft(raft::RaftEvent::RoleChanged {
            role: Role::Leader,
            term,
            ..
        })) = lab_event(event)
        {
            last_term_led_by_node.retain(|(node, _)| *node != event.node);
            last_term_led_by_node.push((event.node, term.0));
        }
        let led_entry_term = last_term_led_by_node
            .iter()
            .any(|(node, leader_term)| *node == event.node && *leader_term == tracker.term);
        if let Some(text) = tracker.describe_step(event, trace, led_entry_term) {
            steps.push(ExplanationStep { seq: event.seq, text });
        }
    }
    steps
}

struct EntryTracker<'a> {
    nodes: &'a NodeTable,
    index: u64,
    term: u32,
    /// Nodes whose logs contain the entry.
    holders: Vec<NodeId>,
    /// Nodes whose acknowledgement has reached the leader.
    acked: Vec<NodeId>,
    /// Nodes that know the entry is committed.
    committed: Vec<NodeId>,
    applied: Vec<NodeId>,
}

impl<'a> EntryTracker<'a> {
    fn new(nodes: &'a NodeTable) -> Self {
        Self {
            nodes,
            index: 0,
            term: 0,
            holders: Vec::new(),
            acked: Vec::new(),
            committed: Vec::new(),
            applied: Vec::new(),
        }
    }

    /// Describes `event` if it concerns the tracked entry. `led_entry_term` is whether the latest
    /// election that the event's node won was in the entry's term.
    fn describe_step(
        &mut self,
        event: &Event<Process>,
        trace: &Trace<Process>,
        led_entry_term: bool,
    ) -> Option<String> {
        let node = event.node;
        let has_entry = self.holders.contains(&node);
        match (lab_event(event), &event.kind) {
            (Some(ReplicaEvent::Raft(raft::RaftEvent::Appended { after, entries })), _) => {
                // `after` is the log index that precedes the first of `entries`.
                let offset = self.index.checked_sub(after.0 + 1)?;
                let entry = entries.get(usize::try_from(offset).ok()?)?;
                if entry.term.0 != self.term {
                    self.holders.retain(|other| *other != node);
                    return has_entry
                        .then(|| String::from("overwrites the entry with a conflicting one"));
                }
                if has_entry {
                    return None;
                }
                let is_first_holder = self.holders.is_empty();
                self.holders.push(node);
                Some(String::from(match is_first_holder {
                    true => "proposes the entry as leader",
                    false => "appends the entry to its log",
                }))
            }
            (Some(ReplicaEvent::Raft(raft::RaftEvent::Truncated { after })), _) if has_entry => {
                (after.0 < self.index).then(|| {
                    self.holders.retain(|other| *other != node);
                    String::from("truncates the entry from its log")
                })
            }
            (Some(ReplicaEvent::Raft(raft::RaftEvent::Committed { upto, .. })), _) => {
                if !has_entry || upto.0 < self.index || self.committed.contains(&node) {
                    return None;
                }
                self.committed.push(node);
                let suffix = match upto.0 - self.index {
                    0 => String::new(),
                    later_entries => format!(" (along with {later_entries} after it)"),
                };
                Some(match led_entry_term {
                    true => format!("commits the entry{suffix}: durable on a quorum"),
                    false => format!("learns that the entry is committed{suffix}"),
                })
            }
            (Some(ReplicaEvent::Applied { index, is_duplicate, .. }), _)
                if index.0 == self.index && has_entry =>
            {
                let was_applied = self.applied.contains(&node);
                self.applied.push(node);
                Some(String::from(match (is_duplicate, was_applied) {
                    (true, _) => "skips the entry as a duplicate command",
                    (false, true) => "reapplies the entry after a restart",
                    (false, false) => "applies the entry",
                }))
            }
            (_, SimEventKind::Delivered { from })
                if led_entry_term && !self.acked.contains(from) =>
            {
                // The cause of a delivery is the event that sent the message.
                let SimEventKind::Sent { message, .. } = &trace.get(event.cause)?.kind else {
                    return None;
                };
                let Message::Raft(message) = message.get::<crate::Process>()? else { return None };
                // `Body::Appended` is a successful AppendEntries response; `upto` is its match
                // index.
                let Body::Appended { upto } = message.body else { return None };
                if upto.0 < self.index || !self.holders.contains(from) {
                    return None;
                }
                self.acked.push(*from);
                Some(format!("receives an acknowledgement from {}", self.nodes.name(*from)))
            }
            _ => None,
        }
    }
}
