//! Queries over the trace, from which the page draws its event log, causal chains and timeline.
//!
//! The trace reaches up to the frontier, so a query that should show only the past stops at the
//! playback position. The [crate root](crate) and the [`session`](crate::session) module define
//! *frontier*, *lane*, *marker* and `seq`.

use super::{
    Arrival, EventCategory, EventView, MarkerView, Session, TimelineLane, TimelineLanes,
    VerdictMarkerView, describe,
};
use crate::lab::{ExplanationStep, TraceView};
use crate::scenario::{self, Command};
use alloc::vec::Vec;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::SimEventKind;

impl Session {
    /// Hash of the trace computed so far.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.timeline.frontier().world.trace_hash()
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
    pub fn seq_after(&self, time: Time) -> u32 {
        self.timeline.trace().count_before(time + Duration::micros(1))
    }

    #[must_use]
    pub fn event(&self, seq: u32) -> Option<EventView> {
        self.timeline.trace().get(seq).map(|event| self.timeline.describe_event(event))
    }

    /// Up to `count` events, starting at sequence number `from`.
    #[must_use]
    pub fn events(&self, from: u32, count: u32) -> Vec<EventView> {
        let events = self.timeline.trace().since(from).take(count as usize);
        events.map(|event| self.timeline.describe_event(event)).collect()
    }

    /// The messages that are delivered by the `count` events starting at sequence number `from`.
    #[must_use]
    pub fn arrivals(&self, from: u32, count: u32) -> Vec<Arrival> {
        let trace = self.timeline.trace();
        let arrival = |seq: u32| {
            let event = trace.get(seq)?;
            let SimEventKind::Delivered { from } = event.kind else { return None };
            let SimEventKind::Sent { message, .. } = &trace.get(event.cause)?.kind else {
                return None;
            };
            Some(Arrival { from, to: event.node, class: message.class() })
        };
        (from..from.saturating_add(count)).filter_map(arrival).collect()
    }

    /// A client's requests and responses up to the playback position, newest first. Searches only
    /// the last 100,000 events.
    #[must_use]
    pub fn client_log(&self, client: NodeId, max_events: usize) -> Vec<EventView> {
        const MAX_LOOKBACK: u32 = 100_000;
        let nodes = &self.timeline.frontier().nodes;
        let end = self.seq_after(self.now());
        let events = (end.saturating_sub(MAX_LOOKBACK)..end)
            .rev()
            .filter_map(|seq| self.timeline.trace().get(seq));
        let matching = events.filter(|event| event.node == client);
        let views = matching.map(|event| describe::event_view(event, nodes));
        // A scripted request is traced twice: when the scenario hands it to the client
        // (`Requested`), and when the client invokes it. Keep only the latter.
        let matching = views.filter(|event| {
            event.lane == TimelineLane::Operation && event.category != EventCategory::Requested
        });
        matching.take(max_events).collect()
    }

    /// The latest events up to the playback position, oldest first, without timers and background
    /// messages.
    #[must_use]
    pub fn recent_foreground_events(&self, max_events: usize) -> Vec<EventView> {
        // The search is bounded, because an idle cluster may have no other events for a long time.
        const MAX_LOOKBACK: u32 = 30_000;
        let (nodes, end) = (&self.timeline.frontier().nodes, self.seq_after(self.now()));
        let seqs = (end.saturating_sub(MAX_LOOKBACK)..end).rev();
        let events = seqs.filter_map(|seq| self.timeline.trace().get(seq));
        let foreground = events.filter(|event| match event.kind {
            SimEventKind::TimerFired(_) => false,
            SimEventKind::Delivered { .. } | SimEventKind::Lost { .. } => {
                !self.sends_background_message(event.cause)
            }
            _ => !self.sends_background_message(event.seq),
        });
        let mut views: Vec<EventView> =
            foreground.take(max_events).map(|event| describe::event_view(event, nodes)).collect();
        views.reverse();
        views
    }

    /// The events that led to event `seq`, root cause first and the event itself last.
    #[must_use]
    pub fn causal_chain(&self, seq: u32) -> Vec<EventView> {
        const MAX_CAUSES: usize = 200;
        let mut chain = Vec::new();
        let mut next = Some(seq);
        // A long chain loses its oldest events.
        while chain.len() <= MAX_CAUSES
            && let Some(event) = next.and_then(|seq| self.event(seq))
        {
            next = event.cause;
            chain.push(event);
        }
        chain.reverse();
        chain
    }

    /// Runs `explainer`, which picks events from the trace and writes a sentence for each. Returns
    /// those events with the sentences as their text.
    #[must_use]
    pub fn explain(
        &self,
        explainer: impl FnOnce(TraceView<'_>) -> Vec<ExplanationStep>,
    ) -> Vec<EventView> {
        let trace_view =
            TraceView { trace: self.timeline.trace(), nodes: &self.timeline.frontier().nodes };
        let to_view = |step: ExplanationStep| {
            let event = trace_view.trace.get(step.seq)?;
            Some(EventView {
                // Keep right-to-left text, as in a key, from reordering the numbers next to it.
                text: isolate_rtl(step.text),
                ..describe::event_view(event, trace_view.nodes)
            })
        };
        explainer(trace_view).into_iter().filter_map(to_view).collect()
    }

    /// The lab's explanation of a response, such as the write that a stale read missed. Empty if
    /// there is nothing to explain.
    #[must_use]
    pub fn explain_event(&self, seq: u32) -> Vec<EventView> {
        let client = self.timeline.trace().get(seq).map(|event| event.node);
        let node_info = client.and_then(|node| self.timeline.frontier().nodes.get(node));
        let spec = node_info.and_then(|entry| self.script.scenario.cluster(entry.cluster));
        spec.map_or_else(Vec::new, |spec| {
            self.explain(|trace_view| spec.lab_spec.explain_event(trace_view, seq))
        })
    }

    /// Timeline lanes up to the frontier, including verdicts.
    #[must_use]
    pub fn lanes(&self) -> TimelineLanes {
        let mut lanes = self.timeline.lanes();
        // Mark only expectations that the run exercised and decided (`holds` is set).
        for verdict in self.verdicts().into_iter().filter(|verdict| !verdict.is_untested()) {
            if let (Some(_), Some(at)) = (verdict.holds, verdict.at) {
                let outcome = verdict.outcome();
                // The marker links to the first trace event that supports the verdict.
                let seq = verdict.evidence.first().copied();
                let marker = MarkerView { at, seq, text: verdict.text, is_recovery: false };
                lanes.verdicts.push(VerdictMarkerView { marker, outcome });
            }
        }
        lanes
    }

    /// Whether `statement`, such as `edit n1 -> n2 term 9`, is able to alter the in-flight message
    /// that event `send_seq` sent. The link that the statement names is not checked.
    #[must_use]
    pub fn can_edit_message(&self, send_seq: u32, statement: &str) -> bool {
        let scenario = scenario::parse(self.labs(), statement).scenario;
        let command = scenario.statements.first().map(|statement| &statement.command);
        let Some(Command::Lab(targeted)) = command else { return false };
        let flight = self.view.world.in_flight().find(|flight| flight.send_seq == send_seq);
        flight.is_some_and(|flight| targeted.command.edit_message(flight.message).is_some())
    }

    /// The latest timeline marker up to the playback position, for screen readers. A marker shows a
    /// caption from the scenario, a protocol event or a fault.
    #[must_use]
    pub fn last_marker(&self) -> Option<MarkerView> {
        self.timeline.last_marker(self.now()).cloned()
    }
}
