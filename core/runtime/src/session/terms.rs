//! Derives from the trace who led when, for the timeline's row of leader terms.
//!
//! A term begins when a node reports its election, and ends when that node steps down or goes down.
//! The terms of one group can overlap, because a leader that is cut off does not know that it has
//! been replaced.
//!
//! For example, if the leader n1 is cut off, n2 is elected at 2 s and n1 steps down at 3 s, both
//! are shown as leaders for one second.

use super::markers::SharedList;
use super::view_model::LeaderTermView;
use crate::lab::{LeadershipChange, Process};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault, SimEventKind};

/// Beyond this count, the oldest term that has ended is forgotten.
const MAX_TERMS: usize = 400;

/// One node's time as a leader.
#[derive(Clone, Debug)]
struct Term {
    cluster: usize,
    term: u32,
    leader: NodeId,
    election_seq: u32,
    began: Time,
    ended: Option<Time>,
}

/// Terms in order of election.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderTerms {
    terms: SharedList<Term>,
}

impl LeaderTerms {
    /// Returns true if the event ends a term.
    pub(super) fn record_event(&mut self, event: &Event<Process>, nodes: &NodeTable) -> bool {
        match &event.kind {
            SimEventKind::Traced(traced) => {
                let Some(change) = traced.leadership_change() else { return false };
                let ended = self.end_open_term(event.node, event.at);
                if let (LeadershipChange::Elected(term), Some(entry)) =
                    (change, nodes.get(event.node))
                {
                    self.push(Term {
                        cluster: entry.cluster,
                        term,
                        leader: event.node,
                        election_seq: event.seq,
                        began: event.at,
                        ended: None,
                    });
                }
                ended
            }
            SimEventKind::Fault(Fault::Crashed | Fault::Halted | Fault::Wiped) => {
                self.end_open_term(event.node, event.at)
            }
            _ => false,
        }
    }

    /// Returns whether `node` was a leader until now.
    fn end_open_term(&mut self, node: NodeId, now: Time) -> bool {
        let latest = self.terms.iter().rposition(|term| term.leader == node);
        let Some(open) = latest.filter(|index| self.terms[*index].ended.is_none()) else {
            return false;
        };
        let terms = Rc::make_mut(&mut self.terms);
        Rc::make_mut(&mut terms[open]).ended = Some(now);
        true
    }

    fn push(&mut self, term: Term) {
        let terms = Rc::make_mut(&mut self.terms);
        if terms.len() >= MAX_TERMS
            && let Some(oldest) = terms.iter().position(|term| term.ended.is_some())
        {
            terms.remove(oldest);
        }
        terms.push(Rc::new(term));
    }

    pub(super) fn to_views(&self, nodes: &NodeTable) -> Vec<LeaderTermView> {
        let terms = self.terms.iter().map(|term| LeaderTermView {
            cluster: term.cluster as u32,
            term: term.term,
            leader: term.leader,
            leader_name: nodes.name(term.leader),
            from: term.began,
            until: term.ended,
            seq: term.election_seq,
        });
        terms.collect()
    }
}
