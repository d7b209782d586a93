//! Derives from the trace who led when, for the timeline's row of leader terms.
//!
//! A term begins when a node reports its election, and ends when that node steps down or goes down.
//! The terms of one group can overlap, because a leader that is cut off does not know that it has
//! been replaced.
//!
//! For example, if the leader n1 is cut off, n2 is elected at 2 s and n1 steps down at 3 s, both
//! are shown as leaders for one second.

use super::view_model::LeaderTermView;
use crate::lab::{LeadershipChange, Process};
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault, SimEventKind};

/// Terms beyond this count are dropped; the timeline could not show them distinctly.
const MAX_TERMS: usize = 1_000;

#[derive(Clone, Copy, Debug)]
struct TracePosition {
    seq: u32,
    at: Time,
}

/// One node's time as a leader.
#[derive(Clone, Debug)]
struct Term {
    cluster: usize,
    term: u32,
    leader: NodeId,
    began: TracePosition,
    ended: Option<TracePosition>,
}

/// Terms in order of election.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderTerms {
    terms: Vec<Term>,
}

impl LeaderTerms {
    /// Returns true if the event ends one of the recorded terms (see `MAX_TERMS`).
    pub(super) fn record_event(&mut self, event: &Event<Process>, nodes: &NodeTable) -> bool {
        let position = TracePosition { seq: event.seq, at: event.at };
        match &event.kind {
            SimEventKind::Traced(traced) => {
                let Some(change) = traced.leadership_change() else { return false };
                let ended = self.end_open_term(event.node, position);
                if let (LeadershipChange::Elected(term), Some(entry)) =
                    (change, nodes.get(event.node))
                    && self.terms.len() < MAX_TERMS
                {
                    self.terms.push(Term {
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
                self.end_open_term(event.node, position)
            }
            _ => false,
        }
    }

    /// Returns whether `node` was a leader until now.
    fn end_open_term(&mut self, node: NodeId, position: TracePosition) -> bool {
        let open = self.terms.iter_mut().rev().find(|term| term.leader == node);
        let Some(term) = open.filter(|term| term.ended.is_none()) else { return false };
        term.ended = Some(position);
        true
    }

    /// Discards the effects of all events from the given sequence number on.
    pub(super) fn truncate(&mut self, first_discarded_seq: u32) {
        self.terms.retain(|term| term.began.seq < first_discarded_seq);
        for term in &mut self.terms {
            term.ended = term.ended.filter(|ended| ended.seq < first_discarded_seq);
        }
    }

    pub(super) fn to_views(&self, nodes: &NodeTable) -> Vec<LeaderTermView> {
        let terms = self.terms.iter().map(|term| LeaderTermView {
            cluster: term.cluster as u32,
            term: term.term,
            leader: term.leader,
            leader_name: nodes.name(term.leader),
            from: term.began.at,
            until: term.ended.map(|ended| ended.at),
            seq: term.began.seq,
        });
        terms.collect()
    }
}
