//! Queries over the trace: events, causal chains and timeline markers.

use super::{EventFact, Lane, Lanes, MarkFact, Session, What, describe};
use crate::lab::{Forgery, Past, Step};
use alloc::vec::Vec;
use shardlab_base::text::direction::isolated;
use shardlab_base::{Form, NodeId, Span, Time};
use shardlab_sim::Kind;

impl Session {
    /// Hash of the trace computed so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.timeline.front().world.hash()
    }

    /// Number of nodes at the playback position.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.view.world.len()
    }

    /// Number of events computed so far.
    #[must_use]
    pub fn event_count(&self) -> u32 {
        self.timeline.trace().len()
    }

    /// Sequence number of the first event after `time`.
    #[must_use]
    pub fn seq_after(&self, moment: Time) -> u32 {
        self.timeline.trace().before(moment + Span::micros(1))
    }

    #[must_use]
    pub fn event(&self, seq: u32) -> Option<EventFact> {
        self.timeline.trace().get(seq).map(|event| self.timeline.fact(event))
    }

    #[must_use]
    pub fn events(&self, from: u32, count: u32) -> Vec<EventFact> {
        let events = self.timeline.trace().since(from).take(count as usize);
        events.map(|event| self.timeline.fact(event)).collect()
    }

    /// Sender, receiver and class of each message delivered in the given range of events.
    #[must_use]
    pub fn arrivals(&self, from: u32, count: u32) -> Vec<(NodeId, NodeId, Form)> {
        let trace = self.timeline.trace();
        let arrival = |seq: u32| {
            let event = trace.get(seq)?;
            let Kind::Delivered { from } = event.kind else { return None };
            let Kind::Sent { message, .. } = &trace.get(event.cause)?.kind else { return None };
            Some((from, event.node, message.form()))
        };
        (from..from.saturating_add(count)).filter_map(arrival).collect()
    }

    /// A client's requests and responses up to the playback position, newest first. Searches only
    /// the last 100,000 events.
    #[must_use]
    pub fn asked(&self, client: NodeId, lines: usize) -> Vec<EventFact> {
        const BACK: u32 = 100_000;
        let nodes = &self.timeline.front().nodes;
        let end = self.seq_after(self.now());
        let events =
            (end.saturating_sub(BACK)..end).rev().filter_map(|seq| self.timeline.trace().get(seq));
        let own = events.filter(|event| event.node == client);
        let facts = own.map(|event| describe::fact(event, nodes));
        // The script's request would duplicate the client's own invocation event.
        let own = facts.filter(|fact| fact.lane == Lane::Operation && fact.what != What::Requested);
        own.take(lines).collect()
    }

    /// The events that led to event `seq`, root cause first and the event itself last.
    #[must_use]
    pub fn why(&self, seq: u32) -> Vec<EventFact> {
        const LONGEST: usize = 200;
        let mut chain = Vec::new();
        let mut next = Some(seq);
        while let Some(fact) = next.and_then(|seq| self.event(seq)) {
            // Terminates because causes precede their effects. Long chains lose their oldest
            // events.
            next = fact.cause.filter(|_| chain.len() < LONGEST);
            chain.push(fact);
        }
        chain.reverse();
        chain
    }

    /// Runs a lab's `explainer` over the trace and returns its steps as events.
    #[must_use]
    pub fn story(&self, tell: impl FnOnce(Past<'_>) -> Vec<Step>) -> Vec<EventFact> {
        let past = Past { trace: self.timeline.trace(), nodes: &self.timeline.front().nodes };
        let told = |step: Step| {
            let event = past.trace.get(step.seq)?;
            Some(EventFact { text: isolated(step.text), ..describe::fact(event, past.nodes) })
        };
        tell(past).into_iter().filter_map(told).collect()
    }

    /// The lab's explanation of a response, such as the write that a stale read missed. Empty if
    /// there is nothing to explain.
    #[must_use]
    pub fn story_of(&self, seq: u32) -> Vec<EventFact> {
        let asked = self.timeline.trace().get(seq).map(|event| event.node);
        let entry = asked.and_then(|node| self.timeline.front().nodes.get(node));
        let spec = entry.and_then(|entry| self.script.scenario.party(entry.cluster));
        spec.map_or_else(Vec::new, |spec| self.story(|past| spec.kind.story_of(past, seq)))
    }

    /// Timeline lanes up to the frontier, including verdicts.
    #[must_use]
    pub fn lanes(&self) -> Lanes {
        let mut lanes = self.timeline.lanes();
        // An untested expectation has no decision time.
        for verdict in self.verdicts().into_iter().filter(|verdict| !verdict.is_untested()) {
            if let (Some(_), Some(at)) = (verdict.holds, verdict.at) {
                let outcome = verdict.outcome();
                let seq = verdict.evidence.first().copied();
                lanes
                    .verdicts
                    .push((MarkFact { at, seq, text: verdict.text, mends: false }, outcome));
            }
        }
        lanes
    }

    /// Whether `mutation` applies to the in-flight message sent by event `sent`.
    #[must_use]
    pub fn can_forge(&self, sent: u32, forgery: &Forgery) -> bool {
        let flight = self.view.world.flights().find(|(flight, _)| flight.sent == sent);
        flight.is_some_and(|(_, message)| message.forged(forgery).is_some())
    }

    /// The latest caption, trace event or fault up to the playback position, for screen readers.
    #[must_use]
    pub fn last_mark(&self) -> Option<MarkFact> {
        self.timeline.last_mark(self.now()).cloned()
    }
}
