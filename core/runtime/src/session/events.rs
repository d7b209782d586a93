//! Queries over the trace, from which the page draws its event log, causal chains and timeline.
//!
//! The trace reaches up to the frontier, so a query that should show only the past stops at the
//! playback position. The [crate root](crate) and the [`session`](crate::session) module define
//! *frontier*, *lane*, *marker* and `seq`.

use super::{
    Arrival, EventCategory, EventView, MarkerView, Session, TimelineLane, TimelineLanes,
    TraceReader, VerdictMarkerView, describe,
};
use crate::lab::{ExplanationStep, Process, TraceView};
use crate::scenario::{self, Command};
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::{Event, SimEventKind};

/// The events before the playhead that the trace cache is sure to keep.
const MAX_RECENT_EVENTS: u32 = 100_000;

impl Session {
    /// The events up to the frontier.
    #[must_use]
    pub fn trace(&self) -> TraceReader<'_> {
        TraceReader { timeline: &self.timeline, script: &self.script, may_block: !self.incremental }
    }

    /// Whether a query has missed evicted events. `compute` loads them, and the query must then be
    /// repeated.
    #[must_use]
    pub fn is_loading_trace(&self) -> bool {
        self.timeline.is_loading_trace()
    }

    /// Whether a query has missed events that could not be replayed within the memory budget. They
    /// can be requested again after the next seek.
    #[must_use]
    pub fn is_trace_refused(&self) -> bool {
        self.timeline.is_trace_refused()
    }

    /// The events simulated since the run last started from zero, including replayed ones.
    #[must_use]
    pub fn simulated_event_count(&self) -> u64 {
        self.timeline.simulated_event_count()
    }

    /// Hash of the trace computed so far.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.timeline.frontier().world.trace_hash()
    }

    /// Number of nodes at the playback position.
    #[must_use]
    pub fn node_count(&self) -> usize {
        self.playback_run().world.len()
    }

    /// Number of events computed so far.
    #[must_use]
    pub fn event_count(&self) -> u32 {
        self.trace().len()
    }

    /// Sequence number of the first event after `time`.
    #[must_use]
    pub fn seq_after(&self, time: Time) -> u32 {
        // The usual question is about the playhead, whose simulation knows the answer.
        let run = self.playback_run();
        if time == run.now() && run.next_event_time(&self.script).is_none_or(|due| due > time) {
            return run.event_count().min(self.event_count());
        }
        self.trace().count_before(time + Duration::micros(1))
    }

    /// The events of the last `period` up to the playback position, or the last `max_events` of them.
    #[must_use]
    pub fn seqs_of_last(&self, period: Duration, max_events: u32) -> Range<u32> {
        let start = Time((self.now().0 + 1).saturating_sub(period.0).max(1));
        self.trace().recent_since(start, self.seq_after(self.now()), max_events)
    }

    /// Event `seq`, which sent a message that a view wants to classify. A paused node can hold a
    /// message for an hour, and the page does not replay that far back for one arrow.
    pub(super) fn send_event(&self, seq: u32) -> Option<&Event<Process>> {
        let trace = self.trace();
        trace.get_cached(seq).or_else(|| {
            let recent = trace.recent(self.playback_run().event_count(), MAX_RECENT_EVENTS);
            if self.incremental && !recent.contains(&seq) { None } else { trace.get(seq) }
        })
    }

    #[must_use]
    pub fn event(&self, seq: u32) -> Option<EventView> {
        self.trace().get(seq).map(|event| self.timeline.describe_event(event))
    }

    /// Up to `count` events, starting at sequence number `from`.
    #[must_use]
    pub fn events(&self, from: u32, count: u32) -> Vec<EventView> {
        let events = self.trace().since(from).take(count as usize);
        events.map(|event| self.timeline.describe_event(event)).collect()
    }

    /// The messages that are delivered by the `count` events starting at sequence number `from`.
    #[must_use]
    pub fn arrivals(&self, from: u32, count: u32) -> Vec<Arrival> {
        let trace = self.trace();
        let arrival = |seq: u32| {
            let event = trace.get(seq)?;
            let SimEventKind::Delivered { from } = event.kind else { return None };
            let SimEventKind::Sent { message, .. } = &self.send_event(event.cause)?.kind else {
                return None;
            };
            Some(Arrival { from, to: event.node, class: message.class() })
        };
        (from..from.saturating_add(count)).filter_map(arrival).collect()
    }

    /// A client's requests, retries and responses up to the playback position, newest first.
    /// Searches only the last 100,000 events.
    #[must_use]
    pub fn client_log(&self, client: NodeId, max_events: usize) -> Vec<EventView> {
        let nodes = &self.timeline.frontier().nodes;
        let end = self.seq_after(self.now());
        let events = self
            .trace()
            .recent(end, MAX_RECENT_EVENTS)
            .rev()
            .filter_map(|seq| self.trace().get(seq));
        let matching = events.filter(|event| event.node == client);
        let views = matching.map(|event| describe::event_view(event, nodes));
        // A scripted request is traced twice: when the scenario hands it to the client
        // (`Requested`), and when the client invokes it. Keep only the latter.
        let matching = views.filter(|event| {
            event.kind == "retried"
                || (event.lane == TimelineLane::Operation
                    && event.category != EventCategory::Requested)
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
        let seqs = self.trace().recent(end, MAX_LOOKBACK).rev();
        let events = seqs.filter_map(|seq| self.trace().get(seq));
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
        // A long chain loses its oldest events.
        let chain = self.trace().causal_chain(seq, MAX_CAUSES + 1);
        chain.into_iter().rev().map(|event| self.timeline.describe_event(event)).collect()
    }

    /// Runs `explainer`, which picks events from the trace and writes a sentence for each. Returns
    /// those events with the sentences as their text.
    #[must_use]
    pub fn explain(
        &self,
        explainer: impl FnOnce(TraceView<'_>) -> Vec<ExplanationStep>,
    ) -> Vec<EventView> {
        let trace_view = TraceView { trace: self.trace(), nodes: &self.timeline.frontier().nodes };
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
        let client = self.trace().get(seq).map(|event| event.node);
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
        let flight =
            self.playback_run().world.in_flight().find(|flight| flight.send_seq == send_seq);
        flight.is_some_and(|flight| targeted.command.edit_message(flight.message).is_some())
    }

    /// The latest timeline marker up to the playback position, for screen readers. A marker shows a
    /// caption from the scenario, a protocol event or a fault.
    #[must_use]
    pub fn last_marker(&self) -> Option<MarkerView> {
        self.timeline.last_marker(self.now()).cloned()
    }
}
