//! Reconstructs the history of a log entry from the trace.

use super::{Message, Note};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{self as raft, Body, Role};
use shardlab_runtime::lab::{Past, Process, Step};
use shardlab_sim::{Event, Kind, Trace};

const STEPS_MAX: usize = 120;

/// The payload of a trace event that a node of this lab emitted.
pub(crate) fn lab_event(event: &Event<Process>) -> Option<&Note> {
    let Kind::Noted(note) = &event.kind else { return None };
    note.get::<crate::Process>()
}

/// The events that proposed, replicated, acknowledged, committed, truncated or applied the entry at
/// `index` and `term`.
#[must_use]
pub fn entry(Past { trace, nodes }: Past<'_>, cluster: usize, index: u64, term: u32) -> Vec<Step> {
    let mut story = Story { nodes, index, term, ..Story::new(nodes) };
    let mut steps = Vec::new();
    let mut terms: Vec<(NodeId, u32)> = Vec::new();
    for event in trace.since(0) {
        if steps.len() >= STEPS_MAX {
            break;
        }
        if nodes.get(event.node).is_none_or(|actor| actor.cluster != cluster) {
            continue;
        }
        if let Some(Note::Raft(raft::Note::Became { role: Role::Leader, term, .. })) =
            lab_event(event)
        {
            terms.retain(|(node, _)| *node != event.node);
            terms.push((event.node, term.0));
        }
        let leads = terms.iter().any(|(node, of)| *node == event.node && *of == story.term);
        if let Some(text) = story.step(event, trace, leads) {
            steps.push(Step { seq: event.seq, text });
        }
    }
    steps
}

struct Story<'a> {
    nodes: &'a NodeTable,
    index: u64,
    term: u32,
    /// Nodes whose logs contain the entry.
    holders: Vec<NodeId>,
    /// Nodes whose acknowledgement has reached the leader.
    confirmed: Vec<NodeId>,
    /// Nodes that know the entry is committed.
    knowing: Vec<NodeId>,
    applied: Vec<NodeId>,
}

impl<'a> Story<'a> {
    fn new(nodes: &'a NodeTable) -> Self {
        let none = Vec::new;
        Self {
            nodes,
            index: 0,
            term: 0,
            holders: none(),
            confirmed: none(),
            knowing: none(),
            applied: none(),
        }
    }

    /// Describes `event` if it concerns the tracked entry.
    fn step(
        &mut self,
        event: &Event<Process>,
        trace: &Trace<Process>,
        leads: bool,
    ) -> Option<String> {
        let node = event.node;
        let holds = self.holders.contains(&node);
        match (lab_event(event), &event.kind) {
            (Some(Note::Raft(raft::Note::Appended { after, entries })), _) => {
                let place = self.index.checked_sub(after.0 + 1)?;
                let entry = entries.get(usize::try_from(place).ok()?)?;
                if entry.term.0 != self.term {
                    self.holders.retain(|other| *other != node);
                    return holds.then(|| String::from("holds another entry in its place"));
                }
                if holds {
                    return None;
                }
                let first = self.holders.is_empty();
                self.holders.push(node);
                Some(String::from(match first {
                    true => "proposes it, as the leader of its term",
                    false => "has it in its log",
                }))
            }
            (Some(Note::Raft(raft::Note::Truncated { after })), _) if holds => {
                (after.0 < self.index).then(|| {
                    self.holders.retain(|other| *other != node);
                    String::from("cuts it off its log")
                })
            }
            (Some(Note::Raft(raft::Note::Committed { upto, .. })), _) => {
                if !holds || upto.0 < self.index || self.knowing.contains(&node) {
                    return None;
                }
                self.knowing.push(node);
                let with = match upto.0 - self.index {
                    0 => String::new(),
                    more => format!(", with {more} behind it"),
                };
                Some(match leads {
                    true => format!("commits it{with}: a majority has it on disk"),
                    false => format!("learns that it is committed{with}"),
                })
            }
            (Some(Note::Applied { index, again, .. }), _) if index.0 == self.index && holds => {
                let before = self.applied.contains(&node);
                self.applied.push(node);
                Some(String::from(match (again, before) {
                    (true, _) => "passes over it: done before",
                    (false, true) => "applies it anew, after a restart",
                    (false, false) => "applies it",
                }))
            }
            (_, Kind::Delivered { from }) if leads && !self.confirmed.contains(from) => {
                let Kind::Sent { message, .. } = &trace.get(event.cause)?.kind else {
                    return None;
                };
                let Message::Raft(message) = message.get::<crate::Process>()? else { return None };
                let Body::Appended { upto } = message.body else { return None };
                if upto.0 < self.index || !self.holders.contains(from) {
                    return None;
                }
                self.confirmed.push(*from);
                Some(format!("hears that {} has it on its disk", self.nodes.name(*from)))
            }
            _ => None,
        }
    }
}
