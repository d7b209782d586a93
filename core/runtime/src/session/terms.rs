//! Derives leadership intervals from the trace.

use super::view_model::LeaderTermView;
use crate::lab::{LeadershipChange, Process};
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault, SimEventKind};

/// Later terms are dropped; the timeline could not show them distinctly.
const MAX_TERMS: usize = 1_000;

#[derive(Clone, Debug)]
struct Term {
    cluster: usize,
    term: u32,
    leader: NodeId,
    /// Sequence number and time of the election; `ended` has the same form.
    began: (u32, Time),
    ended: Option<(u32, Time)>,
}

/// Terms in order of election.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderTerms(Vec<Term>);

impl LeaderTerms {
    /// Returns true if the event ends a node's leadership.
    pub(super) fn record_event(&mut self, event: &Event<Process>, nodes: &NodeTable) -> bool {
        let position = (event.seq, event.at);
        match &event.kind {
            SimEventKind::Traced(traced) => {
                let Some(change) = traced.leadership_change() else { return false };
                let ended = self.end(event.node, position);
                if let (LeadershipChange::Elected(term), Some(entry)) =
                    (change, nodes.get(event.node))
                    && self.0.len() < MAX_TERMS
                {
                    self.0.push(Term {
                        cluster: entry.cluster,
                        term,
                        leader: event.node,
                        began: position,
                        ended: None,
                    });
                }
                ended
            }
            SimEventKind::Fault(Fault::Crashed | Fault::Halted | Fault::Wiped) => {
                self.end(event.node, position)
            }
            _ => false,
        }
    }

    fn end(&mut self, node: NodeId, position: (u32, Time)) -> bool {
        let open = self.0.iter_mut().rev().find(|term| term.leader == node);
        let Some(term) = open.filter(|term| term.ended.is_none()) else { return false };
        term.ended = Some(position);
        true
    }

    /// Discards the effects of all events from sequence number `len` on.
    pub(super) fn truncate(&mut self, len: u32) {
        self.0.retain(|term| term.began.0 < len);
        for term in &mut self.0 {
            term.ended = term.ended.filter(|ended| ended.0 < len);
        }
    }

    pub(super) fn to_views(&self, nodes: &NodeTable) -> Vec<LeaderTermView> {
        let terms = self.0.iter().map(|term| LeaderTermView {
            cluster: term.cluster as u32,
            term: term.term,
            leader: term.leader,
            name: nodes.name(term.leader),
            from: term.began.1,
            until: term.ended.map(|ended| ended.1),
            seq: term.began.0,
        });
        terms.collect()
    }
}
