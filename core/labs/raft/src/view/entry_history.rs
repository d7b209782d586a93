//! Reconstructs the history of a Raft log entry, for a user who selects it on the page.
//!
//! Trace events describe ranges of a log, such as "committed up to index 7", so no event is about
//! one entry. This module replays the trace and tracks which nodes hold the entry, which lets it
//! decide what each event meant for that entry.
//!
//! For example, let the entry have index 5 and term 1. If n1 holds it, "n1 committed up to 7"
//! commits it. If n1 has since truncated its log after index 4, the same event commits a rival
//! entry 5, and is left out of the history.
//!
//! Only the events around the entry's append are read, because a long run has too many. The first
//! or the last step says so if that may have left something out.
//!
//! The trace is typed by the runtime's `Process`, which erases the lab. `get::<crate::Process>()`
//! downcasts a payload to the Raft lab's type.

use crate::system::kv::Kv;
use crate::{Message, ReplicaEvent};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, NodeTable};
use shardlab_raft::{self as raft, Body};
use shardlab_runtime::lab::{ExplanationStep, Process, TraceView};
use shardlab_runtime::session::TraceReader;
use shardlab_sim::{Event, SimEventKind};

/// A longer history is cut off.
const MAX_STEPS: usize = 120;
/// The known append may be a follower's, which the proposal precedes.
const MAX_EVENTS_BEFORE: u32 = 2_000;
const MAX_EVENTS_AFTER: u32 = 100_000;
const MAX_TIME_AFTER: Duration = Duration::seconds(60);

/// The payload of a trace event that a node of this lab emitted.
pub(crate) fn lab_event(event: &Event<Process>) -> Option<&ReplicaEvent> {
    let SimEventKind::Traced(payload) = &event.kind else { return None };
    payload.get::<crate::Process>()
}

/// The events that proposed, replicated, acknowledged, committed, truncated or applied the entry at
/// `index` and `term`. Some node appended the entry in the event `append_seq`.
#[must_use]
pub fn explain(
    TraceView { trace, nodes }: TraceView<'_>,
    cluster: usize,
    index: u64,
    term: u32,
    append_seq: u32,
) -> Vec<ExplanationStep> {
    let Some(append) = trace.get(append_seq) else { return Vec::new() };
    let mut tracker = EntryTracker::new(nodes, index, term);
    let mut steps: Vec<ExplanationStep> = Vec::new();
    for event in trace.since(trace.recent(append_seq, MAX_EVENTS_BEFORE).start) {
        let is_cut = steps.len() >= MAX_STEPS
            || event.seq.saturating_sub(append_seq) > MAX_EVENTS_AFTER
            || event.at.since(append.at) > MAX_TIME_AFTER;
        if is_cut {
            if let Some(last) = steps.last_mut() {
                last.text = format!("{} (events after {} were not searched)", last.text, event.at);
            }
            break;
        }
        if nodes.get(event.node).is_none_or(|info| info.cluster != cluster) {
            continue;
        }
        if let Some(mut text) = tracker.describe_step(event, trace) {
            if steps.is_empty() && is_caused_by_append_request(event, trace) {
                text = String::from("appends the entry (earlier events were not searched)");
            }
            steps.push(ExplanationStep { seq: event.seq, text });
        }
    }
    steps
}

/// The Raft message that `delivery` delivered, if it is such an event.
fn delivered_message<'t>(
    delivery: &Event<Process>,
    trace: TraceReader<'t>,
) -> Option<&'t raft::Message<Kv>> {
    let SimEventKind::Delivered { .. } = delivery.kind else { return None };
    // The cause of a delivery is the event that sent the message.
    let SimEventKind::Sent { message, .. } = &trace.get(delivery.cause)?.kind else { return None };
    let Message::Raft(message) = message.get::<crate::Process>()? else { return None };
    Some(&**message)
}

/// Tells a follower's append from a leader's proposal.
fn is_caused_by_append_request(event: &Event<Process>, trace: TraceReader<'_>) -> bool {
    let message = trace.get(event.cause).and_then(|cause| delivered_message(cause, trace));
    message.is_some_and(|message| matches!(message.body, Body::Append { .. }))
}

/// How far the entry at `index` and `term` has spread, as of the events replayed so far.
struct EntryTracker<'a> {
    nodes: &'a NodeTable,
    index: u64,
    term: u32,
    is_proposed: bool,
    /// Nodes that have appended the entry and not replaced it. A crash or wipe may have lost it.
    holders: Vec<NodeId>,
    /// Nodes whose acknowledgement has reached the leader.
    acked: Vec<NodeId>,
    /// Nodes that know the entry is committed.
    committed: Vec<NodeId>,
    applied: Vec<NodeId>,
}

impl<'a> EntryTracker<'a> {
    fn new(nodes: &'a NodeTable, index: u64, term: u32) -> Self {
        Self {
            nodes,
            index,
            term,
            is_proposed: false,
            holders: Vec::new(),
            acked: Vec::new(),
            committed: Vec::new(),
            applied: Vec::new(),
        }
    }

    /// Describes `event` if it concerns the tracked entry.
    fn describe_step(&mut self, event: &Event<Process>, trace: TraceReader<'_>) -> Option<String> {
        if let SimEventKind::Delivered { from } = event.kind {
            // Only the first acknowledgement of the entry by each follower is described.
            if !self.holders.contains(&from) || self.acked.contains(&from) {
                return None;
            }
            return self.describe_delivery(from, delivered_message(event, trace)?);
        }
        self.describe_replica_event(event.node, lab_event(event)?)
    }

    fn describe_replica_event(&mut self, node: NodeId, event: &ReplicaEvent) -> Option<String> {
        let has_entry = self.holders.contains(&node);
        match event {
            ReplicaEvent::Raft(raft::RaftEvent::Appended { after, entries }) => {
                self.describe_append(node, *after, entries)
            }
            ReplicaEvent::Raft(raft::RaftEvent::Truncated { after })
                if has_entry && after.0 < self.index =>
            {
                self.holders.retain(|other| *other != node);
                Some(String::from("truncates the entry from its log"))
            }
            // An installed snapshot replaces the whole log, without a `Truncated` event. An entry
            // that the node knew to be committed lives on in the snapshot.
            ReplicaEvent::Raft(raft::RaftEvent::SnapshotInstalled { .. })
                if has_entry && !self.committed.contains(&node) =>
            {
                self.holders.retain(|other| *other != node);
                Some(String::from("replaces its log, including the entry, with a snapshot"))
            }
            ReplicaEvent::Raft(raft::RaftEvent::Committed { upto, quorum_members })
                if has_entry && upto.0 >= self.index && !self.committed.contains(&node) =>
            {
                // The first leader to count a quorum commits the entry, whoever proposed it.
                let is_first_commit = quorum_members.is_some() && self.committed.is_empty();
                self.committed.push(node);
                let suffix = match upto.0 - self.index {
                    0 => String::new(),
                    later_entries => format!(" (along with {later_entries} after it)"),
                };
                Some(if is_first_commit {
                    format!("commits the entry{suffix}: durable on a quorum")
                } else {
                    format!("learns that the entry is committed{suffix}")
                })
            }
            ReplicaEvent::Applied { index, is_duplicate, .. }
                if has_entry && index.0 == self.index =>
            {
                let text = if *is_duplicate {
                    "skips the entry as a duplicate command"
                } else if self.applied.contains(&node) {
                    "reapplies the entry after a restart"
                } else {
                    "applies the entry"
                };
                self.applied.push(node);
                Some(String::from(text))
            }
            _ => None,
        }
    }

    /// `node` has written `entries` to its log, following the index `after`.
    fn describe_append(
        &mut self,
        node: NodeId,
        after: raft::Index,
        entries: &[raft::Entry<Kv>],
    ) -> Option<String> {
        let has_entry = self.holders.contains(&node);
        let offset = self.index.checked_sub(after.0 + 1)?;
        let entry = entries.get(usize::try_from(offset).ok()?)?;
        if entry.term.0 != self.term {
            self.holders.retain(|other| *other != node);
            return has_entry.then(|| String::from("overwrites the entry with a conflicting one"));
        }
        if has_entry {
            return Some(String::from("appends the entry again, having lost it"));
        }
        let text = if self.is_proposed {
            "appends the entry to its log"
        } else {
            "proposes the entry as leader"
        };
        self.is_proposed = true;
        self.holders.push(node);
        Some(String::from(text))
    }

    /// Describes `message` if it acknowledges the entry to the leader of the entry's term.
    fn describe_delivery(&mut self, from: NodeId, message: &raft::Message<Kv>) -> Option<String> {
        // `Body::Appended` is a successful AppendEntries response; `upto` is its match index.
        let Body::Appended { upto } = message.body else { return None };
        if upto.0 < self.index || message.term.0 != self.term {
            return None;
        }
        self.acked.push(from);
        Some(format!("receives an acknowledgement from {}", self.nodes.name(from)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft::{Entry, EntryData, EntryId, Index, RaftEvent, Term};

    #[test]
    fn entry_discarded_by_snapshot_is_not_reported_committed() {
        let nodes = NodeTable::new(core::iter::empty(), &[], Vec::new());
        let mut tracker = EntryTracker::new(&nodes, /* index */ 5, /* term */ 1);
        let mut describe = |event: RaftEvent<Kv>| {
            tracker.describe_replica_event(NodeId(0), &ReplicaEvent::Raft(event))
        };
        let entry = Entry::<Kv>::new(Term(1), EntryData::Noop);
        let entries = alloc::vec![entry].into();
        assert!(describe(RaftEvent::Appended { after: Index(4), entries }).is_some());
        // The leader is deposed, and catches up from its successor's snapshot.
        let last_included = EntryId::new(Index(40), Term(2));
        assert!(describe(RaftEvent::SnapshotInstalled { last_included, digest: 0 }).is_some());
        assert_eq!(describe(RaftEvent::Committed { upto: Index(40), quorum_members: None }), None);
    }
}
